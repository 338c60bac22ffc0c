/* RENDERING ──> COMPARING ──> CHECKING ──> CONFIRMING ──> (CONTROLLING) ──> done
 *     ^                                         │ a real change has swapped a file
 *     └─────────────────────────────────────────┘
 *
 * A real change never waits for a plan. But its swap takes the mount of the trial along, and the
 * check may then read the real file. So such a check does not count. */
#include "plan_service.h"

#include <errno.h>

#include "argv.h"
#include "change_edits.h"
#include "change_hazards.h"
#include "change_units.h"
#include "check_run.h"
#include "crc32c.h"
#include "drain_file.h"
#include "edit_advice.h"
#include "host_record.h"
#include "job_check.h"
#include "plan_files.h"
#include "plan_hazards.h"
#include "plan_units.h"
#include "rejected_lines.h"
#include "reloads.h"
#include "saved_values.h"
#include "scope.h"
#include "secret_keys.h"
#include "service_inputs.h"
#include "signed_render.h"
#include "state_queue.h"
#include "template_edits.h"
#include "url_values.h"
#include "why_keys.h"

enum {
    TRIES_MAX = 3,
    TEXT_MAX = 1024, /* of a note or a command in the answer */
};

enum try_state { TRY_RENDERING, TRY_COMPARING, TRY_CHECKING, TRY_CONFIRMING, TRY_CONTROLLING };

struct plan_service {
    struct plan_service_env env;
    struct service *s;             /* a reference */
    struct service *present;       /* a reference, or NULL */
    struct plan_question question; /* only its flags: a job may outlive the plan */
    enum try_state state;
    bool is_canceled;
    unsigned tries;
    uv_timer_t timer; /* the start: the loop has a turn between two services */
    struct lookups *lookups;
    uv_work_t work;

    /* Of one try; all owned. */
    struct rendered rendered;
    struct change change;
    struct check_run checks;
    struct plan_line line;
    struct arena memory; /* of the line */
    bool has_line;
    bool has_new_urls; /* a value in its verify changes */
    bool is_concerned; /* by the proposal; else it answers only for edits */
    bool is_unchanged; /* the host would neither write nor reload */
    struct strbuf diff;
    struct strbuf due_times; /* of its changed jobs */
    int job_rc;
    struct err error;
};

static void step(struct plan_service *t);

/* The setup may bring owners, directories and programs, so the turn tests all that needs them. */
static bool awaits_setup(const struct plan_service *t)
{
    return t->env.setup != PLAN_SETUP_NONE;
}

/* ---- the end ---- */

static void end_try(struct plan_service *t)
{
    check_run_reset(&t->checks);
    change_deinit(&t->change);
    rendered_deinit(&t->rendered);
    arena_deinit(&t->memory);
    t->line = (struct plan_line){.service = t->s->name};
    t->is_unchanged = false;
    strbuf_clear(&t->diff);
    strbuf_clear(&t->due_times);
    err_clear(&t->error);
}

static void on_closed(uv_handle_t *timer)
{
    struct plan_service *t = timer->data;

    t->env.done(
        t->env.data, t->has_line && !t->is_canceled ? &t->line : NULL, strbuf_bytes(&t->diff));
    end_try(t);
    strbuf_deinit(&t->diff);
    strbuf_deinit(&t->due_times);
    other_dests_deinit(&t->env.others);
    service_free(t->s);
    service_free(t->present);
    free(t);
}

static char *describe_reloads(const struct change *c)
{
    _cleanup_(reloads_deinit) struct reloads all = {0};
    _cleanup_free_ char *text = NULL;

    reloads_choose(&all, c, c->s, false);
    text = reloads_describe(&all);
    return xstrndup(text, strnlen(text, TEXT_MAX));
}

char *plan_service_reload(const struct service *s)
{
    return describe_reloads(&(struct change){.s = s});
}

static const char *keep_text(struct plan_service *t, const char *text)
{
    return (const char *)arena_copy(&t->memory, bytes_make(text, strnlen(text, TEXT_MAX))).data;
}

static void finish_silently(struct plan_service *t)
{
    t->lookups = lookups_free(t->lookups);
    uv_close((uv_handle_t *)&t->timer, on_closed);
}

