/* Does the I/O for the coordinator (fleet/coordinator.h): it does the coordinator's work in the
 * store, hands it the answers of the hosts, and prints the progress. It decides nothing about
 * hosts. */
#include <inttypes.h>

#include "apply_calls.h"
#include "apply_setups.h"
#include "clock.h"
#include "gate.h"
#include "lockout.h"
#include "participant.h"
#include "presence.h"
#include "table.h"

enum {
    /* The least time to wait for the result of a host, after its `settle`. */
    RESULT_MS = 5 * 60 * 1000,
    TICK_MS = 250,
    CHILD_TICK_MS = 20,
    INCIDENT_LOOK_MS = 1000,
    INCIDENT_LOOK_MAX_MS = 30 * 1000,
    /* The checks for a freeze or a put take at most a tenth of the time. */
    INCIDENT_LOOK_SHARE = 10,
    /* After this time, the output names the hosts that owe a confirmation. */
    OVERDUE_MS = 30 * 1000,
    PRESENCE_MS = 1000, /* the least time between two checks for departed hosts */
    HOSTS_PER_COLLECT_MS = 500,
    /* A result is printed at most this much later, so that equal results can share a line. */
    SHOW_MS = 3000,
};

struct shell {
    struct apply *a;
    struct apply_calls calls;
    struct gate gate;
    struct lockout lockout;
    struct err cause; /* the error of the command's first failure */
    int rc;
    uint64_t show_ms;       /* when to print the waiting rows; 0 if no row waits */
    uint64_t named_bake_ms; /* when the last announced bake began */
    uint64_t look_ms;       /* when to check for a freeze or a put again */
    int64_t named_round;    /* the last round whose overdue hosts the output has named */
    /* For the hosts called up to this time, the output has named the slow hosts. */
    uint64_t named_call_ms;
    uint64_t named_drain_ms, named_url_ms; /* likewise, a wait for another host, and for a URL */
    uint64_t presence_ms;                  /* when to check for departed hosts again */
    /* Among the hosts called up to this time, the output has named the silent hosts. */
    uint64_t named_silence_ms;
    bool has_named_first;
    bool has_left; /* the command has given up, and reads no further answers */
};

/* ---- output ---- */

static char *open_output(struct shell *s, struct bytes sealed)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    struct strbuf shown = {0};

    (void)seal_open(&s->calls.keys, sealed, &output);
    for (struct bytes rest = strbuf_bytes(&output); rest.len > 0;) {
        text_escape(&shown, bytes_cut(&rest, '\n'));
        strbuf_append_char(&shown, '\n');
    }
    return strbuf_take_cstr(&shown);
}

/* Returns the word for a result in the text output, which has fewer words than -o json. The
 * reason tells the rest. */
static enum report_result shown_result(enum turn_result result, const struct call_answer *answer)
{
    switch (result) {
    case RESULT_PASSED:
        return REPORT_PASSED;
    case RESULT_REFUSED:
    case RESULT_LOST:
        return REPORT_FAILED;
    case RESULT_BACK:
    case RESULT_GOING_BACK:
        return REPORT_BACK;
    default:
        break;
    }
    if (answer->state == SERVICE_PAUSED) {
        return REPORT_PAUSED;
    }
    return result == RESULT_BROKEN || answer->result == CALL_UNFIT ? REPORT_BROKEN : REPORT_SILENT;
}

