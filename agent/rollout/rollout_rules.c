/* A host that must wait for the newest change takes the last accepted change meanwhile. So a steady
 * stream of changes starves no host. */
#include "rollout_rules.h"

#include <string.h>

static bool is_accepted(const struct rollout_record *r)
{
    return r->state == ROLLOUT_ACCEPTED || r->state == ROLLOUT_RESUMED;
}

static bool is_stopped(const struct rollout_record *r)
{
    return r->state == ROLLOUT_HELD || r->state == ROLLOUT_ABORTED;
}

static struct rollout_version last_accepted(const struct rollout_record *r)
{
    return is_accepted(r) ? r->change : r->base;
}

static bool is_older(struct rollout_version a, struct rollout_version b)
{
    return a.revision < b.revision && !rollout_version_same(a, b);
}

/* An abort covers all that was put before it. A version does not tell when a key was deleted, so a
 * deletion ends an abort only if it restores the accepted values. */
static bool is_aborted(const struct rollout_record *r, struct rollout_version version)
{
    return r->state == ROLLOUT_ABORTED && version.newest <= r->mod_revision &&
        !rollout_version_same(version, r->base);
}

/* Whether the record has this state and names this host. */
static bool is_own(
    const struct rollout_record *r, const struct rollout_host *h, enum rollout_state state)
{
    return r->state == state && strcmp(r->host.text, h->name.text) == 0;
}

bool rollout_is_canary(const struct rollout_record *r, const struct rollout_host *h)
{
    return is_own(r, h, ROLLOUT_TRYING) || is_own(r, h, ROLLOUT_HELD);
}

bool rollout_is_victim(const struct rollout_record *r, const struct rollout_host *h)
{
    return r->has_fallen && rollout_is_canary(r, h);
}

/* The count goes on over newer changes, or frequent writes would reach all hosts. */
static int64_t count_passed(const struct rollout_record *r, const struct rollout_host *h)
{
    if (rollout_is_canary(r, h)) {
        return r->state == ROLLOUT_TRYING || r->has_fallen ? r->n_passed : 0;
    }
    return r->state == ROLLOUT_TRYING ? MIN(r->n_passed + 1, (int64_t)ROLLOUT_CANARIES_MAX - 1) : 0;
}

static void set_record(struct rollout_step *s, const struct rollout_host *h,
    enum rollout_state state, struct rollout_version change)
{
    /* Until a host accepts it, a newer change may still contain the mistake. */
    bool is_suspect = state == ROLLOUT_HELD || state == ROLLOUT_TRYING;

    decree_assert(state != ROLLOUT_NONE && change.revision > 0);
    s->writes_record = true;
    s->record = (struct rollout_record){.state = state,
        .change = change,
        .base = last_accepted(&s->record),
        .host = h->name,
        .has_fallen = is_suspect && rollout_is_victim(&s->record, h),
        .n_passed = is_suspect ? count_passed(&s->record, h) : 0};
}

bool rollout_step_writes(const struct rollout_step *s, const struct rollout_view *v)
{
    return s->writes_record || s->keys.is_listed != v->own.is_listed ||
        s->keys.is_queued != v->own.is_queued || s->keys.has_slot != v->own.has_slot;
}

struct rollout_step rollout_inherit(const struct rollout_view *v,
    const struct rollout_record *former, struct rollout_version version)
{
    struct rollout_step s = {.keys = v->own, .record = *former};
    /* A group that other hosts use has its own verdict. */
    bool is_unused = v->record.state == ROLLOUT_NONE ||
        (v->n_listed == 0 && v->n_slots == 0 && v->record.mod_revision < former->mod_revision);

    decree_assert(version.revision > 0);
    s.writes_record = is_stopped(former) && is_unused && version.revision <= v->revision;
    s.record.change = version;
    s.record.base.n_keys = -1; /* it has counted other keys: only its revision can match */
    return s;
}

/* ---- before a change ---- */

static int64_t width(const struct rollout_view *v, struct rollout_policy p)
{
    decree_assert(p.width > 0);
    return p.mode == ROLLOUT_COUNT ? p.width : MAX((v->n_listed + 1) * p.width / 100, INT64_C(1));
}

