/* Reads a range of keys page by page. The records of a large fleet would neither arrive within a
 * single timeout, nor fit into memory as JSON. */
#ifndef DECREE_CLI_KEY_PAGES_H
#define DECREE_CLI_KEY_PAGES_H

#include "rpc.h"

enum {
    KEY_PAGE_KEYS = 500,
    KEY_PAGE_SMALL_KEYS = 5000, /* after the first page, if the values are small or absent */
};

/* Begin with the first block. Each page has the state of the store at the time of its read. */
struct key_pages {
    struct rpc *rpc;
    const char *start, *end; /* borrowed */
    bool is_serializable, keys_only, has_small_values;

    size_t n_pages;
    int64_t revision; /* of the first page */
    bool is_done;
    struct strbuf next;
};

/* Reads the next page, and sets is_done after the last. *ret_kvs is the caller's, and NULL for an
 * empty page. Outcomes as rpc_call. */
int key_pages_next(struct key_pages *p, json_t **ret_kvs, struct err *reterr);
void key_pages_deinit(struct key_pages *p);
#define _cleanup_key_pages_ _cleanup_(key_pages_deinit)

/* The key of an entry of a page or of an event, without the prefix; the caller's. */
char *key_behind(const json_t *kv, const char *prefix);

#endif
