/* The three blocks of a transaction. txn_parse.h has the form of their lines. */
#ifndef DECREE_CLI_TXN_TEXT_H
#define DECREE_CLI_TXN_TEXT_H

#include <jansson.h>

#include "bytes.h"
#include "err.h"

enum {
    TXN_BLOCKS = 3,
    TXN_TEXT_BYTES_MAX = 64 << 20, /* the largest request fits, also with each byte as \xNN */
    TXN_LINES_MAX = 100 * 1000,    /* compares and requests; a store takes fewer */
};

/* Reads a text as people save it into the request. Refuses a request that could never run. -EINVAL
 * with the line and the reason. */
int txn_text_read(json_t *request, struct bytes saved, struct err *reterr);

#endif
