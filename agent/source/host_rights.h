/* What this host may read. */
#ifndef DECREE_AGENT_HOST_RIGHTS_H
#define DECREE_AGENT_HOST_RIGHTS_H

#include "feed.h"

struct rights;

struct rights_env {
    uv_loop_t *loop;
    struct v3_client *client;
    const char *host;
    const struct feeds *feeds;
    bool asks_again; /* for denied scopes */
    /* A survey has ended. Returns whether it has changed anything. */
    bool (*on_survey)(void *data);
    void (*on_contact)(void *data, enum sync_contact contact, const char *error);
    void *data;
};

struct rights *rights_new(const struct rights_env *env);
/* No callback follows. */
void rights_stop(struct rights *r);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct rights *rights_free(struct rights *r);

/* The store has denied a request: starts a survey. Returns false if it has begun already. */
bool rights_doubt(struct rights *r);
/* Starts the next survey of denied scopes now, if there are any. */
void rights_recheck_denials(struct rights *r);
bool rights_is_rechecking(const struct rights *r);
/* Assumes again that the denied scopes are allowed, since an apply has granted them. */
void rights_forget_denials(struct rights *r);
/* A scope may return in a later version, with new permissions. */
void rights_forget_unused(struct rights *r);
/* The store has denied the keys of a plan: surveys also cover this service, until it is forgotten.
 */
void rights_doubt_proposed(struct rights *r, const struct service *s);
void rights_forget_proposed(struct rights *r);
enum mirror_reach rights_reach(const struct rights *r, const char *scope);
/* The missing permissions of a service with their remedy, the caller's; or NULL. */
char *rights_denial(const struct rights *r, const struct service *s);

#endif
