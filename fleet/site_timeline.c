/* The clocks of operators differ, so revisions give the order of the entries. */
#include "site_timeline.h"

#include "plan_question.h"

void site_timeline_add_record(struct site_timeline *t, struct timeline_key k)
{
    struct site_entry e = {.record = version_record_parse(&t->memory, k.value),
        .report = apply_report_parse(&t->memory, BYTES_LITERAL("")),
        .revision = k.create_revision};

    /* A public record written later names the revision of its original. */
    if (e.record.revision != 0) {
        e.revision = e.record.revision;
    } else {
        e.record.revision = k.mod_revision;
    }
    LIST_ADD(t->entries, t->n) = e;
}

void site_timeline_add_outcome(struct site_timeline *t, struct timeline_key k)
{
    const char *key = (const char *)arena_copy(&t->memory, k.key).data;
    const int64_t number = strtoll(strrchr(key, '/') + 1, NULL, 10);
    struct site_entry *e = (struct site_entry *)site_timeline_find(t, number);

    if (e != NULL && k.mod_revision > e->record.revision) {
        e->record.outcome =
            version_outcome_find((const char *)arena_copy(&t->memory, k.value).data);
    }
}

static int by_age(const void *left, const void *right)
{
    const struct site_entry *a = left, *b = right;

    return (a->revision < b->revision) - (a->revision > b->revision);
}

/* An apply may be killed, so it writes its record with the outcome "interrupted" before it calls a
 * host. Such an apply still runs if the open plan names a running apply, or was opened before the
 * record was written. */
static bool is_running(
    const struct site_entry *e, const struct plan_question *plan, int64_t opened_at)
{
    if (e->record.outcome != VERSION_INTERRUPTED) {
        return false;
    }
    return plan->running.version != 0 || (opened_at != 0 && opened_at < e->revision);
}

void site_timeline_finish(struct site_timeline *t, struct timeline_key open_plan)
{
    const struct plan_question plan = plan_question_parse(&t->memory, open_plan.value, 0);
    bool has_ended = false;

    if (t->n == 0) {
        return;
    }
    qsort(t->entries, t->n, sizeof(*t->entries), by_age);
    for (struct site_entry *e = t->entries; e < t->entries + t->n && t->live == NULL; e++) {
        const struct version_record *v = &e->record;

        if (v->number != 0) {
            t->live = e;
        } else if (t->running == NULL && is_running(e, &plan, open_plan.create_revision)) {
            e->is_running = true;
            t->running = e;
        } else if (!has_ended) {
            has_ended = true;
            t->failed = v->outcome != VERSION_RESTARTED && !v->is_resolved ? e : NULL;
        }
    }
}

void site_timeline_deinit(struct site_timeline *t)
{
    free(t->entries);
    arena_deinit(&t->memory);
}

/* ---- questions ---- */

const struct site_entry *site_timeline_find(const struct site_timeline *t, int64_t number)
{
    for (size_t i = 0; i < t->n && number != 0; i++) {
        if (t->entries[i].record.number == number) {
            return &t->entries[i];
        }
    }
    return NULL;
}

static bool is_rolled_back(const struct site_timeline *t, const struct site_entry *e)
{
    for (const struct site_entry *later = t->entries; later < e; later++) {
        const bool is_written = later->record.number != 0 && e->record.number != 0;

        if (is_written && version_record_undone(&later->record) == e->record.number) {
            return true;
        }
    }
    return false;
}

const struct site_entry *site_timeline_way_back(const struct site_timeline *t)
{
    if (t->live == NULL || version_record_undone(&t->live->record) != 0) {
        return NULL;
    }
    for (const struct site_entry *e = t->live + 1; e < t->entries + t->n; e++) {
        if (e->record.outcome == VERSION_ARRIVED && !is_rolled_back(t, e)) {
            return e;
        }
    }
    return NULL;
}

int64_t site_entry_number(const struct site_entry *e)
{
    if (e->record.restarted[0] != '\0') {
        return 0;
    }
    return e->record.number != 0 ? e->record.number : e->record.after + 1;
}

const char *site_entry_fate(const struct site_timeline *t, const struct site_entry *e)
{
    const enum version_outcome outcome = e->record.outcome;

    if (is_rolled_back(t, e)) {
        return "rolled back";
    }
    if (e->is_running) {
        return "running";
    }
    /* The command notes the outcome only once the hosts have the version, so the live version
     * may still lack one. */
    if (e == t->live && (outcome == VERSION_ARRIVED || outcome == VERSION_UNKNOWN)) {
        return "live";
    }
    if (outcome == VERSION_ARRIVED) {
        return "was live";
    }
    return outcome == VERSION_REFUSED ? "failed" : version_outcome_names[outcome];
}

bool site_entry_hides_number(const struct site_timeline *t, const struct site_entry *e)
{
    if (e->record.number != 0 || t->live == NULL) {
        return false;
    }
    return site_entry_number(e) <= t->live->record.number;
}
