/* Each callback turns its result into an event, and calls `step`. This function heeds the notices
 * of the machine, and starts its work. Work that ends at once gives the next event. No decision
 * about a change is made here. */
#include "runner.h"

#include <inttypes.h>

#include "change_swap.h"
#include "check_run.h"
#include "clock.h"
#include "drain.h"
#include "file_job.h"
#include "instance_check.h"
#include "instance_sieve.h"
#include "kept_values.h"
#include "log.h"
#include "reloads.h"
#include "renderer.h"
#include "scope.h"
#include "service_facts.h"
#include "service_inputs.h"
#include "shrink_guard.h"

/* Wall times; 0: unknown. */
struct times {
    uint64_t since_ms; /* of the shown state */
    uint64_t success_ms, file_changed_ms, reloaded_ms;
    uint64_t tried_ms; /* when the last reload with new files began */
};

struct runner {
    const struct runner_env *env;
    void *data;
    struct cycle cycle;
    uv_timer_t timer;

    struct service *s;      /* owned, as are the next three */
    struct service *next;   /* for the next cycle, or NULL */
    struct service *former; /* replaced from the store, until the new verify has passed; or NULL */
    struct service *kept;   /* has the templates of the kept values; or NULL */
    char *cohort;           /* owned */
    struct rollout *rollout;
    struct runner_terms terms; /* {0} unless it runs a proposal */
    bool is_retired, will_retire;
    struct buf *given_up; /* a reference, for a retirement; or NULL */

    struct feed feed;
    struct feed_values values;        /* of the last read */
    bool has_live_key, has_other_key; /* among the changes since the last wake */
    int64_t put_revision;

    struct renderer renderer;
    struct file_job job;
    struct check_run checks;
    struct instance_sieve sieve;
    struct service_command command, recheck;
    struct reloads reloads;
    struct cycle_action deferred; /* a verify or a swap that waits for the end of the recheck */
    struct instance_check instance;
    struct drain *drain; /* NULL while the instance is in the catalog */
    struct shrink_guard shrink;
    char *refusal;          /* owned; for the job */
    struct digest_id stamp; /* of the live files */

    struct finding config_error, no_trial;
    enum service_state shown;
    struct times times;
};

static void step(struct runner *r, struct cycle_event e);

static void step_by(struct runner *r, enum cycle_event_kind kind)
{
    step(r, (struct cycle_event){.kind = kind});
}

static bool is_tentative(const struct runner *r)
{
    return r->terms.policy.is_tentative;
}

/* The second verify guards against an answer of the old process, which the stamp excludes. */
static void add_terms(const struct runner *r, struct cycle_facts *f)
{
    f->policy = r->terms.policy;
    f->is_awaited = true;
    f->recheck_ms = f->quiet_min_ms = 0;
    if (r->terms.trusts_stamp && f->settle_ms == 0 && service_verifies_stamp(r->s)) {
        f->second_verify_ms = 0;
    }
    f->settle_ms = r->terms.settles ? f->settle_ms : 0;
}

static struct cycle_facts facts_of(const struct runner *r)
{
    const struct runner_env *env = r->env;
    const struct host_site *site = site_follower_site(env->feeds->site);
    struct cycle_facts f = service_facts(r->s, r->feed.s, r->former);

    f.now_ms = clock_boot_ms();
    f.host = env->host;
    f.cohort = r->cohort;
    f.has_instance = f.has_instance && env->announcer != NULL;
    f.drains = f.drains && env->announcer != NULL;
    f.is_paused = env->feeds->is_paused;
    f.has_rollout = r->rollout != NULL;
    f.is_awaited = r->rollout != NULL && rollout_is_awaited(r->rollout);
    f.has_kept_templates = r->kept != NULL;
    f.uses_lookups = r->renderer.lookups != NULL && lookups_are_used(r->renderer.lookups);
    f.reads_paths = r->renderer.reads.paths.len > 0;
    f.is_once = env->is_once;
    f.leftover = &r->renderer.leftover;
    f.is_redefined = r->next != NULL;
    f.is_lent = feed_is_lent(&r->feed);
    f.proof = host_site_proof(site, r->s, env->host);
    f.defined_at = r->s->group != NULL ? site->written_revision : 0;
    if (is_tentative(r)) {
        add_terms(r, &f);
    } else if (r->cycle.values.wish.is_revert) {
        f.settle_ms = 0;
    }
    if (r->is_retired) {
        f.is_retired = true;
        f.has_check = f.has_verify = f.has_instance = f.has_live_keys = f.drains = false;
    }
    if (env->is_once) {
        f.recheck_ms = 0;
    }
    /* As in consul-template, first files do not wait. */
    if (env->is_once || (r->feed.s->is_confd && r->times.file_changed_ms == 0)) {
        f.quiet_min_ms = 0;
    }
    return f;
}

/* ---- the status ---- */

static const struct finding *shown_finding(const struct runner *r)
{
    const struct finding *trouble = feed_trouble(&r->feed);

    return finding_is_set(&r->config_error) ? &r->config_error
        : trouble != NULL                   ? trouble
                                            : cycle_finding(&r->cycle);
}

static const char *rollout_denial_of(const struct runner *r)
{
    return r->rollout != NULL && shown_finding(r)->state == SERVICE_OK ? rollout_denial(r->rollout)
                                                                       : NULL;
}

static void on_status(struct runner *r)
{
    enum service_state state = shown_finding(r)->state;

    if (state != r->shown) {
        r->times.since_ms = clock_wall_ms();
        r->times.success_ms = r->shown == SERVICE_OK ? r->times.since_ms
            : state == SERVICE_OK                    ? 0
                                                     : r->times.success_ms;
        r->shown = state;
        if (state == SERVICE_OK) { /* the output of failed commands is history */
            (void)unlinkat(r->env->dir->output_fd, r->s->name, 0);
        }
    }
    r->env->on_status(r->data);
}

