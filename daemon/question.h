/* A blocking request of `decreed --join` to a store. */
#ifndef DECREE_DAEMON_QUESTION_H
#define DECREE_DAEMON_QUESTION_H

#include "v3.h"

struct question {
    uv_loop_t loop;
    const char *failure; /* to print before the reason; NULL: print nothing */
    int grpc_code;       /* of a refusal */
    json_t *reply;       /* the caller's; NULL: none */
};

void question_ask(
    struct question *q, const struct v3_options *o, const char *path, json_t *request_consume);

#endif