static void on_result(void *data, const struct apply_host *h, enum turn_result result,
    const struct call_answer *answer)
{
    struct shell *s = data;
    struct apply *a = s->a;
    const uint64_t now_ms = clock_boot_ms();
    _cleanup_free_ char *output = open_output(s, answer->output);
    struct turn_row row = {.host = h->candidate.host,
        .services = h->candidate.services,
        .role = h->turn.call.role,
        .result = result,
        .shown = shown_result(result, answer),
        .took_ms = now_ms - (h->turn.claimed_ms != 0 ? h->turn.claimed_ms : h->turn.called_ms),
        .parting = answer->parting,
        .works_again = answer->works_again && result != RESULT_PASSED,
        .stays_down = answer->stays_down,
        .service = answer->service,
        .reason = answer->reason.cause,
        .state = answer->state,
        .output = output,
        .reported_len = reason_reported_output(&answer->reason, bytes_str(output)).len};

    if (result == RESULT_GOING_BACK && a->commit.is_unsure) {
        return; /* if the version is written, the host keeps it */
    }
    /* The output has already said why the hosts roll back. */
    if (result == RESULT_BACK && row.service[0] == '\0') {
        row.reason = "";
    }
    if (result == RESULT_GOING_BACK && s->has_left) {
        row.reason = "it rolls back by itself";
    }
    if (row.role == CALL_FOLLOWER) {
        row.wave = h->wave_number;
    }
    if (h->turn.state == TURN_FAILED) {
        texts_add(&a->memory, &a->record.failed, h->candidate.host);
    }
    turn_rows_add(&a->result.turns, row);
    s->show_ms = s->show_ms != 0 ? s->show_ms : now_ms + SHOW_MS;
}

static void show_rows(struct shell *s)
{
    struct apply *a = s->a;

    if (s->show_ms != 0) {
        s->show_ms = 0;
        progress_clear(&a->progress);
        turn_rows_show(&a->result.turns, &a->result.text);
        apply_say(a, "%s", "");
    }
}

static bool is_awaited(const struct apply_host *h)
{
    return apply_host_is_active(h) && (h->turn.state != TURN_HOLDING || h->turn.is_confirming);
}

static void show_bake(const struct apply *a)
{
    const struct coordinator *c = &a->turns;
    const uint64_t left_ms = c->watch.ends_ms - MIN(c->watch.ends_ms, clock_boot_ms());

    progress_show(&a->progress, "bake: %s left", text_age((int64_t)left_ms).text);
}

static void show_progress(const struct apply *a)
{
    const struct coordinator *c = &a->turns;
    const struct apply_host *awaited = NULL;
    size_t n_done = 0;
    uint64_t seconds;

    host_table_for_each (h, c->all) {
        awaited = awaited == NULL && is_awaited(h) ? h : awaited;
    }
    if (awaited == NULL && c->phase == PHASE_BAKING) {
        show_bake(a);
        return;
    }
    if (awaited == NULL) {
        progress_clear(&a->progress);
        return;
    }
    for (size_t i = 0; i < c->batch.n; i++) {
        n_done += !is_awaited(c->batch.hosts[i]);
    }
    seconds = (clock_boot_ms() - awaited->turn.called_ms) / 1000;
    if (c->phase == PHASE_ROLLING_BACK) {
        progress_show(&a->progress, "rolling back: %zu hosts to go, %" PRIu64 " s: %s",
            c->counts[TURN_RETURNING] + c->counts[TURN_HOLDING], seconds, awaited->candidate.host);
    } else if (c->phase == PHASE_WAVES) {
        progress_show(&a->progress, "wave %u: %zu of %zu hosts are done, %" PRIu64 " s: %s",
            c->wave, n_done, c->batch.n, seconds, awaited->candidate.host);
    } else if (awaited->turn.call.role == CALL_CANARY && !awaited->turn.is_confirming) {
        progress_show(&a->progress, "canary %zu of %zu: %s %s, %" PRIu64 " s",
            awaited->candidate.kind_index + 1, c->choice.n_kinds, awaited->candidate.host,
            awaited->turn.state == TURN_CALLED ? "is asked" : "tests it", seconds);
    } else {
        progress_show(&a->progress, "witnesses: %zu of %zu hosts have verified, %" PRIu64 " s: %s",
            n_done, c->batch.n, seconds, awaited->candidate.host);
    }
}

static void show_news(struct shell *s)
{
    const size_t *counts = s->a->turns.counts;
    const size_t n_busy = counts[TURN_CALLED] + counts[TURN_WORKING] + counts[TURN_RETURNING];

    if (n_busy + s->a->turns.n_confirming == 0 || clock_boot_ms() >= s->show_ms) {
        show_rows(s);
    }
}

static void name_lack_of_first(struct shell *s)
{
    struct apply *a = s->a;

    if (a->turns.lacks_first && !s->has_named_first) {
        s->has_named_first = true;
        progress_clear(&a->progress);
        apply_say(
            a, "first    no host of the group %s is fit to be a canary\n", a->change.site.first);
    }
}

