/* A keyspace made of plain arrays, and a driver that does the same random steps to it and to the
 * real keyspace. The driver stops at the first difference. The random choices come from a seed
 * (unit test) or from the input (fuzzer). */
#ifndef DECREE_TESTS_MVCC_MODEL_H
#define DECREE_TESTS_MVCC_MODEL_H

#include "mvcc.h"
#include "version.h"

enum { MODEL_KEYS = 300, MODEL_LEASES = 8, MODEL_VALUES = 64 };

/* A change of a key. Changes are numbered from 1. */
struct model_change {
    int key; /* place in the order of keys */
    bool is_delete;
    enum mvcc_action action;
    int64_t revision, create, version, lease;
    int value;
    size_t prev; /* the change before of the same key, 0 = none */
};

struct model {
    int64_t revision, compacted;
    struct model_change *changes; /* owned; all there ever were, in order */
    size_t n, cap;
    size_t newest[MODEL_KEYS];    /* change, 0 = none */
    int64_t leases[MODEL_LEASES]; /* ttl, 0 = does not exist; the id is the place + 1 */
    int64_t pending;              /* revision of the write under way, 0 = none */
};

/* The keys, in order, and the values. */
struct bytes model_key(int i);
struct bytes model_value(int i);

void model_init(struct model *m);
void model_deinit(struct model *m);
/* The newest change of the key up to a revision, NULL if the key is not alive then. Revision 0: the
 * current state, with the changes of a write under way. */
const struct model_change *model_at(const struct model *m, int key, int64_t revision);

/* Each function applies a request to the model, and checks reply and error of the real keyspace. */
void model_check_range(
    struct model *m, const struct range_request *r, int err, const struct range_reply *reply);
/* Checks a reply read in slices at r->revision, which may have been compacted meanwhile. */
void model_check_slices(
    const struct model *m, const struct range_request *r, const struct range_reply *reply);
void model_check_put(
    struct model *m, const struct put_request *r, int err, const struct put_reply *reply);
void model_check_delete(
    struct model *m, const struct delete_request *r, const struct delete_reply *reply);
void model_check_txn(
    struct model *m, const struct txn_request *r, int err, const struct txn_reply *reply);
void model_revoke(struct model *m, int64_t id, bool expired);
void model_check_kv(const struct model_change *c, const struct kv *kv, bool keys_only);

/* The source of the driver's choices: the bytes first, then the generator if its seed is not 0. */
struct model_source {
    const uint8_t *p, *end;
    uint64_t rng;
};

/* Runs up to `steps` steps, fewer if the source runs dry. */
void model_drive(struct model_source *src, size_t steps);

#endif
