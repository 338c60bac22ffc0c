/* A feed tells a service a single thing: these values at this revision, or why there are none.
 * source.h keeps all feeds of an agent up to date. */
#ifndef DECREE_AGENT_FEED_H
#define DECREE_AGENT_FEED_H

#include "consul_source.h"
#include "finding.h"
#include "list.h"
#include "site_follower.h"

struct feed_values {
    const struct mirror *mirror;
    int64_t revision;
    bool is_stale; /* they may be older than the store's */
};

/* The mirror, and what decides whether a service may use it. source.c owns and writes it. */
struct feeds {
    struct list all;
    struct mirror *mirror;
    struct sync *sync;          /* NULL with a Consul, with local values, and after a stop */
    struct consul *consul;      /* or NULL */
    struct site_follower *site; /* or NULL */
    bool is_local;              /* the values come from a file or from the environment */
    bool judges_origin;
    bool is_paused; /* no service gets values; see host_pause.h */
    bool is_online;
    bool has_followed; /* the store has answered since the start of this process */
    bool allows_stale; /* the store did not answer: the saved values have to do */
    size_t n_leaving;
    uv_timer_t plan_timer; /* runs when a service has other scopes */
    uv_timer_cb on_plan_timer;
};

enum feed_news {
    FEED_WAKE,        /* there are new values */
    FEED_LOOK,        /* the configuration was read again, unasked */
    FEED_RETRY,       /* an operator has asked for this */
    FEED_TOUCH,       /* a new revision, without a change for this service */
    FEED_REREAD,      /* the keys were read anew, so their history is lost */
    FEED_OTHER_STORE, /* the store was replaced or restored */
    FEED_REPLANNED,   /* answers feed_ask_plan */
    FEED_TROUBLE,     /* feed_trouble has changed */
};

struct feed;

struct feed_handler {
    /* A key in the scopes changes. Returns whether the service needs a FEED_WAKE for it. */
    bool (*on_key)(struct feed *f, struct bytes key);
    void (*on_news)(struct feed *f, enum feed_news news);
};

#define FEED_NO_GROUP SIZE_MAX /* the host may not read the keys */

/* See origins.c. */
enum origin_state { ORIGIN_UNJUDGED, ORIGIN_SAVED, ORIGIN_ACCEPTED, ORIGIN_NO_KEYS };

struct feed {
    const struct service *s; /* borrowed: the newest definition. The service keeps it up to date */
    bool is_in_tryout;       /* a turn gives the service its values (agent/turn/tryout.h) */
    bool is_of_new_host;     /* see agent/runner/first_services.h */

    /* Written within agent/source. */
    struct list link;
    struct feeds *feeds;
    const struct feed_handler *handler;
    size_t group; /* of the mirror */
    enum origin_state origin;
    bool is_dirty;     /* a FEED_WAKE is due */
    bool has_news;     /* keys of its group have changed since the last settled revision */
    bool is_unplanned; /* see feed_ask_plan */
    bool is_leaving;
    int64_t revision; /* of the last such change */
    int64_t awaited;  /* of a rare change (pace.h) without a reported outcome; 0: none */
    struct finding denial, no_keys;
    /* Owned; while it is ahead: the values of its files with new live keys. */
    struct mirror *blend;
};

#define feeds_for_each(f, feeds) list_for_each_entry (f, &(feeds)->all, feed)

void feed_init(struct feed *f, struct feeds *feeds, const struct service *s,
    const struct feed_handler *handler);
/* The service is no longer configured. Its files may belong to another service now, so no feed has
 * values until feed_deinit. */
void feed_leave(struct feed *f);
void feed_deinit(struct feed *f);
/* Tells each feed that does not leave. */
void feeds_tell(struct feeds *feeds, enum feed_news news);

/* Returns false while there are none. FEED_WAKE follows when there are. */
bool feed_values(const struct feed *f, struct feed_values *ret);
/* A lasting reason for a lack of values, or NULL. */
const struct finding *feed_trouble(const struct feed *f);
/* Of the mirror; 0 while it has no values for the service. */
int64_t feed_revision(const struct feed *f);
/* The host keeps this service as it is, since the store has an older version of the site. */
bool feed_is_ahead(const struct feed *f);
/* It is in a tryout or paused, or its definition and the mirror are of different versions of the
 * site. */
bool feed_is_withheld(const struct feed *f);
/* The service has other scopes. After a turn of the loop, the mirror is planned once for all. */
void feed_ask_plan(struct feed *f);

#endif
