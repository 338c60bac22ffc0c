/* Keeps the last lines that this process and its children write to standard output and standard
 * error. All output still reaches its place. */
#ifndef DECREE_CLI_OUTPUT_TAIL_H
#define DECREE_CLI_OUTPUT_TAIL_H

#include <uv.h>

#include "buf.h"
#include "err.h"

enum { OUTPUT_TAIL_STREAMS = 2 };

struct output_tail {
    int pipes[OUTPUT_TAIL_STREAMS];     /* the ends for reading */
    int originals[OUTPUT_TAIL_STREAMS]; /* the streams as they were */
    uv_thread_t thread;
    char last[1024]; /* a job keeps 20 runs in a single key */
    size_t len;
    bool is_cut;
};

/* Returns 0, or -errno with a text. */
int output_tail_begin(struct output_tail *t, struct err *reterr);
/* After all children have ended: puts the streams back, and appends the last whole lines. */
void output_tail_end(struct output_tail *t, struct strbuf *ret);

#endif
