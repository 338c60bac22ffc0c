/* The store changes the mirror. A changed key makes a feed dirty if its service has read this key.
 * Dirty feeds are woken in `settle`, once all changes of a revision have arrived, and once origin
 * and site allow it. New services, scopes or permissions need a new plan of the mirror. */
#include "source.h"

#include <errno.h>

#include "host_call.h"
#include "host_rights.h"
#include "local_values.h"
#include "log.h"
#include "origins.h"
#include "saver.h"
#include "secret_keys.h"
#include "service_inputs.h"
#include "signed_values.h"
#include "store_link.h"

struct source {
    uv_loop_t *loop;
    const struct agent_options *o;
    const struct state_dir *dir;
    const struct source_handler *handler;
    void *data;
    struct store_login link;
    struct feeds feeds;
    struct rights *rights;
    struct origins *origins; /* NULL unless a store gives the values, and files are written */
    struct saver *saver;     /* of the mirror; or NULL */
    char *call_key;          /* owned; that the sync watches, or NULL */
    bool has_saved_keys;     /* the mirror began with the keys of an earlier run */
    bool is_refused;
    char *refusal; /* owned; the store's words with the remedy, while it refuses the login */
    int64_t local_revision; /* counts the reads of local values */
};

/* ---- news of the store ---- */

static void on_changed(void *data, size_t group, struct bytes key)
{
    struct source *s = data;
    int64_t revision = mirror_revision(s->feeds.mirror, group);
    bool is_rare = bytes_is(layered_key_parse(key).setting, SITE_NOTICE) ||
        s->handler->is_rare(s->data, revision, key);

    feeds_for_each (f, &s->feeds) {
        if (f->group == group) {
            f->has_news = true;
            f->awaited = is_rare ? MAX(f->awaited, revision) : f->awaited;
            f->is_dirty = f->handler->on_key(f, key) || f->is_dirty;
        }
    }
}

static void on_loaded(void *data)
{
    struct source *s = data;

    feeds_for_each (f, &s->feeds) {
        if (f->origin != ORIGIN_ACCEPTED || mirror_load_differs(s->feeds.mirror, f->group)) {
            f->has_news = f->is_dirty = f->group != FEED_NO_GROUP;
            f->handler->on_news(f, FEED_REREAD);
        }
    }
    origins_note(s->origins);
    origins_reset(s->origins);
    site_follower_doubt(s->feeds.site);
    s->handler->on_loaded(s->data);
}

static bool is_mirrored(const struct mirror *m, struct bytes key)
{
    for (size_t i = 0; i < mirror_n_regions(m); i++) {
        if (bytes_cmp(mirror_region_start(m, i), key) <= 0 &&
            bytes_cmp(key, mirror_region_end(m, i)) < 0) {
            return true;
        }
    }
    return false;
}

/* A host that is ahead takes only live keys from the store, as far as it may read them. */
static void blend_values(const struct source *s, struct feed *f)
{
    bool is_ahead = feed_is_ahead(f) && f->s->live.n > 0 && feed_revision(f) != 0;
    const struct inputs *kept = is_ahead ? s->handler->installed_values(s->data, f->s) : NULL;

    if (kept == NULL || kept->definition != service_definition(f->s)) {
        f->blend = mirror_free(f->blend);
    } else if (f->blend == NULL || f->has_news) {
        _cleanup_inputs_ struct inputs *now =
            service_inputs(f->s, s->feeds.mirror, feed_revision(f));
        _cleanup_inputs_ struct inputs *both = inputs_blend(now, INPUT_LIVE, kept);

        for (const struct input *e = kept->list; e < kept->list + kept->n; e++) {
            if (e->kind == INPUT_LIVE && !is_mirrored(s->feeds.mirror, e->key)) {
                inputs_add(both, *e);
            }
        }
        inputs_sort(both);
        (void)mirror_free(f->blend);
        f->blend = service_mirror(f->s, both);
    }
}

static void settle(void *data)
{
    struct source *s = data;
    bool has_site_come;

    origins_judge(s->origins);
    has_site_come = site_follower_settle(s->feeds.site);
    feeds_for_each (f, &s->feeds) {
        bool is_dirty = f->is_dirty || (has_site_come && f->s->group != NULL);

        blend_values(s, f);
        f->is_dirty = is_dirty && feed_is_withheld(f);
        if (feed_is_withheld(f)) {
            continue;
        }
        if (f->has_news) {
            f->has_news = false;
            f->revision = feed_revision(f);
        }
        f->handler->on_news(f, is_dirty ? FEED_WAKE : FEED_TOUCH);
    }
    if (s->saver != NULL) {
        (has_site_come ? saver_hurry : saver_wake)(s->saver);
    }
    s->handler->on_settled(s->data, false);
}

