/* The last good list of a catalog service. Pure.
 *
 * When many instances go together, the cause is often the store, the network or the check, and the
 * instances still serve. So a reader remembers who was healthy. While the service is below its
 * minimum, the reader's list has the healthy instances, and the instances that were healthy in the
 * minute before the fall and did not leave cleanly. They come back only if three were healthy at
 * once, so a demoted primary does not.
 *
 * A clean departure is a farewell (catalog.h), maintenance mode, or the removal of an instance
 * without a lease. */
#ifndef DECREE_BASE_CATALOG_MEMORY_H
#define DECREE_BASE_CATALOG_MEMORY_H

#include "catalog.h"

enum {
    CATALOG_MEMORY_WINDOW_MS = 60 * 1000,
    CATALOG_MEMORY_CROWD = 3,
    CATALOG_MEMORY_SILENCE_MS = 60 * 60 * 1000,
};

struct catalog_minimum {
    unsigned count;
    unsigned percent; /* of the peak before the fall, less clean departures; the larger counts */
    /* The rule of DNS. A warning is healthy. Only silent instances come back, if there are three,
     * and for CATALOG_MEMORY_SILENCE_MS. A list that is too short counts all the same. */
    bool is_for_silence;
};

enum catalog_outcome {
    CATALOG_ENOUGH,     /* the list has the healthy instances */
    CATALOG_REMEMBERED, /* too few are healthy; the list also has remembered instances */
    CATALOG_KEPT,       /* even these are too few; the list is the last list that was long enough */
    CATALOG_TOO_FEW,    /* and there is no such list; the list has the healthy instances */
};

/* Begin with {0}. */
struct catalog_memory {
    /* ---- the result of the last update ---- */
    enum catalog_outcome outcome;
    struct catalog_instance *list; /* by node and id, each as it was when it was last healthy */
    size_t n_list;
    size_t n_healthy, n_needed;

    struct catalog_recollection *known_; /* by node and id */
    size_t n_known_;
    uint64_t now_ms_;
    uint64_t crowd_ms_; /* the last time with CATALOG_MEMORY_CROWD healthy instances; or 0 */
    uint64_t fall_ms_;  /* 0 while enough are healthy */
    bool may_return_;
    struct arena arena_;
};

/* Takes a finished view of a single service; it copies what it needs. Call it at each change of
 * the service, and more often if you like. now_ms is the wall time if the memory is saved. */
void catalog_memory_update(struct catalog_memory *m, const struct catalog_view *service,
    struct catalog_minimum minimum, uint64_t now_ms);
/* With is_for_silence: does the list need an update, since its time is over? */
bool catalog_memory_is_over(const struct catalog_memory *m, uint64_t now_ms);
/* For a render that must leave no trace: update the copy. */
struct catalog_memory catalog_memory_copy(const struct catalog_memory *m);
/* Would a new memory do as well? */
bool catalog_memory_is_empty(const struct catalog_memory *m);
void catalog_memory_deinit(struct catalog_memory *m);

/* Appends a line of JSON. */
void catalog_memory_save(const struct catalog_memory *m, struct strbuf *out);
/* Fills an empty memory with such a line, for the next update. Or returns -EBADMSG. */
int catalog_memory_restore(struct catalog_memory *m, struct bytes line);

/* ---- private ---- */

enum catalog_presence { CATALOG_IS_HEALTHY, CATALOG_IS_FAILING, CATALOG_IS_SILENT };

struct catalog_recollection {
    struct catalog_instance instance;
    enum catalog_presence presence;
    /* Its last healthy time; until_ms is 0 while that lasts. A fall freezes both, and an instance
     * that comes after the fall has neither. */
    uint64_t from_ms, until_ms;
};

#endif
