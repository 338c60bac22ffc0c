/* Reads the path, the query and the form of a request to /v2/keys. All bytes are untrusted. */
#ifndef DECREE_STORE_API_V2_FORM_H
#define DECREE_STORE_API_V2_FORM_H

#include "url_text.h"
#include "v2_node.h"

enum { V2_FIELDS_MAX = 256 /* of a query or a form; 14 have a meaning */ };

struct v2_form {
    struct bytes path; /* "/a/b"; empty for the root */
    struct bytes value, prev_value;
    uint64_t prev_index, wait_index, ttl_s;
    bool has_ttl, has_prev_exist;
    bool prev_exist, recursive, wait, dir, quorum, stream, no_value, refresh;
};

struct v2_form_text {
    struct bytes path; /* behind /v2/keys */
    struct bytes query, body;
    bool is_get;
};

/* Returns V2_OK, or etcd's error with its cause. The results lie in the arena, which must have no
 * limit. */
enum v2_error v2_form_read(const struct v2_form_text *text, struct arena *arena,
    struct v2_form *ret, const char **ret_cause);

#endif
