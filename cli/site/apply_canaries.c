/*   open the plan ──> call ──> claim ──> verdict ──> gate ──> ... ──> write
 *                       ^        │ none, or unfit
 *                       └────────┘ the next host of the kind
 *
 * Each canary keeps the proposal until the write, so a later canary meets the earlier ones as they
 * will be. Any of them may still fail until then. All go back when the plan ends without a write.
 */
#include <inttypes.h>

#include "apply.h"
#include "canary_record.h"
#include "clock.h"
#include "gate.h"
#include "plan_ask.h"
#include "plan_keys.h"
#include "seal.h"
#include "table.h"

enum {
    CLAIM_MS = 2000,
    LAST_CLAIM_MS = 10 * 1000,  /* without this host, its kind would go untested */
    VERDICT_MS = 5 * 60 * 1000, /* at least, after `settle` */
    SETTLE_MS_MAX = 24 * 3600 * 1000,
    BACK_MS = 30 * 1000,
    TICK_MS = 250,
    GATE_TICK_MS = 20,
    OUTPUT_LINES_MAX = 30,
};

enum turn_state { TURN_CALLED, TURN_CLAIMED, TURN_PASSED, TURN_OVER };

struct turn {
    struct candidate *host;
    enum turn_state state;
    uint64_t began_ms, deadline_ms;
    bool has_passed; /* at some time */
};

struct canaries {
    struct apply *a;
    struct seal_keys keys;
    struct turn *turns; /* owned; the number of a turn is its position, plus 1 */
    size_t n;
    json_t *calls;       /* owned */
    bool is_ending;      /* the hosts were called off */
    const char *refusal; /* why nothing is written, or NULL */
    bool has_left_first; /* a host outside the group `first` was called */
    bool has_insisted;   /* on a service, which may not run yet */
};

static size_t count_in(const struct canaries *c, enum turn_state from, enum turn_state to)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) {
        n += c->turns[i].state >= from && c->turns[i].state <= to;
    }
    return n;
}

/* ---- output ---- */

/* The caller's. */
static char *services_of(const struct candidate *h)
{
    json_auto_t *names = json_array();

    for (size_t i = 0; i < h->services.n; i++) {
        json_array_append_new(names, text_json(strchr(h->services.items[i], '/') + 1));
    }
    return names_brief(names);
}

static void add_output(struct canaries *c, struct bytes sealed, json_t *row)
{
    _cleanup_strbuf_ struct strbuf output = {0}, shown = {0};
    size_t n = 0;

    (void)seal_open(&c->keys, sealed, &output);
    for (struct bytes rest = strbuf_bytes(&output); rest.len > 0; n++) {
        _cleanup_free_ char *line = text_escaped(bytes_cut(&rest, '\n'));

        strbuf_printf(&shown, "%s\n", line);
        if (n < OUTPUT_LINES_MAX) {
            strbuf_printf(&c->a->text, "    %s\n", line);
        }
    }
    if (n > OUTPUT_LINES_MAX) {
        strbuf_printf(&c->a->text, "    (%zu more lines; -o json has all)\n", n - OUTPUT_LINES_MAX);
    }
    field_set_text(row, "output", strbuf_cstr(&shown));
}

