/* A service gets values only if the mirror has its keys, if they come from the store of its files,
 * and if they are of the same version of the site as its definition. */
#include "feed.h"

void feed_init(struct feed *f, struct feeds *feeds, const struct service *s,
    const struct feed_handler *handler)
{
    *f = (struct feed){
        .s = s, .feeds = feeds, .handler = handler, .group = FEED_NO_GROUP, .is_dirty = true};
    list_add_tail(&feeds->all, &f->link);
}

void feed_leave(struct feed *f)
{
    f->is_leaving = true;
    f->feeds->n_leaving++;
}

void feed_deinit(struct feed *f)
{
    f->feeds->n_leaving -= f->is_leaving;
    list_del(&f->link);
    finding_clear(&f->denial);
    finding_clear(&f->no_keys);
    (void)mirror_free(f->blend);
}

void feeds_tell(struct feeds *feeds, enum feed_news news)
{
    feeds_for_each (f, feeds) {
        if (!f->is_leaving) {
            f->is_dirty = feed_is_withheld(f); /* this service needs a wake later */
            f->handler->on_news(f, news);
        }
    }
}

int64_t feed_revision(const struct feed *f)
{
    return f->group != FEED_NO_GROUP ? mirror_revision(f->feeds->mirror, f->group) : 0;
}

bool feed_is_ahead(const struct feed *f)
{
    return f->s->group != NULL && site_follower_is_ahead(f->feeds->site);
}

bool feed_is_withheld(const struct feed *f)
{
    if (f->feeds->is_paused) {
        return true;
    }
    return f->is_in_tryout || (feed_is_ahead(f) && f->blend == NULL) ||
        (f->s->group != NULL && !site_follower_fits(f->feeds->site, feed_revision(f)));
}

const struct finding *feed_trouble(const struct feed *f)
{
    return finding_is_set(&f->denial) ? &f->denial
        : finding_is_set(&f->no_keys) ? &f->no_keys
                                      : NULL;
}

void feed_ask_plan(struct feed *f)
{
    f->is_unplanned = true;
    (void)uv_timer_start(&f->feeds->plan_timer, f->feeds->on_plan_timer, 0, 0);
}

static bool needs_consul_facts(const struct service *s)
{
    return service_calls(s, "node") || service_calls(s, "datacenters");
}

/* Gives the service Consul's node and datacenter. Returns false if it must wait for them. */
static bool add_consul_facts(const struct feed *f)
{
    struct consul *consul = f->feeds->consul;
    struct host_facts facts;
    struct service *own;
    _cleanup_free_ struct host_facts *old = NULL;

    if (f->s->host == NULL || f->s->host->datacenter[0] != '\0') {
        return true;
    }
    facts = *f->s->host;
    facts.name = consul_fact(consul, "NodeName");
    facts.datacenter = consul_fact(consul, "Datacenter");
    if (facts.name == NULL || facts.datacenter == NULL) {
        return f->feeds->has_followed || !needs_consul_facts(f->s) || consul_want_facts(consul);
    }
    own = service_ref(f->s);
    old = own->host;
    own->host = host_facts_copy(&facts);
    (void)service_free(own);
    return true;
}

bool feed_values(const struct feed *f, struct feed_values *ret)
{
    const struct feeds *all = f->feeds;
    bool is_current =
        all->consul != NULL ? all->is_online : all->sync != NULL && sync_current(all->sync);

    *ret = (struct feed_values){f->blend != NULL ? f->blend : all->mirror, 1, false};
    if ((all->consul != NULL && !add_consul_facts(f)) || all->n_leaving > 0 || f->is_in_tryout ||
        consul_is_asked_by(all->mirror, f->s->name)) {
        return false;
    }
    if (f->s->n_scopes == 0) {
        return true;
    }
    ret->revision = feed_revision(f);
    ret->is_stale = !all->is_local && !is_current;
    return (!all->judges_origin || f->origin == ORIGIN_ACCEPTED || f->origin == ORIGIN_SAVED) &&
        ret->revision != 0 && (!ret->is_stale || all->allows_stale) && !feed_is_withheld(f);
}
