/* The applies of the site in their order: which version is live, whether an apply runs, and whether
 * the last one has failed. Pure, so that the commands, the metrics and the status page agree.
 *
 * Add the records and the outcomes from the keys in version_keys.h, or from their public copies
 * (public_record.h). Then call site_timeline_finish. */
#ifndef DECREE_FLEET_SITE_TIMELINE_H
#define DECREE_FLEET_SITE_TIMELINE_H

#include "apply_report.h"
#include "version_record.h"

/* A version, an apply without a write, or a restart. */
struct site_entry {
    struct version_record record;
    /* The report stays empty unless the caller reads it from the store. */
    struct apply_report report;
    int64_t revision; /* the revision at which its record was first written */
    bool is_running;
};

/* Begin with {0}. All owned. */
struct site_timeline {
    struct site_entry *entries; /* the newest first */
    size_t n;
    const struct site_entry *live, *running; /* the live version and the running apply, or NULL */
    const struct site_entry *failed; /* the last apply or restart, if it has failed; or NULL */
    struct arena memory;
};

/* A key of the store. All is borrowed. */
struct timeline_key {
    struct bytes key, value;
    int64_t create_revision, mod_revision;
};

void site_timeline_add_record(struct site_timeline *t, struct timeline_key k);
/* Adds the outcome of a version. Call it after all records are added. */
void site_timeline_add_outcome(struct site_timeline *t, struct timeline_key k);
/* Sorts the entries, and sets `live`, `running` and `failed`. open_plan is the key PLAN_OPEN, or
 * all zero if no plan is open. */
void site_timeline_finish(struct site_timeline *t, struct timeline_key open_plan);
void site_timeline_deinit(struct site_timeline *t);

/* Returns the written version with this number, or NULL. */
const struct site_entry *site_timeline_find(const struct site_timeline *t, int64_t number);
/* Returns the last working version before the live version, as the target to suggest for a
 * rollback. Returns NULL if there is none. It also returns NULL if the live version is itself a
 * rollback, since a further rollback would bring the bad version back. */
const struct site_entry *site_timeline_way_back(const struct site_timeline *t);
/* Returns the number of the version, or the number that a failed apply would have had. Returns 0
 * for a restart. */
int64_t site_entry_number(const struct site_entry *e);
/* Returns the outcome in a word for people, which may also be "live" or "rolled back". The entry
 * must belong to t. */
const char *site_entry_fate(const struct site_timeline *t, const struct site_entry *e);
/* Returns whether to show this failed apply without a number, because a version has taken the
 * number since. */
bool site_entry_hides_number(const struct site_timeline *t, const struct site_entry *e);

#endif
