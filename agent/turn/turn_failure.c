/* The output of a command may quote proposed secrets, and the agent cannot mask them after the
 * turn. So the output is deleted from the disk at once, and only its masked text is kept. */
#include "turn_failure.h"

#include "clock.h"
#include "log.h"
#include "place.h"
#include "service_inputs.h"
#include "unit_job.h"
#include "why_keys.h"

static const struct service *find_service(const struct turn_failure *t, const char *name)
{
    const struct tryout_service *x = tryouts_find(t->tryouts, name);
    const struct service_entry *e = service_set_find(t->tryouts->set, name);

    if (x != NULL) {
        return x->version.s;
    }
    return e != NULL ? e->feed->s : NULL;
}

const struct service *turn_failure_service(const struct turn_failure *t)
{
    return find_service(t, t->service);
}

/* ---- the output ---- */

static void fill_mask(const struct turn_failure *t, struct mask *mask)
{
    mask->marks = bytes_str(t->marks);
    tryouts_for_each(x, t->tryouts)
    {
        if (x->version.values != NULL) {
            struct mirror *values = service_mirror(x->version.s, x->version.values);

            service_set_mask_proposed(t->tryouts->set, x->version.s, values, mask);
            (void)mirror_free(values);
        }
    }
    service_set_fill_mask(t->tryouts->set, mask);
}

static void on_journal(struct unit_journal *journal, struct bytes lines)
{
    struct turn_failure *t = container_of(journal, struct turn_failure, journal);
    const struct service_set_listener *listener = &t->tryouts->set->listener;
    const size_t n_lines = count_lines(strbuf_bytes(&t->output));
    _cleanup_mask_ struct mask mask = {0};

    fill_mask(t, &mask);
    unit_journal_append(&mask, lines, &t->output);
    t->n_journal_lines = count_lines(strbuf_bytes(&t->output)) - n_lines;
    listener->on_step(listener->data);
}

static bool has_output(const struct finding *f)
{
    return f->reason.output_path != NULL && f->reason.output_path[0] != '\0';
}

/* Returns whether the output has the program's own error message already, so that the journal is
 * not needed. A `systemd:` reload has output only if the program has rejected the reload. The
 * journal would then add only systemd's lines about a successful job. */
static bool has_words_of_program(const struct finding *f, const struct service *s)
{
    const bool is_job = s->reload.argv != NULL && unit_job_is_named(s->reload.argv[0]);

    return is_job && f->state == SERVICE_RELOAD_FAILED && has_output(f);
}

static void read_details(struct turn_failure *t, const struct finding *f, const struct service *s)
{
    _cleanup_mask_ struct mask mask = {0};
    _cleanup_strbuf_ struct strbuf raw = {0};

    if (s->reports_output) {
        strbuf_append_str(&raw, f->reason.cause);
    } else if (has_output(f)) {
        (void)file_read_at(
            t->tryouts->set->runners.dir->output_fd, s->name, WHY_OUTPUT_BYTES_MAX, &raw, NULL);
    }
    fill_mask(t, &mask);
    mask_apply(&mask, strbuf_bytes(&raw), &t->output);
    t->output.len = MIN(t->output.len, (size_t)WHY_OUTPUT_BYTES_MAX);
    finding_setf(
        &t->finding, f->state, NULL, "%s", s->reports_output ? "see its output" : f->reason.cause);
    if (has_words_of_program(f, s) || t->tryouts->set->stop != STOP_NONE) {
        return;
    }
    if (unit_journal_explains(s, f->state) || f->reason.unit != NULL) {
        unit_journal_start(&t->journal, s, f->reason.unit, (struct journal_span){t->began_ms, 0});
    }
}

/* ---- failures ---- */

static void keep_first(struct turn_failure *t, const char *service, const struct finding *f)
{
    const struct tryout_service *x = tryouts_find(t->tryouts, service);
    const struct service *s = find_service(t, service);
    const bool is_of_command = f->state != SERVICE_CONFIG_ERROR && f->state != SERVICE_UNKNOWN;

    t->service = xstrdup(service);
    t->was_broken = x != NULL && x->machine.was_broken;
    finding_set(&t->finding, f->state, &f->reason);
    if (t->marks != NULL && s != NULL && is_of_command) {
        read_details(t, f, s);
    }
    log_warn("its turn fails as %s: %s service=%s", service_state_name(f->state),
        t->finding.reason.cause, service);
}

void turn_failure_note(struct turn_failure *t, const char *service, const struct finding *f)
{
    if (!finding_is_set(&t->finding)) {
        keep_first(t, service, f);
    }
    if (t->marks != NULL && has_output(f)) {
        (void)unlinkat(t->tryouts->set->runners.dir->output_fd, service, 0);
    }
}

static void note_aftermath(struct turn_failure *t, const char *service, const char *aftermath)
{
    struct finding *f = &t->finding;

    log_warn("%s service=%s", aftermath, service);
    t->has_aftermath = true;
    turn_failure_note(
        t, service, &(struct finding){SERVICE_DOWN, .reason.cause = "the proposal is withdrawn"});
    if (strcmp(t->service, service) == 0) {
        finding_setf(f, f->state, &f->reason, "%s; %s", f->reason.cause, aftermath);
    }
}

void turn_failure_look(struct turn_failure *t)
{
    tryouts_for_each(x, t->tryouts)
    {
        if (x->machine.verdict != CHANGES_NONE && !x->is_told) {
            x->is_told = true;
            turn_failure_note(t, x->name, &x->machine.failure);
        }
        if (x->machine.aftermath != NULL) {
            note_aftermath(t, x->name, TAKE_PTR(x->machine.aftermath));
        }
    }
}

bool turn_failure_is_reading(const struct turn_failure *t)
{
    return unit_journal_is_running(&t->journal);
}

/* ---- life ---- */

void turn_failure_begin(struct turn_failure *t, const struct tryouts *tryouts, const char *marks)
{
    *t = (struct turn_failure){.tryouts = tryouts,
        .marks = marks,
        .began_ms = clock_wall_ms(),
        .journal = {tryouts->set->runners.command.loop, .done = on_journal}};
}

void turn_failure_end(struct turn_failure *t)
{
    unit_journal_cancel(&t->journal);
    finding_clear(&t->finding);
    strbuf_deinit(&t->output);
    free(t->service);
    *t = (struct turn_failure){0};
}
