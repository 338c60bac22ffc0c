/* The reads that a decision lacks. cli/snapshot/snapshot_fetch.h adds them to the snapshot. */
#ifndef DECREE_CLI_NEEDS_H
#define DECREE_CLI_NEEDS_H

#include "snapshot.h"

struct version_need {
    const struct version_record *record; /* borrowed */
    enum version_fact fact;
};

/* All owned. Begin with {0}. The trees have only keys, and are unsorted. */
struct needs {
    struct tree values;          /* a denial is an error */
    struct tree optional_values; /* a denial is an answer */
    struct tree past_values;     /* each at its `revision` */
    struct tree permissions;     /* whether the user may read them; a prefix ends with a slash */
    struct version_need *versions;
    size_t n_versions;
    bool roles;
};

void needs_deinit(struct needs *n);
bool needs_are_met(const struct needs *n);

/* Each function adds a need, unless the snapshot has the answer. */
void need_value(struct needs *n, const struct snapshot *s, struct bytes key);
void need_optional_value(struct needs *n, const struct snapshot *s, struct bytes key);
void need_past_value(struct needs *n, const struct snapshot *s, struct bytes key, int64_t revision);
void need_permission(struct needs *n, const struct snapshot *s, const char *key);
void need_version(struct needs *n, const struct snapshot *s, const struct version_record *record,
    enum version_fact fact);

#endif
