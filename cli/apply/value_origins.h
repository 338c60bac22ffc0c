/* A changed key alone does not tell the user which file has changed it, or whether any host uses
 * it. So each row of a value gets its file and line, and the overriding values. For example, a
 * change in web/values.yaml gets the remark that hosts/web1.yaml overrides it on web1. */
#ifndef DECREE_CLI_VALUE_ORIGINS_H
#define DECREE_CLI_VALUE_ORIGINS_H

#include "changeset.h"

/* An apply prints its rows, and stores them for `decree log`. A stored row begins with the whole
 * key, because site_diff_mask reads it there to hide a value that has become secret since. */
enum row_form { ROWS_PRINTED, ROWS_STORED };

/* Set `c` and `form`, and leave n_searches zero. */
struct value_origins {
    const struct changeset *c;
    enum row_form form;
    size_t n_searches;
};

/* Appends a row of site_diff_value with its origin, and adds "file", "line" and "overrides" to its
 * JSON. */
void value_origins_add(struct value_origins *o, struct key_change k, struct bytes row, json_t *json,
    struct strbuf *out);

#endif
