/* Tells whether the store is still the store of a service's files.
 *
 * A store is known by its history. The witness of a service is its newest key, with the revision at
 * which the agent last saw this key. Another store, or a store restored from an earlier backup, has
 * not had this key with this value at this revision. This needs no right and no write, and works on
 * etcd. A random id would come back with each backup. No I/O here. */
#ifndef DECREE_AGENT_WITNESS_H
#define DECREE_AGENT_WITNESS_H

#include "mirror.h"
#include "service.h"
#include "v3.h"

enum witness_verdict {
    WITNESS_SAME,
    WITNESS_OTHER,
    WITNESS_UNKNOWN,
};

/* A witness is a JSON object, the caller's. NULL stands for a service without a past. */
json_t *witness_new(const struct service *s, const struct mirror *m, int64_t revision);
/* Whether the service has had a key, within its present scopes. */
bool witness_has_key(const json_t *witness, const struct service *s);
/* Judges a mirror which was just read. If the verdict is unknown, the store's history may know. */
enum witness_verdict witness_judge_mirror(
    const json_t *witness, const struct service *s, const struct mirror *m, int64_t revision);
/* The request to "/kv/range" for the history, the caller's, and the verdict on its answer. */
json_t *witness_question(const json_t *witness);
enum witness_verdict witness_judge_answer(const json_t *witness, const json_t *answer);

#endif