static void log_contact(const struct source *s, enum sync_contact contact, const char *error)
{
    const char *endpoint = v3_client_current_endpoint(s->link.client);
    const char *files = s->has_saved_keys && !s->feeds.has_followed
        ? "files are rendered from the keys of the last run"
        : "files stay as they are";

    if (contact == SYNC_ONLINE) {
        log_info("following the store endpoint=%s", endpoint);
    } else if (contact == SYNC_REFUSED) {
        log_error("the store refuses this host, %s: %s%s%s", files, error,
            s->link.has_joined ? "" : ". ", s->link.has_joined ? "" : s->o->login_advice);
    } else if (s->link.has_joined && v3_error_code(error) == V3_EOTHER_CA) {
        log_error(
            "this host refuses the CA of the store, %s. If the store was restored from before "
            "its last CA, join again with a new token: %s",
            files, error);
    } else if (!s->feeds.has_followed && strncmp(endpoint, "unix:", strlen("unix:")) == 0) {
        /* The store on this host starts together with the agent. */
        log_info("waiting for the store on this host, %s until it answers: %s", files, error);
    } else {
        log_warn("the store does not answer, %s until it does: %s%s", files, error,
            s->link.has_joined ? ". If all members have moved, join again with a new token" : "");
    }
}

static void on_contact(void *data, enum sync_contact contact, const char *error)
{
    struct source *s = data;
    struct feeds *feeds = &s->feeds;
    bool is_online = contact == SYNC_ONLINE;
    /* With a Consul, a load may not follow. */
    bool has_values = is_online ? feeds->consul != NULL : !feeds->allows_stale;

    log_contact(s, contact, error);
    s->is_refused = contact == SYNC_REFUSED;
    free(TAKE_PTR(s->refusal));
    if (s->is_refused) {
        s->refusal =
            s->link.has_joined ? xstrdup(error) : xasprintf("%s. %s", error, s->o->login_advice);
        store_login_doubt(&s->link);
    }
    feeds->is_online = is_online;
    feeds->has_followed = feeds->has_followed || is_online;
    feeds->allows_stale = feeds->allows_stale || !is_online;
    if (has_values) {
        feeds_tell(feeds, FEED_WAKE);
    }
    feeds_for_each (f, feeds) {
        f->handler->on_news(f, FEED_TOUCH);
    }
    s->handler->on_settled(s->data, false);
}

static void on_denied(void *data)
{
    struct source *s = data;

    if (rights_doubt(s->rights)) {
        site_follower_read(s->feeds.site); /* the host may have left a group */
    }
}

static void on_plan(void *data, const struct v3_event *event)
{
    struct source *s = data;

    s->handler->on_plan(s->data, event);
}

static const struct sync_handler sync_handler = {.on_settled = settle,
    .on_loaded = on_loaded,
    .on_contact = on_contact,
    .on_denied = on_denied,
    .on_plan = on_plan};

/* ---- the plan of the mirror ---- */

/* An older store lacks the permissions of the newer site, and the next version brings them. */
static char *denial_of(const struct source *s, const struct feed *f)
{
    return feed_is_ahead(f) ? NULL : rights_denial(s->rights, f->s);
}

/* Returns the number of the service in the mirror, or FEED_NO_GROUP. */
static size_t plan_feed(
    const struct source *s, const struct feed *f, struct mirror *m, struct arena *memory)
{
    _cleanup_free_ char *denial = denial_of(s, f);
    char **scopes = arena_calloc(memory, f->s->n_scopes + 1, sizeof(*scopes));
    size_t n = 0;

    for (size_t i = 0; i < f->s->n_scopes && denial == NULL; i++) {
        if (rights_reach(s->rights, f->s->scopes[i]) != MIRROR_REACH_NONE) {
            scopes[n++] = f->s->scopes[i];
        }
    }
    return n > 0 ? mirror_add_service(m, n, scopes) : FEED_NO_GROUP;
}

/* Makes a mirror for the present feeds, which learn their groups. */
static struct mirror *plan(struct source *s)
{
    struct mirror *m = mirror_new(on_changed, s);
    _cleanup_arena_ struct arena memory = {0};
    char *const *notices;
    size_t n_notices = site_follower_notices(s->feeds.site, &notices);