static uint64_t patience_ms(const struct rollout_view *v, const struct rollout_host *h)
{
    uint64_t ms = 0;

    decree_assert(v->n_listed >= 0 && v->n_listed_before >= 0);
    for (int64_t n = h->is_down ? v->n_listed : v->n_listed_before; n > 0; n /= 2) {
        ms += ROLLOUT_PATIENCE_MS;
    }
    return h->wish.is_first || v->own.has_slot ? 0 : ms;
}

/* The step takes an accepted change. With a width, it needs a slot. */
static void follow(
    const struct rollout_view *v, const struct rollout_host *h, struct rollout_step *s)
{
    decree_assert(s->action == ROLLOUT_GO || s->action == ROLLOUT_PAST);
    if (h->policy.mode == ROLLOUT_CANARY || h->wish.is_first) {
        return;
    }
    if (!v->own.has_slot && is_accepted(&v->record) && v->n_queued_before > 0) {
        s->action = ROLLOUT_WAIT_QUEUE;
        s->keys.is_queued = true;
    } else if (!v->own.has_slot && v->n_slots >= width(v, h->policy)) {
        s->action = is_stopped(&v->record) ? ROLLOUT_WAIT_HELD : ROLLOUT_WAIT_SLOT;
        s->keys.is_queued = true;
    } else {
        s->keys.has_slot = true;
    }
}

/* No host has accepted the change: this host becomes the canary, or waits. */
static void compete(
    const struct rollout_view *v, const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_record *r = &v->record;
    bool is_known = rollout_version_same(h->wish.version, r->change);

    decree_assert(s->action == ROLLOUT_GO);
    if (is_older(h->wish.version, r->change) || h->wish.version.revision > v->revision) {
        s->action = ROLLOUT_WAIT_KEYS;
    } else if (is_known &&
        (is_own(r, h, ROLLOUT_HELD) || (is_own(r, h, ROLLOUT_TRYING) && v->own.has_slot))) {
        s->keys.has_slot = true;
    } else if (is_stopped(r) && (is_known || v->n_slots > 0 || is_aborted(r, h->wish.version))) {
        s->action = ROLLOUT_WAIT_HELD;
    } else if (is_accepted(r) && v->n_queued > 0) {
        s->action = ROLLOUT_WAIT_DRAIN;
    } else if (v->n_slots > 0) {
        s->action = ROLLOUT_WAIT_SLOT;
    } else if (h->free_ms < patience_ms(v, h)) {
        s->action = ROLLOUT_WAIT_FIRST;
        s->patience_ms = patience_ms(v, h) - h->free_ms;
    } else {
        s->keys.has_slot = true;
        set_record(s, h, ROLLOUT_TRYING, h->wish.version);
        /* The last change may be months old, and its revision compacted. */
        if ((is_accepted(r) || r->state == ROLLOUT_WITHDRAWN) &&
            h->applied_until < h->wish.version.revision) {
            s->record.base.revision = MAX(s->record.base.revision, h->applied_until);
        }
    }
}

struct rollout_step rollout_decide(const struct rollout_view *v, const struct rollout_host *h)
{
    const struct rollout_record *r = &v->record;
    const struct rollout_wish *w = &h->wish;
    struct rollout_version accepted = last_accepted(r);
    /* After a restored backup, files may come from the future. */
    int64_t files = w->files_revision <= v->revision ? w->files_revision : 0;
    struct rollout_step s = {.action = ROLLOUT_GO,
        .revision = MAX(accepted.revision, files), /* no record can send a host back in time */
        .keys = {.is_listed = !h->is_down,
            .has_slot = v->own.has_slot && (is_own(r, h, ROLLOUT_HELD) || rollout_is_victim(r, h))},
        .record = *r};
    bool has_past = s.revision > 0 && s.revision != h->tried_past;
    bool owes_accepted =
        has_past && accepted.revision > files && !rollout_version_same(h->applied, accepted);