static struct edit_context context_of(const struct plan_service *t)
{
    return (struct edit_context){t->lookups, bytes_str(t->env.question->marks)};
}

static void add_hazards(struct plan_service *t)
{
    const struct hazards found = t->line.is_compared
        ? plan_hazards_find(&t->change, &t->rendered, t->present, context_of(t), &t->memory)
        : (struct hazards){0};

    if (t->question.wants_hazards) {
        t->line.hazards = found;
    } else {
        plan_hazards_warn(found, &t->rendered);
    }
}

static void finish(struct plan_service *t, enum plan_result result, const char *note)
{
    _cleanup_free_ char *left_out = rendered_describe_left_out(&t->rendered);
    _cleanup_free_ char *kept = change_describe_kept(&t->change);
    _cleanup_free_ char *reload =
        t->change.s != NULL ? describe_reloads(&t->change) : plan_service_reload(t->s);

    if (!t->is_concerned && !t->line.is_edit && !t->is_unchanged) {
        finish_silently(t);
        return;
    }
    add_hazards(t);
    plan_hazards_name_access(&t->change, &t->rendered);
    t->line.warnings = t->rendered.warnings;
    if (note[0] == '\0' && left_out != NULL) {
        note = left_out;
        t->line.reason.left_out = (struct texts){t->rendered.left_out, t->rendered.n_left_out};
    }
    note = note[0] == '\0' && kept != NULL ? kept : note;
    note = note[0] == '\0' ? strbuf_cstr(&t->due_times) : note;
    if (note[0] == '\0' && result == PLAN_PASSED && t->checks.is_blind) {
        note =
            "the check reads none of the changed files, so it runs again after they are replaced";
    }
    t->has_line = true;
    t->line.result = result;
    t->line.reason.cause = keep_text(t, note);
    t->line.reload = keep_text(t, t->is_unchanged ? "" : reload);
    finish_silently(t);
}

static void finish_failed(struct plan_service *t, enum plan_result result, const struct err *e)
{
    t->line.error = *e->parts;
    finish(t, result, e->text);
}

/* ---- jobs ---- */

static int describe(struct plan_service *t)
{
    const struct change *c = &t->change;
    struct strbuf *diff = t->env.wants_diff ? &t->diff : NULL;
    _cleanup_tree_ struct tree extras = {0};
    int rc;

    strbuf_clear(&t->diff);
    rc = plan_files_describe(c, &t->line, &t->memory, diff, t->env.sight, &t->error);
    if (rc < 0 || c->is_off || c->is_retired) {
        return rc;
    }
    if (t->env.finds_extras) {
        extra_files_find(c, t->present, &t->env.others, &extras);
        plan_files_add_extras(c, &extras, &t->line, &t->memory, diff, t->env.sight);
    }
    return 0;
}

static bool has_dropped_edits(const struct plan_service *t)
{
    return t->checks.result == CHECK_PASSED && t->checks.n_tries_without_edits > 0;
}

static void describe_units(struct plan_service *t)
{
    if (t->change.n_changed > 0 && (!t->change.only_drift || t->question.repairs)) {
        change_units_find_stale(&t->change);
        plan_units_describe(&t->change, &t->rendered, &t->line, &t->memory);
    }
}

/* Such a service takes part in the apply even without a changed file, so that live keys go on
 * flowing into each file while the host holds the version. */
static bool has_other_paths(const struct plan_service *t)
{
    const struct change *c = &t->change;

    return c->is_proposed && !c->is_retired && c->paths.n_gained + c->paths.n_handed_over > 0;
}

static bool has_new_tests(const struct plan_service *t)
{
    if (t->present == NULL || t->change.is_retired || t->change.is_off) {
        return false;
    }
    return t->change.has_new_check || t->has_new_urls ||
        !argv_equal(t->present->verify.argv, t->s->verify.argv);
}

static bool takes_part_unchanged(const struct plan_service *t)
{
    return has_other_paths(t) || has_new_tests(t);
}

static bool gives_up_files(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (change_file_is_given_up(&c->files[i]) && c->files[i].kind != CHANGE_NONE) {
            return true;
        }
    }
    return false;
}

