/* Fetches the output of a service's failed command from some hosts (why_keys.h). */
#ifndef DECREE_CLI_WHY_ASK_H
#define DECREE_CLI_WHY_ASK_H

#include "plan_question.h"
#include "rpc.h"

struct why_question {
    const char *service;
    bool is_of_plan;
    int64_t apply;  /* as in struct why_request */
    json_t *proofs; /* an object with these keys */
    json_t *rows;   /* by host. An answer adds "output" (escaped lines) or "note" to its row */
    struct why_run run;
    int64_t plan; /* as in struct why_request */
};

/* Outcomes as rpc_call, or CMD_SAID_NO while a plan stays open. */
int why_ask(struct rpc *rpc, const struct why_question *q, struct err *reterr);

#endif
