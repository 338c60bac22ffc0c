/* Nested protobuf messages without a schema. */
#ifndef DECREE_BENCH_WIRE_H
#define DECREE_BENCH_WIRE_H

#include "buf.h"

enum { WIRE_DEPTH_MAX = 8 };

/* Begin with the first member. */
struct wire {
    struct strbuf *out;
    size_t starts[WIRE_DEPTH_MAX], depth;
};

/* All up to the matching wire_close is the value of this field. */
void wire_open(struct wire *w, unsigned field);
void wire_close(struct wire *w);
void wire_number(struct wire *w, unsigned field, int64_t number);

struct wire_field {
    int64_t number;
    struct bytes bytes;
};

/* Takes fields out of *message, up to the next field with this number. All 0 if there is none. */
struct wire_field wire_next(struct bytes *message, unsigned field);
struct wire_field wire_find(struct bytes message, unsigned field);

#endif
