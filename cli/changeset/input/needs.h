/* A decision may need more of the store than the snapshot has, but it cannot read by itself. So
 * it lists its missing reads here, and cli/snapshot/snapshot_fetch.h adds them to the snapshot.
 * For example, the comparison calls need_value for /web/port. needs_are_met is then false, so
 * changeset_decide returns, and the command reads all such keys together. */
#ifndef DECREE_CLI_NEEDS_H
#define DECREE_CLI_NEEDS_H

#include "snapshot.h"

struct version_need {
    const struct version_record *record; /* borrowed */
    enum version_fact fact;
};

/* All owned. Begin with {0}. The trees have only keys, and are unsorted. */
struct needs {
    struct tree values; /* the keys to read; if the store denies any, the fetch fails */
    /* The keys to read; if the store denies any, the snapshot records the denial. */
    struct tree optional_values;
    struct tree past_values; /* the keys to read at the revision of their entries */
    /* The keys and prefixes for which to find out whether the user may read them. */
    struct tree permissions;
    struct version_need *versions;
    size_t n_versions;
    bool roles;
    bool history; /* the history of git; it needs no call of the store */
};

void needs_deinit(struct needs *n);
/* Returns whether no read is missing. */
bool needs_are_met(const struct needs *n);

/* Each function adds a need, unless the snapshot has the answer. */
void need_value(struct needs *n, const struct snapshot *s, struct bytes key);
void need_optional_value(struct needs *n, const struct snapshot *s, struct bytes key);
void need_past_value(struct needs *n, const struct snapshot *s, struct bytes key, int64_t revision);
void need_permission(struct needs *n, const struct snapshot *s, const char *key);
void need_history(struct needs *n, const struct snapshot *s);
void need_version(struct needs *n, const struct snapshot *s, const struct version_record *record,
    enum version_fact fact);

#endif