static int check_new_version(struct plan_service *t)
{
    const bool is_checked_apply = t->question.wants_control && !t->question.is_unchecked;
    const bool is_put = !t->question.wants_control && !t->question.joins;

    if (is_checked_apply && change_check_values(&t->change, &t->rendered, &t->error) < 0) {
        return -EINVAL;
    }
    if (is_put && change_check_put(&t->change, &t->rendered, &t->error) < 0) {
        return -EINVAL;
    }
    return awaits_setup(t) ? 0 : job_check_plan(&t->change, &t->due_times, &t->error);
}

/* A place that only the version needs says nothing against the host. A rollback passes over each
 * host that cannot place its files. */
static bool is_host_at_fault(const struct plan_service *t)
{
    return t->question.is_revert || !change_can_write_present_files(&t->change);
}

static void run_job(uv_work_t *work)
{
    struct plan_service *t = container_of(work, struct plan_service, work);

    if (t->state == TRY_CONFIRMING) {
        t->job_rc = plan_files_have_moved(&t->change) ? -ESTALE : 0;
        if (t->job_rc == 0 && has_dropped_edits(t)) {
            t->job_rc = describe(t);
        }
        return;
    }
    state_queue_flush(t->env.dir);
    t->job_rc = change_compare(&t->change, &t->error);
    if (t->change.only_drift && takes_part_unchanged(t)) {
        change_edits_spare(&t->change);
    }
    if (t->job_rc == 0) {
        t->job_rc = describe(t);
    }
    if (t->job_rc == 0 && !t->question.is_revert) {
        t->job_rc = check_new_version(t);
        if (t->job_rc < 0) { /* the fault lies with the version, so no host is excused */
            return;
        }
    }
    if (t->job_rc == 0) {
        describe_units(t);
        t->job_rc = awaits_setup(t) ? 0 : change_check_places(&t->change, &t->error);
    }
    if (t->job_rc == 0 && t->question.wants_control && !awaits_setup(t)) {
        t->job_rc = change_check_room(&t->change, &t->error);
    }
    if (t->job_rc < 0 && t->question.wants_control && is_host_at_fault(t)) {
        t->line.control = PLAN_CONTROL_FAILED;
    }
}

static void on_job_done(uv_work_t *work, int status)
{
    decree_assert(status == 0); /* jobs are never canceled */
    step(container_of(work, struct plan_service, work));
}

static void start_job(struct plan_service *t, enum try_state state)
{
    t->state = state;
    (void)uv_queue_work(t->timer.loop, &t->work, run_job, on_job_done);
}

/* ---- steps ---- */

static void add_changed_keys(
    const struct plan_service *t, const struct service_scopes *list, struct tree *ret)
{
    for (size_t k = 0; k < list->n; k++) {
        const struct tree_span span = scope_span(bytes_str(list->scopes[k]), t->env.changed);

        for (const struct tree_entry *e = span.first; e < span.end; e++) {
            tree_add(ret, (struct tree_entry){.key = e->key});
        }
    }
}

static struct tree changed_keys_of(const struct plan_service *t)
{
    struct tree keys = {0};

    add_changed_keys(t, &t->s->parts.values, &keys);
    add_changed_keys(t, &t->s->parts.catalog, &keys);
    return keys;
}

static bool changes_value_of_urls(const struct plan_service *t)
{
    _cleanup_(readset_deinit) struct readset reads = {0};
    _cleanup_(rendered_deinit) struct rendered unused = {0};
    _cleanup_tree_ struct tree changed = changed_keys_of(t);

    (void)url_values_render(
        (struct view){.s = t->s, .m = t->env.values, .reads = &reads, .result = &unused}, NULL);
    for (size_t i = 0; i < changed.n; i++) {
        const struct bytes key = changed.entries[i].key;
        const bool is_derived =
            scope_covers(BYTES_LITERAL(SITE_DERIVED), service_setting_of(t->s, key));

        if (!is_derived && service_render_reads(&reads, key)) {
            return true;
        }
    }
    return false;
}

static bool is_live(const struct plan_service *t);