static void report(struct canaries *c, const struct turn *t, const char *result,
    const struct canary_answer *answer)
{
    const size_t n_others = c->a->choice.kinds[t->host->kind_index].n - 1;
    const uint64_t took_ms = clock_boot_ms() - t->began_ms;
    const char *cause = answer->reason.cause != NULL ? answer->reason.cause : "";
    const char *service = answer->service != NULL ? answer->service : "";
    const char *state = service[0] != '\0' && answer->state != SERVICE_UNKNOWN
        ? service_state_name(answer->state)
        : "";
    _cleanup_free_ char *services = services_of(t->host);
    _cleanup_strbuf_ struct strbuf line = {0};
    json_t *row = json_pack("{s:o, s:o, s:s, s:I}", "host", text_json(t->host->host), "services",
        texts_json(t->host->services), "result", result, "took_ms", (json_int_t)took_ms);

    field_set_text(row, "service", service);
    field_set_text(row, "state", state);
    field_set_text(row, "reason", cause);
    strbuf_printf(&line, "canary   %s: %s", t->host->host, result);
    if (answer->result == CANARY_PASSED) {
        strbuf_printf(&line, " in %s: %s", text_age((int64_t)took_ms).text, services);
    }
    if (answer->result == CANARY_PASSED && n_others > 0) {
        strbuf_printf(&line, " (it stands for %zu more)", n_others);
    }
    for (const char *const *part = (const char *const[]){service, state, cause, NULL};
         *part != NULL; part++) {
        strbuf_printf(&line, "%s%s", (*part)[0] != '\0' ? ": " : "", *part);
    }
    text_escape(&c->a->text, strbuf_bytes(&line));
    strbuf_append_char(&c->a->text, '\n');
    add_output(c, answer->output, row);
    if (answer->state == SERVICE_VERIFY_FAILED && v3_text(row, "output")[0] == '\0') {
        strbuf_append_str(&c->a->text,
            "    (verify has printed nothing; read the program's own log on that host)\n");
    }
    json_array_append_new(apply_rows(c->a, "canaries"), row);
    progress_clear(&c->a->progress);
    apply_say(c->a, "%s", "");
}

static void show_progress(const struct canaries *c)
{
    for (const struct turn *t = c->turns; t < c->turns + c->n; t++) {
        if (t->state < (c->is_ending ? TURN_OVER : TURN_PASSED)) {
            _cleanup_free_ char *services = services_of(t->host);

            progress_show(&c->a->progress, "canary %zu of %zu: %s %s, %" PRIu64 " s: %s",
                t->host->kind_index + 1, c->a->choice.n_kinds, t->host->host,
                c->is_ending                  ? "rolls back"
                    : t->state == TURN_CALLED ? "is asked"
                                              : "tests it",
                (clock_boot_ms() - t->began_ms) / 1000, services);
            return;
        }
    }
}

/* ---- calls ---- */

/* Writes the calls, with these further operations. guard_consume may be NULL. */
static int publish(
    struct canaries *c, json_t *operations_consume, json_t *guard_consume, bool *ret_is_done)
{
    struct apply *a = c->a;
    _cleanup_free_ char *text = json_take_text(canary_question(c->calls, apply_number(a)));
    /* By its lease, so the txn may be repeated. */
    json_t *is_open = json_pack("{s:s, s:s, s:o, s:o}", "target", "LEASE", "result", "EQUAL", "key",
        v3_from_bytes(BYTES_LITERAL(PLAN_OPEN)), "lease", v3_from_int(a->plan.lease));
    json_auto_t *reply = NULL;
    int r;

    json_array_append_new(operations_consume,
        v3_put_operation(BYTES_LITERAL(PLAN_OPEN), bytes_str(text), a->plan.lease));
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack(
            "{s:[o, o*], s:o}", "compare", is_open, guard_consume, "success", operations_consume),
        &reply, &a->error);
    *ret_is_done = v3_bool(reply, "succeeded");
    a->plan.revision = *ret_is_done ? v3_revision(reply) : a->plan.revision;
    return r;
}

static json_t *order_operation(struct canaries *c, const struct candidate *h, int64_t turn)
{
    const struct apply *a = c->a;
    _cleanup_free_ char *group = xstrndup(h->services.items[0], strcspn(h->services.items[0], "/"));
    _cleanup_free_ char **names = xcalloc(h->services.n, sizeof(*names));
    _cleanup_free_ char *marks =
        xstrndup(a->marks.len > 0 ? (const char *)a->marks.data : "", a->marks.len);
    _cleanup_free_ char *key = canary_order_key((struct canary_call){group, turn}, a->plan.lease);
    _cleanup_free_ char *text = NULL;

    for (size_t i = 0; i < h->services.n; i++) {
        names[i] = strchr(h->services.items[i], '/') + 1;
    }
    text = canary_order_format(&(struct canary_order){.plan = a->plan.number,
        .host = h->host,
        .services = {names, h->services.n},
        .has_site = a->bundles.n > 0,
        .insists = h->state == CANDIDATE_FAILING,
        .is_revert = a->target != NULL,
        .repairs = args_has(a->args, FLAG_REPAIR),
        .marks = marks,
        .seal_key = bytes_make(c->keys.public_key, SEAL_KEY_BYTES)});
    canary_calls_set(c->calls, h->host, (struct canary_call){group, turn});
    return v3_put_operation(bytes_str(key), bytes_str(text), a->plan.lease);
}

