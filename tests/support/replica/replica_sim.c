/* Starts and stops the members of the simulated cluster, and lets its time go on. */
#include <errno.h>
#include <stdio.h>

#include "replica_sim_impl.h"
#include "unit.h"

enum { SETTLE_MAX = 100000 };

/* ---- starting and stopping ---- */

static void set_address(struct sim_member *m, const char *host)
{
    (void)snprintf(m->host, sizeof(m->host), "%s", host);
    (void)snprintf(m->stated, sizeof(m->stated), "http://%s:%d", host, SIM_PORT);
}

static void member_init(struct sim *s, size_t i)
{
    struct sim_member *m = &s->members[i];
    char host[16];

    m->sim = s;
    m->i = i;
    list_init(&m->unsent);
    m->chance = 77 + i;
    m->mem = wal_mem_new(i + 1);
    m->env = sim_env_of(m);
    (void)snprintf(host, sizeof(host), "h%zu", i);
    set_address(m, host);
}

void sim_init(struct sim *s, size_t n)
{
    *s = (struct sim){.n = n,
        .founders = n,
        .now_ms = 1000,
        .snapshot_count = 100000,
        .snapshot_keep = 5000,
        .quota_bytes = 1u << 30};
    list_init(&s->events);
    for (size_t i = 0; i < n; i++) {
        member_init(s, i);
    }
}

void sim_move(struct sim *s, size_t i, const char *host)
{
    assert_null(s->members[i].replica);
    set_address(&s->members[i], host);
}

size_t sim_grow(struct sim *s)
{
    assert_true(s->n < SIM_MEMBERS_MAX);
    s->members[s->n].joins = true;
    member_init(s, s->n);
    return s->n++;
}

void sim_wipe(struct sim *s, size_t i)
{
    struct sim_member *m = &s->members[i];

    assert_null(m->replica);
    wal_mem_free(m->mem);
    m->mem = wal_mem_new(1000 + i + 100 * ++m->lost);
}

/* Asks member i for the list of members, as node_joiners.c does: with a linearizable read, and
 * without a leader from the member's own log. */
static bool ask(struct sim *s, size_t i, struct strbuf *ret)
{
    struct sim_call c = {
        .call = {.kind = STORE_MEMBER_LIST, .member_list = {.linearizable = true}}};

    sim_submit(s, i, &c);
    sim_settle(s);
    for (int steps = 0; !c.done && steps < 2 * SIM_ELECTION_TICKS; steps++) {
        sim_run(s, SIM_HEARTBEAT_MS);
    }
    if (!c.done) {
        store_cancel(s->members[i].replica, &c.call);
    }
    return s->members[i].replica != NULL &&
        replica_join_answer(s->members[i].replica, c.done && c.status == 0, ret);
}

/* Asks all members that can be reached and takes the best answer, as node_join.c does. */
static int sim_join(void *data, const struct members *founders, const struct store_member *self,
    struct members_answer *ret, struct err *reterr)
{
    struct sim_member *m = data;
    struct sim *s = m->sim;

    (void)founders;
    (void)self;
    *ret = (struct members_answer){0};
    for (size_t i = 0; i < s->n && ret->standing != MEMBERS_AGREED; i++) {
        _cleanup_strbuf_ struct strbuf text = {0};
        struct members_answer answer;

        if (i == m->i || m->cut || s->members[i].cut || s->members[i].replica == NULL ||
            !ask(s, i, &text)) {
            continue;
        }
        assert_int_equal(members_answer_decode(strbuf_bytes(&text), &answer), 0);
        if (members_answer_is_better(&answer, ret)) {
            members_deinit(&ret->members);
            *ret = answer;
        } else {
            members_deinit(&answer.members);
        }
    }
    return ret->members.n != 0 ? 0 : err_set(reterr, -EHOSTUNREACH, "no member answers");
}

int sim_try_start(struct sim *s, size_t i, const char *name, const char *token, struct err *reterr)
{
    _cleanup_free_ char *url = xasprintf("http://c%zu:2379", i);
    const char *urls[] = {url};
    struct sim_member *m = &s->members[i];
    _cleanup_strbuf_ struct strbuf list = {0};
    struct members founders;
    struct replica_options o = {.name = name,
        .data_dir = "mem",
        .founders = &founders,
        .token = token,
        .existing = m->joins,
        .join = sim_join,
        .join_data = m,
        .client_urls = urls,
        .n_client_urls = 1,
        .heartbeat_ms = SIM_HEARTBEAT_MS,
        .election_ticks = SIM_ELECTION_TICKS,
        .snapshot_count = s->snapshot_count,
        .snapshot_by_size = s->snapshot_by_size,
        .snapshot_keep = s->snapshot_keep,
        .quota_bytes = s->quota_bytes,
        .retention = s->retention,
        .force_new_cluster = s->force_new_cluster,
        .segment_bytes = 1 << 20,
        .disk = wal_mem_disk(m->mem)};
    int err;

    for (size_t k = 0; k < (m->joins ? s->n : s->founders); k++) {
        strbuf_printf(&list, "%sm%zu=http://h%zu:2380", k > 0 ? "," : "", k, k);
    }
    assert_int_equal(members_parse(strbuf_cstr(&list), "t", &founders, NULL), 0);
    for (size_t k = 0; k < s->founders; k++) {
        char who[32];

        (void)snprintf(who, sizeof(who), "m%zu", k);
        s->members[k].id = members_find_name(&founders, who)->id;
    }
    err = replica_open(&o, &m->env, &m->replica, reterr);
    members_deinit(&founders);
    if (err == 0) {
        replica_set_incarnation(m->replica, 1000 + i + 100 * m->lost);
        m->id = replica_id(m->replica);
    }
    return err;
}

