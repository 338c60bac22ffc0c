/* Follows the services that this host takes from the store (site_keys.h). All functions accept NULL
 * for a host that takes none. */
#ifndef DECREE_AGENT_SITE_FOLLOWER_H
#define DECREE_AGENT_SITE_FOLLOWER_H

#include "host_site.h"
#include "mirror.h"
#include "operator_hold.h"
#include "pin.h"
#include "site_read.h"
#include "state_dir.h"
#include "v3.h"

struct site_follower;

/* After each read. */
struct site_news {
    struct services_config *config; /* of a new site, for the handler to take; else NULL */
    bool needs_other_notices;       /* so the mirror must be planned again */
    bool is_new_version;
    bool is_released; /* the host is no longer ahead */
};

struct site_follower_env {
    uv_loop_t *loop;
    struct v3_client *client;
    const char *host;
    const struct state_dir *dir;
    bool saves;
    struct mirror *const *mirror; /* the present mirror, which has the notices */
    /* A failure keeps the previous site. */
    int (*load)(
        void *data, const struct host_site *site, struct services_config *ret, struct err *reterr);
    void (*on_orders)(void *data, const struct host_orders *orders); /* before on_read */
    void (*on_read)(void *data, const struct site_news *news);
    void *data;
};

/* Begins with the saved site. */
struct site_follower *site_follower_new(const struct site_follower_env *env);
/* No read or callback follows. */
void site_follower_stop(struct site_follower *s);
/* Saves the site, blocking. The loop must run once more. Returns NULL. */
struct site_follower *site_follower_free(struct site_follower *s);

const struct host_site *site_follower_site(const struct site_follower *s);
/* This process has not read the site yet. */
bool site_follower_is_unread(const struct site_follower *s);
/* The site comes from the present store, and the last read had no trouble. */
bool site_follower_is_sure(const struct site_follower *s);
/* The store has an older version (older_store.h), or the pin refuses its version, and the host
 * keeps its own version. */
bool site_follower_is_ahead(const struct site_follower *s);
/* Cause and remedy, while it is ahead. */
const char *site_follower_why_ahead(const struct site_follower *s);
/* The verdict of the last read. Before it, a host with a pin has PIN_PASSED. */
enum pin_result site_follower_pin(const struct site_follower *s);
bool site_follower_has_unpinned_groups(const struct site_follower *s);
/* As in struct older_store; also for a paused host. */
int64_t site_follower_held_serial(const struct site_follower *s);
/* Whether the definitions fit the mirror's values of this revision. */
bool site_follower_fits(const struct site_follower *s, int64_t revision);
/* The scopes with the notices. Returns their number. */
size_t site_follower_notices(const struct site_follower *s, char *const **ret);

void site_follower_read(struct site_follower *s);
/* While the host is paused, its site stays as it is. The reads only look for the next order. */
void site_follower_pause(struct site_follower *s, bool is_paused);
/* The revision of the last read, also of a paused host. */
int64_t site_follower_read_revision(const struct site_follower *s);
/* The next version may have these bundles, so they need not be fetched again. s is not NULL. */
void site_follower_offer(struct site_follower *s, const struct host_site *proposed);
/* The bundles of the last plan, which the caller keeps up to date. Only their pieces are used, so
 * that a dry run or a failed apply causes no second fetch. s is not NULL. */
struct host_site *site_follower_spare(struct site_follower *s);
/* The mirror was read anew, perhaps from another store. */
void site_follower_doubt(struct site_follower *s);
/* The mirror may have news. Returns true once each time that site and mirror have come in step. */
bool site_follower_settle(struct site_follower *s);

#endif
