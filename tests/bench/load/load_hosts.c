/* Simulated hosts, each with its own certificate and connection. They render nothing.
 *
 * A script is a list of requests, sent one after the other. Events of the watch start scripts, and
 * so do the agent's timers: an overloaded store thus gets more requests, as in a real fleet. A
 * request that a busy member rejects prints "rejected", and goes again after a second. Any other
 * failure ends the program. A request beyond the agent's timeout prints "late". */
#include "clock.h"
#include "die.h"
#include "file.h"
#include "grpc.h"
#include "host_requests.h"
#include "load.h"
#include "participant.h"
#include "plan_keys.h"
#include "wire.h"

enum {
    STARTING_MAX = 100, /* more handshakes at once would pass the member's time limit */
    TICK_MS = 20,
    PULSE_MS = 5000,
    MEMBERS_MS = 10000,
    RENEWAL_MS = 22500,
    TIMEOUT_MS = 5000,
    RETRY_MS = 1000,
};

#define SCRIPT(name, ...) static const enum host_request name[] = {__VA_ARGS__, ASK_END}
SCRIPT(starting, ASK_REGIONS, ASK_LEASE, ASK_FIRST_REPORT, ASK_JOIN, ASK_WATCH);
SCRIPT(pulse, ASK_PULSE);
SCRIPT(members, ASK_MEMBERS);
SCRIPT(renewal, ASK_RENEWAL);
SCRIPT(planning, ASK_AUTH, ASK_PROPOSAL, ASK_VALUES);
SCRIPT(working, ASK_ANSWER_LEASE, ASK_WORKING);
SCRIPT(answering, ASK_ANSWER_LEASE, ASK_ANSWER);
SCRIPT(turn, ASK_ANSWER_LEASE, ASK_CLAIM, ASK_VALUES, ASK_RESULT);
SCRIPT(confirming, ASK_CONFIRMATION);
SCRIPT(holding, ASK_ANSWER_RENEWAL, ASK_CALL);
SCRIPT(following, ASK_PROBE, ASK_SITE);
SCRIPT(reporting, ASK_REPORT);
SCRIPT(moving, ASK_BOTH_COHORTS, ASK_MOVE);
SCRIPT(leaving, ASK_LEAVE);
SCRIPT(joining, ASK_FORMER, ASK_COHORT, ASK_JOIN);

enum timer {
    TIMER_PULSE,
    TIMER_MEMBERS,
    TIMER_RENEWAL,
    TIMER_WORKING,
    TIMER_HOLDING,
    TIMER_REPORT,
    TIMERS
};
enum { TURN_REPORT_MS = 15000 };

struct swarm {
    struct host_samples samples;
    struct list delayed, rejected; /* tasks, by their time */
    uint64_t delay_ms, now_ms;
    size_t n_ready;
};

struct host {
    struct swarm *swarm;
    struct rpc_conn *conn;
    struct host_knowledge knows;
    uint64_t due_ms[TIMERS]; /* 0: off, or its script runs */
    uint64_t renewed_ms;     /* the lease of the answers */
    bool is_planning, is_working, is_patient, holds;
};

struct task {
    struct rpc rpc;
    struct list link;
    struct host *host;
    const enum host_request *script, *next;
    enum host_request request;
    const char *path;
    uint64_t sent_ms;
};

static void start(struct host *h, const enum host_request *script);

/* ---- news ---- */

static int64_t number_behind(struct bytes json, const char *field)
{
    const char *found = json.len > 0 ? memmem(json.data, json.len, field, strlen(field)) : NULL;

    return found != NULL ? strtoll(found + strlen(field), NULL, 10) : -1;
}

/* After its checks, an apply replaces its question by a notice with the number of its version. */
static bool is_running_apply(struct bytes question)
{
    return number_behind(question, "\"version\":") >= 0;
}

static void take_event(struct host *h, struct bytes kv)
{
    enum { KEY = 1, MOD_REVISION = 3, VALUE = 5, LEASE = 6 };
    const struct bytes key = wire_find(kv, KEY).bytes, value = wire_find(kv, VALUE).bytes;

    if (bytes_is(key, "/_group/web/.notice")) {
        h->holds = false;
        start(h, following);
    } else if (value.len == 0) {
        h->holds = false;
    } else if (bytes_is(key, PLAN_OPEN) && !is_running_apply(value)) {
        h->knows.plan = wire_find(kv, MOD_REVISION).number;
        h->knows.plan_lease = wire_find(kv, LEASE).number;
        h->is_planning = true;
        h->is_patient = number_behind(value, "\"patient\":") >= 0;
        h->due_ms[TIMER_WORKING] = h->swarm->now_ms + PLAN_PROGRESS_MS;
        start(h, planning);
    } else if (!bytes_is(key, PLAN_OPEN) && number_behind(value, "\"round\":") >= 0) {
        start(h, confirming);
    } else if (!bytes_is(key, PLAN_OPEN) && number_behind(value, "\"turn\":") >= 0) {
        h->knows.call_revision = wire_find(kv, MOD_REVISION).number;
        h->knows.turn = number_behind(value, "\"turn\":");
        start(h, turn);
    }
}

