/* Host names and SRV records that a service's templates look up. The resolver may take seconds, so
 * a render never waits for it: it notes which names it lacks, the resolver works beside the loop,
 * and the service renders again when all answers are there. */
#ifndef DECREE_AGENT_LOOKUPS_H
#define DECREE_AGENT_LOOKUPS_H

#include <uv.h>

#include "template.h"

struct lookups;

/* `answered` is called from the loop when nothing is missing any more; never inside a call of this
 * module. */
struct lookups *lookups_new(uv_loop_t *loop, void (*answered)(void *data), void *data);
/* Forgets all answers: the next render asks again. Not while the resolver works. */
void lookups_clear(struct lookups *l);

/* For struct template_env. Yields the known records of a name; notes an unknown name, and yields
 * nothing. The records are valid until lookups_clear. */
size_t lookups_resolve(
    struct lookups *l, const char *name, bool is_srv, const struct template_record **ret);
/* Whether a template has asked for any name since lookups_clear. */
bool lookups_are_used(const struct lookups *l);
/* Whether a name was noted: the render is worth nothing then. */
bool lookups_are_missing(const struct lookups *l);
/* Asks the resolver for the noted names, of which there must be any; `answered` follows. */
void lookups_start(struct lookups *l);

/* No callback follows. NULL is accepted; returns NULL. */
struct lookups *lookups_free(struct lookups *l);

#endif
