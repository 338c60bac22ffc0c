/* The answers of hosts to a plan (plan_keys.h), and their table. */
#ifndef DECREE_CLI_PLAN_ANSWERS_H
#define DECREE_CLI_PLAN_ANSWERS_H

#include "fleet.h"
#include "name_set.h"
#include "plan_wait.h"
#include "table.h"
#include "tree.h"

/* All owned. */
struct plan_answers {
    struct plan_host *hosts;
    size_t n;
    int64_t number;        /* of the plan; 0 until a host has answered */
    struct name_set names; /* each name has the position of its host in `hosts` */
    /* If has_scopes is set, the plan asks only the services with keys in these scopes.
     * Otherwise it asks all services, and the set is empty. */
    bool has_scopes;
    struct name_set scopes;
    struct name_set told_causes; /* errors printed already, with their line of the site */
};

static inline struct plan_hosts plan_answers_hosts(const struct plan_answers *a)
{
    return (struct plan_hosts){a->hosts, a->n};
}

size_t plan_answers_count_awaited(const struct plan_answers *a);
/* Finds the readers of the proposed keys, and drops the parsed lines of the records. advice: for
 * a host that does not answer; or NULL. */
struct plan_answers plan_answers_expect(
    const struct fleet *f, const struct tree *proposal, const char *advice);
/* Adds a host of a group with proposed services. record may be NULL. */
void plan_answers_expect_site(
    struct plan_answers *a, const char *name, const struct host_record *record);
/* The host is concerned, but cannot be asked. */
void plan_answers_pass_over(struct plan_answers *a, const char *name, const char *why);
void plan_answers_deinit(struct plan_answers *a);
/* NULL if the plan does not concern the host. */
struct plan_host *plan_answers_find(const struct plan_answers *a, const char *name);
/* Takes any text that a host has written. Returns the host if this is its first answer to the plan
 * with this number, or says that it is working; else NULL. */
const struct plan_host *plan_answers_take(struct plan_answers *a, struct plan_wait *wait,
    const char *name, int64_t number, struct bytes text);
/* Gives a host the line which says that it has been paused, or that its sign of life has ended. */
void plan_answers_take_departure(struct plan_answers *a, const char *name, bool is_paused);
/* The hosts that are still working count as refusing. */
void plan_answers_refuse_working(struct plan_answers *a);
size_t plan_answers_count_against(const struct plan_answers *a);
/* {HOST: [LINE]}, the caller's. */
json_t *plan_answers_json(const struct plan_answers *a);
/* Appends each warning once, with its hosts. */
void plan_answers_warnings(const struct plan_answers *a, struct diagnostics *out);
/* Prints the same, without source lines. */
void plan_answers_print_warnings(const struct plan_answers *a);

/* A path or a command may have the name of its host. Returns the text with {{.host}} for each whole
 * word that is this name, so that hosts can be compared. The caller frees it. */
char *plan_text_without_host(const char *text, const char *host);

enum plan_table {
    PLAN_TABLE_EACH,     /* each host has its own rows */
    PLAN_TABLE_MERGED,   /* hosts with equal rows share them */
    PLAN_TABLE_TROUBLES, /* the same, but only for unchecked or edited services */
};

/* Prints a table that is safe for a terminal, the files made by hand, and the notes. */
void plan_answers_print(const struct plan_answers *a, enum plan_table form, FILE *out);

#endif