static int call(struct canaries *c, struct candidate *const *hosts, size_t n)
{
    json_t *orders = json_array();
    bool is_done;
    int r;

    for (size_t i = 0; i < n; i++) {
        json_array_append_new(orders, order_operation(c, hosts[i], (int64_t)(c->n + i + 1)));
    }
    r = publish(c, orders, NULL, &is_done);
    for (size_t i = 0; i < n; i++) {
        uint64_t now = clock_boot_ms();

        LIST_ADD(c->turns, c->n) = (struct turn){.host = hosts[i],
            .began_ms = now,
            .deadline_ms = now +
                (canary_choice_is_last(&c->a->choice, hosts[i]) && c->a->target == NULL
                        ? LAST_CLAIM_MS
                        : CLAIM_MS)};
    }
    return r != 0 || is_done
        ? r
        : err_set(&c->a->error, CMD_SAID_NO,
              "a revert or another command has ended the canaries, so this version is not written");
}

static void skip(struct canaries *c, struct turn *t, enum candidate_state state)
{
    t->state = TURN_OVER;
    canary_calls_set(c->calls, t->host->host, (struct canary_call){0});
    canary_choice_skip(&c->a->choice, t->host, state);
}

/* Takes the call back, unless a claim is on its way here. */
static int give_up_call(struct canaries *c, struct turn *t)
{
    _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", t->host->host);
    json_auto_t *before = json_copy(c->calls);
    bool is_done;
    int r;

    canary_calls_set(c->calls, t->host->host, (struct canary_call){0});
    r = publish(c, json_array(),
        v3_compare_mod(v3_keys(bytes_str(key), (struct bytes){0}), "LESS", c->a->plan.seen + 1),
        &is_done);
    if (is_done) {
        skip(c, t, CANDIDATE_GONE);
        report(c, t, "skipped",
            &(struct canary_answer){.reason.cause = "it has not claimed its turn"});
        return r;
    }
    json_object_update(c->calls, before);
    t->deadline_ms = clock_boot_ms() + CLAIM_MS;
    return r != 0 ? r : apply_check_plan(c->a);
}

/* ---- answers ---- */

static void refuse(
    struct canaries *c, struct turn *t, const char *result, const struct canary_answer *answer)
{
    t->state = TURN_OVER;
    c->has_insisted = c->has_insisted || t->host->state == CANDIDATE_FAILING ||
        (answer->state == SERVICE_RELOAD_FAILED &&
            host_record_service(fleet_find(&c->a->fleet, t->host->host), answer->service) == NULL);
    c->refusal = c->refusal != NULL ? c->refusal : "A canary has failed.";
    report(c, t, result, answer);
}

static uint64_t verdict_ms(const struct apply *a, const struct candidate *h)
{
    const struct plan_answer *answer = &plan_answers_find(&a->answers, h->host)->answer;
    int64_t settle_ms = 0;

    for (size_t i = 0; i < answer->n_lines; i++) {
        settle_ms = MAX(settle_ms, answer->lines[i].canary.settle_ms);
    }
    return (uint64_t)MIN(settle_ms, (int64_t)SETTLE_MS_MAX) +
        MAX(a->arrival.timeout_ms, (uint64_t)VERDICT_MS);
}

