/* The answers of hosts to a plan (plan_keys.h), and their table. */
#ifndef DECREE_CLI_PLAN_ANSWERS_H
#define DECREE_CLI_PLAN_ANSWERS_H

#include "fleet.h"
#include "name_set.h"
#include "plan_answer.h"
#include "table.h"
#include "tree.h"

/* A host that must agree. Until it answers, a line of the command stands for its answer. */
struct plan_host {
    char *name;
    struct plan_answer answer; /* without lines: the host would change nothing */
    bool is_awaited;
    bool is_needed;      /* it was running when an apply for its group began; the apply sets this */
    struct texts groups; /* borrowed; of a needed host, as is the record */
    const struct host_record *record;
    bool is_returning; /* it is awaited, and has said that it still rolls an earlier apply back */
    bool is_working;   /* it is awaited, and has said that its checks run */
};

/* All owned. */
struct plan_answers {
    struct plan_host *hosts;
    size_t n, n_awaited;
    struct name_set names; /* each name has the position of its host in `hosts` */
    /* If has_scopes is set, the plan asks only the services with keys in these scopes.
     * Otherwise it asks all services, and the set is empty. */
    bool has_scopes;
    struct name_set scopes;
    struct name_set told_causes; /* errors printed already, with their line of the site */
};

/* It has not answered, is gone, or is paused. */
bool plan_host_is_absent(const struct plan_host *h);
/* Whether the service reads a proposed key. */
bool plan_concerns_service(const struct tree *proposal, const struct service_line *s);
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
/* Any host's line for this service of the site; NULL if it changes nowhere. */
const struct plan_line *plan_answers_find_change(
    const struct plan_answers *a, const char *group, const char *service);
/* Takes any text that a host has written. Returns the host if this is its first answer to the plan
 * with this number, or says that it is working; else NULL. */
const struct plan_host *plan_answers_take(
    struct plan_answers *a, const char *name, int64_t number, struct bytes text);
/* An awaited host has been paused, or its sign of life has ended. */
void plan_answers_take_departure(struct plan_answers *a, const char *name, bool is_paused);
/* The hosts that are still working count as refusing. */
void plan_answers_refuse_working(struct plan_answers *a);
size_t plan_answers_count_against(const struct plan_answers *a);
/* {HOST: [LINE]}, the caller's. */
json_t *plan_answers_json(const struct plan_answers *a);
/* Appends each warning once, as a line with its hosts. */
void plan_answers_warnings(const struct plan_answers *a, struct strbuf *out);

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