/* A rollback goes on without its drain, since it is urgent. */
static bool cannot_drain(struct plan_service *t)
{
    const bool drains = service_drains_host(t->s) && t->env.drain_file != nullptr;

    if (!drains || !t->is_concerned || t->env.is_retired || t->question.is_revert) {
        return false;
    }
    if (drain_file_try(t->env.drain_file, &t->error) == 0) {
        return false;
    }
    err_prefix(&t->error,
        "the host cannot leave its balancers; let its agent write there, or set drain-file");
    return true;
}

static void compare(struct plan_service *t)
{
    if (cannot_drain(t)) {
        finish(t, PLAN_REFUSED, t->error.text);
        return;
    }
    for (size_t i = 0; i < t->rendered.n; i++) {
        if (t->rendered.files[i].error.code != 0) {
            finish_failed(t, PLAN_REFUSED, &t->rendered.files[i].error);
            return;
        }
    }
    t->has_new_urls = t->rendered.urls != NULL && changes_value_of_urls(t);
    t->change = change_of(t->s, &t->rendered, t->env.dir);
    t->change.version =
        (struct version_place){t->env.number, t->question.reverts_to, t->question.reverts_until};
    t->change.repairs_drift = t->s->repairs_drift || t->env.repairs_drift || t->question.repairs;
    t->change.is_proposed = t->env.is_new;
    t->change.is_live = !t->question.wants_control && is_live(t);
    t->change.has_new_commands = t->env.has_new_commands;
    t->change.has_new_check = t->present != NULL && !service_checks_alike(t->present, t->s);
    t->change.is_retired = t->env.is_retired;
    t->change.setup = awaits_setup(t) ? BEFORE_SETUP : WITHOUT_SETUP;
    t->change.skips_setup = t->env.setup != PLAN_SETUP_DUE;
    wanted_paths_replace(&t->change.paths.wanted, t->env.paths);
    start_job(t, TRY_COMPARING);
}

/* The version that a revert leaves may have brought the order that its own undoing needs too. */
static const char *order_of(const struct plan_service *t)
{
    const bool has_present_order = t->present != NULL && t->present->order != NULL;

    return t->question.is_revert && has_present_order ? t->present->order : t->s->order;
}

static struct plan_canary canary_of(const struct plan_service *t, const struct readset *reads)
{
    const struct service *s = t->s;
    const bool needs_turn = t->env.is_restart || t->question.runs_setups;

    return (struct plan_canary){.group = s->group,
        .order = order_of(t),
        .branches = (int64_t)(reads->branches >> 16),
        .settle_ms = (int64_t)s->delays.settle_ms,
        .drain_ms = (int64_t)s->announce.drain_ms,
        .instance = s->announce.drain_ms != 0 ? s->announce.texts[ANNOUNCE_SERVICE] : NULL,
        .drains_host = service_drains_host(s),
        .pace = reloads_pace(s, false),
        .is_prepared = t->env.is_prepared,
        .is_exempt = !needs_turn && s->rollout.is_chosen && s->rollout.mode == ROLLOUT_ALL};
}

static bool had_in_scope(const struct plan_service *t, struct bytes key)
{
    return t->present != NULL && scopes_cover(t->present->scopes, t->present->n_scopes, key);
}

/* Fails for a proposed key that the service would ignore, and for a stored key that would vanish
 * from its files because signing begins. After a rename or a move, another service had the key. */
static int check_ignored_keys(struct plan_service *t, const struct readset *reads)
{
    _cleanup_tree_ struct tree keys = signed_render_ignored(t->s, t->env.values, reads);
    _cleanup_tree_ struct tree before = {0}, anywhere = {0};

    if (keys.n > 0) {
        anywhere = t->env.list_ignored(t->env.data, reads);
    }
    if (keys.n > 0 && t->present != NULL) {
        before = signed_render_ignored(t->present, t->env.values, reads);
    }
    for (size_t i = 0; i < keys.n; i++) {
        const char *key = (const char *)keys.entries[i].key.data;
        const struct tree *ignored = had_in_scope(t, keys.entries[i].key) ? &before : &anywhere;

        if (tree_find(t->env.changed, keys.entries[i].key) != NULL) {
            return err_set(&t->error, -EINVAL, IGNORED_KEY_FORMAT, key);
        }
        if (!t->question.may_ignore_keys && tree_find(ignored, keys.entries[i].key) == NULL) {
            return err_set(
                &t->error, -EINVAL, IGNORED_KEY_FORMAT ". To do without it, add --overwrite", key);
        }
    }
    return 0;
}

