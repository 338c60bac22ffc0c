/* Answers the open plan (plan_keys.h):
 *
 *   IDLE ──> WAITING ──> READING ──> TRYING ──> ANSWERING ──> IDLE
 *            for a       the         service
 *            rollback    proposal    by service
 *
 * A check must see the changed files of all services (step_files.h). So if a version may change
 * several of them, a first pass over the services only gathers these files. After the last
 * service, the remaining checks of the host run (other_checks.h).
 *
 * The plan of an apply also tests the health of the host meanwhile, and its proposal stays for the
 * call. The end of the plan ends each state. A failed request is repeated until then. */
#include "planner.h"

#include <inttypes.h>

#include "clock.h"
#include "host_tests.h"
#include "log.h"
#include "other_checks.h"
#include "plan_keys.h"
#include "plan_service.h"
#include "scope.h"
#include "seal.h"
#include "service_facts.h"
#include "signed_render.h"

enum {
    RETRY_MS = 1000,
    /* With these, an answer fits into a request. */
    DIFFS_MAX = 10,
    MASKED_DIFF_BYTES_MAX = 96 * 1024,
};

enum planner_state {
    PLANNER_IDLE,
    PLANNER_WAITING,
    PLANNER_READING,
    PLANNER_TRYING,
    PLANNER_ANSWERING
};

/* All owned. */
struct round {
    enum planner_state state;
    struct plan_question question;
    struct arena memory; /* of the question and of the answer */
    int64_t plan_lease;
    struct proposal *proposal;
    struct host_tests *tests;
    size_t n_tried;
    bool has_due_setup;
    bool is_gathering; /* in the first pass */
    struct step_files step;
    struct step_base step_base;
    struct other_checks_list other_checks;
    bool needs_other_checks;
    struct plan_answer_writer answer;
    struct tree diffs;
};

struct planner {
    struct planner_env env;
    int64_t number; /* of the open plan; 0: there is none */
    struct round round;
    struct proposal *kept;         /* of the open plan, after its answer; or NULL */
    struct plan_service *trying;   /* may be of an earlier round: one check runs at a time */
    struct other_checks *checking; /* likewise */
    struct answer_sender sender;
    uv_timer_t step_timer, progress_timer, limit_timer;
    unsigned n_refs; /* timers, `trying` and `checking` */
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
    if (p->checking != NULL) {
        other_checks_cancel(p->checking);
    }
    (void)uv_timer_stop(&p->step_timer);
    (void)uv_timer_stop(&p->progress_timer);
    (void)uv_timer_stop(&p->limit_timer);
    answer_cancel(&p->sender);
    (void)proposal_free(r->proposal);
    (void)host_tests_free(r->tests);
    json_decref(r->answer.lines);
    tree_deinit(&r->diffs);
    step_files_deinit(&r->step);
    trial_base_close(&r->step_base.trial);
    other_checks_list_deinit(&r->other_checks);
    arena_deinit(&r->memory);
    *r = (struct round){0};
    p->env.on_idle(p->env.data);
}

/* ---- services ---- */

/* Returns its key. */
static struct bytes add_diff(struct round *r, const struct service *s, struct bytes diff)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_printf(&key, PLAN_DIFFS "%s/%s", r->question.diff_host, s->name);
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

    if (line->result == PLAN_REFUSED) { /* other checks would fail for the lack of its files */
        p->round.needs_other_checks = false;
    }
    plan_answer_add(&p->round.answer, line, p->env.set->o->name);
}

/* A check may quote the files of any service. */
static void fill_mask(const struct planner *p, struct mask *mask)
{
    const struct proposal *x = p->round.proposal;

    for (size_t i = 0; i < x->n; i++) {
        service_set_mask_proposed(p->env.set, x->services[i].s, x->values, mask);
    }
    service_set_fill_mask(p->env.set, mask);
}

static void take_line(
    struct planner *p, const struct service *s, struct plan_line line, struct bytes diff)
{
    struct round *r = &p->round;
    const bool has_output = !plan_result_agrees(line.result) || line.reason.output_path != NULL;
    _cleanup_mask_ struct mask mask = {.marks = bytes_str(r->question.marks)};
    _cleanup_strbuf_ struct strbuf known = {0}, masked = {0}, sealed = {0}, note = {0};
    _cleanup_diagnostic_ struct diagnostic error = {};
    _cleanup_free_ char *key = NULL;

