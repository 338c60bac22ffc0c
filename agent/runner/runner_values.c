/* Reads and renders the values of a service, and turns the news of its feed into events. A changed
 * key wakes the cycle only if the last render has read it. */
#include "clock.h"
#include "runner_impl.h"
#include "saved_values.h"
#include "scope.h"
#include "service_inputs.h"

/* ---- reading and rendering ---- */

/* A paused agent stages nothing, but its verify needs the stamp of the present files. */
static void load_stamp(struct runner *r)
{
    _cleanup_record_set_ struct record_set record = record_store_service(r->env->dir, r->s->name);

    if (r->stamp.text[0] == '\0' && r->s->has_stamp) {
        r->stamp = record.stamp;
    }
}

bool runner_read(struct runner *r, struct cycle_event *ret, struct inputs **ret_newest)
{
    if (r->cycle.halt != HALT_NONE) {
        return true;
    }
    if (r->env->feeds->is_paused && !runner_has_terms(r)) {
        load_stamp(r);
        runner_load_condition(r);
        return true;
    }
    if (runner_is_retired(r) || runner_has_terms(r)) {
        r->values = (struct feed_values){.mirror = r->env->feeds->mirror};
        ret->ok = true;
        ret->read.revision = MAX(r->cycle.revision, INT64_C(1));
        ret->read.newest = r->terms.values;
        return true;
    }
    ret->ok = feed_values(&r->feed, &r->values);
    if (!ret->ok) {
        return !renderer_narrow(&r->renderer, r->s, clock_boot_ms(), &ret->read.again_ms);
    }
    ret->read.revision = r->values.revision;
    if (runner_keeps_values(r)) {
        ret->read.newest = *ret_newest = service_inputs(r->s, r->values.mirror, r->values.revision);
    }
    return true;
}

bool runner_render(struct runner *r, const struct cycle_action *a, struct cycle_event *ret)
{
    const struct cycle_values *v = &r->cycle.values;
    struct render_request q = {r->s, r->kept, r->values, a->wanted, v->newest, v->kept, a->is_local,
        r->env->preview != NULL};
    bool is_done;

    runner_before_render(r, a);
    if (runner_is_retired(r)) {
        runner_expect_setup(r, NULL);
        renderer_release(&r->renderer);
        return ret->ok = true;
    }
    if (runner_has_terms(r)) {
        q.newest = NULL; /* a tryout must not render from the mirror, which has the stored values */
        q.values.is_stale = r->terms.undone != NULL; /* a rollback asks the store for nothing */
    }
    r->renderer.may_restore_modes = r->env->awaits_version(r->data) != NULL ||
        host_site_reverted_at(site_follower_site(r->env->feeds->site), r->s) != 0;
    is_done = renderer_start(&r->renderer, &q, ret);
    /* If too few instances are left, render again with the previously refused instances: the new
     * version may accept them. */
    if (is_done && r->terms.is_new_version && !ret->ok && ret->failure == SERVICE_TOO_FEW) {
        r->renderer.forgives = true;
        is_done = renderer_start(&r->renderer, &q, ret);
    }
    if (r->renderer.files.is_undecided) {
        runner_load_condition(r);
    } else {
        runner_note_condition(r, r->renderer.files.is_off);
    }
    if (runner_awaits_setup(r, a)) {
        return false;
    }
    if (is_done && ret->ok && q.is_shown) {
        r->env->preview(r->data, &r->renderer.files);
    }
    return is_done;
}

static void on_render_event(struct renderer *renderer, const struct cycle_event *e)
{
    runner_take(container_of(renderer, struct runner, renderer), *e);
}

bool runner_has_other_files(struct runner *r)
{
    _cleanup_(rendered_deinit) struct rendered newest = {0};

    if (runner_has_terms(r)) {
        return false;
    }
    return r->next != NULL ||
        (renderer_newest(&r->renderer, r->s, &newest) &&
            !rendered_equal(&newest, &r->renderer.files));
}

/* ---- the feed ---- */

static bool has_current_files(const struct cycle *c)
{
    if (c->news.is_dirty || c->status.whole.state != SERVICE_OK) {
        return false;
    }
    return c->state == CYCLE_IDLE || (c->state == CYCLE_STAGING && c->round.is_look);
}