static void render(struct plan_service *t)
{
    _cleanup_tree_ struct tree changed = {0};
    _cleanup_(readset_deinit) struct readset reads = {
        .wants_branches = true, .marks = bytes_str(t->env.question->marks)};
    _cleanup_(recall_deinit) struct recall recall = {0};
    int rc;

    kept_recall_load(t->env.dir, t->s->name, &recall);
    end_try(t);
    t->state = TRY_RENDERING;
    t->is_concerned = t->env.is_new || t->env.is_retried;
    rc = t->env.is_retired ? 0
                           : service_render(t->s,
                                 (struct render_source){t->env.values, t->lookups,
                                     .recall = &recall, .awaits_setup = awaits_setup(t)},
                                 &reads, &t->rendered, &t->error);
    if (rc != SERVICE_RENDER_WAITS && check_ignored_keys(t, &reads) < 0) {
        rc = -ENODATA;
    }
    if (rc != -EAGAIN && rc != -ENODATA) { /* a canary would lack keys or instances too */
        t->line.canary = canary_of(t, &reads);
    }
    changed = changed_keys_of(t);
    for (size_t i = 0; i < changed.n; i++) {
        struct bytes key = changed.entries[i].key;

        if (service_render_reads(&reads, key)) {
            t->is_concerned = true;
            t->line.canary.has_own_change |=
                service_kind_of(t->s, key) == INPUT_OWN || layered_key_parse(key).host.len > 0;
        }
    }
    if (rc == SERVICE_RENDER_WAITS) {
        lookups_start(t->lookups);
    } else if (rc < 0) {
        t->is_concerned = t->is_concerned || t->env.sees_changes;
        finish_failed(t, rc == -EAGAIN ? PLAN_NOT_CHECKED : PLAN_REFUSED, &t->error);
    } else if (t->is_concerned || t->env.has_new_list ||
        (t->question.wants_edits && t->s->group != NULL)) {
        compare(t);
    } else {
        finish_silently(t);
    }
}

static void on_checks(struct check_run *run)
{
    step(container_of(run, struct plan_service, checks));
}

static const struct trial_base *find_base(struct check_run *run)
{
    const struct plan_service *t = container_of(run, struct plan_service, checks);
    const struct step_files *step = t->env.step;

    if (step == NULL || t->is_canceled || !step_files_have_others(step, t->s->name)) {
        return NULL;
    }
    if (!step_base_is_current(t->env.step_base, 0)) {
        step_base_renew(t->env.step_base, step, 0);
    }
    return &t->env.step_base->trial;
}

static enum noted_checks checks_of(const struct plan_service *t)
{
    if (t->change.is_off || t->change.is_retired || awaits_setup(t)) {
        return NOT_TO_CHECK;
    }
    return t->env.step != NULL && t->env.step->n > 0 ? CHECKED_IN_STEP : CHECKED_ALONE;
}

/* The host would take the change, unless the check of another service fails with it. */
static void finish_agreeing(struct plan_service *t, enum plan_result result)
{
    if (t->env.other_checks != NULL) {
        other_checks_list_note(t->env.other_checks, &t->checks, checks_of(t));
    }
    finish(t, result, "");
}

/* Whether the plan changes only live keys of the service, which shrink_max does not count. */
static bool is_live(const struct plan_service *t)
{
    _cleanup_tree_ struct tree changed = changed_keys_of(t);

    for (size_t i = 0; i < changed.n; i++) {
        struct bytes key = changed.entries[i].key;

        if (scopes_cover(t->s->parts.values.scopes, t->s->parts.values.n, key) &&
            !scopes_cover(t->s->live.scopes, t->s->live.n, service_setting_of(t->s, key))) {
            return false;
        }
    }
    return t->s->live.n > 0 && !t->env.is_new;
}

