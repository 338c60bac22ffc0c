/* The mirror has the notices of the host and of its groups, in step with the values. A notice that
 * is newer than the known site starts a read. Services from the store get no values while site and
 * mirror are of different versions: a template must never meet the values of another version.
 *
 * A host that is ahead of its store (older_store.h) keeps its bundles. A host whose pin refuses
 * the site (site_gate.h) counts as ahead too.
 *
 * STATEDIR/site and STATEDIR/serials have the site for the next start. */
#include "site_follower.h"

#include <errno.h>
#include <inttypes.h>

#include "backoff.h"
#include "log.h"
#include "older_store.h"
#include "pin_file.h"
#include "record_store.h"
#include "saver.h"
#include "state_queue.h"
#include "sync.h"

static const char file_name[] = "site", serials_name[] = STATE_SERIALS;

struct site_follower {
    struct site_follower_env env;
    struct host_site site;
    struct host_site offered, spare;
    char *layers[1 + SITE_HOST_GROUPS_MAX]; /* owned; the scopes of the notices */
    size_t n_layers;
    struct site_read *read;
    struct saver *saver, *serials_saver; /* both or none are NULL */
    uv_timer_t timer;                    /* until the next read */
    unsigned failures;
    int64_t paused_revision;    /* of the last read during a pause */
    struct older_store verdict; /* a paused host does not act on it */
    enum pin_result pin;        /* likewise */
    char *pin_text;             /* owned; the file when the last read began */
    uv_timer_t pin_timer;       /* runs while the host waits for `decree pin` */
    bool has_unpinned_groups;
    bool is_paused, is_ahead;
    bool is_unconfirmed; /* the mirror may come from another store */
    bool was_in_step, was_read, is_stopped;
};

static void set_layers(struct site_follower *s, const char *host)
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

const struct host_site *site_follower_site(const struct site_follower *s)
{
    static const struct host_site none;

    return s != NULL ? &s->site : &none;
}

bool site_follower_is_unread(const struct site_follower *s)
{
    return s != NULL && !s->was_read;
}

bool site_follower_is_ahead(const struct site_follower *s)
{
    return s != NULL && s->is_ahead;
}

const char *site_follower_why_ahead(const struct site_follower *s)
{
    if (s->pin != PIN_UNPINNED) {
        return pin_refusal_text(pin_refuses(s->pin) ? s->pin : PIN_OLDER);
    }
    return "the store was restored with an older version of the site, so the files stay. Apply the "
           "newest version again, or let the hosts go back: decree backup accept";
}

enum pin_result site_follower_pin(const struct site_follower *s)
{
    return s != NULL ? s->pin : PIN_UNPINNED;
}

bool site_follower_has_unpinned_groups(const struct site_follower *s)
{
    return s != NULL && s->has_unpinned_groups;
}

int64_t site_follower_held_serial(const struct site_follower *s)
{
    return s != NULL ? s->verdict.held_serial : 0;
}

bool site_follower_is_sure(const struct site_follower *s)
{
    return s != NULL && s->failures == 0 && !s->is_unconfirmed;
}

static bool has_notice_after(const struct site_follower *s, int64_t revision)
{
    for (size_t i = 0; i < s->n_layers; i++) {
        _cleanup_free_ char *key = xasprintf("%s%s", s->layers[i], &SITE_NOTICE[1]);
        const struct mirror_entry *notice = mirror_get(*s->env.mirror, bytes_str(key));

        if (notice != NULL && notice->mod_revision > revision) {
            return true;
        }
    }
    return false;
}

static bool has_newer_notice(const struct site_follower *s)
{
    return has_notice_after(s, s->site.read_revision);
}

int64_t site_follower_read_revision(const struct site_follower *s)
{
    if (s == NULL) {
        return 0;
    }
    return s->is_paused && s->paused_revision != 0 ? s->paused_revision : s->site.read_revision;
}

bool site_follower_fits(const struct site_follower *s, int64_t revision)
{
    if (s == NULL) {
        return true;
    }
    if (s->is_unconfirmed || has_newer_notice(s)) {
        return false;
    }
    return s->is_ahead || revision >= s->site.written_revision;
}

size_t site_follower_notices(const struct site_follower *s, char *const **ret)
{
    *ret = s != NULL ? s->layers : NULL;
    return s != NULL ? s->n_layers : 0;
}

/* ---- reading ---- */

static bool is_other_version(const struct host_site *a, const struct host_site *b)
{
    return a->written_revision != b->written_revision ||
        memcmp(a->serials, b->serials, a->n * sizeof(a->serials[0])) != 0;
}

/* The files of the lost versions must count as older than each later version. A host that has been
 * away may find such a version already. */
static void forget_lost_revisions(const struct site_follower *s)
{
    const bool has_later_version = !s->is_ahead && s->site.written_revision != 0;
    _cleanup_free_ char *limit = xasprintf(
        "%" PRId64, has_later_version ? s->site.written_revision - 1 : s->site.read_revision);

    state_queue_call(s->env.dir, record_store_limit_revisions, limit);
}