    feeds_for_each (f, &s->feeds) {
        f->group = plan_feed(s, f, m, &memory); /* until the build */
    }
    for (size_t i = 0; i < n_notices; i++) {
        if (rights_reach(s->rights, notices[i]) != MIRROR_REACH_NONE) {
            (void)mirror_add_service(m, 1, &notices[i]);
        }
    }
    mirror_set_reach(m, source_reach);
    mirror_build(m);
    feeds_for_each (f, &s->feeds) {
        f->group = f->group != FEED_NO_GROUP ? mirror_group_of(m, f->group) : FEED_NO_GROUP;
    }
    return m;
}

static void load_local(struct source *s)
{
    _cleanup_err_ struct err e = {0};

    if (local_values_load(s->o->values, s->feeds.mirror, ++s->local_revision, &e) < 0) {
        log_error("cannot read the values, the files stay as they are: %s", e.text);
        s->is_refused = true;
    } else {
        settle(s);
    }
}

/* Returns whether the key is another one now. */
static bool update_call_key(struct source *s)
{
    const struct host_site *site = site_follower_site(s->feeds.site);
    _cleanup_free_ char *before = s->call_key;

    s->call_key =
        site->n > 0 ? host_call_key((struct texts){site->groups, site->n}, s->o->name) : NULL;
    if (before == NULL || s->call_key == NULL) {
        return before != s->call_key;
    }
    return strcmp(before, s->call_key) != 0;
}

static void follow(struct source *s)
{
    struct feeds *feeds = &s->feeds;

    if (feeds->is_local) {
        load_local(s);
        return;
    }
    feeds_for_each (f, feeds) { /* no news of the store would wake a service without keys */
        if (f->is_dirty && f->s->n_scopes == 0) {
            f->is_dirty = false;
            f->handler->on_news(f, FEED_WAKE);
        }
    }
    if (feeds->consul != NULL) {
        consul_follow(feeds->consul, feeds->mirror);
    } else {
        feeds->sync = sync_new(s->loop, s->link.client, feeds->mirror, &sync_handler, s);
        sync_watch_calls(feeds->sync, s->call_key);
        sync_start(feeds->sync, !s->o->once || s->o->ct != NULL);
    }
}

/* Returns whether this is news. */
static bool update_denial(const struct source *s, struct feed *f)
{
    _cleanup_free_ char *denial = denial_of(s, f);

    if (denial != NULL ? finding_has_cause(&f->denial, denial) : !finding_is_set(&f->denial)) {
        return false;
    }
    if (denial != NULL) {
        log_error(
            "permission denied, the files stay as they are: %s service=%s", denial, f->s->name);
        finding_set(&f->denial, SERVICE_DENIED, &(struct reason){.cause = denial});
    } else {
        log_info("the keys may be read now service=%s", f->s->name);
        finding_clear(&f->denial);
    }
    f->handler->on_news(f, FEED_TROUBLE);
    return true;
}

/* Follows a new mirror if needed. Returns whether there is news for any feed. */
static bool plan_again(struct source *s)
{
    struct feeds *feeds = &s->feeds;
    struct mirror *m;
    bool has_news;

    origins_note(s->origins); /* while the feeds have their groups in the present mirror */
    rights_forget_unused(s->rights);
    m = plan(s);
    has_news = update_call_key(s) || feeds->is_local || !mirror_same_plan(feeds->mirror, m);
    if (has_news) {
        origins_reset(s->origins);
        feeds->sync = sync_free(feeds->sync);
        (void)mirror_free(feeds->mirror);
        feeds->mirror = m;
        follow(s);
    } else {
        (void)mirror_free(m);
        origins_judge(s->origins);
    }
    feeds_for_each (f, feeds) {
        has_news = update_denial(s, f) || has_news;
    }
    return has_news;
}

static bool plan_and_wake(void *data)
{
    struct source *s = data;
    bool has_news = plan_again(s);

    if (has_news) {
        feeds_tell(&s->feeds, FEED_WAKE);
    }
    return has_news;
}

static void on_plan_timer(uv_timer_t *timer)
{
    struct source *s = timer->data;
    _cleanup_free_ struct feed **asking = NULL;
    size_t n = 0;

    feeds_for_each (f, &s->feeds) { /* the plan itself may make further services grow */
        if (f->is_unplanned) {
            f->is_unplanned = false;
            LIST_ADD(asking, n) = f;
        }
    }
    (void)plan_again(s);
    for (size_t i = 0; i < n; i++) {
        asking[i]->handler->on_news(asking[i], FEED_REPLANNED);
    }
}