static void name_bake(struct shell *s)
{
    struct apply *a = s->a;
    const struct coordinator *c = &a->turns;

    if (c->watch.bake_ms == 0 || c->watch.began_ms <= s->named_bake_ms) {
        return;
    }
    s->named_bake_ms = c->watch.began_ms;
    show_rows(s);
    progress_clear(&a->progress);
    apply_say(a, "bake     %s\n", text_age((int64_t)c->rules.waves.bake_ms).text);
}

static void name_overdue_hosts(struct shell *s)
{
    struct apply *a = s->a;
    const uint64_t now_ms = clock_boot_ms();
    const int64_t named_round = s->named_round;
    json_auto_t *names = json_array();
    _cleanup_free_ char *hosts = NULL;

    if (a->turns.watch.bake_ms == 0 || a->turns.n_confirming == 0) {
        return;
    }
    host_table_for_each (h, a->turns.all) {
        const bool is_overdue = h->turn.is_confirming && now_ms >= h->turn.called_ms + OVERDUE_MS;

        if (is_overdue && h->turn.call.round > named_round) {
            s->named_round = h->turn.call.round;
            json_array_append_new(names, text_json(h->candidate.host));
        }
    }
    if (json_array_size(names) > 0) {
        hosts = names_brief(names);
        progress_clear(&a->progress);
        apply_say(a,
            "waiting  %s: no answer since the bake; a host is lost after %d s of silence\n", hosts,
            BAKE_LEASE_S);
    }
}

/* Returns the work on units in the host's plan, such as "restart app.service", or NULL if there
 * is none. The caller frees the text. */
static char *list_unit_work(const struct apply *a, const char *host)
{
    const struct plan_host *asked = plan_answers_find(&a->answers, host);
    json_auto_t *names = json_array();

    for (size_t i = 0; asked != NULL && i < asked->answer.n_lines; i++) {
        for (size_t verb = 0; verb < PLAN_UNIT_MASKED; verb++) {
            const struct texts units = asked->answer.lines[i].units[verb];

            for (size_t k = 0; k < units.n; k++) {
                _cleanup_free_ char *unit = text_escaped(bytes_str(units.items[k]));

                json_array_append_new(
                    names, json_sprintf("%s %s", plan_unit_verb_names[verb], unit));
            }
        }
    }
    return json_array_size(names) > 0 ? names_brief(names) : NULL;
}

static void say_what_host_does(struct apply *a, const struct apply_host *h, const char *names)
{
    _cleanup_free_ char *work = list_unit_work(a, h->candidate.host);

    if (h->turn.state == TURN_RETURNING) {
        apply_say(a, "waiting  %s: the rollback still runs\n", names);
    } else if (h->turn.has_passed || !apply_host_changes(h)) {
        apply_say(a, "waiting  %s: the tests still run\n", names);
    } else if (work == NULL) {
        apply_say(a, "waiting  %s: the turn still runs\n", names);
    } else if (h->runs_setup) {
        apply_say(a, "waiting  %s has to run its setup, and to %s; see decree why\n",
            h->candidate.host, work);
    } else {
        apply_say(a, "waiting  %s has to %s; systemctl list-jobs there shows what still runs\n",
            h->candidate.host, work);
    }
}

/* Names the hosts that have been at work for long, once for each call. */
static void name_slow_hosts(struct shell *s)
{
    const uint64_t now_ms = clock_boot_ms(), named_ms = s->named_call_ms;
    json_auto_t *names = json_array();
    _cleanup_free_ char *text = NULL;
    const struct apply_host *first = NULL;

    host_table_for_each (h, s->a->turns.all) {
        const bool is_at_work = is_awaited(h) && h->turn.state != TURN_CALLED;
        const uint64_t slow_ms = h->turn.called_ms + h->turn.waited_ms + WAIT_NAMED_MS;
        const bool is_slow = !h->turn.needs_call && h->turn.waiting_ms == 0 && now_ms >= slow_ms;

        if (is_at_work && is_slow && h->turn.called_ms > named_ms) {
            first = first != NULL ? first : h;
            s->named_call_ms = MAX(s->named_call_ms, h->turn.called_ms);
            json_array_append_new(names, text_json(h->candidate.host));
        }
    }
    if (first == NULL) {
        return;
    }
    text = names_brief(names);
    show_rows(s);
    progress_clear(&s->a->progress);
    say_what_host_does(s->a, first, text);
}

