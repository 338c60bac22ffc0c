/* The limits of a request. The store enforces them, and the command line fits its requests into
 * them. A request beyond a limit fails with an error of its own. */
#ifndef DECREE_BASE_REQUEST_LIMITS_H
#define DECREE_BASE_REQUEST_LIMITS_H

enum {
    REQUEST_BYTES_MAX = 1536 * 1024, /* of its entry in the log; etcd's default */
    /* Of a key that is put; etcd has no limit of its own. Each reply and event copies its keys. */
    KEY_BYTES_MAX = 128 * 1024,
    TXN_OPS_MAX = 128, /* in each list of a txn; nested txns share the rest */
    /* Of a txn with all nested txns: compares and reads of a range, reads of history, and puts that
       keep a value. Each needs a search before the txn is admitted. The limit is what the three
       lists of a single txn can hold. etcd has no limit. */
    TXN_SEARCHES_MAX = 3 * TXN_OPS_MAX,
    TXN_DEPTH_MAX = 8, /* txns within each other; etcd has no limit, ours protects the stack */
    JSON_TEXT_BYTES_MAX = 128 * 1024, /* without long strings: jansson needs a millisecond */
    JSON_LONG_STRING = 64, /* from this length on, base64 counts only as a shorter reference */
};

#endif