struct service_line runner_status(const struct runner *r)
{
    const struct cycle *c = &r->cycle;
    const struct finding *f = shown_finding(r);
    const struct cycle_facts facts = {.is_redefined = r->next != NULL};
    enum service_state whole = c->status.whole.state;
    struct service_line line = {.state = f->state,
        .reason = f->reason,
        .cohort = r->rollout != NULL || r->shrink.consent != NULL ? r->cohort : NULL,
        .waits_for =
            whole == SERVICE_HELD || whole == SERVICE_QUEUED ? c->status.waits_for.text : NULL,
        .rendered_revision = c->status.rendered_revision,
        .tried_revision = c->status.tried_revision,
        .is_settled = cycle_is_settled(c, &facts),
        .is_redefined = c->status.is_redefined,
        .is_stale = r->values.is_stale && f->state != SERVICE_DENIED,
        .since_ms = (int64_t)r->times.since_ms,
        .success_ms = (int64_t)r->times.success_ms,
        .file_changed_ms = (int64_t)r->times.file_changed_ms,
        .reloaded_ms = (int64_t)r->times.reloaded_ms};

    if (rollout_denial_of(r) != NULL) {
        line.reason.cause = rollout_denial_of(r);
    } else if (f->state == SERVICE_OK && finding_is_set(&r->no_trial)) {
        line.reason.cause = r->no_trial.reason.cause;
    }
    return line;
}

bool runner_lacks_rights(const struct runner *r)
{
    return shown_finding(r)->state == SERVICE_DENIED || rollout_denial_of(r) != NULL;
}

void runner_fill_mask(struct runner *r, struct mask *mask)
{
    const struct inputs *all[] = {r->cycle.values.kept, r->cycle.values.refused};

    mask_add_service(mask, r->feed.s, r->env->feeds->mirror, &r->renderer.recall);
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        if (all[i] != NULL && mask->marks.len > 0) {
            struct mirror *values = service_mirror(r->s, all[i]);

            mask_add_service(mask, r->s, values, &r->renderer.recall);
            (void)mirror_free(values);
        }
    }
}

/* ---- the rollout ---- */

static void on_go(void *data, enum rollout_role role)
{
    step(data, (struct cycle_event){.kind = EVENT_GO, .role = role});
}

static void on_past(void *data, struct inputs *past)
{
    step(data, (struct cycle_event){.kind = EVENT_PAST, .past = past});
}

static void on_wait(void *data, const struct rollout_wait *wait)
{
    step(data, (struct cycle_event){.kind = EVENT_WAIT, .wait = wait});
}

static void on_claim(void *data)
{
    step_by(data, EVENT_CLAIM);
}

static void on_lost(void *data)
{
    step_by(data, EVENT_LOST);
}

static void on_retry(void *data)
{
    step_by(data, EVENT_RETRY);
}

static void on_rights(void *data)
{
    on_status(data);
}

static void describe_past(void *data, struct inputs *past, struct rollout_change *ret)
{
    struct runner *r = data;
    const struct cycle_values *v = &r->cycle.values;
    _cleanup_inputs_ struct inputs *wanted = cycle_values_blend(v, r->cycle.round.omits, past);

    renderer_describe(&r->renderer, r->s, v->kept, wanted, ret);
}

/* ---- definitions ---- */

static void set_reference(struct service **slot, const struct service *s)
{
    struct service *old = *slot;

    *slot = s != NULL ? service_ref(s) : NULL;
    (void)service_free(old);
}

static bool keeps_values(const struct runner *r)
{
    return r->rollout != NULL || (r->env->rollouts != NULL && r->s->live.n > 0 && !r->is_retired);
}

static void adopt_values(struct runner *r)
{
    struct inputs *known = r->cycle.values.kept;
    _cleanup_inputs_ struct inputs *before =
        known != NULL ? inputs_ref(known) : kept_values_load(r->env->dir, r->s->name);
    struct inputs *kept = before != NULL ? service_adopt_inputs(r->s, before) : NULL;

    /* For a service from the store, its record still knows the refused files. */
    cycle_adopt_values(&r->cycle, kept, r->s->group != NULL);
    if (kept != NULL && kept->definition == service_definition(r->s)) {
        set_reference(&r->kept, r->s);
    } else if (kept != NULL && r->kept != NULL && !kept_templates_fit(r->kept, r->s)) {
        set_reference(&r->kept, NULL);
    }
}

/* r->s is new, or has other scopes. */
static void configure(struct runner *r)
{
    static const struct rollout_handler handler = {
        on_go, on_past, on_wait, on_claim, on_lost, on_retry, on_rights, describe_past};

    if (r->env->rollouts != NULL) {
        service_set_host(r->s, r->env->host);
    }
    free(r->cohort);
    r->cohort = service_group(r->s);
    r->rollout = r->is_retired ? rollout_leave(r->rollout)
                               : rollout_configure(r->env->rollouts, r->rollout, r->s, &handler, r);
    shrink_guard_end(&r->shrink);
    if (keeps_values(r)) {
        adopt_values(r);
        return;
    }
    cycle_drop_values(&r->cycle);
    set_reference(&r->kept, NULL);
    if (r->env->rollouts != NULL) {
        kept_values_save(r->env->dir, r->s->name, NULL);
    }
}

static void begin(struct runner *r)
{
    if (r->next != NULL) {
        r->is_retired = r->will_retire;
        if (r->former == NULL && r->next->group != NULL) {
            r->former = service_ref(r->s);
        }
        (void)service_free(r->s);
        r->s = TAKE_PTR(r->next);
        configure(r);
        r->renderer.forgives = true;
    }
    if (r->rollout != NULL) {
        rollout_begin(r->rollout);
    }
    lookups_clear(r->renderer.lookups);
}

/* ---- reading and rendering ---- */

void runner_set_off(struct runner *r, bool is_off)
{
    r->s->is_off = is_off;
    if (r->next != NULL) {
        r->next->is_off = is_off;
    }
}

