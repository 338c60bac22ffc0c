/* Collects rows, and fetches their outputs from the hosts. */
#ifndef DECREE_CLI_WHY_INQUIRY_H
#define DECREE_CLI_WHY_INQUIRY_H

#include "fleet.h"
#include "rpc.h"

struct inquiry {
    bool is_of_plan;
    int64_t plan, apply; /* as in struct why_request */
    json_t *rows;
    json_t *questions; /* by a text of service and proofs: {"service", "proofs", "rows"} */
    size_t n_asked;
};

/* The row has "host" and "service". It gets a "note" if the host cannot be asked. */
void inquiry_want_output(struct inquiry *x, json_t *row, const struct host_record *host);
/* Returns the outcome of the first failed question. */
int inquiry_ask(const struct inquiry *x, struct rpc *rpc, struct err *reterr);

#endif