/* The result gets the former site. Returns false, and changes nothing, if services cannot be made.
 */
static bool take_site(struct site_follower *s, struct site_result *result,
    struct services_config *config, struct site_news *ret, struct err *reterr)
{
    struct host_site former = s->site;
    const bool is_ahead = s->verdict.held_serial != 0 || pin_refuses(s->pin);
    bool is_new, has_other_keys;

    if (pin_refuses(s->pin)) {
        older_store_keep_groups(&former, &result->site);
    } else if (is_ahead) {
        older_store_keep_site(&former, &result->site);
    }
    is_new = !host_site_equal(&former, &result->site);
    /* A canary that was ahead may have tried its own bundle in place of the store's. */
    for (size_t i = 0; i < result->site.n && s->is_ahead && is_new; i++) {
        result->site.proofs[i].services.n = result->site.proofs[i].settled.n = 0;
    }
    if (is_new && s->env.load(s->env.data, &result->site, config, reterr) < 0) {
        return false;
    }
    /* The services share their large files with the former bundles, so equal bundles would only
     * double the memory. */
    for (size_t i = 0; i < former.n && !is_new; i++) {
        (void)buf_unref(result->site.bundles[i]);
        result->site.bundles[i] = former.bundles[i] != NULL ? buf_ref(former.bundles[i]) : NULL;
    }
    has_other_keys = is_new || is_ahead != s->is_ahead;
    *ret = (struct site_news){.config = is_new ? config : NULL,
        .needs_other_notices = has_other_keys || result->may_watch != (s->n_layers > 0),
        .is_new_version =
            has_other_keys || has_newer_notice(s) || is_other_version(&former, &result->site),
        .is_released = s->is_ahead && !is_ahead};
    if (is_ahead && !s->is_ahead) {
        log_warn("%s", site_follower_why_ahead(s));
    }
    s->was_in_step = s->was_in_step && is_ahead == s->is_ahead;
    s->is_ahead = is_ahead;
    s->site = result->site;
    result->site = former;
    if (s->site.read_revision != 0 && s->site.read_revision < former.written_revision &&
        s->env.dir->records != NULL) {
        forget_lost_revisions(s);
    }
    s->is_unconfirmed = false;
    s->was_read = true;
    set_layers(s, result->may_watch ? s->env.host : NULL);
    if (is_new) {
        log_info("taking services from the store groups=%zu rev=%" PRId64, s->site.n,
            s->site.written_revision);
        s->was_in_step = false;
    }
    if (ret->is_new_version && s->saver != NULL) {
        saver_hurry(s->saver);
        saver_hurry(s->serials_saver);
    }
    return true;
}

/* The site of the read waits among the offered bundles, so it is not fetched again. */
static void pass_site(
    struct site_follower *s, const struct site_result *result, struct site_news *ret)
{
    s->paused_revision = result->site.read_revision;
    site_follower_offer(s, &result->site);
    ret->is_new_version = true;
    if (result->may_watch && s->n_layers == 0) {
        set_layers(s, s->env.host);
        ret->needs_other_notices = true;
    }
}

static void on_timer(uv_timer_t *timer)
{
    site_follower_read(timer->data);
}

static char *load_pin_text(const struct site_follower *s)
{
    char *text = file_load(s->env.dir->path, STATE_PIN);

    return text != NULL ? text : xstrdup("");
}

static void on_pin_timer(uv_timer_t *timer)
{
    struct site_follower *s = timer->data;
    _cleanup_free_ char *text = load_pin_text(s);

    if (strcmp(text, s->pin_text) != 0) {
        site_follower_read(s);
    }
}

/* No notice tells of `decree pin`, so a waiting host looks at the file. */
static void take_pin(struct site_follower *s, const struct site_result *result)
{
    enum { LOOK_MS = 250 };

    s->pin = result->pin;
    s->has_unpinned_groups = result->has_unpinned_groups;
    if (pin_refuses(s->pin) || s->has_unpinned_groups) {
        (void)uv_timer_start(&s->pin_timer, on_pin_timer, LOOK_MS, LOOK_MS);
    }
}

static void on_read(void *data, struct site_result *result)
{
    static const struct backoff backoff = {SYNC_BACKOFF_MIN_MS, SYNC_BACKOFF_MAX_MS};
    struct site_follower *s = data;
    _cleanup_err_ struct err e = {0};
    struct services_config config = {0};
    struct site_news news = {0};
    const char *trouble = result->failure;

    if (trouble == NULL) {
        s->verdict = older_store_judge(s->verdict, &s->site, result);
        take_pin(s, result);
        s->env.on_orders(s->env.data, &result->orders);
    }
    s->read = NULL; /* only now, so that the end of a pause starts no second read */
    if (trouble == NULL && s->is_paused) {
        pass_site(s, result, &news);
        trouble = result->lack;
    } else if (trouble == NULL) {
        trouble = take_site(s, result, &config, &news, &e) ? result->lack : e.text;
    }
    s->failures = trouble != NULL ? s->failures + 1 : 0;
    if (s->failures == 2) { /* a single failure is usual at a start, and while permissions change */
        log_warn(
            "cannot take all services from the store, their files stay as they are: %s", trouble);
    }
    if (trouble != NULL) {
        (void)uv_timer_start(&s->timer, on_timer, backoff_ms(&backoff, s->failures), 0);
    }
    s->env.on_read(s->env.data, &news);
}