/* Without regions, the sync is silent. */
static void on_survey_contact(void *data, enum sync_contact contact, const char *error)
{
    const struct source *s = data;

    if (mirror_n_regions(s->feeds.mirror) == 0) {
        log_contact(s, contact, error);
    }
}

/* ---- definitions ---- */

int source_load_config(const struct source *s, const struct host_site *site,
    struct services_config *ret, struct err *reterr)
{
    const struct agent_options *o = s->o;
    const struct config_sources local = {.conf_dir = o->conf_dir,
        .may_lack_conf_d = o->takes_site,
        .prefix = o->prefix,
        .host = {.name = o->name,
            .address = o->address,
            .labels = o->labels,
            .stamp_key = s->dir->stamp_key,
            .state_dir = s->dir->path}};
    int rc;

    if (o->ct != NULL) {
        return o->ct->load(o->ct->data, ret, reterr);
    }
    rc =
        host_site_load(site != NULL ? site : site_follower_site(s->feeds.site), local, ret, reterr);
    if (rc >= 0) {
        signed_values_set_taken(ret, (struct taken_values){s->handler->installed_values, s->data});
    }
    return rc;
}

static int load_site(
    void *data, const struct host_site *site, struct services_config *ret, struct err *reterr)
{
    return source_load_config(data, site, ret, reterr);
}

/* Also before new services replace them, since a runner may go on with its previous definition. */
static void gate_services(const struct source *s)
{
    const bool is_pinned = site_follower_pin(s->feeds.site) != PIN_UNPINNED;

    feeds_for_each (f, &s->feeds) {
        if (f->s->group != NULL) {
            value_gate_follow_pin(
                f->s, is_pinned, is_pinned ? s->handler->installed_values(s->data, f->s) : NULL);
        }
    }
}

static void configure(const struct source *s, struct services_config *c_consume)
{
    s->handler->on_config(s->data, c_consume);
    gate_services(s);
}

static void on_site_read(void *data, const struct site_news *news)
{
    struct source *s = data;

    if (news->is_released) {
        rights_forget_denials(s->rights);
    }
    gate_services(s);
    if (news->config != NULL) {
        configure(s, news->config);
    }
    if (news->needs_other_notices) {
        (void)plan_and_wake(s);
    }
    settle(s);
    s->handler->on_settled(s->data, news->is_new_version);
}

static void on_orders(void *data, const struct host_orders *orders)
{
    const struct source *s = data;

    s->handler->on_orders(s->data, orders);
}

bool source_reload(struct source *s, enum feed_news news)
{
    struct services_config c = {0};
    _cleanup_err_ struct err e = {0};

    if (source_load_config(s, NULL, &c, &e) < 0) {
        log_error("cannot read the configuration again, the previous one stays in use: %s", e.text);
        return false;
    }
    configure(s, &c);
    (void)plan_again(s);
    feeds_tell(&s->feeds, news);
    if (news == FEED_RETRY && s->feeds.consul != NULL &&
        consul_configure(s->feeds.consul, s->o->consul, &e) < 0) {
        log_error("the previous settings for Consul stay in use: %s", e.text);
    }
    return true;
}

void source_drop(struct source *s, struct feed *f)
{
    origins_drop(s->origins, f);
    feed_leave(f);
}

void source_settle(struct source *s)
{
    if (s->feeds.sync != NULL) {
        settle(s);
    }
}

void source_pause(struct source *s, bool is_paused)
{
    if (s->feeds.is_paused == is_paused) {
        return;
    }
    s->feeds.is_paused = is_paused;
    site_follower_pause(s->feeds.site, is_paused);
    feeds_tell(&s->feeds, FEED_WAKE);
    source_settle(s);
}

/* ---- life ---- */

struct source *source_new(uv_loop_t *loop, const struct agent_options *o,
    const struct state_dir *dir, const struct source_handler *handler, void *data)
{
    struct source *s = xmalloc(sizeof(*s));

    *s = (struct source){.loop = loop,
        .o = o,
        .dir = dir,
        .handler = handler,
        .data = data,
        .feeds = {.is_local = o->values != NULL, .on_plan_timer = on_plan_timer}};
    list_init(&s->feeds.all);
    (void)uv_timer_init(loop, &s->feeds.plan_timer);
    s->feeds.plan_timer.data = s;
    return s;
}