static bool is_shrunk(struct plan_service *t)
{
    _cleanup_inputs_ struct inputs *kept = NULL, *wanted = NULL;

    if (t->question.is_revert || is_live(t) || !change_is_shrunk(&t->change, &t->rendered, NULL)) {
        return false;
    }
    kept = saved_values_load(t->env.dir, t->s->name);
    wanted = service_inputs(t->s, t->env.values, 1);
    template_edits_measure(t->s, t->present, &t->rendered, kept, wanted, context_of(t));
    return change_is_shrunk(&t->change, &t->rendered, &t->error);
}

static void check_or_finish(struct plan_service *t, bool wants_check)
{
    if (t->env.only_adds_to_step) {
        step_files_add_copies(t->env.step, &t->change);
        finish_silently(t);
    } else if (awaits_setup(t) && !t->change.is_off) {
        t->line.setup = t->env.setup;
        finish_agreeing(t, PLAN_NO_CHECK);
    } else if (wants_check && check_run_start(&t->checks, CHECK_IN_TRIAL)) {
        t->state = TRY_CHECKING;
    } else {
        finish_agreeing(t, PLAN_NO_CHECK);
    }
}

/* The host has the files already, as for a renamed service or a new verify. It tests check and
 * verify, but no reload, so it is no canary for hosts whose files change. */
static void judge_equal_files(struct plan_service *t)
{
    t->line.canary.branches ^= 1;
    t->line.canary.restarts = false;
    t->line.canary.pace = (struct amount){0};
    check_or_finish(t, !t->question.is_unchecked);
}

static void finish_unchanged(struct plan_service *t)
{
    _cleanup_free_ char *kept = change_describe_kept(&t->change);
    const bool has_note = t->is_concerned && (t->rendered.n_left_out > 0 || kept != NULL);

    t->line.canary.group = NULL;
    if (has_note || plan_line_has_drift(&t->line, DRIFT_EXTRA)) {
        finish(t, PLAN_NO_CHECK, "");
    } else {
        finish_silently(t);
    }
}

/* A host is the canary of other hosts only if it changes the same copies in the same way. */
static int64_t digest_of_own_changes(const struct change *c, const struct rendered *r)
{
    uint32_t digest = 0;

    for (size_t i = 0; i < r->n && i < c->n; i++) {
        const struct service_file *f = r->files[i].file;

        if (c->files[i].kind != CHANGE_NONE && file_hosts_vary(&f->hosts)) {
            const struct bytes copy = f->copy != NULL ? buf_bytes(f->copy) : BYTES_LITERAL("");

            digest = crc32c(digest, f->name, strlen(f->name) + 1);
            digest = crc32c(digest, copy.data, copy.len);
        }
    }
    return (int64_t)digest << 1; /* judge_equal_files has the lowest bit */
}

static void finish_edited(struct plan_service *t)
{
    _cleanup_free_ char *advice = edit_advice(&t->change);
    _cleanup_free_ char *note = xasprintf("edited on the host; %s", advice);

    t->line.canary.group = NULL;
    finish(t, PLAN_NO_CHECK, note);
}

/* The version takes an edit over. The program may not have loaded it, so the host reloads, and that
 * needs a check and a turn. */
static bool loads_edit(const struct plan_service *t)
{
    return t->job_rc == 0 && t->is_concerned && t->change.is_owed && !t->change.record.is_owed;
}