static bool on_key(struct feed *feed, struct bytes key)
{
    struct runner *r = container_of(feed, struct runner, feed);
    const struct cycle *c = &r->cycle;
    const struct service_parts *parts = &r->stored->parts;
    const bool is_seen = scopes_cover(parts->values.scopes, parts->values.n, key) ||
        scopes_cover(parts->catalog.scopes, parts->catalog.n, key);
    /* Usually only a key that the last render has read wakes the cycle. Any key of the service
     * does so if the last render may have left keys out, or if a change waits for a canary,
     * which may have newer values. */
    bool is_apart = c->status.whole.state == SERVICE_TOO_FEW ||
        (c->values.newest != NULL &&
            (c->values.tried != 0 || !rollout_change_is_empty(&c->values.wish.change)));

    if (!is_seen && r->stored->group != NULL) {
        /* The prefixes with the values of a host and of its groups hold the keys of all services,
         * so ignore the keys of other services. */
        return false;
    }
    if (service_kind_of(r->stored, key) == INPUT_SHARED) {
        r->changes.put_revision = feed_revision(feed);
    }
    if (!(is_apart && is_seen) && !service_render_reads(&r->renderer.reads, key)) {
        return false;
    }
    *(service_kind_of(r->stored, key) == INPUT_LIVE ? &r->changes.has_live_key
                                                    : &r->changes.has_other_key) = true;
    if (r->rollout != NULL && !feed->is_in_tryout && has_current_files(c)) {
        rollout_note_change(r->rollout, feed_revision(feed));
    }
    return true;
}

void runner_wake(struct runner *r, enum cycle_event_kind kind)
{
    struct cycle_event e = {.kind = kind,
        .has_live = r->changes.has_live_key,
        .is_live = r->changes.has_live_key && !r->changes.has_other_key};

    if (r->feed.is_in_tryout) { /* The end of the tryout wakes the cycle anyway. */
        return;
    }
    r->renderer.forgives = r->renderer.forgives || r->changes.has_other_key;
    r->changes.has_live_key = r->changes.has_other_key = false;
    runner_take(r, e);
}

static void touch(struct runner *r)
{
    if (r->feed.is_in_tryout || !cycle_is_current(&r->cycle) ||
        !feed_values(&r->feed, &r->values)) {
        return;
    }
    if (r->cycle.lacks_values) {
        /* The last round had no values, so an earlier change may still be missing from the
         * files. */
        runner_wake(r, EVENT_WAKE);
    } else {
        cycle_touch(&r->cycle, r->values.revision);
    }
}

static void forget_history(struct runner *r)
{
    r->changes.has_other_key = true;
    if (r->rollout != NULL) {
        rollout_note_change(r->rollout, 0);
    }
}

static void on_news(struct feed *feed, enum feed_news news)
{
    struct runner *r = container_of(feed, struct runner, feed);

    switch (news) {
    case FEED_WAKE:
    case FEED_RETRY:
        runner_wake(r, news == FEED_WAKE ? EVENT_WAKE : EVENT_RETRY);
        break;
    case FEED_LOOK:
        if (!feed->is_in_tryout) {
            runner_take_kind(r, EVENT_LOOK);
        }
        break;
    case FEED_TOUCH:
        touch(r);
        break;
    case FEED_OTHER_STORE:
        cycle_forget_store(&r->cycle);
        if (cycle_own_values(&r->cycle)->kept != NULL) {
            saved_values_save(r->env->dir, r->s->name, cycle_own_values(&r->cycle)->kept);
        }
        shrink_guard_end(&r->guards.shrink);
        r->guards.shrink.used_revision = r->changes.put_revision = 0;
        forget_history(r);
        break;
    case FEED_REREAD:
        forget_history(r);
        break;
    case FEED_REPLANNED:
        if (r->cycle.state != CYCLE_STOPPED && !runner_has_terms(r)) {
            /* The rollout may have read earlier values, which lack the newly followed keys. */
            runner_configure(r);
            runner_take_kind(r, EVENT_RESTART);
        }
        break;
    case FEED_TROUBLE:
        runner_show_status(r);
        break;
    }
}

void runner_init_values(struct runner *r)
{
    static const struct feed_handler handler = {on_key, on_news};

    r->conditions.is_stored_off = r->s->when != NULL || service_is_for_others(r->s);
    r->conditions.is_installed_off = r->conditions.is_stored_off;
    feed_init(&r->feed, r->env->feeds, r->s, &handler);
    r->renderer = (struct renderer){.feed = &r->feed,
        .marks = r->env->marks,
        .on_event = on_render_event,
        .is_previewed = r->env->preview != NULL};
    renderer_init(&r->renderer, r->env->command.loop);
    kept_recall_load(r->env->dir, r->s->name, &r->renderer.recall);
}

struct feed *runner_feed(struct runner *r)
{
    return &r->feed;
}

int64_t runner_put_revision(const struct runner *r)
{
    return r->changes.put_revision;
}

bool runner_has_waiting_put(const struct runner *r)
{
    return r->changes.has_other_key;
}
