/* The fields of Consul's JSON. Names match in any case and with any underscores. An empty value
 * counts as absent, since Go's client sends all fields. */
#ifndef DECREE_GATEWAY_REGISTRATION_FIELDS_H
#define DECREE_GATEWAY_REGISTRATION_FIELDS_H

#include "v3.h"

/* After a failure, reading goes on with empty values; *error keeps the first failure. */
struct fields {
    json_t *object;
    struct err *error; /* its code is an HTTP status */
};

#define fields_fail(f, status, ...)                                                                \
    ((f).error->code != 0 ? (f).error->code : err_set((f).error, status, __VA_ARGS__))

/* The caller's; NULL after a failure. */
json_t *fields_parse(struct bytes body, size_t bytes_max, struct err *error);
bool fields_are_empty(json_t *value);

/* Results are borrowed. A value of another type is a failure. */
json_t *fields_get(struct fields f, const char *name, json_type type);
const char *fields_text(struct fields f, const char *name, const char *fallback);
/* From 0 to 65535. */
int fields_number(struct fields f, const char *name);
json_int_t fields_duration_ms(struct fields f, const char *name);
/* An array or an object of texts, the caller's; never NULL. */
json_t *fields_texts(struct fields f, const char *name, json_type type);
/* Fails with 501 if any of these fields is there. The list ends with NULL. */
void fields_refuse(struct fields f, const char *const *names, const char *remedy);

#endif