static void take_answer(struct canaries *c, struct turn *t, const struct canary_answer *answer)
{
    const bool is_open = t->state < TURN_PASSED && !c->is_ending;

    if (answer->result == CANARY_CLAIMED && t->state != TURN_CLAIMED) {
        t->state = TURN_CLAIMED;
        t->deadline_ms = clock_boot_ms() + verdict_ms(c->a, t->host);
    } else if (answer->result == CANARY_PASSED && is_open) {
        t->state = TURN_PASSED;
        if (!t->has_passed) {
            canary_choice_pass(&c->a->choice, t->host);
            report(c, t, "passed", answer);
        }
        t->has_passed = true;
    } else if (answer->result == CANARY_UNFIT && is_open) {
        skip(c, t,
            t->host->state < CANDIDATE_FAILING && answer->state != SERVICE_UNKNOWN
                ? CANDIDATE_FAILING
                : CANDIDATE_GONE);
        report(c, t, "skipped", answer);
    } else if (answer->result == CANARY_BACK && c->is_ending) {
        t->state = TURN_OVER;
        report(c, t, "back", &(struct canary_answer){0});
    } else if (answer->result > CANARY_PASSED) {
        refuse(c, t, answer->result == CANARY_BACK ? "back" : "refused", answer);
    }
}

static void take_event(struct canaries *c, const json_t *event)
{
    const json_t *kv = json_object_get(event, "kv");
    _cleanup_free_ char *host = open_plan_host_of(kv), *memory = NULL;
    _cleanup_arena_ struct arena texts = {0};
    struct canary_answer answer = canary_answer_parse(&texts, v3_bytes(kv, "value", &memory));

    c->a->plan.seen = v3_int(kv, "mod_revision");
    for (struct turn *t = c->turns; t < c->turns + c->n; t++) {
        if (t->state == TURN_OVER || strcmp(t->host->host, host) != 0) {
            continue;
        }
        if (answer.plan == c->a->plan.number && answer.turn == t - c->turns + 1) {
            take_answer(c, t, &answer);
        } else if (t->state != TURN_CALLED && strcmp(v3_text(event, "type"), "DELETE") == 0) {
            refuse(c, t, "lost",
                &(struct canary_answer){.reason.cause = "its agent has ended, or is cut off from "
                                                        "the store; it rolls back by itself"});
        }
    }
}

/* Takes the answers of a short time, and heeds the deadlines. */
static int take_news(struct canaries *c, uint64_t ms)
{
    json_auto_t *events = NULL;
    int r = open_plan_answers(&c->a->plan, clock_boot_ms() + ms, &events, &c->a->error);

    v3_for_each (event, events) {
        take_event(c, event);
    }
    for (struct turn *t = c->turns; t < c->turns + c->n && r == 0 && !c->is_ending; t++) {
        if (t->state == TURN_CALLED && clock_boot_ms() >= t->deadline_ms) {
            r = give_up_call(c, t);
        } else if (t->state == TURN_CLAIMED && clock_boot_ms() >= t->deadline_ms) {
            refuse(c, t, "refused",
                &(struct canary_answer){
                    .reason.cause = "it has no verdict in time; a command may hang"});
        }
    }
    return r;
}

/* ---- steps ---- */

static int run_gate(struct canaries *c, size_t first)
{
    struct apply *a = c->a;
    _cleanup_strbuf_ struct strbuf hosts = {0};
    int code = -1, r = 0;
    pid_t gate;

    for (const struct turn *t = c->turns + first; t < c->turns + c->n; t++) {
        if (t->state == TURN_PASSED) {
            strbuf_printf(&hosts, "%s%s", hosts.len > 0 ? " " : "", t->host->host);
        }
    }
    if (hosts.len == 0) {
        return 0;
    }
    gate = gate_start(a->args->values[FLAG_GATE], strbuf_cstr(&hosts), apply_number(a), &a->error);
    while (gate > 0 && r == 0 && c->refusal == NULL && (code = gate_look(gate)) < 0) {
        r = take_news(c, GATE_TICK_MS);
    }
    if (gate > 0 && code < 0) {
        gate_end(gate);
    } else if (code > 0) {
        apply_say(a, "gate     exited with status %d\n", code);
        json_object_set_new(a->report, "gate", json_integer(code));
        c->refusal = "The gate has said no.";
    }
    return gate < 0 ? CMD_SAID_NO : r;
}