/* Nothing is reported to a Consul, and no change waits for other hosts. */
static int connect_consul(struct source *s, struct err *reterr)
{
    struct consul *consul = s->feeds.consul = consul_new(s->loop, &sync_handler, s);

    if (consul_configure(consul, s->o->consul, reterr) < 0) {
        return -EINVAL;
    }
    if (s->o->once && s->o->program == NULL) {
        consul_be_brief(consul);
    }
    if (s->o->ct != NULL) {
        consul_allow_single_keys(consul);
    }
    log_at(s->o->once ? LOG_LEVEL_INFO : LOG_LEVEL_WARN,
        "reading Consul's API: check, verify and rolling back files work; rollouts, "
        "decree plan and decree hosts need Decree's store");
    /* This client sends nothing. It lends its address to messages. */
    return v3_client_new(
        s->loop, &(struct v3_options){.endpoints = consul_url(consul)}, &s->link.client, reterr);
}

int source_connect(struct source *s, struct err *reterr)
{
    const struct agent_options *o = s->o;
    int rc = o->consul != NULL ? connect_consul(s, reterr)
                               : store_link_open(&s->link, s->loop, o, reterr);

    if (rc < 0) {
        return rc;
    }
    s->rights = rights_new(&(struct rights_env){s->loop, s->link.client, o->name, &s->feeds,
        !o->once, plan_and_wake, on_survey_contact, s});
    if (o->takes_site) {
        s->feeds.site = site_follower_new(&(struct site_follower_env){s->loop, s->link.client,
            o->name, s->dir, !o->once, &s->feeds.mirror, load_site, on_orders, on_site_read, s});
    }
    s->feeds.mirror = plan(s); /* of nothing yet */
    return 0;
}

static void encode_mirror(void *data, struct strbuf *out)
{
    mirror_save(((struct source *)data)->feeds.mirror, out);
}

void source_start(struct source *s)
{
    const struct agent_options *o = s->o;

    gate_services(s);
    (void)mirror_free(s->feeds.mirror);
    s->feeds.mirror = plan(s);
    /* A single run must fail without the store: the saved keys may be of any age. */
    if (!o->once && o->preview == PREVIEW_NONE && o->values == NULL) {
        s->saver = saver_new(s->loop, s->dir->fd, SAVER_MIRROR, encode_mirror, s);
        s->has_saved_keys = saver_restore(s->dir->fd, s->feeds.mirror);
    }
    if (agent_uses_store(o)) {
        s->feeds.judges_origin = true;
        s->origins = origins_new(
            &(struct origins_env){s->loop, s->link.client, s->dir, &s->feeds, settle, s});
    }
    (void)update_call_key(s);
    follow(s);
    site_follower_read(s->feeds.site);
}

void source_stop(struct source *s)
{
    origins_note(s->origins);
    origins_reset(s->origins);
    s->feeds.sync = sync_free(s->feeds.sync);
    s->feeds.consul = consul_free(s->feeds.consul);
    (void)uv_timer_stop(&s->feeds.plan_timer);
    site_follower_stop(s->feeds.site);
    rights_stop(s->rights);
}

void source_close(struct source *s)
{
    s->origins = origins_free(s->origins);
    s->saver = saver_free(s->saver);
    s->feeds.site = site_follower_free(s->feeds.site);
    s->feeds.consul = consul_free(s->feeds.consul);
    s->rights = rights_free(s->rights);
    uv_close((uv_handle_t *)&s->feeds.plan_timer, NULL);
    store_login_close(&s->link);
}

void source_free(struct source *s)
{
    (void)mirror_free(s->feeds.mirror);
    free(s->call_key);
    free(s->refusal);
    free(s);
}

/* ---- questions ---- */

struct feeds *source_feeds(struct source *s)
{
    return &s->feeds;
}

uv_loop_t *source_loop(const struct source *s)
{
    return s->loop;
}

struct v3_client *source_client(const struct source *s)
{
    return s->link.client;
}

const char *source_call_key(const struct source *s)
{
    return s->call_key;
}

enum mirror_reach source_reach(const void *source, const char *scope)
{
    return rights_reach(((const struct source *)source)->rights, scope);
}

char *source_denial(const struct source *s, const struct service *service)
{
    return rights_denial(s->rights, service);
}

struct rights *source_rights(const struct source *s)
{
    return s->rights;
}

bool source_is_ahead(const struct source *s)
{
    return site_follower_is_ahead(s->feeds.site);
}

void source_doubt_login(struct source *s)
{
    store_login_doubt(&s->link);
}

const char *source_refusal(const struct source *s)
{
    return s->refusal;
}

bool source_is_refused(const struct source *s)
{
    return s->is_refused || pin_refuses(site_follower_pin(s->feeds.site));
}
