/* Keeps the last lines that this process and its children write to standard output and standard
 * error. All output still reaches its place. */
#ifndef DECREE_CLI_OUTPUT_TAIL_H
#define DECREE_CLI_OUTPUT_TAIL_H

#include <stdatomic.h>
#include <uv.h>

#include "buf.h"
#include "err.h"

enum { OUTPUT_TAIL_STREAMS = 2 };

/* Each stream has its own, or much output could push the error message out. */
struct stream_tail {
    char last[512]; /* a job keeps 20 runs in a single key */
    size_t len;
    bool is_cut;
};

struct output_tail {
    int pipes[OUTPUT_TAIL_STREAMS];     /* the ends for reading */
    int originals[OUTPUT_TAIL_STREAMS]; /* the streams as they were */
    uv_thread_t thread;
    struct stream_tail tails[OUTPUT_TAIL_STREAMS];
    atomic_bool is_passed_on; /* all output has reached its place */
};

/* Returns 0, or -errno with a text. */
int output_tail_begin(struct output_tail *t, struct err *reterr);
/* After all children have ended: puts the streams back. is_passed_on follows when their readers
 * have taken the rest. */
void output_tail_close(struct output_tail *t);
/* After the close: waits for is_passed_on, and appends the last whole lines of each stream. */
void output_tail_end(struct output_tail *t, struct strbuf *ret);

#endif
