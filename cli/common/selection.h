/* The keys of a store that a command works on: a single key, or all keys with a prefix. A tree
 * holds them without the prefix, so it fits any other place. A single key is "" in its tree. */
#ifndef DECREE_CLI_SELECTION_H
#define DECREE_CLI_SELECTION_H

#include "fleet_keys.h"
#include "v3.h"

/* A selection has Decree's own keys only if its key begins with OWN_KEYS. */
struct selection {
    const char *key; /* borrowed */
    bool is_prefix;
};

/* Is this key of the store selected? If so, *ret_rest is its key in a tree. */
bool selection_has(struct selection s, struct bytes key, struct bytes *ret_rest);
/* The reverse. The result lies in `memory`, and replaces its contents. */
struct bytes selection_join(struct selection s, struct bytes rest, struct strbuf *memory);
/* `key` and `range_end` for a request. The end lies in `memory`. */
struct bytes selection_start(struct selection s);
struct bytes selection_end(struct selection s, struct strbuf *memory);

/* Both as a request, the caller's. */
json_t *selection_keys(struct selection s);
/* Names in a file need a prefix that is empty or ends with a slash: /app would turn "port" into
 * /appport, and prune /apple. Returns 0, or -EINVAL with a text. */
int selection_check_directory(struct selection s, struct err *reterr);

#endif
