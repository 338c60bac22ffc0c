/* Hooks of the simulator. They are empty in builds without DECREE_SIM.
 *
 * MARK(name) counts how often a rare branch is reached. The simulator lists the marks that its runs
 * never reached: no test exercises these branches.
 *
 * BUGGIFY(name) is sometimes true, and makes rare events frequent: a short batch, an early flush, a
 * full window. The code must be correct either way. Each site is active in a quarter of the seeds,
 * and then true in a quarter of its calls. Without a seed it is false. */
#ifndef DECREE_BASE_BUGGIFY_H
#define DECREE_BASE_BUGGIFY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buggify_site {
    const char *name;
    bool is_mark;
    uint64_t hits;      /* of a mark: reached; of BUGGIFY: true */
    uint64_t arms_seed; /* the seed for which `armed` was drawn */
    bool armed;
};

#ifdef DECREE_SIM

/* The linker collects the sites of the program, even if they are never reached. */
#define BUGGIFY_SITE_(var, text, mark)                                                             \
    static struct buggify_site var __attribute__((section("decree_sites"), used, aligned(8))) = {  \
        .name = (text), .is_mark = (mark)}

#define MARK(text)                                                                                 \
    do {                                                                                           \
        BUGGIFY_SITE_(mark_site_, text, true);                                                     \
        (void)__atomic_fetch_add(&mark_site_.hits, 1, __ATOMIC_RELAXED);                           \
    } while (0)

#define BUGGIFY(text)                                                                              \
    ({                                                                                             \
        BUGGIFY_SITE_(buggify_site_, text, false);                                                 \
        buggify_fires(&buggify_site_);                                                             \
    })

bool buggify_fires(struct buggify_site *site);
/* Seed 0 makes all BUGGIFY sites false. */
void buggify_seed(uint64_t seed);
/* Returns all sites of this program. */
struct buggify_site *buggify_sites(size_t *ret_n);

#else

#define MARK(text)                                                                                 \
    do {                                                                                           \
    } while (0)
#define BUGGIFY(text) false

static inline void buggify_seed(uint64_t seed)
{
    (void)seed;
}
static inline struct buggify_site *buggify_sites(size_t *ret_n)
{
    *ret_n = 0;
    return NULL;
}

#endif
#endif