static void on_message(struct rpc *rpc, struct bytes reply)
{
    enum { HEADER = 1, REVISION = 3, LEASE_ID = 2, EVENTS = 11, EVENT_KV = 2 };
    const struct task *t = container_of(rpc, struct task, rpc);
    const int64_t revision = wire_find(wire_find(reply, HEADER).bytes, REVISION).number;
    struct host *h = t->host;

    switch (t->request) {
    case ASK_WATCH:
        for (struct bytes event; (event = wire_next(&reply, EVENTS).bytes).len > 0;) {
            take_event(h, wire_find(event, EVENT_KV).bytes);
        }
        break;
    case ASK_REGIONS:
    case ASK_SITE:
        h->knows.revision = revision;
        break;
    case ASK_VALUES:
        h->knows.tested_revision = revision;
        break;
    case ASK_FIRST_REPORT:
        h->knows.sign_revision = revision;
        break;
    case ASK_LEASE:
        h->knows.lease = wire_find(reply, LEASE_ID).number;
        break;
    case ASK_ANSWER_LEASE:
    case ASK_ANSWER_RENEWAL:
        h->knows.answer_lease = wire_find(reply, LEASE_ID).number;
        h->renewed_ms = t->script == holding ? h->swarm->now_ms : t->sent_ms;
        break;
    case ASK_CLAIM:
        h->holds = true;
        h->due_ms[TIMER_HOLDING] = h->renewed_ms + TURN_RENEW_MS;
        break;
    default:
        break;
    }
}

/* ---- scripts ---- */

static void take_version(struct host *h)
{
    h->knows.former_cohort = h->knows.cohort;
    h->knows.cohort = h->knows.plan;
    if (h->swarm->samples.is_previous) {
        start(h, leaving);
        start(h, joining);
    } else {
        start(h, moving);
    }
    start(h, reporting);
}

/* "working" must not overtake the answer. */
static void end_plan_script(struct host *h, const enum host_request *script)
{
    *(script == planning ? &h->is_planning : &h->is_working) = false;
    if (!h->is_planning && !h->is_working) {
        start(h, answering);
    }
}

static void end_script(struct host *h, const enum host_request *script)
{
    const uint64_t now_ms = h->swarm->now_ms;

    if (script == planning || script == working) {
        end_plan_script(h, script);
    } else if (script == following) {
        take_version(h);
    } else if (script == turn && h->swarm->samples.is_previous) {
        start(h, reporting);
    } else if (script == turn) {
        h->due_ms[TIMER_REPORT] = now_ms + TURN_REPORT_MS;
    } else if (script == holding) {
        h->due_ms[TIMER_HOLDING] = h->renewed_ms + TURN_RENEW_MS;
    } else if (script == pulse) {
        h->due_ms[TIMER_PULSE] = now_ms + PULSE_MS;
    } else if (script == members) {
        h->due_ms[TIMER_MEMBERS] = now_ms + MEMBERS_MS;
    } else if (script == renewal) {
        h->due_ms[TIMER_RENEWAL] = now_ms + RENEWAL_MS;
    }
}

/* As agent/plan/answer_key.c. A lease near its end would cost an agent both requests. */
static enum host_request next_request(struct task *t)
{
    const struct swarm *swarm = t->host->swarm;
    const uint64_t age_ms = swarm->now_ms - t->host->renewed_ms;
    const enum host_request r = *t->next++;

    if (r != ASK_ANSWER_LEASE || age_ms >= TURN_LEASE_S * 1000 - TIMEOUT_MS) {
        return r;
    }
    if (age_ms < TURN_RENEW_MS) {
        return *t->next++;
    }
    return swarm->samples.is_previous ? r : ASK_ANSWER_RENEWAL;
}

/* The hosts of a real fleet have started at different times. */
static void become_ready(struct host *h)
{
    const uint64_t now_ms = h->swarm->now_ms, chance = bytes_hash(bytes_str(h->knows.name));

    h->due_ms[TIMER_PULSE] = now_ms + chance % PULSE_MS;
    h->due_ms[TIMER_MEMBERS] = now_ms + (chance >> 16) % MEMBERS_MS;
    h->due_ms[TIMER_RENEWAL] = now_ms + (chance >> 32) % RENEWAL_MS;
    h->swarm->n_ready++;
}

static void step(struct task *t)
{
    struct host *h = t->host;

    t->request = next_request(t);
    strbuf_clear(&t->rpc.out);
    t->path = host_request_write(&h->knows, t->request, &t->rpc);
    t->sent_ms = h->swarm->now_ms;
    list_add_tail(&h->swarm->delayed, &t->link);
    if (t->request == ASK_WATCH) {
        become_ready(h);
    }
}