static void judge_files(struct plan_service *t)
{
    const struct change *c = &t->change;

    t->line.canary.restarts = t->line.canary.restarts || reloads_restart(c, t->present);
    t->line.canary.restarts = t->line.canary.restarts || t->env.setup == PLAN_SETUP_DUE;
    t->line.canary.pace = reloads_pace(t->s, t->line.canary.restarts);
    t->line.is_edit = t->job_rc == 0 && c->only_drift && t->question.wants_edits &&
        t->s->group != NULL && !loads_edit(t);
    if (t->job_rc == 0) {
        change_note_left_out(c, &t->rendered);
        t->line.canary.is_unstarted = t->present != NULL && c->record.revision == 0;
        t->line.canary.branches ^= digest_of_own_changes(c, &t->rendered);
        t->is_unchanged = c->n_changed == 0 && !loads_edit(t);
        t->is_concerned = t->is_concerned || plan_line_has_drift(&t->line, DRIFT_RESTORE) ||
            (t->env.has_new_list && gives_up_files(c));
    }
    if (t->line.is_edit && !t->question.repairs) {
        finish_edited(t);
    } else if (t->is_unchanged &&
        ((c->is_adoption && c->has_new_commands) || takes_part_unchanged(t))) {
        judge_equal_files(t);
    } else if (t->job_rc == 0 && !t->line.is_edit && !loads_edit(t) &&
        (c->n_changed == 0 || c->only_drift)) {
        finish_unchanged(t);
    } else if (!t->line.is_edit && !t->is_concerned) {
        finish_silently(t);
    } else if (t->job_rc < 0) {
        finish_failed(t, PLAN_REFUSED, &t->error);
    } else if (is_shrunk(t)) {
        _cleanup_free_ char *note = xasprintf(
            "%s, against shrink_max. If this is meant, set shrink_max = 100%% for "
            "the service; or write the change without a plan, then run: decree rollout resume",
            t->error.text);

        t->line.canary.is_shrunk = true;
        finish(t, PLAN_REFUSED, note);
    } else if (c->is_refused && !t->question.is_revert && !t->question.tries_refused) {
        finish(t, PLAN_REFUSED, "the service has refused these files before");
    } else {
        check_or_finish(t, !t->env.is_retired && !t->question.is_unchecked);
    }
}

/* The planner masks the output afterwards. */
static void explain_output(struct plan_service *t)
{
    _cleanup_free_ char *name = xasprintf("%s.plan", t->s->name);
    _cleanup_(recall_deinit) struct recall recall = {0};
    _cleanup_strbuf_ struct strbuf output = {0}, explained = {0};
    const struct rejection x = {&t->change, &t->rendered, check_run_checked_file(&t->checks),
        {t->env.values, t->lookups, .recall = &recall}};

    if (file_read_at(t->env.command.output_fd, name, WHY_OUTPUT_BYTES_MAX, &output, NULL) < 0) {
        return;
    }
    kept_recall_load(t->env.dir, t->s->name, &recall);
    t->line.reason.n_added_lines = (int64_t)rejected_lines_explain(&x, strbuf_bytes(&output), &explained);
    if (explained.len > output.len + 1 && explained.len <= WHY_OUTPUT_BYTES_MAX) {
        (void)file_write_at(t->env.command.output_fd, name, strbuf_bytes(&explained));
    }
}

static void judge_check(struct plan_service *t)
{
    const struct check_run *run = &t->checks;
    _cleanup_free_ char *note = NULL;

    if (run->result == CHECK_PASSED) {
        finish_agreeing(t, PLAN_PASSED);
        return;
    }
    if (run->result == CHECK_FAILED) {
        explain_output(t);
    }
    note = xasprintf("the check %s", run->failure.reason.cause);
    t->line.reason.output_path = run->failure.reason.output_path;
    t->line.is_undecided = run->result == CHECK_UNDECIDED;
    if (!run->has_verdict) {
        finish(t, PLAN_NOT_CHECKED, run->failure.reason.cause);
    } else if (t->s->reports_output) { /* it may quote proposed values */
        if (t->env.wants_diff) {
            strbuf_printf(&t->diff, "# %s\n", note);
        }
        finish(t, PLAN_REFUSED, "the check failed; --diff HOST shows its output");
    } else {
        finish(t, PLAN_REFUSED, note);
    }
}

/* ---- before a restart ---- */

static void finish_restart(struct plan_service *t, enum plan_result result, const char *note)
{
    _cleanup_strbuf_ struct strbuf command = {0};

    for (char **word = t->s->restart.argv; word != NULL && *word != NULL; word++) {
        strbuf_printf(&command, "%s%s", command.len > 0 ? " " : "", *word);
    }
    t->has_line = true;
    t->line.result = result;
    t->line.reason.cause = keep_text(t, note);
    t->line.reload = keep_text(t, strbuf_cstr(&command));
    finish_silently(t);
}