static void note_condition(struct runner *r, bool is_off)
{
    if (r->s->is_off == is_off) {
        return;
    }
    runner_set_off(r, is_off);
    if (r->s->is_off) {
        log_info("its condition is false, so its files stay as they are service=%s", r->s->name);
    }
    if (r->env->on_condition != NULL) {
        r->env->on_condition(r->data);
    }
}

/* During a pause, or while it cannot be rendered, the condition stays as it was for the present
 * files. */
static void load_condition(struct runner *r)
{
    _cleanup_(service_record_deinit) struct service_record record = {0};

    if (r->s->is_off &&
        service_record_load(r->env->dir->services_fd, r->s->name, &record, NULL) == 0) {
        note_condition(r, record.revision == 0 || record.is_off);
    }
}

/* A paused agent stages nothing, but its verify needs the stamp of the present files. */
static void load_stamp(struct runner *r)
{
    _cleanup_(service_record_deinit) struct service_record record = {0};

    if (r->stamp.text[0] == '\0' && r->s->has_stamp &&
        service_record_load(r->env->dir->services_fd, r->s->name, &record, NULL) == 0) {
        r->stamp = record.stamp;
    }
}

/* *ret_newest is the caller's. */
static bool read_values(struct runner *r, struct cycle_event *ret, struct inputs **ret_newest)
{
    if (r->env->feeds->is_paused) {
        load_stamp(r);
        load_condition(r);
        return true;
    }
    if (r->is_retired) {
        r->values.is_stale = false;
        ret->ok = !feed_is_lent(&r->feed);
        ret->read.revision = MAX(r->cycle.revision, INT64_C(1));
        return true;
    }
    ret->ok = feed_values(&r->feed, &r->values);
    if (!ret->ok) {
        return !renderer_narrow(&r->renderer, r->s, clock_boot_ms(), &ret->read.again_ms);
    }
    ret->read.revision = r->values.revision;
    if (keeps_values(r)) {
        ret->read.newest = *ret_newest = service_inputs(r->s, r->values.mirror, r->values.revision);
    }
    return true;
}

static bool render(struct runner *r, const struct cycle_action *a, struct cycle_event *ret)
{
    const struct cycle_values *v = &r->cycle.values;
    const struct render_request q = {r->s, r->kept, r->values, a->wanted, v->newest, v->kept,
        a->is_local, r->env->preview != NULL};
    bool is_done;

    if (r->is_retired) {
        renderer_release(&r->renderer);
        return ret->ok = true;
    }
    is_done = renderer_start(&r->renderer, &q, ret);
    /* A proposal may be the correction with which the refused instances pass. */
    if (is_done && is_tentative(r) && !ret->ok && ret->failure == SERVICE_TOO_FEW) {
        r->renderer.forgives = true;
        is_done = renderer_start(&r->renderer, &q, ret);
    }
    if (r->renderer.files.is_undecided) {
        load_condition(r);
    } else {
        note_condition(r, r->renderer.files.is_off);
    }
    if (is_done && ret->ok && q.is_shown) {
        r->env->preview(r->data, &r->renderer.files);
    }
    return is_done;
}

static void on_render_event(struct renderer *renderer, const struct cycle_event *e)
{
    step(container_of(renderer, struct runner, renderer), *e);
}

static bool has_other_files(struct runner *r)
{
    _cleanup_(rendered_deinit) struct rendered newest = {0};

    return r->next != NULL ||
        (renderer_newest(&r->renderer, r->s, &newest) &&
            !rendered_equal(&newest, &r->renderer.files));
}

/* ---- files ---- */

/* max_failures has let the version pass without this host. A newer value ends that, and live keys
 * still come. */
static bool keeps_previous_files(const struct runner *r, const struct cycle_action *a)
{
    const struct host_site *site = site_follower_site(r->env->feeds->site);
    const int64_t failed_at = host_site_failed_at(site, r->s, r->env->host);
    const struct inputs *newest = r->cycle.values.newest;

    if (failed_at == 0 || a->retries_refused || omits_shared(r->cycle.round.omits)) {
        return false;
    }
    return r->put_revision <= failed_at && (newest == NULL || newest->version.newest <= failed_at);
}

static void stage(struct runner *r, const struct cycle_action *a)
{
    const struct rendered *files = &r->renderer.files;
    const struct cycle_facts facts = facts_of(r);
    const struct host_site *site = site_follower_site(r->env->feeds->site);
    const int64_t reverted_at = host_site_reverted_at(site, r->s);
    const bool is_revert = reverted_at != 0 && r->feed.revision <= reverted_at;
    struct change *c = &r->job.change;

    change_deinit(c);
    *c = change_of(r->s, files, r->env->dir);
    c->revision = r->cycle.revision;
    c->is_stale = r->values.is_stale;
    c->retries_refused = a->retries_refused || is_tentative(r);
    c->is_tentative = is_tentative(r);
    c->is_proposed = is_tentative(r) && (r->former == NULL || !service_equal(r->former, r->s));
    c->has_new_commands =
        c->is_proposed && (r->former == NULL || !service_acts_alike(r->former, r->s));
    if (r->is_retired) {
        change_retire(c, r->given_up);
    }
    c->needs_turn = a->needs_turn;
    c->stays_staged = r->rollout != NULL || facts.has_instance || is_tentative(r) ||
        r->is_retired || service_command_is_running(&r->recheck);
    c->is_look = a->is_look;
    c->renews_time = r->s->is_confd || facts.is_once || (a->retries_refused && !is_tentative(r));
    c->repairs_drift = r->s->repairs_drift || r->env->repairs_drift || r->terms.repairs;
    c->repair_revision = host_site_repaired_at(site, r->s);
    r->job.keeps_previous = keeps_previous_files(r, a);
    r->job.is_guarded = a->is_guarded && !is_revert && !shrink_guard_allows(&r->shrink, files);
    file_job_start(&r->job, WORK_STAGE);
}

