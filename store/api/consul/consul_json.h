/* JSON as Consul writes and reads it. */
#ifndef DECREE_STORE_API_CONSUL_JSON_H
#define DECREE_STORE_API_CONSUL_JSON_H

#include <jansson.h>

#include "buf.h"
#include "err.h"

/* ---- writing ----
 *
 * `name` is NULL for an element of a list. The owner may take the text away at any time. */
struct consul_out {
    struct strbuf text;
    unsigned depth;
    bool needs_comma, is_pretty;
};

void consul_out_open(struct consul_out *o, const char *name, char bracket);
void consul_out_close(struct consul_out *o, char bracket);
void consul_out_text(struct consul_out *o, const char *name, const char *text);
void consul_out_bytes(struct consul_out *o, const char *name, struct bytes text);
/* An empty value is null. */
void consul_out_base64(struct consul_out *o, const char *name, struct bytes value);
void consul_out_number(struct consul_out *o, const char *name, uint64_t number);
void consul_out_literal(struct consul_out *o, const char *name, const char *json);
void consul_out_indexes(struct consul_out *o, int64_t create, int64_t mod);

/* ---- reading ---- */

/* Reads untrusted text. NULL: reterr has the cause. */
json_t *consul_json_load(struct bytes text, struct err *reterr);
/* Names match in any case. NULL if the field is absent or null. */
json_t *consul_json_field(json_t *object, const char *name);
/* An absent field gives "" or 0. So does a field of another type, and *ret_bad gets its name. */
const char *consul_json_text(json_t *object, const char *name, const char **ret_bad);
uint64_t consul_json_number(json_t *object, const char *name, const char **ret_bad);

#endif
