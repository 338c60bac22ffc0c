/* The state of `decree apply` and `decree site revert`. cmd_apply.c has the order of the steps.
 * Each step returns 0, -EINVAL, CMD_SAID_NO or an outcome of rpc_call, with a text in `error`. */
#ifndef DECREE_CLI_APPLY_H
#define DECREE_CLI_APPLY_H

#include "arrival.h"
#include "canary_choice.h"
#include "commands.h"
#include "open_plan.h"
#include "plan_answers.h"
#include "versions.h"

/* The changed values of a version fit into one request, and so does their plan. Each value costs
 * its bytes, those of its key, and its frame. In a plan it has five of the 16,384 fields of a
 * request. */
enum { APPLY_VALUES_MAX = 3100, APPLY_BYTES_MAX = 1280 * 1024, APPLY_FRAME_BYTES = 48 };

/* The changes to the roles of groups. apply_rights.c finds them and makes them. */
struct apply_rights {
    json_t *grants, *revocations; /* {GROUP: {KEY: true}}; a prefix ends with a slash */
    bool needs_root;
    bool has_granted; /* before the version is written */
};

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
    struct tree derived; /* site_derived.h */
    struct strbuf marks; /* of the store and of the site */
    char *message;
    json_t *checkout;             /* checkout.h */
    const json_t *target;         /* the record to which a revert goes; NULL in an apply */
    struct tree unwanted_secrets; /* added by the reverted versions */
    size_t n_lost_secrets;        /* their earlier values are gone */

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
    json_t *new_marks;
    struct apply_rights rights;

    /* on the hosts */
    struct progress progress;
    struct tree bundles; /* the proposals, by their keys without the lease */
    struct fleet fleet;
    struct plan_answers answers;
    struct canary_choice choice;
    struct arena memory;   /* of the choice */
    json_t *unproven;      /* {HOST: true}: no canary stands for it */
    struct open_plan plan; /* of the canaries */
    uint64_t began_ms;     /* wall time; names the entry of an unwritten version */
    bool is_noted;         /* among the unwritten applies */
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

static inline int64_t apply_number(const struct apply *a)
{
    return v3_int(a->head, "version") + 1;
}

/* ---- apply_compare.c ---- */

/* Prints the collected text, and this text. */
_printf_(2, 3) void apply_say(struct apply *a, const char *format, ...);
/* Prints each line as a warning, and adds it to the report. */
void apply_warn(struct apply *a, struct bytes lines);
bool apply_group_has_hosts(const struct apply *a, const char *group);
/* The names of the new, changed and removed services of a group, the caller's. */
json_t *apply_redefined(const struct apply *a, const struct site_group *g);
int apply_read_store(struct apply *a);
/* Fills the part "to do", and shows it. */
int apply_compare(struct apply *a);

/* ---- apply_values.c ---- */

int apply_compare_values(struct apply *a);

/* ---- apply_files.c ---- */

/* Adds the lists of given-up files to the site (agent/config/given_up.h), and appends the news. */
int apply_give_up_files(struct apply *a, struct strbuf *text);

/* ---- apply_revert.c ---- */

/* Chooses the target, and loads its site and its secrets. word NULL: the last version that has
 * worked. */
int apply_load_target(struct apply *a, const char *word);
/* Ends the plan of another apply whose canaries are under way. */
int apply_end_canaries(struct apply *a);

/* ---- apply_rights.c ---- */

int apply_compare_rights(struct apply *a);
/* Refuses a user who could not grant the new rights. */
int apply_check_user(struct apply *a);
/* Whether this group has hosts, and lacks a needed right. */
bool apply_awaits_grant(const struct apply *a, const char *group);
/* For the plan: the rights of the existing groups. */
int apply_grant_early(struct apply *a);
int apply_mark_secrets(struct apply *a);
/* Makes groups, rights and marks. */
int apply_grant(struct apply *a);
/* The unused rights; or the rights of apply_grant_early, if nothing is written. */
int apply_revoke(struct apply *a, bool is_written);

/* ---- apply_plan.c ---- */

/* Also finds the hosts that the version changes. *ret_against: the number of hosts that stop it. */
int apply_plan(struct apply *a, size_t *ret_against);
/* For an unchanged site: names the edited files. Returns their number of services. */
size_t apply_find_edits(struct apply *a);

/* ---- apply_kinds.c ---- */

/* Makes the choice from the answers to the plan. */
void apply_find_kinds(struct apply *a);
/* After the canaries: names what goes untested. */
void apply_name_untested(struct apply *a);
/* Adds a row to "untested", and a line. hosts_consume and services_consume are arrays. */
void apply_add_untested(
    struct apply *a, json_t *hosts_consume, json_t *services_consume, const char *why);
/* The value of SITE_PROOF, the caller's. */
char *apply_proof(const struct apply *a, const struct site_group *g);

/* ---- apply_canaries.c ---- */

/* Runs the canaries, and then `write`. Unless this succeeds, they go back. *ret_is_refused: a
 * canary or the gate has stopped the version. */
int apply_with_canaries(struct apply *a, int (*write)(struct apply *a), bool *ret_is_refused);

/* ---- apply_commit.c ---- */

/* Fails if another apply or a put has come since the comparison. */
int apply_check_unchanged(struct apply *a);
/* Fails if another command has ended the plan of the canaries. */
int apply_check_plan(struct apply *a);
/* For the log, the caller's. */
json_t *apply_record(const struct apply *a);
/* Writes the version, and sets arrival.change.revision. */
int apply_commit(struct apply *a);

#endif
