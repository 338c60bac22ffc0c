/* Finds the reported status of a runner's service. An error in the configuration takes precedence,
 * then a lack of values, and then the outcome of the cycle. A paused host and a removed service
 * need no values. */
#include "clock.h"
#include "runner_impl.h"
#include "saved_values.h"
#include "service_inputs.h"
#include "signed_render.h"
#include "state_queue.h"

static const struct finding *shown_finding(const struct runner *r)
{
    static const struct finding prepares = {
        SERVICE_WAITING, .reason.cause = "its files wait for a setup"};
    const bool is_removed = r->will_retire || runner_is_retired(r);
    const bool needs_values = !r->env->feeds->is_paused && !is_removed;
    const struct finding *trouble = needs_values ? feed_trouble(&r->feed) : NULL;

    if (finding_is_set(&r->config_error)) {
        return &r->config_error;
    }
    if (r->setup.is_waiting && !runner_has_terms(r) && r->cycle.failures == 0) {
        return &prepares;
    }
    return trouble != NULL ? trouble : cycle_finding(&r->cycle);
}

static const char *rollout_denial_of(const struct runner *r)
{
    return r->rollout != NULL && shown_finding(r)->state == SERVICE_OK ? rollout_denial(r->rollout)
                                                                       : NULL;
}

void runner_init_status(struct runner *r)
{
    _cleanup_strbuf_ struct strbuf unused = {0};

    r->shown.is_left_down = state_queue_read(r->env->dir, STATE_LEFT_DOWN, r->s->name, &unused);
}

void runner_set_left_down(struct runner *r, bool is_left_down)
{
    if (r->shown.is_left_down != is_left_down) {
        r->shown.is_left_down = is_left_down;
        state_queue_write(
            r->env->dir, STATE_LEFT_DOWN, r->s->name, bytes_str(is_left_down ? "yes\n" : ""));
    }
}

bool runner_is_left_down(const struct runner *r)
{
    return r->shown.is_left_down;
}

void runner_show_status(struct runner *r)
{
    enum service_state state = shown_finding(r)->state;

    if (state != r->shown.state) {
        r->times.since_ms = clock_wall_ms();
        r->times.success_ms = r->shown.state == SERVICE_OK ? r->times.since_ms
            : state == SERVICE_OK                          ? 0
                                                           : r->times.success_ms;
        r->shown.state = state;
        if (state == SERVICE_OK) {
            /* The service works again, so delete the output of its failed commands. */
            (void)unlinkat(r->env->dir->output_fd, r->s->name, 0);
            runner_set_left_down(r, false);
        }
    }
    r->env->on_status(r->data);
}

struct service_line runner_status(const struct runner *r)
{
    const struct cycle *c = &r->cycle;
    const struct cycle_status *status = cycle_own_status(c);
    const struct finding *f = shown_finding(r);
    const struct cycle_facts facts = {.is_redefined = r->next != NULL};
    enum service_state whole = status->whole.state;
    struct service_line line = {.state = f->state,
        .reason = f->reason,
        .cohort = r->rollout != NULL || r->guards.shrink.consent != NULL ? r->cohort : NULL,
        .waits_for =
            whole == SERVICE_HELD || whole == SERVICE_QUEUED ? status->waits_for.text : NULL,
        .rendered_revision = status->rendered_revision,
        .tried_revision = status->tried_revision,
        .is_settled = cycle_is_settled(c, &facts),
        .is_redefined = status->is_redefined,
        .is_stale = r->values.is_stale && f->state != SERVICE_DENIED,
        .updates = r->updates.counts,
        .lost_edit = r->guards.lost_edit,
        .lost_edit_revision = r->guards.lost_edit_revision,
        .why_reloaded = r->updates.why_reloaded,
        .since_ms = (int64_t)r->times.since_ms,
        .success_ms = (int64_t)r->times.success_ms,
        .file_changed_ms = (int64_t)r->times.file_changed_ms,
        .reloaded_ms = (int64_t)r->times.reloaded_ms};

