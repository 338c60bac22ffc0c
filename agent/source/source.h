/* What the services of this host should be: their definitions, from local files and from the site,
 * and their values, from a store, a Consul or a file. Each service gets its values by a feed. */
#ifndef DECREE_AGENT_SOURCE_H
#define DECREE_AGENT_SOURCE_H

#include "agent_options.h"
#include "feed.h"
#include "inputs.h"

struct source;

struct source_handler {
    /* The definitions have changed. The handler adds, changes and drops feeds. */
    void (*on_config)(void *data, struct services_config *c_consume);
    /* Returns whether somebody may wait for the outcome of this change (pace.h). */
    bool (*is_rare)(void *data, int64_t revision, struct bytes key);
    /* The feeds have had their news. is_urgent: a command may wait for the next report. */
    void (*on_settled)(void *data, bool is_urgent);
    /* All keys were read. */
    void (*on_loaded)(void *data);
    /* As in struct sync_handler. */
    void (*on_plan)(void *data, const struct v3_event *event);
    /* The site was read. Its orders may be old, or cleared. */
    void (*on_orders)(void *data, const struct host_orders *orders);
    /* The values of this service's files, borrowed; NULL if they are unknown. */
    const struct inputs *(*installed_values)(void *data, const struct service *s);
};

/* All arguments must outlive the source. */
struct source *source_new(uv_loop_t *loop, const struct agent_options *o,
    const struct state_dir *dir, const struct source_handler *handler, void *data);
/* Makes the client, and joins if needed. Reads the saved site. */
int source_connect(struct source *s, struct err *reterr);
/* After the first on_config, which the caller makes itself: takes the saved keys, and follows. */
void source_start(struct source *s);
/* No news follow. */
void source_stop(struct source *s);
/* After all feeds and all other users of the client. Saves its state, blocking. The loop must run
 * once more before source_free. */
void source_close(struct source *s);
void source_free(struct source *s);

/* Reads the local services, and adds the services of this site; NULL: of the present site. */
int source_load_config(const struct source *s, const struct host_site *site,
    struct services_config *ret, struct err *reterr);
/* Reads the configuration again, and tells each feed. An unreadable configuration changes nothing,
 * and gives false. */
bool source_reload(struct source *s, enum feed_news news);
/* As feed_leave. */
void source_drop(struct source *s, struct feed *f);
/* Feeds that are no longer held get their news. */
void source_settle(struct source *s);
/* While the host is paused, no service gets values, and the site stays as it is. */
void source_pause(struct source *s, bool is_paused);

struct feeds *source_feeds(struct source *s);
uv_loop_t *source_loop(const struct source *s);
struct v3_client *source_client(const struct source *s);
/* The key with the calls of an apply for this host, borrowed; NULL if it has no group. */
const char *source_call_key(const struct source *s);
/* For mirror.h; `source` is a struct source. */
enum mirror_reach source_reach(const void *source, const char *scope);
/* As rights_denial. */
char *source_denial(const struct source *s, const struct service *service);
struct rights *source_rights(const struct source *s);
/* As site_follower_is_ahead. */
bool source_is_ahead(const struct source *s);
/* As store_login_doubt. */
void source_doubt_login(struct source *s);
/* The store refuses the login, the pin refuses the site, or a file of values has a mistake: waiting
 * would not help. */
bool source_is_refused(const struct source *s);
/* Why the store refuses its login, with the remedy; or NULL. */
const char *source_refusal(const struct source *s);

#endif