    decree_assert(h->policy.mode != ROLLOUT_ALL && w->version.revision > 0);
    if (rollout_version_same(w->version, accepted) || (w->is_first && r->state == ROLLOUT_NONE)) {
        follow(v, h, &s);
        return s;
    }
    /* A place in the queue of the accepted change is no claim to be the next canary. */
    if (!(owes_accepted && is_accepted(r) && (v->own.is_queued || v->own.has_slot))) {
        compete(v, h, &s);
        if (s.action == ROLLOUT_GO) {
            return s;
        }
    }
    if (owes_accepted) {
        s.action = ROLLOUT_PAST;
        follow(v, h, &s);
    } else if (has_past && (w->is_first || (w->needs_repair && (!h->is_down || is_stopped(r))))) {
        s.action = ROLLOUT_PAST; /* a service that is down has more hope in a change under way */
    } else if (w->is_first) {
        s.action = ROLLOUT_GO; /* doubtful files are better than no files */
    } else {
        /* The queue forms while the canary works, so it has the right order afterwards. */
        s.keys.is_queued = h->policy.mode != ROLLOUT_CANARY && !is_accepted(r);
    }
    return s;
}

/* ---- after a change ---- */

static void hold(
    const struct rollout_record *r, const struct rollout_host *h, struct rollout_step *s)
{
    bool is_newer = is_older(r->change, h->judged);

    decree_assert(h->outcome == ROLLOUT_REFUSED || h->outcome == ROLLOUT_FELL);
    if ((h->is_repeated && !is_own(r, h, ROLLOUT_TRYING)) ||
        (!is_newer && (is_stopped(r) || is_own(r, h, ROLLOUT_RESUMED)))) {
        return;
    }
    set_record(s, h, ROLLOUT_HELD, is_newer ? h->judged : r->change);
    s->record.reason = h->reason;
    if (!is_older(s->record.base, h->judged)) { /* the refused change was accepted before */
        s->record.base = is_older(r->base, h->judged) ? r->base
            : is_older(h->applied, h->judged)         ? h->applied
                                                      : (struct rollout_version){0};
    }
}

static void approve(
    const struct rollout_view *v, const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_record *r = &v->record;
    bool is_canary = rollout_is_canary(r, h);
    bool is_known = rollout_version_same(h->judged, r->change);
    bool is_deserted = (r->state == ROLLOUT_TRYING || is_stopped(r)) && v->n_slots == 0;

    decree_assert(h->outcome == ROLLOUT_TAKEN || h->outcome == ROLLOUT_SAME);
    if (r->state == ROLLOUT_NONE || (is_canary && is_known && h->outcome == ROLLOUT_TAKEN)) {
        set_record(s, h, ROLLOUT_ACCEPTED, h->judged);
    } else if ((is_canary && is_known) ||
        ((is_canary || is_deserted) && is_older(r->change, h->judged))) {
        set_record(s, h, ROLLOUT_WITHDRAWN, h->judged);
    }
}

struct rollout_step rollout_conclude(const struct rollout_view *v, const struct rollout_host *h)
{
    bool is_victim = rollout_is_victim(&v->record, h);
    struct rollout_step s = {
        .keys = {.is_listed = !h->is_down, .has_slot = is_victim}, .record = v->record};

    decree_assert(h->policy.mode != ROLLOUT_ALL);
    if (h->judged.revision == 0 || h->judged.revision > v->revision ||
        is_aborted(&v->record, h->judged)) {
        return s;
    }
    if (h->outcome == ROLLOUT_REFUSED || h->outcome == ROLLOUT_FELL) {
        hold(&v->record, h, &s);
    } else if (h->outcome == ROLLOUT_TAKEN || h->outcome == ROLLOUT_SAME) {
        approve(v, h, &s);
    } else if (h->outcome == ROLLOUT_STILL_DOWN && is_victim &&
        is_older(v->record.change, h->judged)) {
        /* The victim has the accepted files, so the keys are reverted. That needs no proof. */
        set_record(&s, h, ROLLOUT_WITHDRAWN, h->judged);
    }
    if (h->outcome == ROLLOUT_FELL && is_own(&s.record, h, ROLLOUT_HELD) && !is_victim) {
        s.writes_record = s.record.has_fallen = true;
        s.record.reason = h->reason;
    }
    s.keys.has_slot = rollout_is_victim(&s.record, h) ||
        (h->outcome == ROLLOUT_REFUSED && is_own(&s.record, h, ROLLOUT_HELD));
    return s;
}