/* Returns whether the hosts outside the group `first` may begin. */
static bool may_leave_first(struct canaries *c)
{
    struct apply *a = c->a;
    bool is_concerned = false, has_passed = false;

    for (const struct host_kind *k = a->choice.kinds; k < a->choice.kinds + a->choice.n_kinds;
         k++) {
        is_concerned = is_concerned || k->hosts->is_first;
        has_passed = has_passed || (k->hosts->is_first && k->has_passed);
    }
    if (is_concerned && !has_passed && !c->has_left_first) {
        apply_say(a, "first    no host of the group %s is fit to be a canary\n", a->site.first);
        c->refusal = args_has(a->args, FLAG_STRICT) ? "--strict needs such a host." : NULL;
    }
    c->has_left_first = true;
    return c->refusal == NULL;
}

static int await_verdicts(struct canaries *c)
{
    int r = 0;

    while (r == 0 && c->refusal == NULL && count_in(c, TURN_CALLED, TURN_CLAIMED) > 0) {
        show_progress(c);
        r = take_news(c, TICK_MS);
    }
    progress_clear(&c->a->progress);
    return r;
}

static int run_turns(struct canaries *c)
{
    struct candidate *hosts[CANARY_BATCH_MAX];
    int r = 0;

    for (size_t n;
         r == 0 && c->refusal == NULL && (n = canary_choice_next(&c->a->choice, hosts)) > 0;) {
        const size_t first = c->n;

        if (!hosts[0]->is_first && !may_leave_first(c)) {
            break;
        }
        r = call(c, hosts, n);
        r = r != 0 ? r : await_verdicts(c);
        if (r == 0 && c->refusal == NULL && args_has(c->a->args, FLAG_GATE)) {
            r = run_gate(c, first);
            r = r != 0 ? r : await_verdicts(c); /* a canary may have begun to fail */
        }
    }
    return r;
}

/* The end of the plan would do. But a script may go on at once, and the way back may fail. */
static void call_off(struct canaries *c)
{
    struct apply *a = c->a;
    const uint64_t deadline_ms = clock_boot_ms() + BACK_MS;
    struct err cause = a->error;
    bool is_done = false;
    int r;

    a->error = (struct err){0};
    c->is_ending = true;
    json_object_clear(c->calls);
    r = count_in(c, TURN_CALLED, TURN_PASSED) > 0 ? publish(c, json_array(), NULL, &is_done) : 0;
    while (r == 0 && is_done && count_in(c, TURN_CLAIMED, TURN_PASSED) > 0 &&
        clock_boot_ms() < deadline_ms) {
        show_progress(c);
        r = take_news(c, TICK_MS);
    }
    progress_clear(&a->progress);
    for (struct turn *t = c->turns; t < c->turns + c->n; t++) {
        if (t->state == TURN_CLAIMED || t->state == TURN_PASSED) {
            report(c, t, "going back", &(struct canary_answer){0});
        }
    }
    err_clear(&a->error);
    a->error = cause;
}

static int begin(struct canaries *c)
{
    struct apply *a = c->a;
    json_auto_t *question = canary_question(c->calls, apply_number(a));
    int r = seal_keys_make(&c->keys) ? 0 : err_set(&a->error, CMD_SAID_NO, "cannot make a key");

    r = r != 0
        ? r
        : open_plan_begin(&a->plan, (struct plan_contents){question, &a->writes, &a->bundles},
              PLAN_WAIT_MS, &a->error);
    return r != 0 ? r : apply_check_unchanged(a);
}

int apply_with_canaries(struct apply *a, int (*write)(struct apply *a), bool *ret_is_refused)
{
    struct canaries c = {.a = a, .calls = json_object()};
    int r;

    apply_find_kinds(a);
    r = a->choice.n > 0 || (a->target != NULL && a->answers.n > 0) ? begin(&c) : 0;
    r = r != 0 ? r : run_turns(&c);
    if (r == 0 && c.refusal == NULL) {
        apply_name_untested(a);
        r = write(a);
    }
    if (r != 0 || c.refusal != NULL) {
        call_off(&c);
    }
    open_plan_end(&a->plan);
    if (r == 0 && c.refusal != NULL) {
        apply_say(a, "%s Nothing is written.\n%s", c.refusal,
            c.has_insisted ? "If the service needs these files to start, add --write-first.\n"
                           : "");
        *ret_is_refused = true;
    }
    free(c.turns);
    json_decref(c.calls);
    return r;
}
