/* Answers the open plan (plan_keys.h):
 *
 *   IDLE ──> WAITING ──> READING ──> TRYING ──> GRANTING ──> ANSWERING ──> IDLE
 *            for a       the         service    a lease
 *            canary      proposal    by service
 *
 * The end of the plan, or of its time, ends each state. A failed request is repeated until then. */
#include "planner.h"

#include <inttypes.h>

#include "log.h"
#include "plan_keys.h"
#include "plan_service.h"
#include "proposal.h"
#include "scope.h"
#include "seal.h"
#include "why.h"

enum {
    RETRY_MS = 1000,
    CANARY_LOOK_MS = 20,
    /* With these, an answer fits into a request. */
    DIFFS_MAX = 10,
    MASKED_DIFF_BYTES_MAX = 96 * 1024,
};

enum planner_state {
    PLANNER_IDLE,
    PLANNER_WAITING,
    PLANNER_READING,
    PLANNER_TRYING,
    PLANNER_GRANTING,
    PLANNER_ANSWERING
};

/* All owned. */
struct round {
    enum planner_state state;
    json_t *question; /* the value of PLAN_OPEN */
    int64_t plan_lease;
    struct proposal *proposal;
    size_t n_tried;
    struct plan_answer_writer answer;
    struct tree diffs;
    int64_t lease;
    struct v3_request *request;
};

struct planner {
    struct service_set *set;
    const struct reporter *reporter;
    struct v3_client *client;
    struct why *why;
    struct canary *canary;
    int64_t number; /* of the open plan; 0: there is none */
    struct round round;
    struct plan_service *trying; /* may be of an earlier round: one check runs at a time */
    struct v3_request *look;
    uv_timer_t look_timer, step_timer, limit_timer;
    unsigned n_refs; /* timers and `trying` */
};

static void step(struct planner *p);

static void on_step_timer(uv_timer_t *timer)
{
    step(timer->data);
}

static void step_later(struct planner *p, enum planner_state state, uint64_t ms)
{
    p->round.state = state;
    (void)uv_timer_start(&p->step_timer, on_step_timer, ms, 0);
}

static void unref(struct planner *p)
{
    if (--p->n_refs == 0) {
        free(p);
    }
}

static void end_round(struct planner *p)
{
    struct round *r = &p->round;

    if (p->trying != NULL) {
        plan_service_cancel(p->trying);
    }
    (void)uv_timer_stop(&p->step_timer);
    (void)uv_timer_stop(&p->limit_timer);
    v3_cancel(r->request);
    (void)proposal_free(r->proposal);
    json_decref(r->question);
    json_decref(r->answer.lines);
    tree_deinit(&r->diffs);
    *r = (struct round){0};
}

/* Returns whether the request has succeeded. If not, the round goes on in the state `again`. */
static bool take_reply(struct planner *p, const struct v3_reply *reply, enum planner_state again)
{
    p->round.request = NULL;
    if (reply->outcome == V3_OK) {
        return true;
    }
    log_warn("cannot answer a plan: %s plan=%" PRId64, reply->error, p->number);
    if (sync_is_denial(reply->error)) {
        end_round(p);
    } else {
        step_later(p, again, RETRY_MS);
    }
    return false;
}

/* ---- services ---- */

/* Returns its key. */
static struct bytes add_diff(struct round *r, const struct service *s, struct bytes diff)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_printf(&key, PLAN_DIFFS "%s/%s", v3_text(r->question, "diff"), s->name);
    for (size_t i = 0; i < s->n_scopes; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);
        struct bytes top = bytes_str(s->scopes[i]);

        strbuf_append_char(&key, '\0');
        strbuf_append_str(&key, below);
        if (mirror_get(r->proposal->values, top) != NULL ||
            tree_find(&r->proposal->changed, top) != NULL) {
            strbuf_append_char(&key, '\0');
            strbuf_append_bytes(&key, top);
        }
    }
    tree_add(&r->diffs, (struct tree_entry){.key = strbuf_bytes(&key), .value = diff});
    return r->diffs.entries[r->diffs.n - 1].key;
}

static void add_line(void *data, const struct plan_line *line)
{
    struct planner *p = data;

    plan_answer_add(&p->round.answer, line, p->set->o->name);
}

/* A check may quote the files of any service. */
static void fill_mask(const struct planner *p, struct mask *mask)
{
    const struct proposal *x = p->round.proposal;

    for (size_t i = 0; i < x->n; i++) {
        service_set_mask_proposed(p->set, x->services[i].s, x->values, mask);
    }
    service_set_fill_mask(p->set, mask);
}

