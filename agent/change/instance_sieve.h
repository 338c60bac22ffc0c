/* Finds the new instances of the catalog with which the check of a service fails. */
#ifndef DECREE_AGENT_INSTANCE_SIEVE_H
#define DECREE_AGENT_INSTANCE_SIEVE_H

#include "check_run.h"
#include "renderer.h"

struct instance_sieve {
    /* Given, and borrowed. */
    struct check_run checks; /* with the given members of its command */
    struct renderer *renderer;
    const struct state_dir *dir;
    void (*done)(struct instance_sieve *s, bool has_found);

    /* Private. */
    const struct change *failed;
    struct tree suspects, refused_before;
    size_t next, width; /* the new suspects of the present check */
    size_t n_bad;
    unsigned n_checks;
    struct rendered files;
    struct change change;
};

/* `failed` has the files of the renderer, and stays until `done`. Returns false if no instance is
 * new. Else `done` follows, later; with has_found, the renderer's recall refuses the instances. */
bool instance_sieve_start(struct instance_sieve *s, const struct change *failed);
/* `done` follows, without a find. Does nothing unless it runs. */
void instance_sieve_cancel(struct instance_sieve *s);

#endif