    line.reason.is_left_down = r->shown.is_left_down && f->state != SERVICE_OK;
    if (rollout_denial_of(r) != NULL) {
        line.reason.cause = rollout_denial_of(r);
    } else if (f->state == SERVICE_OK && finding_is_set(&r->no_trial)) {
        line.reason.cause = r->no_trial.reason.cause;
    }
    return line;
}

void runner_set_config_error(struct runner *r, const char *text)
{
    if (text != NULL) {
        finding_set(&r->config_error, SERVICE_CONFIG_ERROR, &(struct reason){.cause = text});
    } else {
        finding_clear(&r->config_error);
    }
    runner_show_status(r);
}

bool runner_lacks_rights(const struct runner *r)
{
    return shown_finding(r)->state == SERVICE_DENIED || rollout_denial_of(r) != NULL;
}

/* Sorts keys with the newest first. A deleted key has the revision 0, and comes first, since it
 * may be the newest change. */
static int by_age(const void *a, const void *b)
{
    const uint64_t x = (uint64_t)((const struct tree_entry *)a)->revision - 1;
    const uint64_t y = (uint64_t)((const struct tree_entry *)b)->revision - 1;

    return (x < y) - (x > y);
}

struct texts runner_ignored_keys(const struct runner *r, struct arena *memory)
{
    _cleanup_tree_ struct tree keys = {0};
    struct texts names = {0};

    if (r->feed.s->signed_values == NULL || feed_revision(&r->feed) == 0) {
        return names;
    }
    if (!feed_is_withheld(&r->feed) && !feed_is_ahead(&r->feed)) {
        keys = signed_render_ignored(r->feed.s, r->env->feeds->mirror, &r->renderer.reads);
    }
    if (keys.n > IGNORED_KEYS_MAX) {
        qsort(keys.entries, keys.n, sizeof(*keys.entries), by_age);
    }
    for (size_t i = 0; i < MIN(keys.n, (size_t)IGNORED_KEYS_MAX); i++) {
        texts_add(memory, &names, (const char *)keys.entries[i].key.data);
    }
    return names;
}

enum call_restart runner_restart(const struct runner *r)
{
    return r->restart;
}

void runner_expect_restart(struct runner *r)
{
    r->restart = RESTART_NOT_DONE;
}

static bool has_reporting_job(const struct service *s)
{
    for (size_t i = 0; s != NULL && s->reports_output && i < s->n_files; i++) {
        if (s->files[i].job != NULL) {
            return true;
        }
    }
    return false;
}

bool runner_has_reporting_job(const struct runner *r)
{
    return has_reporting_job(r->s) || has_reporting_job(r->installed) || has_reporting_job(r->next);
}

static void add_inputs(
    struct runner *r, const struct service *s, const struct inputs *inputs, struct mask *mask)
{
    if (inputs != NULL && mask->marks.len > 0) {
        struct mirror *values = service_mirror(s, inputs);

        mask_add_service(mask, s, values, &r->renderer.recall);
        (void)mirror_free(values);
    }
}

void runner_fill_mask(struct runner *r, struct mask *mask)
{
    const struct cycle_values *v = cycle_own_values(&r->cycle);

    mask_add_service(mask, r->feed.s, r->env->feeds->mirror, &r->renderer.recall);
    add_inputs(r, r->stored, v->kept, mask);
    add_inputs(r, r->stored, v->refused, mask);
    add_inputs(r, r->terms.s, r->terms.values, mask);
}

/* After a refusal, the span ends when the status changed to the refusal. Later lines of the journal
 * come from the program with its previous files. */
struct journal_span runner_journal_span(const struct runner *r)
{
    const struct runner_times *t = &r->times;
    const bool is_refusal = service_state_has(r->shown.state, TRAIT_REFUSAL);

    return (struct journal_span){t->tried_ms, is_refusal ? MAX(t->since_ms, t->tried_ms) : 0};
}

void runner_skip_journal(struct runner *r, uint64_t since_ms)
{
    r->times.tried_ms = since_ms;
    kept_journal_start_save(r->env->dir, r->s->name, since_ms);
}
