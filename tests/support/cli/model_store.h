/* A store in memory, which answers the reads of a change set and takes its writes. It has no hosts,
 * so each version counts as a success. */
#ifndef DECREE_TESTS_MODEL_STORE_H
#define DECREE_TESTS_MODEL_STORE_H

#include "changeset.h"

/* All owned. Begin with {0}. */
struct model_store {
    struct tree history; /* unsorted: each put and deletion, the oldest first */
    int64_t revision, compacted;
    struct tree *files; /* of each version */
    size_t n_versions;
    json_t *roles;       /* {GROUP: {KEY: true}} */
    const char *release; /* of the command; NULL: the present release */
    const char *denied;  /* borrowed: the user may not read this prefix; or NULL */
    const char *cluster; /* borrowed: its name; or NULL */
    /* The answers of git about the user's checkout, for each version. */
    int64_t pulled; /* the checkout lacks the commits of all later versions; 0: it has all */
    bool is_checkout_older, checkout_leaves_signers;
};

void model_store_deinit(struct model_store *m);

/* A put or a deletion, in a revision of its own. */
void model_store_put(struct model_store *m, struct tree_entry e);
/* The keys with this prefix, as they are now. */
void model_store_list(const struct model_store *m, const char *prefix, struct tree *ret);

/* The first part of a snapshot. */
void model_store_read(const struct model_store *m, struct snapshot *ret);
/* As changeset_decide, but answers the needs. A denied value is a refusal. */
int model_store_decide(const struct model_store *m, struct snapshot *s, struct changeset *c);
/* statement: its serial is 0 for an unsigned version. */
void model_store_commit(
    struct model_store *m, const struct changeset *c, const struct statement *statement);

#endif