static void start_job(struct runner *r, const struct cycle_action *a)
{
    struct change *c = &r->job.change;

    free(r->refusal);
    c->why = r->refusal = a->refusal != NULL ? reason_sentence(a->refusal, NULL) : NULL;
    c->stays_down = a->stays_down;
    c->taken_ms = r->times.reloaded_ms;
    file_job_start(&r->job, a->work);
}

static void after_stage(struct runner *r)
{
    const struct change *c = &r->job.change;
    const struct inputs *newest = r->cycle.values.newest;

    if (r->times.file_changed_ms == 0 || c->record.taken_ms > r->times.reloaded_ms) {
        for (size_t i = 0; i < c->n; i++) {
            r->times.file_changed_ms =
                MAX(r->times.file_changed_ms, (uint64_t)c->files[i].now.st.st_mtim.tv_sec * 1000);
        }
        r->times.reloaded_ms = c->record.taken_ms;
    }
    if (r->job.staged.is_shrunk) {
        shrink_guard_hold(&r->shrink, &r->renderer.files, r->cohort,
            newest != NULL ? newest->version.revision : r->cycle.revision, &r->job.error);
    }
    change_note_left_out(c, &r->renderer.files);
    renderer_note_left_out(&r->renderer, NULL);
    r->stamp = r->job.staged.as == STAGED_SAME ? c->stamp : c->record.stamp;
}

static void log_files(const struct runner *r, bool has_swapped)
{
    const struct change *c = &r->job.change;
    _cleanup_free_ char *kept = r->job.work == WORK_STAGE ? change_describe_kept(c) : NULL;

    if (kept != NULL) {
        log_warn("%s service=%s", kept, r->s->name);
    }
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (has_swapped && f->kind != CHANGE_NONE) {
            log_info("%s file=%s service=%s rev=%" PRId64,
                f->kind == CHANGE_REMOVE ? "removed" : "wrote", f->dest, r->s->name, c->revision);
        }
        if (f->kept_as != NULL) {
            log_warn("replaced a file that the agent had not written, and kept a copy file=%s "
                     "copy=%s/replaced/%s service=%s",
                f->dest, r->env->dir->path, f->kept_as, r->s->name);
        }
    }
}

static void accept_instances(struct runner *r)
{
    if (recall_accept(&r->renderer.recall)) {
        r->renderer.forgives = true;
        step(r, (struct cycle_event){.kind = EVENT_WAKE, .has_live = true, .is_live = true});
    }
}

static void on_job(struct file_job *job)
{
    struct runner *r = container_of(job, struct runner, job);
    _cleanup_arena_ struct arena memory = {0};
    bool is_stage = job->work == WORK_STAGE && job->rc >= 0;
    bool has_swapped =
        is_stage ? job->staged.as >= STAGED_SWAPPED : job->work == WORK_SWAP && job->rc >= 0;

    if (is_stage) {
        after_stage(r);
    }
    log_files(r, has_swapped);
    if ((job->work == WORK_ACCEPT && job->rc >= 0) ||
        (is_stage && (job->staged.as == STAGED_SAME || job->staged.as == STAGED_ACCEPTED))) {
        accept_instances(r);
    }
    for (size_t i = 0; i < job->change.n && r->env->on_file != NULL; i++) {
        if (job->change.files[i].set != NULL && !job->change.files[i].is_lost) {
            r->env->on_file(r->data, job->change.files[i].dest);
        }
    }
    if (has_swapped || ((job->work == WORK_RESTORE || job->work == WORK_REAPPLY) && job->rc >= 0)) {
        r->stamp = job->work == WORK_RESTORE ? job->change.record.stamp : job->change.stamp;
        r->times.file_changed_ms = clock_wall_ms();
    }
    /* The verdict stands. The next start reloads the service once more. */
    if (job->error.text != NULL &&
        (job->work == WORK_ACCEPT || job->work == WORK_REFUSE || has_swapped)) {
        log_warn("cannot remember that the service has %s: %s service=%s",
            job->work == WORK_REFUSE ? "refused its new files" : "taken its files", job->error.text,
            r->s->name);
    }
    step(r, file_job_event(job, &memory));
}

static void on_consent(struct shrink_guard *g)
{
    step_by(container_of(g, struct runner, shrink), EVENT_WAKE);
}

/* ---- commands ---- */

static struct cycle_event event_of(const struct service_command *c, enum cycle_event_kind kind)
{
    return (struct cycle_event){.kind = kind,
        .ok = c->ok,
        .reason = service_command_reason(c),
        .command = {c->timed_out, c->has_no_result, c->found_stopped, false}};
}

static struct cycle_event checks_event(struct runner *r, bool has_passed)
{
    const struct check_run *run = &r->checks;

    renderer_note_left_out(&r->renderer, run->failure.reason.output_path);
    return (struct cycle_event){.kind = EVENT_DONE,
        .ok = has_passed,
        .reason = run->failure.reason,
        .check = {.has_late_checks = run->place == CHECK_STAGED,
            .is_empty = r->job.change.n_changed == 0},
        .command.timed_out = !has_passed && run->command.timed_out};
}

/* Many containers allow no mounts, so a single warning is enough. */
static void note_no_trial(struct runner *r)
{
    if (!finding_is_set(&r->no_trial)) {
        finding_setf(&r->no_trial, SERVICE_OK, NULL,
            "no trial: a check cannot see the new files in their places before they are live: %s. "
            "So it runs between the change of the files and the reload, unless it names {{.src}}",
            r->checks.command.error);
        log_warn("%s service=%s", r->no_trial.reason.cause, r->s->name);
    }
}

static void on_sieve(struct instance_sieve *sieve, bool has_found)
{
    struct runner *r = container_of(sieve, struct runner, sieve);

    if (has_found) {
        log_warn("left out new instances with which the check fails service=%s", r->s->name);
        step_by(r, EVENT_OBSOLETE); /* the next render has other files */
    }
    step(r, checks_event(r, false));
}

