/* Follows the services that this host takes from the store (site_keys.h).
 *
 * The mirror has the notices of the host and of its groups, in step with the values. A notice that
 * is newer than the known site starts a read. Services from the store get no values while site and
 * mirror are of different versions: a template must never meet the values of another version.
 *
 * STATEDIR/site has the site for a start without the store. */
#include <errno.h>
#include <inttypes.h>

#include "agent_impl.h"
#include "backoff.h"
#include "log.h"
#include "site_read.h"

static const char file_name[] = "site";

struct agent_site {
    struct host_site site;
    char *layers[1 + SITE_HOST_GROUPS_MAX]; /* owned; the scopes of the notices */
    size_t n_layers;
    struct site_read *read;
    struct saver *saver; /* NULL with --once */
    uv_timer_t timer;    /* until the next read */
    unsigned failures;
    bool is_unconfirmed; /* the mirror may come from another store */
    bool was_in_step;
    bool was_read; /* by this process */
};

static void set_layers(struct agent_site *s, const char *host)
{
    while (s->n_layers > 0) {
        free(s->layers[--s->n_layers]);
    }
    if (host != NULL) {
        s->layers[s->n_layers++] = xasprintf(SITE_HOST_VALUES "%s/", host);
    }
    for (size_t i = 0; i < s->site.n; i++) {
        s->layers[s->n_layers++] = xasprintf(SITE_GROUP_VALUES "%s/", s->site.groups[i]);
    }
}

/* ---- questions ---- */

const struct host_site *agent_site(const struct agent *a)
{
    static const struct host_site none;

    return a->site != NULL ? &a->site->site : &none;
}

bool agent_site_is_unread(const struct agent *a)
{
    return a->site != NULL && !a->site->was_read;
}

static bool has_newer_notice(const struct agent *a)
{
    const struct agent_site *s = a->site;

    for (size_t i = 0; i < s->n_layers; i++) {
        _cleanup_free_ char *key = xasprintf("%s%s", s->layers[i], &SITE_NOTICE[1]);
        const struct mirror_entry *notice = mirror_get(a->mirror, bytes_str(key));

        if (notice != NULL && notice->mod_revision > s->site.read_revision) {
            return true;
        }
    }
    return false;
}

bool agent_site_withholds(const struct agent_service *as)
{
    const struct agent *a = as->agent;

    return as->reconciler != NULL && reconciler_service(as->reconciler)->group != NULL &&
        (a->site->is_unconfirmed || agent_group_revision(as) < a->site->site.written_revision ||
            has_newer_notice(a));
}

void agent_site_plan(const struct agent *a, struct mirror *m)
{
    for (size_t i = 0; a->site != NULL && i < a->site->n_layers; i++) {
        if (agent_reach(a, a->site->layers[i]) != MIRROR_REACH_NONE) {
            (void)mirror_add_service(m, 1, &a->site->layers[i]);
        }
    }
}

/* ---- reading ---- */

/* The result gets the former site. Returns false, and changes nothing, if services cannot be made.
 */
static bool take_site(struct agent *a, struct site_result *result, struct err *reterr)
{
    struct agent_site *s = a->site;
    struct host_site former = s->site;
    struct services_config c = {0};
    bool is_new = !host_site_equal(&former, &result->site);
    bool replans = is_new || result->may_watch != (s->n_layers > 0);
    bool saves =
        is_new || has_newer_notice(a) || former.written_revision != result->site.written_revision;

    if (is_new && agent_load_config(a, &result->site, &c, reterr) < 0) {
        return false;
    }
    s->site = result->site;
    result->site = former;
    s->is_unconfirmed = false;
    s->was_read = true;
    set_layers(s, result->may_watch ? a->o->name : NULL);
    if (is_new) {
        log_info("taking services from the store groups=%zu rev=%" PRId64, s->site.n,
            s->site.written_revision);
        agent_take_config(a, &c);
        s->was_in_step = false;
    }
    if (replans && agent_plan_again(a)) {
        agent_wake_all(a, reconciler_wake);
    }
    if (saves && s->saver != NULL) {
        saver_hurry(s->saver);
        reporter_wake(a->reporter, true);
    }
    return true;
}