static void on_done(struct rpc *rpc)
{
    struct task *t = container_of(rpc, struct task, rpc);

    if (rpc->status == GRPC_RESOURCE_EXHAUSTED || rpc->status == GRPC_UNAVAILABLE) {
        (void)puts("rejected");
        t->sent_ms = t->host->swarm->now_ms + RETRY_MS;
        list_add_tail(&t->host->swarm->rejected, &t->link);
        return;
    }
    if (rpc->status != 0 || t->request == ASK_WATCH) {
        die("%s: %s has failed: %s", t->host->knows.name, t->path, strbuf_cstr(&rpc->status_text));
    }
    if (t->host->swarm->now_ms - t->sent_ms > TIMEOUT_MS) {
        (void)puts("late");
    }
    if (*t->next != ASK_END) {
        step(t);
        return;
    }
    end_script(t->host, t->script);
    strbuf_deinit(&rpc->out);
    strbuf_deinit(&rpc->in);
    strbuf_deinit(&rpc->status_text);
    free(t);
}

static void start(struct host *h, const enum host_request *script)
{
    struct task *t = xmalloc(sizeof(*t));

    *t = (struct task){
        .rpc = {.conn = h->conn, .half_close = true, .on_message = on_message, .on_done = on_done},
        .host = h,
        .script = script,
        .next = script};
    step(t);
}

/* ---- time ---- */

static void on_timer(struct host *h, enum timer timer)
{
    static const enum host_request *const scripts[TIMERS] = {
        pulse, members, renewal, working, holding, reporting};

    if (timer == TIMER_WORKING && h->is_planning) {
        h->due_ms[timer] =
            h->swarm->now_ms + (h->is_patient ? PLAN_PATIENT_PROGRESS_MS : PLAN_PROGRESS_MS);
        if (!h->is_working) {
            h->is_working = true;
            start(h, working);
        }
    } else if (timer < TIMER_WORKING || (timer > TIMER_WORKING && h->holds)) {
        start(h, scripts[timer]);
    }
}

static void run_timers(struct host *hosts, size_t n)
{
    for (struct host *h = hosts; h < hosts + n; h++) {
        for (enum timer timer = 0; timer < TIMERS; timer++) {
            if (h->due_ms[timer] != 0 && h->due_ms[timer] <= h->swarm->now_ms) {
                h->due_ms[timer] = 0;
                on_timer(h, timer);
            }
        }
    }
}

/* Each request waits for a whole round trip, so replies and events need no delay. Returns the time
 * until the next request. */
static uint64_t send_due(const struct swarm *swarm, struct list *tasks)
{
    list_for_each_safe (it, tasks) {
        struct task *t = list_entry(it, struct task, link);

        if (t->sent_ms + swarm->delay_ms > swarm->now_ms) {
            return t->sent_ms + swarm->delay_ms - swarm->now_ms;
        }
        list_del(it);
        rpc_start(&t->rpc, t->path);
    }
    return TICK_MS;
}

/* ---- life ---- */

static char *load_sample(const char *dir, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", dir, name);
    struct strbuf text = {0};

    if (file_read(path, 1 << 20, &text, NULL) < 0) {
        die("cannot read %s; tests/bench/large_fleet.py makes these files", path);
    }
    return strbuf_take_cstr(&text);
}

static void connect_host(struct host *h, size_t number, struct rpc_net *net, const char *dir)
{
    _cleanup_free_ char *pem = xasprintf("%s/h%zu.pem", dir, number);

    (void)snprintf(h->knows.name, sizeof(h->knows.name), "h%u", (unsigned)number);
    h->conn = rpc_net_connect_as(net, pem);
    start(h, starting);
}

void load_hosts(const struct settings *s)
{
    const char *dir = s->values[SETTING_DIR];
    const size_t n = (size_t)setting_number(s, SETTING_CONNS);
    struct rpc_net *net =
        rpc_net_new(s->values[SETTING_ENDPOINTS], s->values[SETTING_CACERT], 0, 0);
    struct swarm swarm = {.samples = {load_sample(dir, "record"), load_sample(dir, "sign"),
                              .answer = load_sample(dir, "answer")}};
    struct host *hosts = xcalloc(n + 1, sizeof(*hosts));
    uint64_t tick_ms = 0;
    size_t n_started = 0;
    bool is_ready = false;

    swarm.samples.is_previous = strstr(swarm.samples.record, "\"version\":\"0.3.") != NULL;
    list_init(&swarm.delayed);
    list_init(&swarm.rejected);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (;;) {
        swarm.now_ms = clock_boot_ms();
        for (; n_started < MIN(n, swarm.n_ready + STARTING_MAX); n_started++) {
            hosts[n_started] = (struct host){&swarm, .knows.samples = &swarm.samples};
            connect_host(&hosts[n_started], n_started, net, dir);
        }
        if (!is_ready && swarm.n_ready == n) {
            is_ready = true;
            (void)puts("ready");
        }
        if (swarm.now_ms >= tick_ms) {
            _cleanup_free_ char *delay = load_sample(dir, "round-trip-ms");

            swarm.delay_ms = strtoull(delay, NULL, 10);
            tick_ms = swarm.now_ms + TICK_MS;
            run_timers(hosts, n_started);
            (void)send_due(&swarm, &swarm.rejected);
        }
        rpc_net_turn(
            net, (int64_t)MIN(send_due(&swarm, &swarm.delayed), (uint64_t)TICK_MS) * 1000000);
    }
}