    if (diff.len > 0 && mask.marks.len > 0 && !v3_bool(r->proposal->reader, "private")) {
        mask.diffed = s->name;
    }
    if (diff.len > 0 || has_output || line.reason.left_out.n > 0) {
        fill_mask(p, &mask);
    }
    /* Unless a check of this plan has written the output file, it is from an earlier plan. It may
     * then quote secrets that only that plan could mask. */
    if (line.reason.output_path != nullptr || line.reason.left_out.n > 0) {
        why_note_plan(p->env.why, s, &r->question, &mask);
    } else {
        why_note_no_output(p->env.why, s, r->question.number);
    }
    if (s->reports_output) {
        mask_apply(&mask, bytes_str(line.reason.cause), &note);
        line.reason.cause = strbuf_cstr(&note);
        line.reason.is_reported = true;
        error = diagnostic_copy(&line.error);
        mask_diagnostic(&mask, &error);
        line.error = error;
    }
    if (diff.len > 0) {
        mask_unknown_lines(&mask, diff, &known);
        mask_apply(&mask, strbuf_bytes(&known), &masked);
        masked.len = MIN(masked.len, (size_t)MASKED_DIFF_BYTES_MAX);
        line.is_diff_sealed = r->proposal->reader != NULL;
        if (line.is_diff_sealed) {
            (void)seal_close(
                v3_bytes(r->proposal->reader, "seal_key", &key), strbuf_bytes(&masked), &sealed);
        }
        line.diff_key = add_diff(r, s, strbuf_bytes(line.is_diff_sealed ? &sealed : &masked));
    }
    add_line(p, &line);
}