/* Says what a host with a drain waits for. Of a large wave, only the first host is named. */
static void name_wait(struct shell *s, const struct apply_host *h, struct drain_wait wait)
{
    _cleanup_free_ char *host = text_escaped(bytes_str(wait.host));
    _cleanup_free_ char *url = text_escaped(bytes_str(wait.url));
    uint64_t *named_ms = url[0] != '\0' ? &s->named_url_ms : &s->named_drain_ms;

    if ((host[0] == '\0' && url[0] == '\0') || h->turn.called_ms <= *named_ms) {
        return;
    }
    *named_ms = clock_boot_ms();
    show_rows(s);
    progress_clear(&s->a->progress);
    if (url[0] != '\0') {
        apply_say(s->a, "waiting  %s: %s must pass again\n", h->candidate.host, url);
    } else {
        apply_say(s->a, "waiting  %s leaves its balancers when %s serves again\n",
            h->candidate.host, host);
    }
}

/* ---- input ---- */

static void take_event(struct shell *s, const json_t *event)
{
    struct apply *a = s->a;
    const json_t *kv = json_object_get(event, "kv");
    _cleanup_free_ char *host = open_plan_host_of(kv), *memory = NULL;
    _cleanup_arena_ struct arena texts = {0};
    const struct call_answer answer = call_answer_parse(&texts, v3_bytes(kv, "value", &memory));
    struct apply_host *h = apply_host_named(a, host);

    a->plan.seen = v3_int(kv, "mod_revision");
    if (h == NULL) {
        return;
    }
    if (strcmp(v3_text(event, "type"), "DELETE") == 0) {
        coordinator_take_loss(&a->turns, h, clock_boot_ms());
    } else if (answer.plan == a->plan.number) {
        apply_result_note_gaps(&a->result, host, &answer.unproven);
        apply_note_undrained(a, host, &answer.undrained);
        apply_note_setups(a, host, &answer);
        coordinator_take_answer(&a->turns, h, &answer, clock_boot_ms());
        name_wait(s, h, answer.wait);
    }
}

static void look_at_gate(struct shell *s)
{
    struct apply *a = s->a;
    const int status = gate_look(&s->gate);

    if (status < 0) {
        return;
    }
    a->result.gate_status = status;
    if (status != 0) {
        apply_say(a, "gate     exited with status %d\n", status);
    }
    coordinator_gate_ended(&a->turns, status == 0);
}

/* After a compaction, the command has missed events. A host whose answer is gone now counts as
 * lost, since it may have refused the version before its answer expired. */
static void take_hidden_losses(struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        if (!name_set_has(&a->plan.answering, h->candidate.host)) {
            coordinator_take_loss(&a->turns, h, clock_boot_ms());
        }
    }
}

/* Waits for the next answers, until the deadline. */
static int take_answers(struct shell *s, uint64_t deadline_ms)
{
    json_auto_t *events = NULL;
    const int r = open_plan_answers(&s->a->plan, deadline_ms, &events, &s->a->error);

    v3_for_each (event, events) {
        take_event(s, event);
    }
    if (s->a->plan.lacks_deletions) {
        take_hidden_losses(s->a);
    }
    return r;
}

/* Each step of the coordinator visits all hosts. With a step for each answer, the work would grow
 * with the square of the fleet. So a large fleet collects its answers for some milliseconds. */
static int collect_answers(struct shell *s, uint64_t deadline_ms)
{
    int r = take_answers(s, deadline_ms);
    const uint64_t until_ms = clock_boot_ms() + s->a->turns.all.n / HOSTS_PER_COLLECT_MS;

    while (r == 0 && clock_boot_ms() < until_ms) {
        r = take_answers(s, until_ms);
    }
    return r;
}

/* Returns whether the gate or a test login is running. Either may use the terminal. */
static bool has_child(const struct shell *s)
{
    return s->gate.pid != 0 || s->lockout.probe.pid != 0;
}

