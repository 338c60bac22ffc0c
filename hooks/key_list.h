/* The JSON files in which a hook gets its keys. A file is an array with one entry in each line:
 *
 *     [
 *     {"key": "/app/colour", "value": "blue"},
 *     {"key": "/app/logo", "value_base64": "iVBORw=="},
 *     {"key": "/app/old", "deleted": true}
 *     ]
 *
 * A key or a value that is not UTF-8, or has a NUL, comes in base64 under a name of its own. */
#ifndef DECREE_HOOKS_KEY_LIST_H
#define DECREE_HOOKS_KEY_LIST_H

#include "buf.h"

/* Begin with an empty list. Returns the value as the list has it, valid until the list changes. */
struct bytes key_list_add(struct strbuf *list, struct bytes key, struct bytes value);
void key_list_finish(struct strbuf *list);

/* Finished lists, or no bytes. */
struct key_lists {
    struct bytes before, now;
    struct bytes pending; /* its keys count as changed in any case */
};

/* Fills the empty list `ret` with the keys that differ, each as it is now. */
void key_list_compare(struct key_lists all, struct strbuf *ret);

#endif