static void on_tried(void *data, const struct plan_line *line, struct bytes diff)
{
    struct planner *p = data;

    p->trying = NULL;
    if (line != NULL && !p->round.is_gathering) {
        take_line(p, p->round.proposal->services[p->round.n_tried - 1].s, *line, diff);
    }
    if (p->round.state == PLANNER_TRYING) {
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

/* A late host takes the next version as a whole, with the services of the version that it lacks. */
static bool is_retried(const struct planner *p, const struct service *s)
{
    const struct service_entry *e =
        p->round.question.wants_control ? service_set_find(p->env.set, s->name) : NULL;

    return e != NULL && service_set_awaits_version(e) != NULL;
}

static enum plan_sight sight_of(const struct proposal *proposal)
{
    if (proposal->reader == NULL) {
        return SEES_NO_OTHERS;
    }
    return v3_bool(proposal->reader, "private") ? SEES_ALL_FILES : SEES_PUBLIC_FILES;
}

static bool is_restart(const struct plan_question *q)
{
    return q->restart[0] != '\0';
}

static void list_other_dests(
    const struct planner *p, const struct service *s, struct other_dests *ret)
{
    const struct proposal *x = p->round.proposal;

    for (size_t i = 0; i < x->n; i++) {
        if (x->services[i].s != s) {
            other_dests_add(ret, s, x->services[i].s);
        }
    }
    service_set_for_each (e, p->env.set) {
        if (strcmp(e->feed->s->name, s->name) != 0) {
            other_dests_add(ret, s, e->feed->s);
        }
    }
}

static bool may_change(const struct plan_service_env *env)
{
    if (env->is_new || env->is_retried) {
        return true;
    }
    return env->sees_changes || env->has_new_list;
}

static struct tree list_ignored(void *data, const struct readset *reads)
{
    const struct planner *p = data;
    struct tree all = {0};

    service_set_for_each (e, p->env.set) {
        _cleanup_tree_ struct tree keys =
            signed_render_ignored(e->feed->s, p->round.proposal->values, reads);

        tree_add_all(&all, &keys);
    }
    return all;
}

static bool wants_left_setup(const struct planner *p, const struct service *s)
{
    return p->round.question.runs_setups && setups_is_left(&p->env.set->setups, s);
}

static bool needs_setup_now(const struct planner *p, const struct proposed_service *x)
{
    const struct service_set *set = p->env.set;

    if (setups_is_left(&set->setups, x->s) && setups_know_service(set->runners.dir, x->s)) {
        return p->round.question.runs_setups;
    }
    return x->is_new || is_retried(p, x->s) || sees_changes(p->round.proposal, x->s);
}

/* As runner_setup.c will decide in the turn. */
static bool is_setup_due(const struct planner *p, const struct proposed_service *x)
{
    const struct service_set *set = p->env.set;
    const struct proposal *proposal = p->round.proposal;
    _cleanup_(rendered_deinit) struct rendered files = {0};

    if (x->is_retired || service_is_for_others(x->s) || !setups_lack(&set->setups, x->s)) {
        return false;
    }
    if (!needs_setup_now(p, x)) {
        return false;
    }
    if (x->s->when != NULL) {
        (void)service_render(
            x->s, (struct render_source){.m = proposal->values}, NULL, &files, NULL);
    }
    return !files.is_off && !files.is_undecided;
}

static bool skips_setups(const struct planner *p, const struct service *s)
{
    return p->round.question.is_revert && setups_know_service(p->env.set->runners.dir, s);
}

static bool has_due_setup(const struct planner *p)
{
    const struct proposal *proposal = p->round.proposal;

    for (size_t i = 0; i < proposal->n; i++) {
        if (is_setup_due(p, &proposal->services[i]) && !skips_setups(p, proposal->services[i].s)) {
            return true;
        }
    }
    return false;
}

static enum plan_setup setup_of(const struct planner *p, const struct proposed_service *x)
{
    if (!p->round.has_due_setup || x->is_retired || skips_setups(p, x->s)) {
        return PLAN_SETUP_NONE;
    }
    return is_setup_due(p, x) ? PLAN_SETUP_DUE : PLAN_SETUP_AWAITED;
}

static struct plan_service_env env_of(struct planner *p, const struct proposed_service *x)
{
    struct round *r = &p->round;
    const struct plan_question *q = &r->question;
    const struct service_set *set = p->env.set;
    const struct service_entry *e = service_set_find(set, x->s->name);
    struct plan_service_env env = {.command = set->runners.command,
        .dir = set->runners.dir,
        .drain_file = set->o->drain_file,
        .values = r->proposal->values,
        .changed = &r->proposal->changed,
        .paths = r->proposal->paths,
        .question = q,
        .number = p->number,
        .repairs_drift = set->runners.repairs_drift,
        .sight = sight_of(r->proposal),
        .present = e != NULL ? e->feed->s : NULL,
        .is_off = e != NULL && runner_is_stored_off(e->runner),
        .is_new = x->is_new,
        .is_retired = x->is_retired,
        .has_new_list = x->s->group != NULL && r->proposal->paths->digest != set->paths->digest,
        .is_retried = is_retried(p, x->s),
        .sees_changes = sees_changes(r->proposal, x->s),
        .is_restart = is_restart(q),
        .setup = setup_of(p, x),
        .is_prepared = setups_is_prepared(&set->setups, x->s),
        .step = service_is_tested_in_applies(x->s) ? &r->step : NULL,
        .step_base = &r->step_base,
        .other_checks = r->needs_other_checks ? &r->other_checks : NULL,
        .only_adds_to_step = r->is_gathering,
        .list_ignored = list_ignored,
        .done = on_tried,
        .data = p};

    env.has_new_commands = x->is_new && service_set_has_new_commands(set, env.present, x->s);
    if (env.setup == PLAN_SETUP_DUE && setups_is_left(&set->setups, x->s)) {
        env.is_new = env.has_new_commands = true; /* as in the turn */
    }
    return env;
}

static bool may_be_in_step(const struct plan_service_env *env)
{
    return env->step != NULL && (may_change(env) || env->question->repairs);
}

static bool needs_gathering(struct planner *p)
{
    const struct round *r = &p->round;
    const struct plan_question *q = &r->question;
    bool has_check = false;
    size_t n = 0;

    if (!q->wants_control || q->is_unchecked || is_restart(q)) {
        return false;
    }
    for (size_t i = 0; i < r->proposal->n; i++) {
        const struct proposed_service *x = &r->proposal->services[i];
        const struct plan_service_env env = env_of(p, x);

        if (may_be_in_step(&env)) {
            n++;
            has_check = has_check || (env.setup == PLAN_SETUP_NONE && service_has_check(x->s));
        }
    }
    return n > 1 && has_check;
}

static bool needs_try(const struct plan_service_env *env, const struct service *s)
{
    if (env->only_adds_to_step) {
        return may_be_in_step(env);
    }
    if (env->is_restart) {
        return !env->is_off;
    }
    return may_change(env) || (env->question->wants_edits && s->group != NULL);
}

/* Returns false if the pass has no service left. */
static bool try_next(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    const struct plan_question *q = &r->question;

    while (r->n_tried < r->proposal->n) {
        const struct proposed_service *x = &r->proposal->services[r->n_tried++];
        struct plan_service_env env = env_of(p, x);
        struct host_drain *drain = drains_host(p->env.set->runners.drains);

        if (drain != nullptr) {
            host_drain_expect(drain, p->number, x->s);
        }
        if (!needs_try(&env, x->s)) {
            continue;
        }
        if (!r->is_gathering) {
            env.wants_diff = strcmp(q->diff_host, host) == 0 && r->diffs.n < DIFFS_MAX;
            env.finds_extras = service_has_new_tree(x->s, env.present);
        }
        if (env.finds_extras) {
            list_other_dests(p, x->s, &env.others);
        }
        p->n_refs++;
        p->trying = plan_service_start(&env, x->s);
        return true;
    }
    return false;
}

/* ---- the remaining checks ---- */

static void on_other_line(void *data, const struct service *s, const struct plan_line *line)
{
    take_line(data, s, *line, (struct bytes){0});
}

static void on_other_checks(void *data)
{
    struct planner *p = data;

    p->checking = NULL;
    if (p->round.state == PLANNER_TRYING) {
        step_later(p, PLANNER_TRYING, 0);
    }
    unref(p);
}

static void list_other_checks(struct planner *p)
{
    const struct proposal *x = p->round.proposal;
    const struct service_set *set = p->env.set;
    struct other_checks_list *list = &p->round.other_checks;
    _cleanup_str_list_ struct str_list listed = {0};

    for (const struct proposed_service *y = x->services; y < x->services + x->n; y++) {
        const struct service_entry *e = service_set_find(set, y->s->name);
        const bool is_off = y->is_retired || e == NULL || runner_is_stored_off(e->runner);

        other_checks_list_add(list, y->s, is_off, set->runners.dir);
        LIST_ADD(listed.items, listed.n) = xstrdup(y->s->name);
    }
    for (size_t i = 0; i < x->n_leaving; i++) {
        str_list_put(&listed, x->leaving[i]);
    }
    service_set_for_each (e, set) {
        const struct service *s = e->feed->s;

        if (!e->is_leaving && !e->is_retiring && !str_list_has(&listed, s->name)) {
            other_checks_list_add(list, s, runner_is_stored_off(e->runner), set->runners.dir);
        }
    }
}

/* Returns false if there are none. Nothing stops a rollback, and a due setup may bring what the new
 * files need. */
static bool start_other_checks(struct planner *p)
{
    struct round *r = &p->round;
    const struct other_checks_env env = {.command = p->env.set->runners.command,
        .paths = r->proposal->paths,
        .only_warns = r->question.is_revert || r->has_due_setup,
        .on_line = on_other_line,
        .done = on_other_checks,
        .data = p};

    if (!r->needs_other_checks || r->other_checks.n_noted == 0) {
        return false;
    }
    r->needs_other_checks = false;
    list_other_checks(p);
    if (r->other_checks.n_checks == 0) {
        return false;
    }
    trial_base_close(&r->step_base.trial);
    p->n_refs++;
    p->checking = other_checks_start(&env, &r->other_checks);
    return true;
}

/* Returns false if no service is left. */
static bool go_on_trying(struct planner *p, const char *host)
{
    struct round *r = &p->round;

    if (r->n_tried == 0) {
        r->has_due_setup = !is_restart(&r->question) && has_due_setup(p);
        r->is_gathering = needs_gathering(p);
        r->needs_other_checks = !r->question.is_unchecked && !is_restart(&r->question);
    }
    if (try_next(p, host)) {
        return true;
    }
    if (!r->is_gathering) {
        return start_other_checks(p);
    }
    r->is_gathering = false;
    r->n_tried = 0;
    return try_next(p, host);
}

/* ---- the answer ---- */

static void on_sent(struct answer_sender *sender, const struct v3_reply *reply)
{
    struct planner *p = container_of(sender, struct planner, sender);
    struct round *r = &p->round;

    if (r->state != PLANNER_ANSWERING) { /* it has said that it is working */
        planner_wake(p);
        return;
    }
    if (reply->outcome == V3_OK) {
        log_info("answered a plan plan=%" PRId64 " services=%zu diffs=%zu", p->number,
            json_array_size(r->answer.lines), r->diffs.n);
        end_round(p);
        return;
    }
    log_warn("cannot answer a plan: %s plan=%" PRId64, reply->error, p->number);
    if (reply->code == DECREE_EPERMISSION_DENIED) {
        end_round(p);
    } else {
        step_later(p, PLANNER_ANSWERING, RETRY_MS);
    }
}

static void send_answer(struct planner *p, const char *host)
{
    struct round *r = &p->round;
    _cleanup_free_ char *text = plan_answer_format(&r->answer, p->number);

    r->state = PLANNER_ANSWERING;
    answer_send(&p->sender, (struct answer){.host = host, .text = text, .further = &r->diffs});
}

/* The call may overtake the reply to the answer, so the proposal is put aside first. */
static void conclude(struct planner *p, const char *host)
{
    struct round *r = &p->round;

    if (r->tests != NULL) {
        r->answer.health = host_tests_baseline(r->tests, &r->memory);
        host_tests_remember(r->tests, p->number);
        r->tests = host_tests_free(r->tests);
        p->kept = TAKE_PTR(r->proposal);
    }
    send_answer(p, host);
}

/* Returns how long the host's earlier change must still wait: for a drain, or for its pace. */
static uint64_t planned_wait_ms(const struct service_set *set)
{
    const uint64_t turn_ms = set->turn_ends_ms - MIN(set->turn_ends_ms, clock_boot_ms());

    return MAX(turn_ms, drains_left_ms(set->runners.drains));
}

static void on_progress_timer(uv_timer_t *timer)
{
    struct planner *p = timer->data;
    const char *host = reporter_held_name(p->env.reporter);
    _cleanup_free_ char *text = plan_answer_format_working(
        p->number, p->round.state == PLANNER_WAITING, planned_wait_ms(p->env.set));

    if (host != NULL && p->round.state != PLANNER_ANSWERING && !answer_is_under_way(&p->sender)) {
        answer_send(&p->sender, (struct answer){.host = host, .text = text});
    }
}

/* ---- steps ---- */

static bool has_asked_scope(const struct plan_question *q, const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        if (q->asks_all || texts_have(q->scopes, s->scopes[i])) {
            return true;
        }
    }
    return false;
}

static bool is_in_named_group(const struct planner *p, const struct plan_question *q)
{
    const struct host_site *site = site_follower_site(p->env.set->runners.feeds->site);

    for (size_t i = 0; i < site->n; i++) {
        if (texts_have(q->groups, site->groups[i])) {
            return true;
        }
    }
    return false;
}

static bool is_asked(void *data, const struct service *s, bool is_new)
{
    const struct planner *p = data;
    const struct plan_question *q = &p->round.question;

    if (is_restart(q)) {
        return s->group != NULL && strcmp(s->name, q->restart) == 0 && is_in_named_group(p, q);
    }
    if (is_new || is_retried(p, s) || wants_left_setup(p, s)) {
        return true;
    }
    return (s->group != NULL && q->wants_edits) || has_asked_scope(q, s);
}

void planner_wake(struct planner *p)
{
    if (p->round.state == PLANNER_WAITING || p->round.state == PLANNER_TRYING) {
        step_later(p, p->round.state, 0);
    }
}

bool planner_is_busy(const struct planner *p)
{
    return p->round.state != PLANNER_IDLE;
}

static void on_tests(void *data)
{
    planner_wake(data);
}

static void on_read(void *data, const char *failure)
{
    struct planner *p = data;
    struct round *r = &p->round;
    const bool is_concerned =
        r->proposal->n > 0 || r->answer.bytes > 0 || r->proposal->env.has_site;

    /* An apply waits for each running host, so silence would only delay its failure. */
    if (failure != NULL && r->question.wants_progress) {
        const struct plan_line line = plan_line_of_host(PLAN_NOT_CHECKED, failure);

        add_line(p, &line);
        step_later(p, PLANNER_ANSWERING, 0);
        return;
    }
    if (failure != NULL || !is_concerned) {
        end_round(p);
        return;
    }
    if (r->question.has_calls && !r->proposal->is_refused) {
        r->tests = host_tests_new(
            &(struct host_tests_env){.set = p->env.set, .on_news = on_tests, .data = p});
    }
    step_later(p, PLANNER_TRYING, 0);
}

static bool has_proposed_group(const struct planner *p, const struct plan_question *q)
{
    const struct site_follower *follower = p->env.set->runners.feeds->site;
    /* A host that has just joined may not know its groups yet. */
    const bool is_unsure = follower != NULL && site_follower_site(follower)->groups_revision == 0;

    return q->has_site && (!q->names_groups || is_unsure || is_in_named_group(p, q));
}

static void read_proposal(struct planner *p)
{
    struct round *r = &p->round;

    r->state = PLANNER_READING;
    r->proposal = proposal_read(&(struct proposal_env){.set = p->env.set,
        .number = p->number,
        .lease = r->plan_lease,
        .has_site = has_proposed_group(p, &r->question),
        .lacks_values = r->question.lacks_values,
        .secret_roles = r->question.secret_roles,
        .joins = r->question.joins,
        .handler = {is_asked, add_line, on_read, p}});
}

static bool is_trying(const struct planner *p)
{
    return p->trying != NULL || p->checking != NULL;
}

static void step_trying(struct planner *p, const char *host)
{
    enum health_state health;

    /* A step of the tests looks at all services, which is too dear after each tried service. */
    if (!is_trying(p) && go_on_trying(p, host)) {
        return;
    }
    health = host_tests_step(p->round.tests);
    if (is_trying(p)) {
        return;
    }
    /* "working" must not overtake the answer. */
    if (health == HEALTH_WELL && !answer_is_under_way(&p->sender)) {
        conclude(p, host);
    }
}

static void step(struct planner *p)
{
    const char *host = reporter_held_name(p->env.reporter);
    struct round *r = &p->round;

    if (host == NULL) {
        step_later(p, r->state, RETRY_MS);
    } else if (r->state == PLANNER_WAITING && !p->env.must_wait(p->env.data)) {
        read_proposal(p);
    } else if (r->state == PLANNER_TRYING) {
        step_trying(p, host);
    } else if (r->state == PLANNER_ANSWERING) {
        send_answer(p, host);
    }
}

/* ---- the question ---- */

static void on_limit(uv_timer_t *timer)
{
    end_round(timer->data);
}

static void begin_round(struct planner *p)
{
    const struct watched_key *open = &p->env.watch->open;
    struct round *r = &p->round;

    r->question = plan_question_parse(&r->memory, strbuf_bytes(&open->value), open->mod_revision);
    r->plan_lease = open->lease;
    if (r->question.wants_progress) {
        (void)uv_timer_start(&p->progress_timer, on_progress_timer, PLAN_PROGRESS_MS,
            r->question.is_patient ? PLAN_PATIENT_PROGRESS_MS : PLAN_PROGRESS_MS);
    } else {
        (void)uv_timer_start(&p->limit_timer, on_limit, PLAN_TIME_MAX_MS, 0);
    }
    step_later(p, PLANNER_WAITING, 0);
}

void planner_see(struct planner *p)
{
    const struct plan_question *q = &p->env.watch->question;
    const bool is_new = q->number != p->number, has_ended_checks = q->running.version != 0;

    if (is_new || has_ended_checks) {
        end_round(p);
    }
    if (!is_new) {
        return;
    }
    p->kept = proposal_free(p->kept);
    p->number = q->number;
    /* Other users may add to the question of `why`, so only the first value of the key counts. */
    if (p->number != 0 && p->number == p->env.watch->open.mod_revision && !has_ended_checks) {
        begin_round(p);
    }
}

struct proposal *planner_take_proposal(struct planner *p, int64_t plan)
{
    if (p->kept == NULL || plan != p->number || !proposal_is_current(p->kept)) {
        return NULL;
    }
    return TAKE_PTR(p->kept);
}

/* ---- life ---- */

static void init_timer(struct planner *p, uv_timer_t *timer)
{
    (void)uv_timer_init(p->env.set->runners.command.loop, timer);
    timer->data = p;
    p->n_refs++;
}

struct planner *planner_new(const struct planner_env *env)
{
    struct planner *p = xmalloc(sizeof(*p));

    *p = (struct planner){.env = *env, .sender = {.lease = env->lease, .done = on_sent}};
    init_timer(p, &p->step_timer);
    init_timer(p, &p->progress_timer);
    init_timer(p, &p->limit_timer);
    return p;
}

static void on_closed(uv_handle_t *timer)
{
    unref(timer->data);
}

struct planner *planner_free(struct planner *p)
{
    if (p != NULL) {
        end_round(p);
        p->kept = proposal_free(p->kept);
        uv_close((uv_handle_t *)&p->step_timer, on_closed);
        uv_close((uv_handle_t *)&p->progress_timer, on_closed);
        uv_close((uv_handle_t *)&p->limit_timer, on_closed);
    }
    return NULL;
}