void site_follower_read(struct site_follower *s)
{
    if (s != NULL && !s->is_stopped) {
        (void)uv_timer_stop(&s->timer);
        (void)uv_timer_stop(&s->pin_timer);
        (void)site_read_cancel(s->read);
        free(s->pin_text);
        s->pin_text = load_pin_text(s);
        s->read = site_read_start(&(struct site_read_env){.client = s->env.client,
            .host = s->env.host,
            .dir = s->env.dir,
            .present = &s->site,
            .offered = &s->offered,
            .spare = &s->spare,
            .trusts_groups = site_follower_is_sure(s),
            .done = on_read,
            .data = s});
    }
}

void site_follower_pause(struct site_follower *s, bool is_paused)
{
    if (s != NULL) {
        s->is_paused = is_paused;
        s->paused_revision = 0;
    }
}

void site_follower_offer(struct site_follower *s, const struct host_site *proposed)
{
    host_site_deinit(&s->offered);
    host_site_share(&s->offered, proposed);
}

struct host_site *site_follower_spare(struct site_follower *s)
{
    return &s->spare;
}

void site_follower_doubt(struct site_follower *s)
{
    if (s != NULL) {
        s->is_unconfirmed = true;
        site_follower_read(s);
    }
}

static bool needs_read(const struct site_follower *s)
{
    if (s->read != NULL || uv_is_active((const uv_handle_t *)&s->timer)) {
        return false;
    }
    return s->is_paused ? has_notice_after(s, site_follower_read_revision(s)) : !s->was_in_step;
}

bool site_follower_settle(struct site_follower *s)
{
    bool was_in_step;

    if (s == NULL) {
        return false;
    }
    was_in_step = s->was_in_step;
    s->was_in_step = !s->is_unconfirmed && !has_newer_notice(s);
    if (needs_read(s)) {
        site_follower_read(s);
    }
    return s->was_in_step && !was_in_step;
}

/* ---- life ---- */

static void encode(void *data, struct strbuf *out)
{
    const struct site_follower *s = data;

    host_site_encode(&s->site, out);
}

static void encode_serials(void *data, struct strbuf *out)
{
    const struct site_follower *s = data;

    older_store_encode(s->verdict, &s->site, out);
}

static void load_serials(struct site_follower *s)
{
    _cleanup_strbuf_ struct strbuf saved = {0};

    (void)file_read_at(s->env.dir->fd, serials_name, SAVER_BYTES_MAX, &saved, NULL);
    s->verdict = older_store_decode(strbuf_bytes(&saved), &s->site);
    s->is_unconfirmed = s->verdict.held_serial != 0; /* the saved mirror has the older values */
    s->serials_saver = saver_new(s->env.loop, s->env.dir->fd, serials_name, encode_serials, s);
}

struct site_follower *site_follower_new(const struct site_follower_env *env)
{
    struct site_follower *s = xcalloc(1, sizeof(*s));
    _cleanup_strbuf_ struct strbuf saved = {0};

    s->env = *env;
    (void)uv_timer_init(env->loop, &s->timer);
    (void)uv_timer_init(env->loop, &s->pin_timer);
    s->timer.data = s->pin_timer.data = s;
    s->pin = file_exists(env->dir->path, STATE_PIN) ? PIN_PASSED : PIN_UNPINNED;
    if (!env->saves) {
        return s;
    }
    if (file_read_at(env->dir->fd, file_name, SAVER_BYTES_MAX, &saved, NULL) != -ENOENT &&
        !host_site_decode(strbuf_bytes(&saved), &s->site)) {
        log_warn("%s/%s is corrupt or unreadable: waiting for the services in the store",
            env->dir->path, file_name);
    }
    set_layers(s, s->site.n > 0 ? env->host : NULL);
    s->saver = saver_new(env->loop, env->dir->fd, file_name, encode, s);
    load_serials(s);
    return s;
}

void site_follower_stop(struct site_follower *s)
{
    if (s != NULL) {
        s->is_stopped = true;
        s->read = site_read_cancel(s->read);
        (void)uv_timer_stop(&s->timer);
        (void)uv_timer_stop(&s->pin_timer);
    }
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void on_pin_timer_closed(uv_handle_t *timer)
{
    uv_close((uv_handle_t *)&((struct site_follower *)timer->data)->timer, on_closed);
}

struct site_follower *site_follower_free(struct site_follower *s)
{
    if (s != NULL) {
        (void)saver_free(s->saver);
        (void)saver_free(s->serials_saver);
        host_site_deinit(&s->site);
        host_site_deinit(&s->offered);
        host_site_deinit(&s->spare);
        set_layers(s, NULL);
        free(s->pin_text);
        uv_close((uv_handle_t *)&s->pin_timer, on_pin_timer_closed);
    }
    return NULL;
}