static int take_news(struct shell *s)
{
    struct apply *a = s->a;
    const uint64_t deadline_ms = clock_boot_ms() + (has_child(s) ? CHILD_TICK_MS : TICK_MS);
    int r;

    if (!has_child(s)) {
        show_progress(a);
    }
    name_overdue_hosts(s);
    name_slow_hosts(s);
    apply_publish_progress(a);
    r = collect_answers(s, deadline_ms);
    if (s->gate.pid != 0) {
        look_at_gate(s);
    }
    apply_show_setups(a);
    show_news(s);
    return r;
}

/* Reads answers until the command has seen all answers in the store. This follows a failed guard
 * or a lost link. */
static int catch_up(struct shell *s)
{
    struct apply *a = s->a;
    int64_t newest;
    int r = open_plan_find_newest(&a->plan, &newest, &a->error);

    if (r != 0) {
        return r;
    }
    do {
        r = take_news(s);
    } while (r == 0 && !open_plan_has_read(&a->plan, newest));
    return r;
}

/* ---- work ---- */

static int start_gate(struct shell *s, struct host_list canaries)
{
    struct apply *a = s->a;

    show_rows(s);
    progress_clear(&a->progress);
    return gate_start(&s->gate, &a->turns, canaries, &a->error) < 0 ? CMD_SAID_NO : 0;
}

static bool heeds_incidents(const struct apply *a)
{
    return a->turns.stop == APPLY_GOES_ON && !a->commit.is_unsure;
}

static void plan_next_look(struct shell *s, uint64_t began_ms)
{
    const uint64_t pause_ms = (clock_boot_ms() - began_ms) * INCIDENT_LOOK_SHARE;

    s->look_ms =
        began_ms + MIN(MAX(pause_ms, (uint64_t)INCIDENT_LOOK_MS), (uint64_t)INCIDENT_LOOK_MAX_MS);
}

static void name_silent_hosts(struct shell *s, const struct presence *hosts, size_t n)
{
    json_auto_t *names = json_array();
    const uint64_t now_ms = clock_boot_ms(), named_ms = s->named_silence_ms;

    for (size_t i = 0; i < n; i++) {
        const struct host_turn *turn = &apply_host_named(s->a, hosts[i].host)->turn;
        const bool is_silent = turn->state == TURN_CALLED && hosts[i].departure == DEPARTURE_NONE;

        if (is_silent && turn->called_ms > named_ms && now_ms >= turn->called_ms + WAIT_NAMED_MS) {
            s->named_silence_ms = MAX(s->named_silence_ms, turn->called_ms);
            json_array_append_new(names, text_json(hosts[i].host));
        }
    }
    if (json_array_size(names) > 0) {
        show_rows(s);
        progress_clear(&s->a->progress);
        presence_name_awaited(names, AWAITED_ANSWER);
    }
}

static int look_for_departures(struct shell *s, uint64_t now_ms)
{
    struct apply *a = s->a;
    _cleanup_free_ struct presence *hosts = NULL;
    size_t n = 0;
    int r;

    host_table_for_each (h, a->turns.all) {
        if (coordinator_misses(&a->turns, h, now_ms)) {
            LIST_ADD(hosts, n) = (struct presence){.host = h->candidate.host,
                .groups = h->groups,
                .record = fleet_find(&a->store.fleet, h->candidate.host)};
        }
    }
    if (n == 0) {
        return 0;
    }
    r = presence_read(a->cli->rpc, hosts, n, &a->error);
    s->presence_ms =
        now_ms + MAX((clock_boot_ms() - now_ms) * INCIDENT_LOOK_SHARE, (uint64_t)PRESENCE_MS);
    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < n; i++) {
        coordinator_take_presence(apply_host_named(a, hosts[i].host), hosts[i].departure, now_ms);
    }
    name_silent_hosts(s, hosts, n);
    return 0;
}

static int await_news(struct shell *s)
{
    const uint64_t now_ms = clock_boot_ms();
    int r = 0;

    if (now_ms >= s->look_ms && heeds_incidents(s->a)) {
        r = apply_check_incident(s->a);
        plan_next_look(s, now_ms);
    }
    if (r == 0 && now_ms >= s->presence_ms) {
        r = look_for_departures(s, now_ms);
    }
    if (r == CMD_SAID_NO && open_plan_may_lag(&s->a->plan)) {
        s->look_ms = 0; /* first find out whether the plan has outlasted the lost link */
        return 0;
    }
    if (r != 0 && r != V3_UNREACHABLE) {
        return r;
    }
    return take_news(s);
}