static void on_tried(void *data, const struct plan_line *tried, struct bytes diff)
{
    struct planner *p = data;
    struct round *r = &p->round;

    p->trying = NULL;
    if (tried != NULL) {
        struct plan_line line = *tried;
        const struct service *s = r->proposal->services[r->n_tried - 1].s;
        _cleanup_mask_ struct mask mask = {.marks = bytes_str(v3_text(r->question, "secrets"))};
        _cleanup_strbuf_ struct strbuf masked = {0}, sealed = {0}, note = {0};
        _cleanup_free_ char *key = NULL;

        if (diff.len > 0 || !plan_result_agrees(line.result) || line.reason.left_out.n > 0) {
            fill_mask(p, &mask);
        }
        why_note_plan(p->why, s, &mask);
        if (s->reports_output) {
            mask_apply(&mask, bytes_str(line.reason.cause), &note);
            line.reason.cause = strbuf_cstr(&note);
        }
        if (diff.len > 0) {
            mask_apply(&mask, diff, &masked);
            masked.len = MIN(masked.len, (size_t)MASKED_DIFF_BYTES_MAX);
            line.is_diff_sealed = r->proposal->reader != NULL;
            if (line.is_diff_sealed) {
                (void)seal_close(v3_bytes(r->proposal->reader, "seal_key", &key),
                    strbuf_bytes(&masked), &sealed);
            }
            line.diff_key = add_diff(r, s, strbuf_bytes(line.is_diff_sealed ? &sealed : &masked));
        }
        add_line(p, &line);
    }
    if (r->state == PLANNER_TRYING) {
        step_later(p, PLANNER_TRYING, 0);
    }
    unref(p);
}

static bool sees_changes(const struct proposal *r, const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        for (size_t j = 0; j < r->changed.n; j++) {
            if (scope_covers(bytes_str(s->scopes[i]), r->changed.entries[j].key)) {
                return true;
            }
        }
    }
    return false;
}

static void try_next(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    struct plan_service_env env = {.command = p->set->runners.command,
        .dir = p->set->runners.dir,
        .values = r->proposal->values,
        .changed = &r->proposal->changed,
        .given_up = r->proposal->given_up,
        .is_revert = v3_bool(r->question, "revert"),
        .is_unchecked = v3_bool(r->question, "unchecked"),
        .wants_diff = strcmp(v3_text(r->question, "diff"), host) == 0 && r->diffs.n < DIFFS_MAX,
        .marks = bytes_str(v3_text(r->question, "secrets")),
        .sight = r->proposal->reader == NULL          ? SEES_NO_OTHERS
            : v3_bool(r->proposal->reader, "private") ? SEES_ALL_FILES
                                                      : SEES_PUBLIC_FILES,
        .wants_edits = v3_bool(r->question, "edits"),
        .repairs = v3_bool(r->question, "repair"),
        .wants_control = v3_bool(r->question, "control"),
        .done = on_tried,
        .data = p};

    while (r->n_tried < r->proposal->n) {
        const struct proposed_service *x = &r->proposal->services[r->n_tried++];
        const struct service *s = x->s;
        const struct service_entry *e = service_set_find(p->set, s->name);

        env.is_new = x->is_new;
        env.is_retired = x->is_retired;
        env.has_new_commands = x->is_new && (e == NULL || !service_acts_alike(e->feed->s, s));
        env.sees_changes = sees_changes(r->proposal, s);
        if (x->is_new || env.sees_changes || (env.wants_edits && s->group != NULL)) {
            p->n_refs++;
            p->trying = plan_service_start(&env, s);
            return;
        }
    }
    step_later(p, PLANNER_GRANTING, 0);
}

/* ---- the answer ---- */

static void on_granted(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;

    if (take_reply(p, reply, PLANNER_GRANTING)) {
        p->round.lease = v3_int(reply->body, "ID");
        step_later(p, PLANNER_ANSWERING, 0);
    }
}

static void on_answered(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;

    if (take_reply(p, reply, PLANNER_GRANTING)) {
        log_info("answered a plan plan=%" PRId64 " services=%zu diffs=%zu", p->number,
            json_array_size(p->round.answer.lines), p->round.diffs.n);
        end_round(p);
    }
}

/* Nobody renews the lease: the command watches, so it has the answer at once. */
static void send_answer(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    _cleanup_free_ char *text = plan_answer_format(&r->answer, p->number);
    _cleanup_free_ char *key = xasprintf(PLAN_ANSWERS "%s", host);
    json_t *puts = json_pack("[o]", v3_put_operation(bytes_str(key), bytes_str(text), r->lease));

    for (size_t i = 0; i < r->diffs.n; i++) {
        (void)json_array_append_new(
            puts, v3_put_operation(r->diffs.entries[i].key, r->diffs.entries[i].value, r->lease));
    }
    r->request =
        v3_post(p->client, V3_READ, "/kv/txn", json_pack("{s:o}", "success", puts), on_answered, p);
}

/* ---- steps ---- */