static bool starts_sieve(struct runner *r)
{
    const struct check_run *run = &r->checks;

    return run->place == CHECK_IN_TRIAL && run->result == CHECK_FAILED && run->has_verdict &&
        !run->is_canceled && !is_tentative(r) && instance_sieve_start(&r->sieve, &r->job.change);
}

static void check_without_trial(struct runner *r)
{
    struct file_job *job = &r->job;

    note_no_trial(r);
    finding_clear(&r->checks.failure);
    job->rc = change_show_sources(&job->change, &job->error);
    if (job->rc < 0) {
        struct cycle_event e = file_job_event(job, NULL);

        change_hide_sources(&job->change);
        e.check.is_unwritten = true;
        step(r, e);
    } else if (!check_run_start(&r->checks, CHECK_STAGED)) {
        change_hide_sources(&job->change);
        step(r, checks_event(r, true));
    }
}

static void on_checks(struct check_run *run)
{
    struct runner *r = container_of(run, struct runner, checks);

    if (r->cycle.attempt.state == ATTEMPT_CONTROLLING) {
        step(r, event_of(&run->command, EVENT_DONE));
    } else if (run->result == CHECK_IMPOSSIBLE && !run->is_canceled) {
        check_without_trial(r);
    } else {
        if (run->place == CHECK_IN_TRIAL) {
            finding_clear(&r->no_trial);
        } else if (run->place == CHECK_STAGED) {
            change_hide_sources(&r->job.change);
        }
        if (!starts_sieve(r)) {
            step(r, checks_event(r, run->result == CHECK_PASSED));
        }
    }
}

static void on_reload(struct service_command *c);

static void start_next_reload(struct runner *r, const struct service *s)
{
    const struct reload *x = &r->reloads.list[r->reloads.next++];

    service_command_start(&r->command, s, x->command, NULL, x->dest, NULL, on_reload);
}

static void on_reload(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);

    if (r->reloads.next < r->reloads.n &&
        (c->ok || r->reloads.list[r->reloads.next - 1].may_fail)) {
        start_next_reload(r, r->s);
        return;
    }
    if (c->ok) {
        log_info("reloaded%s service=%s rev=%" PRId64 " took_ms=%" PRIu64,
            c->request.is_back ? " with the previous files" : "", r->s->name, r->cycle.revision,
            c->took_ms);
        r->times.reloaded_ms = clock_wall_ms();
    }
    step(r, event_of(c, EVENT_DONE));
}

static void on_verify(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, command);
    struct cycle_event e = event_of(c, EVENT_DONE);

    e.command.is_final = service_command_is_final(c, r->s);
    step(r, e);
}

static void on_instance(struct instance_check *c, const char *cause)
{
    step(container_of(c, struct runner, instance),
        (struct cycle_event){.kind = EVENT_DONE, .ok = cause == NULL, .reason.cause = cause});
}

static void on_drained(void *data)
{
    struct runner *r = data;

    if (r->cycle.attempt.state == ATTEMPT_DRAINING) {
        step_by(r, EVENT_DONE);
    }
}

/* Returns whether the reload must wait. Until a proposal has passed, the host announces the
 * instance of its present definition. */
static bool start_drain(struct runner *r)
{
    const struct service *announced = is_tentative(r) ? r->former : r->feed.s;

    if (r->drain == NULL && announced != NULL) {
        r->drain = drain_begin(
            r->env->announcer, &announced->announce, r->s->announce.drain_ms, on_drained, r);
    }
    return !drain_is_over(r->drain);
}

/* Returns false if the changed files need no reload. */
static bool start_command(struct runner *r, const struct cycle_action *a)
{
    const struct service *s = a->is_former ? r->former : r->s;

    r->command.stamp = r->stamp;
    r->command.request.is_back = a->is_back;
    if (a->work != WORK_RELOAD) {
        service_command_start(&r->command, s, &(struct command){s->verify.argv, a->timeout_ms},
            NULL, NULL, NULL, on_verify);
        return true;
    }
    r->times.tried_ms = a->is_back ? r->times.tried_ms : clock_wall_ms();
    reloads_choose(&r->reloads, &r->job.change, s, a->is_back);
    if (r->reloads.n > 0) {
        start_next_reload(r, s);
    }
    return r->reloads.n > 0;
}

static void start_alone(struct runner *r, const struct cycle_action *a)
{
    if (a->work == WORK_SWAP) {
        start_job(r, a);
    } else {
        (void)start_command(r, a);
    }
}

/* Many a verify cannot run twice at once, and no command shall see a swap half done. */
static void start_after_recheck(struct runner *r, const struct cycle_action *a)
{
    if (service_command_is_running(&r->recheck)) {
        r->deferred = *a;
        service_command_cancel(&r->recheck);
    } else {
        start_alone(r, a);
    }
}

static void on_closed(uv_handle_t *timer);

static void on_recheck(struct service_command *c)
{
    struct runner *r = container_of(c, struct runner, recheck);
    const struct cycle_action deferred = r->deferred;
    struct cycle_event e = event_of(c, EVENT_RECHECKED);

    if (r->cycle.state == CYCLE_STOPPED) {
        uv_close((uv_handle_t *)&r->timer, on_closed);
        return;
    }
    r->deferred.work = WORK_NONE;
    if (deferred.work != WORK_NONE) {
        start_alone(r, &deferred);
    }
    step(r, e);
}

static void start_recheck(struct runner *r)
{
    struct program *program = r->env->command.program;

    /* It only runs the command. A program that has not started yet has not failed. */
    r->recheck.program = program != NULL && program_is_unstarted(program) ? program : NULL;
    /* In any other state, the file has the output that the status points to. */
    r->recheck.output_fd =
        r->cycle.status.whole.state == SERVICE_OK ? r->env->command.output_fd : -1;
    (void)runner_verify(r, &r->recheck, on_recheck);
}

/* ---- the loop ---- */