static bool brings_files(struct host_list hosts)
{
    for (size_t i = 0; i < hosts.n; i++) {
        if (hosts.hosts[i]->turn.state == TURN_CALLED && apply_host_changes(hosts.hosts[i])) {
            return true;
        }
    }
    return false;
}

/* Does the work before the last round of confirmations: uploads large parts, and admits the
 * hosts that have joined or returned. */
static int recount(struct shell *s)
{
    bool has_uploaded;
    int r = apply_upload_ahead(s->a, &has_uploaded);

    if (r != 0) {
        return r;
    }
    if (has_uploaded) {
        coordinator_confirm_again(&s->a->turns);
    }
    r = apply_admit_newcomers(s->a);
    if (r == 0) {
        coordinator_recounted(&s->a->turns);
    }
    return r;
}

static int call(struct shell *s, struct host_list hosts)
{
    const uint64_t now_ms = clock_boot_ms();
    int r;

    if (brings_files(hosts) && heeds_incidents(s->a)) {
        r = apply_calls_write_unless_incident(&s->calls, hosts);
        plan_next_look(s, now_ms);
    } else {
        r = apply_calls_write(&s->calls, hosts);
    }
    if (r == 0) {
        coordinator_called(&s->a->turns, clock_boot_ms());
    }
    return r;
}

static int withdraw(struct shell *s, struct host_list hosts)
{
    bool is_done;
    const int r = apply_calls_withdraw(&s->calls, hosts, &is_done);

    if (r != 0) {
        return r;
    }
    if (!is_done) {
        return catch_up(s);
    }
    coordinator_withdrawn(&s->a->turns);
    show_news(s);
    return 0;
}

static int write_version(struct shell *s)
{
    struct apply *a = s->a;
    int r;

    show_rows(s);
    if (a->turns.rules.is_restart) {
        coordinator_written(&a->turns);
        return 0;
    }
    lockout_give_up(&s->lockout);
    r = apply_commit(a);
    if (r != 0) {
        return r;
    }
    if (!a->result.is_written) {
        return a->plan.number != 0 ? catch_up(s) : 0;
    }
    coordinator_written(&a->turns);
    return 0;
}

static int work(struct shell *s, struct coordinator_action action)
{
    switch (action.work) {
    case COORDINATOR_CALL:
        return call(s, action.hosts);
    case COORDINATOR_WITHDRAW:
        return withdraw(s, action.hosts);
    case COORDINATOR_GATE:
        return start_gate(s, action.hosts);
    case COORDINATOR_WRITE:
        return write_version(s);
    case COORDINATOR_RECOUNT:
        return recount(s);
    default:
        return await_news(s);
    }
}

/* Handles an error of the command. A lost link that may return is only waited for. After any
 * other first error, the hosts are called off. If the store is lost for good, or a second error
 * comes, the command leaves, and the hosts roll back when the plan ends. */
static void take_failure(struct shell *s, int r)
{
    struct apply *a = s->a;
    const bool is_first = s->rc == 0;
    const bool may_return = rpc_may_return(a->cli->rpc) && !open_plan_is_lost(&a->plan);

    if (r == V3_UNREACHABLE && may_return && rpc_idle(a->cli->rpc, TICK_MS) == 0) {
        return;
    }
    if (is_first) {
        s->rc = r;
        s->cause = a->error;
        a->error = (struct err){0};
    }
    if (is_first && r != V3_UNREACHABLE) {
        coordinator_fail(&a->turns);
    } else {
        s->has_left = true;
        coordinator_abandon(&a->turns);
    }
}

/* Returns whether the command may have missed answers. `r` is the result of the last work. */
static bool must_catch_up(const struct apply *a, int r)
{
    if (a->turns.phase == PHASE_WRITTEN || a->plan.number == 0) {
        return false;
    }
    /* If the version may have been written, the command must first find out for sure. */
    if (r == V3_UNREACHABLE) {
        return !a->commit.is_unsure && rpc_may_return(a->cli->rpc) && !open_plan_is_lost(&a->plan);
    }
    return r == 0 && open_plan_may_lag(&a->plan);
}

