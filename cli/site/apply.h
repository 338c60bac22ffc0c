/* The state of `decree apply` and `decree site revert`. cmd_apply.c has the order of the steps.
 * Each step returns 0, -EINVAL, CMD_SAID_NO or an outcome of rpc_call, with a text in `error`. */
#ifndef DECREE_CLI_APPLY_H
#define DECREE_CLI_APPLY_H

#include "arrival.h"
#include "commands.h"
#include "versions.h"

/* The changed values of a version fit into one request, and so does their plan. */
enum { APPLY_VALUES_MAX = 2500, APPLY_BYTES_MAX = 1 << 20 };

/* All owned, but for cli, args and head. */
struct apply {
    struct cli *cli;
    const struct args *args;
    struct err error;
    json_t *report;     /* for -o json */
    struct strbuf text; /* the same for people, until it is printed */

    /* wanted */
    struct site site;
    struct strbuf packed; /* its files */
    struct tree secrets;
    struct strbuf marks; /* of the store and of the site */
    char *message;
    bool is_revert;

    /* in the store */
    json_t *records;
    const json_t *head; /* NULL before the first version */
    struct site last;
    json_t *groups, *hosts, *current; /* see groups.h */
    struct tree now;                  /* the keys of both sites, and the secrets */

    /* to do */
    struct tree writes;       /* values in order; is_deleted: a deletion */
    json_t *secret_revisions; /* for the new record */
    size_t n_conflicts;
    json_t *grants, *revocations; /* {GROUP: {KEY: true}}; a prefix ends with a slash */
    json_t *new_marks;
    bool needs_root;
    struct arrival arrival;
};

static inline json_t *apply_rows(const struct apply *a, const char *name)
{
    return json_object_get(a->report, name);
}

static inline bool apply_changes_group(const struct apply *a, const struct site_group *g)
{
    return !json_equal(json_object_get(a->current, g->name), g->current);
}

/* ---- apply_values.c ---- */

int apply_compare_values(struct apply *a);

/* ---- apply_rights.c ---- */

int apply_compare_rights(struct apply *a);
/* Refuses a user who could not grant the new rights. */
int apply_check_user(struct apply *a);
/* Makes groups, rights and marks. */
int apply_grant(struct apply *a);
int apply_revoke(struct apply *a);

/* ---- apply_plan.c ---- */

/* *ret_against: the number of hosts that stop the apply. */
int apply_plan(struct apply *a, size_t *ret_against);

/* ---- apply_commit.c ---- */

/* Writes the version, and sets arrival.change.revision. */
int apply_commit(struct apply *a);

#endif