static void on_timer(uv_timer_t *timer)
{
    agent_site_read(timer->data);
}

static void on_read(void *data, struct site_result *result)
{
    static const struct backoff backoff = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};
    struct agent *a = data;
    struct agent_site *s = a->site;
    _cleanup_err_ struct err e = {0};
    const char *trouble = result->failure;

    s->read = NULL;
    if (trouble == NULL) {
        trouble = take_site(a, result, &e) ? result->lack : e.text;
    }
    s->failures = trouble != NULL ? s->failures + 1 : 0;
    if (s->failures == 2) { /* a single failure is usual at a start, and while rights change */
        log_warn(
            "cannot take all services from the store, their files stay as they are: %s", trouble);
    }
    if (trouble != NULL) {
        (void)uv_timer_start(&s->timer, on_timer, backoff_ms(&backoff, s->failures), 0);
    }
    agent_on_settled(a);
    agent_check_once_later(a);
}

void agent_site_read(struct agent *a)
{
    struct agent_site *s = a->site;

    if (s != NULL && a->state == AGENT_RUNNING) {
        (void)uv_timer_stop(&s->timer);
        site_read_cancel(s->read);
        s->read =
            site_read_start(&(struct site_read_env){a->client, a->o->name, &s->site, on_read, a});
    }
}

void agent_site_on_loaded(struct agent *a)
{
    if (a->site != NULL) {
        a->site->is_unconfirmed = true;
        agent_site_read(a);
    }
}

void agent_site_on_settled(struct agent *a)
{
    struct agent_site *s = a->site;
    bool is_in_step;

    if (s == NULL) {
        return;
    }
    is_in_step = !s->is_unconfirmed && !has_newer_notice(a);
    if (!is_in_step && s->read == NULL && !uv_is_active((uv_handle_t *)&s->timer)) {
        agent_site_read(a);
    }
    if (is_in_step && !s->was_in_step) { /* a wake without values is lost */
        list_for_each (it, &a->services) {
            struct agent_service *as = list_entry(it, struct agent_service, link);

            as->is_dirty = as->is_dirty || reconciler_service(as->reconciler)->group != NULL;
        }
        if (a->saver != NULL) {
            saver_hurry(a->saver);
        }
    }
    s->was_in_step = is_in_step;
}

/* ---- life ---- */

static void encode(void *data, struct strbuf *out)
{
    host_site_encode(data, out);
}

void agent_site_start(struct agent *a)
{
    struct agent_site *s = a->site = xcalloc(1, sizeof(*s));
    _cleanup_strbuf_ struct strbuf saved = {0};

    (void)uv_timer_init(&a->loop, &s->timer);
    s->timer.data = a;
    if (a->o->once) {
        return;
    }
    if (file_read_at(a->state_fd, file_name, SAVER_BYTES_MAX, &saved, NULL) != -ENOENT &&
        !host_site_decode(strbuf_bytes(&saved), &s->site)) {
        log_warn("%s/%s is corrupt or unreadable: waiting for the services in the store",
            a->o->state_dir, file_name);
    }
    set_layers(s, s->site.n > 0 ? a->o->name : NULL);
    s->saver = saver_new(&a->loop, a->state_fd, file_name, encode, &s->site);
}

void agent_site_stop(struct agent_site *s)
{
    if (s != NULL) {
        s->read = site_read_cancel(s->read);
        (void)uv_timer_stop(&s->timer);
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(container_of((uv_timer_t *)timer, struct agent_site, timer));
}

struct agent_site *agent_site_free(struct agent_site *s)
{
    if (s != NULL) {
        saver_free(s->saver);
        host_site_deinit(&s->site);
        set_layers(s, NULL);
        uv_close((uv_handle_t *)&s->timer, on_closed);
    }
    return NULL;
}