static void on_closed(uv_handle_t *timer)
{
    struct runner *r = timer->data;
    struct service *all[] = {r->s, r->next, r->former, r->kept};

    feed_deinit(&r->feed);
    r->env->on_stopped(r->data);
    cycle_deinit(&r->cycle);
    renderer_deinit(&r->renderer);
    service_command_deinit(&r->command);
    service_command_deinit(&r->recheck);
    reloads_deinit(&r->reloads);
    err_clear(&r->job.error);
    finding_clear(&r->config_error);
    finding_clear(&r->no_trial);
    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        (void)service_free(all[i]);
    }
    (void)buf_unref(r->given_up);
    free(r->refusal);
    free(r->cohort);
    free(r);
}

static void end(struct runner *r)
{
    r->rollout = rollout_leave(r->rollout);
    shrink_guard_end(&r->shrink);
    renderer_stop(&r->renderer);
    (void)uv_timer_stop(&r->timer);
    if (service_command_is_running(&r->recheck)) {
        service_command_cancel(&r->recheck);
    } else {
        service_command_abandon(&r->recheck); /* it may wait for the program */
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
}

static void release(struct runner *r)
{
    if (!is_tentative(r) && r->env->preview == NULL && r->s->parts.catalog.n > 0) {
        kept_recall_save(r->env->dir, r->s->name, &r->renderer.recall);
    }
    check_run_reset(&r->checks);
    instance_check_reset(&r->instance);
    change_deinit(&r->job.change);
    renderer_release(&r->renderer);
}

static void tell_rollout(struct runner *r, unsigned notices)
{
    const struct cycle *c = &r->cycle;

    if ((notices & NOTICE_HEALTH) != 0) {
        rollout_set_broken(r->rollout, c->memory.is_broken);
    }
    if ((notices & NOTICE_TELL) != 0) {
        rollout_tell(r->rollout, &c->verdict, c->has_files);
    }
    if ((notices & NOTICE_REST) != 0) {
        rollout_rest(
            r->rollout, &c->values.wish, c->has_values ? c->values.newest : NULL, c->values.kept);
    }
    if ((notices & NOTICE_ASK) != 0) {
        rollout_ask(r->rollout, &c->values.wish, c->values.newest, c->values.kept);
    }
    if ((notices & NOTICE_NUDGE) != 0) {
        rollout_wake(r->rollout);
    }
}

/* Returns true with the next event. */
static bool heed(struct runner *r, unsigned notices, struct cycle_event *ret)
{
    if ((notices & NOTICE_CANCEL) != 0) {
        check_run_cancel(&r->checks);
        instance_sieve_cancel(&r->sieve);
        service_command_cancel(&r->command);
    }
    if ((notices & NOTICE_ABANDON) != 0) {
        service_command_abandon(&r->command);
    }
    if ((notices & (NOTICE_UNDRAIN | NOTICE_RELEASE)) != 0) {
        r->drain = drain_end(r->drain);
    }
    if ((notices & NOTICE_NO_FORMER) != 0) {
        r->former = service_free(r->former);
    }
    if ((notices & NOTICE_SAVE) != 0) {
        kept_values_save(r->env->dir, r->s->name, r->cycle.values.kept);
    }
    if ((notices & NOTICE_KEEP) != 0) {
        set_reference(&r->kept, r->s);
    }
    if ((notices & NOTICE_CURRENT) != 0) {
        shrink_guard_end(&r->shrink);
    }
    tell_rollout(r, notices);
    if ((notices & NOTICE_RELEASE) != 0) {
        release(r);
    }
    if ((notices & NOTICE_RECHECK) != 0) {
        start_recheck(r);
    }
    if ((notices & NOTICE_BEGIN) != 0) {
        begin(r);
    }
    if ((notices & NOTICE_STATUS) != 0) {
        on_status(r);
    }
    if ((notices & NOTICE_REVIEW) != 0 && has_other_files(r)) {
        log_info(
            "newer values end the check service=%s rev=%" PRId64, r->s->name, r->cycle.revision);
        ret->kind = EVENT_OBSOLETE;
        return true;
    }
    if ((notices & NOTICE_CANCEL) == 0) {
        return false;
    }
    return r->cycle.attempt.state == ATTEMPT_DRAINING || instance_check_cancel(&r->instance);
}

/* Returns true with the next event. */
static bool work(struct runner *r, const struct cycle_action *a, struct cycle_event *ret,
    struct inputs **ret_newest)
{
    switch (a->work) {
    case WORK_NONE:
        break;
    case WORK_READ:
        return read_values(r, ret, ret_newest);
    case WORK_RENDER:
        return render(r, a, ret);
    case WORK_STAGE:
        stage(r, a);
        break;
    case WORK_CHECK:
    case WORK_CHECK_LATE:
        r->recheck.output_fd = -1;
        if (check_run_start(&r->checks, a->work == WORK_CHECK ? CHECK_IN_TRIAL : CHECK_LIVE)) {
            break;
        }
        *ret = checks_event(r, true);
        return true;
    case WORK_CONTROL:
        check_run_control(&r->checks);
        break;
    case WORK_CHECK_INSTANCE:
        return !instance_check_start(&r->instance,
            &(a->is_former && is_tentative(r) ? r->former : r->s)->announce, a->timeout_ms);
    case WORK_VERIFY:
    case WORK_SWAP:
        start_after_recheck(r, a);
        break;
    case WORK_DRAIN:
        return !start_drain(r);
    case WORK_YIELD:
        return r->env->others_write == NULL || !r->env->others_write(r->data);
    case WORK_RELOAD:
        return ret->ok = !start_command(r, a);
    case WORK_ACCEPT:
    case WORK_KEEP:
    case WORK_RESTORE:
    case WORK_REFUSE:
    case WORK_REAPPLY:
        start_job(r, a);
        break;
    case WORK_END:
        end(r);
        break;
    }
    return false;
}

static void on_timer(uv_timer_t *timer)
{
    struct runner *r = timer->data;
    const struct renderer *last = &r->renderer;

    step(r,
        (struct cycle_event){.kind = EVENT_TIMER,
            .ok = last->reads.paths.len > 0 && !lookups_are_used(last->lookups) &&
                !readset_paths_differ(&last->reads)});
}

static void set_timer(struct runner *r)
{
    const struct cycle_facts facts = facts_of(r);
    uint64_t deadline_ms = cycle_deadline_ms(&r->cycle, &facts);

    if (deadline_ms == 0) {
        (void)uv_timer_stop(&r->timer);
        return;
    }
    uv_update_time(r->timer.loop);
    /* The loop has a clock of its own, which may be up to a millisecond ahead. */
    (void)uv_timer_start(
        &r->timer, on_timer, deadline_ms > facts.now_ms ? deadline_ms - facts.now_ms : 1, 0);
}

static void step(struct runner *r, struct cycle_event e)
{
    _cleanup_inputs_ struct inputs *newest = NULL;
    bool was_writing = cycle_is_writing(&r->cycle);

    for (bool has_event = r->cycle.state != CYCLE_STOPPED; has_event;) {
        const struct cycle_facts facts = facts_of(r);
        const struct cycle_action action = cycle_step(&r->cycle, &facts, &e);

        inputs_replace(&newest, NULL);
        e = (struct cycle_event){.kind = EVENT_DONE};
        has_event = heed(r, action.notices, &e) || work(r, &action, &e, &newest);
    }
    if (r->cycle.state != CYCLE_STOPPED) {
        set_timer(r);
    }
    if (was_writing && !cycle_is_writing(&r->cycle) && r->env->others_write != NULL) {
        r->env->on_written(r->data);
    }
    if (r->is_retired && r->next == NULL && !is_tentative(r) && !r->cycle.status.is_redefined &&
        cycle_is_current(&r->cycle)) {
        r->env->on_retired(r->data);
    }
}

/* ---- the feed ---- */

static bool on_key(struct feed *feed, struct bytes key)
{
    struct runner *r = container_of(feed, struct runner, feed);
    const struct cycle *c = &r->cycle;
    const struct service_parts *parts = &r->s->parts;
    /* The last render may have left keys out, or a canary may have these newer values. */
    bool is_apart = c->status.whole.state == SERVICE_TOO_FEW ||
        (c->values.newest != NULL &&
            (c->values.tried != 0 || !rollout_change_is_empty(&c->values.wish.change)));

    if (service_kind_of(r->s, key) == INPUT_SHARED) {
        r->put_revision = feed_revision(feed);
    }
    if (!service_render_reads(&r->renderer.reads, key) &&
        !(is_apart &&
            (scopes_cover(parts->values.scopes, parts->values.n, key) ||
                scopes_cover(parts->catalog.scopes, parts->catalog.n, key)))) {
        return false;
    }
    *(service_kind_of(r->s, key) == INPUT_LIVE ? &r->has_live_key : &r->has_other_key) = true;
    if (r->rollout != NULL && !c->news.is_dirty && c->status.whole.state == SERVICE_OK &&
        (c->state == CYCLE_IDLE || (c->state == CYCLE_STAGING && c->round.is_look))) {
        rollout_note_change(r->rollout, feed_revision(feed));
    }
    return true;
}

static void wake(struct runner *r, enum cycle_event_kind kind)
{
    struct cycle_event e = {
        .kind = kind, .has_live = r->has_live_key, .is_live = r->has_live_key && !r->has_other_key};

    r->renderer.forgives = r->renderer.forgives || r->has_other_key;
    r->has_live_key = r->has_other_key = false;
    step(r, e);
}

static void touch(struct runner *r)
{
    if (!cycle_is_current(&r->cycle) || !feed_values(&r->feed, &r->values)) {
        return;
    }
    if (r->cycle.lacks_values) { /* the last news have not reached the files */
        wake(r, EVENT_WAKE);
    } else {
        cycle_touch(&r->cycle, r->values.revision);
    }
}

static void forget_history(struct runner *r)
{
    r->has_other_key = true;
    if (r->rollout != NULL) {
        rollout_note_change(r->rollout, 0);
    }
}

static void on_news(struct feed *feed, enum feed_news news)
{
    struct runner *r = container_of(feed, struct runner, feed);

    switch (news) {
    case FEED_WAKE:
    case FEED_RETRY:
        wake(r, news == FEED_WAKE ? EVENT_WAKE : EVENT_RETRY);
        break;
    case FEED_LOOK:
        step_by(r, EVENT_LOOK);
        break;
    case FEED_TOUCH:
        touch(r);
        break;
    case FEED_OTHER_STORE:
        cycle_forget_store(&r->cycle);
        if (r->cycle.values.kept != NULL) {
            kept_values_save(r->env->dir, r->s->name, r->cycle.values.kept);
        }
        shrink_guard_end(&r->shrink);
        r->shrink.used_revision = r->put_revision = 0;
        forget_history(r);
        break;
    case FEED_REREAD:
        forget_history(r);
        break;
    case FEED_REPLANNED:
        if (r->cycle.state != CYCLE_STOPPED) {
            configure(r); /* earlier values that the rollout has read lack the new scopes */
            step_by(r, EVENT_RESTART);
        }
        break;
    case FEED_TROUBLE:
        on_status(r);
        break;
    }
}

/* ---- life ---- */

struct runner *runner_new(const struct runner_env *env, struct service *s_consume, void *data)
{
    static const struct feed_handler handler = {on_key, on_news};
    struct runner *r = xmalloc(sizeof(*r));
    uv_loop_t *loop = env->command.loop;
    uint64_t seed = 0;

    *r = (struct runner){.env = env,
        .data = data,
        .s = s_consume,
        .renderer = {.feed = &r->feed, .marks = env->marks, .on_event = on_render_event},
        .job = {.loop = loop, .done = on_job, .rendered = &r->renderer.files},
        .checks = {env->command, &r->job.change, &r->renderer.files, .done = on_checks},
        .sieve = {.checks.command = env->command,
            .renderer = &r->renderer,
            .dir = env->dir,
            .done = on_sieve},
        .command = env->command,
        .recheck = env->command,
        .instance = {.announcer = env->announcer, .done = on_instance},
        .shrink = {.rollouts = env->rollouts, .on_consent = on_consent},
        .times.since_ms = clock_wall_ms()};
    r->s->is_off = r->s->when != NULL;
    (void)uv_random(NULL, NULL, &seed, sizeof(seed), 0, NULL);
    cycle_init(&r->cycle, seed);
    feed_init(&r->feed, env->feeds, r->s, &handler);
    renderer_init(&r->renderer, loop);
    kept_recall_load(env->dir, r->s->name, &r->renderer.recall);
    r->times.tried_ms = kept_journal_start_load(env->dir, r->s->name);
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    configure(r);
    return r;
}

void runner_stop(struct runner *r)
{
    if (r->cycle.stop == STOP_NONE) {
        step_by(r, EVENT_STOP);
    }
}

void runner_abandon(struct runner *r)
{
    step_by(r, EVENT_ABANDON);
}

void runner_set_service(struct runner *r, struct service *s_consume)
{
    decree_assert(strcmp(s_consume->name, r->s->name) == 0);
    s_consume->is_off = r->s->is_off;
    (void)service_free(r->next);
    r->feed.s = r->next = s_consume;
    r->will_retire = false;
    r->renderer.n_passes = 0;
    /* A refused definition from the store stays refused when it is applied again. */
    cycle_redefine(&r->cycle, s_consume->group == NULL);
    runner_set_config_error(r, NULL);
}

void runner_set_config_error(struct runner *r, const char *text)
{
    if (text != NULL) {
        finding_set(&r->config_error, SERVICE_CONFIG_ERROR, &(struct reason){.cause = text});
    } else {
        finding_clear(&r->config_error);
    }
    on_status(r);
}

void runner_look_for_edits(struct runner *r)
{
    step_by(r, EVENT_EDIT);
}

void runner_doubt_health(struct runner *r)
{
    step_by(r, EVENT_DOUBT);
}

void runner_go_on(struct runner *r)
{
    if (r->cycle.attempt.state == ATTEMPT_YIELDING && !r->env->others_write(r->data)) {
        step_by(r, EVENT_DONE);
    }
}

void runner_retire(struct runner *r, struct buf *given_up)
{
    runner_set_service(r, service_ref(r->feed.s));
    r->will_retire = true;
    (void)buf_unref(r->given_up);
    r->given_up = given_up != NULL ? buf_ref(given_up) : NULL;
    wake(r, EVENT_WAKE);
}

/* ---- proposals ---- */

void runner_set_terms(struct runner *r, const struct service *present, struct runner_terms terms)
{
    r->terms = terms;
    /* Where the service was off, it is as new: its verify cannot judge the previous state. */
    set_reference(&r->former, present != NULL && !present->is_off ? present : NULL);
}

void runner_swap(struct runner *r)
{
    if (cycle_is_ready(&r->cycle)) {
        step_by(r, EVENT_SWAP);
    }
}

void runner_renew(struct runner *r)
{
    step_by(r, EVENT_RENEW);
}

void runner_conclude(struct runner *r, int64_t revision)
{
    if (cycle_is_holding(&r->cycle) && revision != 0) {
        r->job.change.revision = revision;
        step_by(r, EVENT_COMMIT);
    } else if (r->cycle.state == CYCLE_ATTEMPTING && revision == 0) {
        step_by(r, EVENT_WITHDRAW);
    } else if (revision == 0 || cycle_is_at_rest(&r->cycle)) {
        runner_stop(r);
    }
}

bool runner_yield(struct runner *r)
{
    if (r->cycle.state == CYCLE_ASKING && (!r->cycle.news.is_dirty || r->env->feeds->is_paused)) {
        wake(r, EVENT_WAKE);
    }
    return r->cycle.state <= CYCLE_QUIET && !service_command_is_running(&r->recheck);
}

bool runner_take_live_news(struct runner *r)
{
    bool ret = r->has_live_key;

    r->has_live_key = false;
    return ret;
}

int64_t runner_put_revision(const struct runner *r)
{
    return r->put_revision;
}

bool runner_has_waiting_put(const struct runner *r)
{
    return r->has_other_key;
}

void runner_skip_journal(struct runner *r, uint64_t since_ms)
{
    r->times.tried_ms = since_ms;
    kept_journal_start_save(r->env->dir, r->s->name, since_ms);
}

void runner_note_taken(struct runner *r)
{
    const struct cycle_facts facts = facts_of(r);

    cycle_note_taken(&r->cycle, &facts);
}

/* ---- questions ---- */

bool runner_is_rechecking(const struct runner *r)
{
    return service_command_is_running(&r->recheck);
}

/* After a refusal, later lines are those of the previous files. */
struct journal_span runner_journal_span(const struct runner *r)
{
    const struct times *t = &r->times;
    const bool is_refusal = service_state_has(r->shown, TRAIT_REFUSAL);

    return (struct journal_span){t->tried_ms, is_refusal ? MAX(t->since_ms, t->tried_ms) : 0};
}

bool runner_is_changing(const struct runner *r)
{
    return r->cycle.state == CYCLE_ATTEMPTING && !cycle_is_holding(&r->cycle);
}

uint64_t runner_verify(
    const struct runner *r, struct service_command *c, void (*done)(struct service_command *c))
{
    if (!facts_of(r).has_verify || runner_is_changing(r)) {
        return 0;
    }
    c->stamp = r->stamp;
    service_command_start(c, r->s, &r->s->verify, NULL, NULL, NULL, done);
    return r->s->verify.timeout_ms;
}

struct feed *runner_feed(struct runner *r)
{
    return &r->feed;
}

const struct cycle *runner_cycle(const struct runner *r)
{
    return &r->cycle;
}
