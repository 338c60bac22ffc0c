/* An implementation of store.h for tests of the API server: a keyspace in memory, a single member,
 * no log, no network. Replies come in the next iteration of the loop. */
#ifndef DECREE_TESTS_FAKE_STORE_H
#define DECREE_TESTS_FAKE_STORE_H

#include <uv.h>

#include "store.h"

struct store *fake_store_new(uv_loop_t *loop);
/* All calls and watchers must be gone. The store is freed when the loop has closed its handles. */
void fake_store_free(struct store *s);

/* false: writes and linearizable reads fail with "no leader". */
void fake_store_set_leader(struct store *s, bool has_leader);
/* true: calls wait until it is false again. */
void fake_store_hold(struct store *s, bool hold);
/* Lists in replies longer than this come in parts of this length, one in each iteration. 0, the
 * default: no parts. */
void fake_store_set_part_kvs(struct store *s, size_t n);
size_t fake_store_calls(const struct store *s);
size_t fake_store_watchers(const struct store *s);

#endif