static bool is_asked(void *data, const struct service *s, bool is_new)
{
    const json_t *question = ((struct planner *)data)->round.question;
    const json_t *scopes = json_object_get(question, "scopes");

    is_new = is_new || (s->group != NULL && v3_bool(question, "edits"));
    for (size_t i = 0; i < s->n_scopes && !is_new; i++) {
        if (scopes == NULL || json_object_get(scopes, s->scopes[i]) != NULL) {
            return true;
        }
    }
    return is_new;
}

static void on_read(void *data, const char *failure)
{
    struct planner *p = data;
    const struct round *r = &p->round;

    if (failure == NULL &&
        (r->proposal->n > 0 || r->answer.bytes > 0 || r->proposal->env.has_site)) {
        step_later(p, PLANNER_TRYING, 0);
    } else {
        end_round(p);
    }
}

static void step(struct planner *p)
{
    const char *host = reporter_held_name(p->reporter);
    struct round *r = &p->round;

    if (host == NULL) {
        step_later(p, r->state, RETRY_MS);
    } else if (r->state == PLANNER_WAITING && canary_is_busy(p->canary)) {
        step_later(p, r->state, CANARY_LOOK_MS); /* its files are on their way back */
    } else if (r->state == PLANNER_WAITING) {
        r->state = PLANNER_READING;
        r->proposal = proposal_read(
            &(struct proposal_env){p->set, p->number, r->plan_lease, v3_bool(r->question, "site"),
                is_asked, add_line, on_read, p, v3_bool(r->question, "joins")});
    } else if (r->state == PLANNER_TRYING && p->trying == NULL) {
        try_next(p, host);
    } else if (r->state == PLANNER_GRANTING) { /* a lease too many ends by itself */
        r->request = v3_post(p->client, V3_READ, "/lease/grant",
            json_pack("{s:i}", "TTL", PLAN_TTL_S), on_granted, p);
    } else if (r->state == PLANNER_ANSWERING) {
        send_answer(p, host);
    }
}

/* ---- the question ---- */

static void on_limit(uv_timer_t *timer)
{
    end_round(timer->data);
}

static void begin_round(struct planner *p, struct bytes question)
{
    p->round.question = json_loadb((const char *)question.data, question.len, 0, NULL);
    (void)uv_timer_start(&p->limit_timer, on_limit, PLAN_TIME_MAX_MS, 0);
    step_later(p, PLANNER_WAITING, 0);
}

static void on_look_timer(uv_timer_t *timer)
{
    planner_look(timer->data);
}

static void on_look(void *data, const struct v3_reply *reply)
{
    struct planner *p = data;
    const json_t *kv = json_array_get(json_object_get(reply->body, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;
    struct bytes question = v3_bytes(kv, "value", &memory);

    p->look = NULL;
    if (reply->outcome == V3_OK) {
        canary_see(p->canary, reply->body);
    }
    if (reply->outcome != V3_OK && !sync_is_denial(reply->error)) {
        (void)uv_timer_start(&p->look_timer, on_look_timer, SYNC_BACKOFF_MAX_MS, 0);
    } else if (v3_int(kv, "mod_revision") != p->number) {
        end_round(p);
        p->number = v3_int(kv, "mod_revision");
        why_ask(p->why, p->number, question);
        if (p->number != 0) {
            p->round.plan_lease = v3_int(kv, "lease");
            begin_round(p, question);
        }
    }
}

/* ---- life ---- */

static void init_timer(struct planner *p, uv_timer_t *timer)
{
    (void)uv_timer_init(p->set->runners.command.loop, timer);
    timer->data = p;
    p->n_refs++;
}

struct planner *planner_new(
    struct service_set *set, const struct reporter *reporter, struct canary *canary)
{
    struct planner *p = xmalloc(sizeof(*p));

    *p = (struct planner){.set = set,
        .reporter = reporter,
        .canary = canary,
        .client = source_client(set->source),
        .why = why_new(set, reporter)};
    init_timer(p, &p->look_timer);
    init_timer(p, &p->step_timer);
    init_timer(p, &p->limit_timer);
    return p;
}

void planner_look(struct planner *p)
{
    v3_cancel(p->look);
    p->look = v3_post(p->client, V3_READ, "/kv/range",
        json_pack("{s:o}", "key", v3_from_bytes(BYTES_LITERAL(PLAN_OPEN))), on_look, p);
}

static void on_closed(uv_handle_t *timer)
{
    unref(timer->data);
}

struct planner *planner_free(struct planner *p)
{
    if (p != NULL) {
        end_round(p);
        p->why = why_free(p->why);
        v3_cancel(p->look);
        uv_close((uv_handle_t *)&p->look_timer, on_closed);
        uv_close((uv_handle_t *)&p->step_timer, on_closed);
        uv_close((uv_handle_t *)&p->limit_timer, on_closed);
    }
    return NULL;
}