void sim_start(struct sim *s, size_t i)
{
    _cleanup_err_ struct err err = {0};
    char name[32];

    (void)snprintf(name, sizeof(name), "m%zu", i);
    if (sim_try_start(s, i, name, "t", &err) < 0) {
        fail_msg("member %zu does not start: %s", i, err.text);
    }
}

void sim_stop(struct sim *s, size_t i)
{
    replica_stop(s->members[i].replica);
    s->members[i].replica = replica_close(s->members[i].replica);
    for (size_t k = 0; k < s->n; k++) {
        sim_drop_stream(s, i, k);
        if (s->members[k].replica != NULL) {
            replica_stream_cut(s->members[k].replica, s->members[i].id);
            replica_stream_down(s->members[k].replica, s->members[i].id, "the member went away");
        }
    }
}

void sim_kill(struct sim *s, size_t i)
{
    struct sim_member *m = &s->members[i];
    struct wal_mem *left = wal_mem_power_cut(m->mem, WAL_MEM_KILL);

    sim_stop(s, i);
    wal_mem_free(m->mem);
    m->mem = left;
}

void sim_deinit(struct sim *s)
{
    for (size_t i = 0; i < s->n; i++) {
        if (s->members[i].replica != NULL) {
            sim_stop(s, i);
        }
    }
    for (size_t i = 0; i < s->n; i++) {
        wal_mem_free(s->members[i].mem);
        list_splice_tail(&s->events, &s->members[i].unsent);
    }
    while (!list_empty(&s->events)) {
        struct sim_event *e = list_entry(s->events.next, struct sim_event, link);

        list_del(&e->link);
        buf_unref(e->body);
        free(e);
    }
}

/* ---- time ---- */

bool sim_round(struct sim *s)
{
    bool any = false;

    for (size_t i = 0; i < s->n; i++) {
        struct store *replica = s->members[i].replica;

        if (replica != NULL) {
            replica_disk(replica);
            if (replica_is_dirty(replica) || s->members[i].has_more) {
                any = true;
                s->members[i].has_more = replica_turn(replica);
            }
            if (replica_was_removed(replica)) {
                s->members[i].removed = true;
                sim_stop(s, i);
            }
        }
    }
    for (int k = 0; k < 16 && sim_deliver_next(s); k++) {
        any = true;
    }
    return any;
}

void sim_settle(struct sim *s)
{
    for (int rounds = 0; sim_round(s); rounds++) {
        assert_true(rounds < SETTLE_MAX);
    }
}

void sim_run(struct sim *s, uint64_t ms)
{
    for (uint64_t end = s->now_ms + ms; s->now_ms < end;) {
        s->now_ms += 10;
        for (size_t i = 0; s->now_ms % SIM_HEARTBEAT_MS == 0 && i < s->n; i++) {
            if (s->members[i].replica != NULL) {
                replica_tick(s->members[i].replica);
            }
        }
        sim_settle(s);
    }
}

static uint64_t leader_of(struct sim *s, size_t i)
{
    struct sim_call c = {.call = {.kind = STORE_STATUS, .by = {.is_member = true}}};

    assert_int_equal(sim_call(s, i, &c), 0);
    return c.header.raft_term != 0 ? (uint64_t)c.count : 0;
}

size_t sim_elect(struct sim *s)
{
    for (int tries = 0; tries < 100; tries++) {
        uint64_t leader = 0;
        bool agreed = true;

        for (size_t i = 0; i < s->n; i++) {
            if (s->members[i].replica != NULL && !s->members[i].cut) {
                uint64_t l = leader_of(s, i);

                agreed = agreed && l != 0 && (leader == 0 || leader == l);
                leader = l;
            }
        }
        if (agreed && leader != 0) {
            size_t l = sim_index_of(s, leader);

            if (l < s->n && s->members[l].replica != NULL && !s->members[l].cut) {
                return l;
            }
        }
        sim_run(s, 100);
    }
    fail_msg("no leader within ten seconds");
    return 0;
}

void sim_assert_equal(struct sim *s)
{
    struct store *first = NULL;

    sim_run(s, 1000);
    for (size_t i = 0; i < s->n; i++) {
        struct store *replica = s->members[i].replica;

        if (replica == NULL) {
            continue;
        }
        if (first != NULL) {
            assert_int_equal(replica_applied(replica), replica_applied(first));
            assert_int_equal(replica_hash(replica), replica_hash(first));
        }
        first = replica;
    }
}