/* While the operator's SSH login is being tested (lockout.h), no further host gets the version. */
static struct coordinator_action next_action(struct shell *s)
{
    const int r = s->gate.pid == 0 ? lockout_step(&s->lockout) : 0;

    if (r != 0) {
        take_failure(s, r);
    }
    if (lockout_is_testing(&s->lockout)) {
        show_rows(s);
        return (struct coordinator_action){.work = COORDINATOR_WAIT};
    }
    return coordinator_next(&s->a->turns, clock_boot_ms());
}

static void run(struct shell *s)
{
    struct coordinator *c = &s->a->turns;
    struct coordinator_action action;

    while ((action = next_action(s)).work != COORDINATOR_END) {
        int r;

        name_lack_of_first(s);
        name_bake(s);
        if (c->stop != APPLY_GOES_ON) {
            gate_end(&s->gate);
        }
        r = work(s, action);
        if (must_catch_up(s->a, r)) {
            /* Catch up before any deadline counts, and before any further host is called. */
            r = catch_up(s);
        }
        if (r != 0) {
            take_failure(s, r);
        }
    }
    gate_deinit(&s->gate);
    show_rows(s);
    name_lack_of_first(s);
    progress_clear(&s->a->progress);
    lockout_end(&s->lockout);
}

/* ---- the start ---- */

static struct coordinator_rules rules_of(struct apply *a)
{
    const struct apply_options *o = &a->options;
    struct coordinator_rules rules = {.is_revert = a->policy.is_lenient,
        .undoes_many = a->policy.goes_back && rollback_count_undone(&a->change) > 1,
        .is_restart = o->restarted != NULL,
        .is_strict = o->is_strict,
        .has_gate = o->gate != NULL,
        .gate_interval_ms = o->gate_interval_ms,
        .waves = apply_wave_rules(a),
        .max_failures = o->has_max_failures ? o->max_failures : a->change.site.max_failures,
        .result_ms = MAX(o->timeout_ms, (uint64_t)RESULT_MS),
        .silence_ms = apply_silence_ms(a),
        .waves_ms = o->has_timeout ? o->timeout_ms : 0};

    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        if (site_group_verifies(&a->change.site.groups[i])) {
            texts_add(&a->memory, &rules.verified_groups, a->change.site.groups[i].name);
        }
    }
    return rules;
}

/* Starts to renew the certificate of the user's login, since a bake may outlast it. Returns NULL
 * without a bake, or for any other certificate. */
static struct credentials_renewer *renew_login(struct apply *a)
{
    struct cli *cli = a->cli;
    const bool has_login = cli->standing == CLI_OTHER && cli->tls.cert == cli->credentials.cert;

    if (a->turns.rules.waves.bake_ms == 0 || cli->tls.cert == NULL || !has_login) {
        return NULL;
    }
    return credentials_renewer_new(rpc_loop(cli->rpc), &cli->credentials);
}

int apply_take_turns(struct apply *a)
{
    struct shell s = {.a = a, .calls.a = a, .gate.command = a->options.gate, .lockout.a = a};
    struct coordinator *c = &a->turns;
    struct credentials_renewer *renewer;
    int r = lockout_begin(&s.lockout);

    if (r != 0) {
        return r;
    }
    c->rules = rules_of(a);
    s.gate.version = c->rules.is_restart ? a->store.head->number : apply_number(a);
    c->on_result = on_result;
    c->data = &s;
    coordinator_init(c);
    /* A rollback opens its plan even if no host can take the version now, since its record of
     * tests needs the number of a plan. */
    if (c->choice.n > 0 || (a->policy.is_lenient && a->answers.n > 0)) {
        r = apply_calls_begin(&s.calls);
        if (r != 0) {
            return r;
        }
    }
    renewer = renew_login(a);
    run(&s);
    apply_result_name_undrained(&a->result);
    (void)credentials_renewer_free(renewer);
    c->data = NULL;
    if (s.rc != 0) {
        err_clear(&a->error);
        a->error = s.cause;
    }
    return s.rc;
}
