/* The result of each called host of an apply. Text and JSON are made of these rows. */
#ifndef DECREE_CLI_TURN_ROWS_H
#define DECREE_CLI_TURN_ROWS_H

#include "apply_report.h"
#include "buf.h"
#include "coordinator.h"

struct turn_row {
    const char *host;
    struct texts services; /* "GROUP/NAME" of the changed services */
    enum call_role role;
    unsigned wave; /* of a follower, from 1 */
    enum turn_result result;
    enum report_result shown; /* to people */
    uint64_t took_ms;
    enum call_parting parting;
    bool works_again, stays_down; /* as in struct call_answer */

    /* Why it has not passed. Each text may be "". */
    const char *service, *reason;
    enum service_state state;
    const char *output; /* lines, safe for a terminal */
};

/* Begin with {0}. */
struct turn_rows {
    struct turn_row *all; /* owned */
    size_t n, n_shown;
    struct arena memory;
};

void turn_rows_deinit(struct turn_rows *rows);
/* Copies the texts. */
void turn_rows_add(struct turn_rows *rows, struct turn_row row);
/* Appends the rows that are not shown yet. Hosts with the same result share a line. */
void turn_rows_show(struct turn_rows *rows, struct strbuf *text);
/* The rows of a role as an array, the caller's. */
json_t *turn_rows_json(const struct turn_rows *rows, enum call_role role);
/* NULL if the host has not failed. */
const struct turn_row *turn_rows_failure(const struct turn_rows *rows, const char *host);
/* The state of the service with the reason. */
const char *turn_row_reason(struct arena *a, const struct turn_row *row);

#endif
