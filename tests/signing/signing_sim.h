/* Plays a hostile store against the two gates of pinned hosts. Teams in two clusters apply, revert,
 * decline plans, and change their signers. The store keeps all that it has seen, and gets the key
 * of each removed signer. It then replays, drops, mixes and alters statements, bundles and values.
 *
 *     signing_sim SEEDS [FIRST]
 *
 * Lists, signatures, pins and renders are the product's. The oracle knows only who has meant what.
 */
#ifndef DECREE_TESTS_SIGNING_SIM_H
#define DECREE_TESTS_SIGNING_SIM_H

#include "pin.h"
#include "tree.h"

enum { CLUSTERS = 2, GROUPS = 2, NAMES = 2, KEYS = 10, STEPS = 60 };
enum { STRANGER = KEYS - 1 }; /* this key is never a signer */

extern const char *const cluster_names[CLUSTERS], *const group_names[GROUPS],
                                                      *const host_names[NAMES];

struct version {
    struct bytes bundles[GROUPS];
    struct tree keys;         /* as an apply writes them */
    const char *files[NAMES]; /* what each host must render, up to its backends */
};

struct deed {
    struct statement statement;
    const struct version *version;
    unsigned cluster;
    unsigned stolen;  /* the bit of the key that makes it a forgery; 0: a team has meant it */
    unsigned removed; /* the keys that the team had removed by then */
    bool is_written, is_entry;
};

struct team {
    unsigned signers, removed, n_used; /* keys come in their order, and never return */
    const struct deed *current;
};

struct world {
    uint64_t random;
    int64_t now_ms;
    struct team teams[CLUSTERS];
    struct version versions[STEPS + CLUSTERS];
    struct deed deeds[2 * (STEPS + CLUSTERS)];
    size_t n_versions, n_deeds;
    struct arena memory;
};

/* ---- signing_sim_teams.c ---- */

unsigned world_pick(struct world *w, size_t n);
/* Each cluster gets a first version. */
void world_init(struct world *w, uint64_t seed);
void world_deinit(struct world *w);
/* A team acts, or the store forges a statement. */
void world_step(struct world *w);

#endif