static void on_present_check(struct service_command *c)
{
    struct plan_service *t = container_of(c, struct plan_service, checks.command);
    _cleanup_free_ char *note =
        c->ok || t->s->reports_output ? xstrdup("") : xasprintf("the check %s", c->error);

    t->line.reason.output_path = c->output_path;
    finish_restart(t, c->ok ? PLAN_PASSED : PLAN_REFUSED, note);
}

/* A running program may have survived an edit with which it cannot start. */
static void check_present_files(struct plan_service *t)
{
    const struct service *s = t->s;
    const struct service_file *only =
        s->check.argv == NULL && s->files[0].check.argv != NULL ? &s->files[0] : NULL;
    const struct command *check = only != NULL ? &only->check : &s->check;
    const char *dest = only != NULL ? only->dest : NULL;
    const bool is_file_off =
        only != NULL && (only->when != NULL || only->hosts.is_off) && access(dest, F_OK) < 0;

    end_try(t);
    t->line.canary = canary_of(t, &(struct readset){0});
    if (t->line.canary.pace.n == 0) {
        t->line.canary.pace = RELOADS_RESTART_PACE;
    }
    if (s->restart.argv == NULL) {
        finish_restart(t, PLAN_REFUSED, "its definition on this host has no restart command");
    } else if (check->argv == NULL || is_file_off) {
        finish_restart(t, PLAN_NO_CHECK, "");
    } else {
        service_command_start(&t->checks.command, s, check, dest, dest, NULL, on_present_check);
    }
}

static void step(struct plan_service *t)
{
    if (t->is_canceled) {
        finish_silently(t);
        return;
    }
    switch (t->state) {
    case TRY_RENDERING:
        (t->env.is_restart ? check_present_files : render)(t);
        break;
    case TRY_COMPARING:
        judge_files(t);
        break;
    case TRY_CHECKING:
        start_job(t, TRY_CONFIRMING);
        break;
    case TRY_CONTROLLING:
        /* A check that passes without any file of the service says nothing about the host. */
        t->line.control = t->checks.command.ok && !t->line.canary.is_unstarted
            ? PLAN_CONTROL_PASSED
            : PLAN_CONTROL_FAILED;
        judge_check(t);
        break;
    case TRY_CONFIRMING:
        if (t->job_rc == 0 && t->question.wants_control && t->checks.result != CHECK_PASSED) {
            t->state = TRY_CONTROLLING;
            t->checks.command.output_fd = -1; /* the output of the check stays */
            check_run_control(&t->checks);
        } else if (t->job_rc == 0) {
            judge_check(t);
        } else if (++t->tries < TRIES_MAX) {
            render(t);
        } else {
            finish(t, PLAN_NOT_CHECKED, "the files on the host changed during each check");
        }
        break;
    }
}

/* ---- the start ---- */

static void on_timer(uv_timer_t *timer)
{
    step(timer->data);
}

static void step_soon(void *data)
{
    (void)uv_timer_start(&((struct plan_service *)data)->timer, on_timer, 0, 0);
}

struct plan_service *plan_service_start(const struct plan_service_env *env, const struct service *s)
{
    struct plan_service *t = xcalloc(1, sizeof(*t));
    _cleanup_free_ char *output = xasprintf("%s.plan", s->name);

    (void)unlinkat(env->command.output_fd, output, 0); /* it may quote secrets of an earlier plan */
    *t = (struct plan_service){.env = *env,
        .s = service_ref(s),
        .present = env->present != NULL ? service_ref(env->present) : NULL,
        .question = *env->question,
        .checks = {
            env->command, &t->change, &t->rendered, .hides_causes = true, .done = on_checks}};
    t->checks.find_base = find_base;
    t->checks.is_known = check_is_known(s, env->present);
    t->checks.command.is_plan = true;
    t->checks.command.program = NULL;
    t->lookups = lookups_new(env->command.loop, step_soon, t);
    (void)uv_timer_init(env->command.loop, &t->timer);
    t->timer.data = t;
    step_soon(t);
    return t;
}

void plan_service_cancel(struct plan_service *t)
{
    if (!t->is_canceled) {
        t->is_canceled = true;
        check_run_cancel(&t->checks);
    }
}
