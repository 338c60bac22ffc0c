/* Collects the result of each called host of an apply, so that the text and the JSON come from
 * the same rows. In the text, hosts with the same result share a line, as in "wave 1 web2, web3:
 * passed in 0.4 s". */
#ifndef DECREE_CLI_TURN_ROWS_H
#define DECREE_CLI_TURN_ROWS_H

#include "apply_report.h"
#include "buf.h"
#include "coordinator.h"

struct turn_row {
    const char *host;
    struct texts services; /* "GROUP/NAME" of the changed services */
    enum call_role role;
    unsigned wave; /* the wave of a follower, counted from 1 */
    enum turn_result result;
    enum report_result shown; /* the result as the text output names it */
    uint64_t took_ms;
    enum call_parting parting;
    bool works_again, stays_down; /* as in struct call_answer */

    /* These say why the host has not passed. Each text may be "". */
    const char *service, *reason;
    enum service_state state;
    const char *output;  /* lines, safe for a terminal */
    size_t reported_len; /* so many of its first bytes may go into the report of the apply */
};

/* Begin with {0}. */
struct turn_rows {
    struct turn_row *all; /* owned */
    size_t n, n_shown;
    struct arena memory;
};

void turn_rows_deinit(struct turn_rows *rows);
/* Adds a row, with copies of its texts. */
void turn_rows_add(struct turn_rows *rows, struct turn_row row);
/* Appends the rows that are not shown yet. Hosts with the same result share a line. */
void turn_rows_show(struct turn_rows *rows, struct strbuf *text);
/* Returns the rows of the hosts with this role, as an array, which the caller owns. */
json_t *turn_rows_json(const struct turn_rows *rows, enum call_role role);
/* Returns the row with the failure of this host, or NULL if it has not failed. */
const struct turn_row *turn_rows_failure(const struct turn_rows *rows, const char *host);
/* Returns "STATE: REASON" in the arena, or only the reason if the row names no state of a
 * service. */
const char *turn_row_reason(struct arena *a, const struct turn_row *row);

#endif
