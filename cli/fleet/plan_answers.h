/* The answers of hosts to a plan (plan_keys.h), and their table. */
#ifndef DECREE_CLI_PLAN_ANSWERS_H
#define DECREE_CLI_PLAN_ANSWERS_H

#include <jansson.h>

#include "table.h"
#include "tree.h"

/* All owned. */
struct plan_answers {
    json_t *hosts;   /* by name: the array of rows of each host that reads a proposed key */
    json_t *awaited; /* by name: living hosts without an answer */
    json_t *scopes;  /* for PLAN_OPEN; NULL: all services are asked */
};

/* Finds the hosts that must agree. hosts: of struct fleet. */
struct plan_answers plan_answers_expect(const json_t *hosts, const struct tree *proposal);
/* Adds a host of a group with proposed services. host: its record, or NULL. */
void plan_answers_expect_site(struct plan_answers *a, const char *name, const json_t *host);
void plan_answers_deinit(struct plan_answers *a);
/* Takes any text that a host has written. Returns whether it is the host's first answer to the plan
 * with this number. */
bool plan_answers_take(struct plan_answers *a, const char *host, int64_t number, struct bytes text);
size_t plan_answers_count_against(const struct plan_answers *a);
/* A table that is safe for a terminal. */
void plan_answers_print(const struct plan_answers *a, FILE *out);

#endif
