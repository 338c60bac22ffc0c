/* The answer to a wish. A host takes the last accepted values before it competes for the newest. So
 * a steady stream of changes starves no host, and a refusal names only new keys. */
#include "rollout_verdicts.h"

bool rollout_step_writes(const struct rollout_step *s, const struct rollout_view *v)
{
    return s->writes_record || s->keys.is_listed != v->own.is_listed ||
        s->keys.is_queued != v->own.is_queued || s->keys.has_slot != v->own.has_slot;
}

static int64_t width(const struct rollout_view *v, struct rollout_policy p)
{
    decree_assert(p.width > 0);
    return p.mode == ROLLOUT_COUNT ? p.width : MAX((v->n_listed + 1) * p.width / 100, INT64_C(1));
}

static bool holds(const struct rollout_record *r, const struct rollout_host *h)
{
    return rollout_turn_is_own(&r->hold, h) && r->order != ROLLOUT_ABORTED;
}

/* ---- followers ---- */

/* An extra key may change after the order without a new version. */
static bool is_resumed(const struct rollout_record *r, const struct rollout_change *c)
{
    bool ret = r->order == ROLLOUT_RESUMED && rollout_version_same(c->version, r->last);

    for (size_t i = 0; i < c->n_keys && c->extras != 0; i++) {
        int64_t put = c->keys[i].mod_revision;

        ret = ret && (put > 0 ? put : c->version.revision) <= r->mod_revision;
    }
    return ret;
}

static bool is_covered(const struct rollout_record *r, const struct rollout_change *c)
{
    size_t n = 0;

    if (rollout_proofs_have(&r->stamps, c->stamp) || is_resumed(r, c)) {
        return true;
    }
    for (size_t i = 0; i < c->n_keys; i++) {
        n += rollout_proofs_have(&r->keys, rollout_hash(c->keys[i].id, c->keys[i].mod_revision));
    }
    return n == c->n_keys && !c->has_more && r->stamps.n > 0 &&
        rollout_version_same(c->version, r->accepted);
}

/* Templates that come back find the record of their earlier cohort. The world may have changed. */
static bool may_follow(const struct rollout_record *r, const struct rollout_host *h)
{
    const struct rollout_wish *w = &h->wish;
    bool is_stale =
        w->change.has_new_templates && h->kept != NULL && r->accepted.revision < w->defined_at;

    if (w->is_proven && (w->is_first || !rollout_turn_exists(&r->hold))) {
        return true;
    }
    return is_stale ? is_resumed(r, &w->change) : is_covered(r, &w->change);
}

/* With a width, a follower needs a slot. */
static void follow(const struct rollout_view *v, const struct rollout_host *h,
    struct rollout_step *s, enum rollout_action go)
{
    const struct rollout_policy policy = rollout_host_policy(h);

    s->action = go;
    if (policy.mode == ROLLOUT_CANARY || h->wish.is_first ||
        (h->wish.is_revert && (h->is_broken || h->wish.is_owed))) {
        return;
    }
    if (!v->own.has_slot && !rollout_record_is_open(&s->record) && v->n_queued_before > 0) {
        s->action = ROLLOUT_WAIT_QUEUE;
        s->keys.is_queued = true;
    } else if (!v->own.has_slot && v->n_slots >= width(v, policy)) {
        s->action = rollout_turn_exists(&s->record.hold) ? ROLLOUT_WAIT_HELD : ROLLOUT_WAIT_SLOT;
        s->keys.is_queued = true;
    } else {
        s->keys.has_slot = true;
    }
}

/* No record can send a host back in time. After a restore, files may come from the future. */
static bool is_behind(const struct rollout_view *v, const struct rollout_host *h, int64_t revision)
{
    int64_t files = h->wish.files_revision <= v->revision ? h->wish.files_revision : 0;
    bool has_failed = revision <= h->failed_revision &&
        (h->has_refused || h->verdict_ms < ROLLOUT_RELOAD_AGAIN_MS);

    return revision > 0 && revision >= h->wish.versioned_at && !has_failed &&
        (h->wish.is_first ? revision >= files
                          : revision > files &&
                    (h->kept == NULL || !rollout_proofs_have(&v->record.stamps, h->kept->stamp)));
}

/* Returns whether the step has its action. */
static bool catch_up(
    const struct rollout_view *v, const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_record *r = &s->record;
    const int64_t revisions[] = {[ROLLOUT_PAST_ACCEPTED] = r->accepted.revision,
        [ROLLOUT_PAST_BASE] = rollout_record_is_open(r) ? r->base.revision : 0};
    /* A hold allows no canary, and a new host needs files. The base has worked with these
     * templates. */
    bool trusts_base = (h->wish.is_first || h->kept == NULL) && rollout_turn_exists(&r->hold) &&
        !r->hold.change.has_new_templates && r->hold.change.definition == h->newest->definition;

    for (enum rollout_past_id id = 0; id < ARRAY_SIZE(revisions); id++) {
        const struct rollout_past *past =
            is_behind(v, h, revisions[id]) ? verdicts_past(s, h, id, revisions[id]) : NULL;

        if (s->action == ROLLOUT_READ) {
            return true;
        }
        if (past != NULL && h->has_refused && past->change.stamp == h->verdict.change.stamp) {
            continue;
        }
        if (past != NULL && !rollout_change_is_empty(&past->change) &&
            (is_covered(r, &past->change) || (id == ROLLOUT_PAST_BASE && trusts_base))) {
            s->past = id;
            follow(v, h, s, ROLLOUT_GO_PAST);
            return true;
        }
    }
    return false;
}

/* ---- canaries ---- */

static uint64_t patience_ms(
    const struct rollout_view *v, const struct rollout_host *h, bool is_listed)
{
    uint64_t ms = !is_listed && v->n_listed > 0 ? ROLLOUT_UNLISTED_MS : 0;

    decree_assert(v->n_listed >= 0 && v->n_listed_before >= 0);
    for (int64_t n = is_listed ? v->n_listed_before : v->n_listed; n > 0; n /= 2) {
        ms += ROLLOUT_PATIENCE_MS;
    }
    return h->wish.is_first || (is_listed && (v->own.has_slot || v->own.is_queued)) ? 0 : ms;
}

static bool may_try_again(
    const struct rollout_record *r, const struct rollout_host *h, enum correction correction)
{
    const struct rollout_change *held = &r->hold.change, *c = &h->wish.change;
    /* A change without the refused keys would end the hold, and prove nothing about them. */
    bool has_refused_keys = c->has_more || verdicts_common_keys(held, c) == held->n_keys;
    /* A check harms nothing, and the correction may be another key. */
    bool is_harmless = r->cause == ROLLOUT_BY_CHECK && !rollout_version_same(c->version, r->last);

    return holds(r, h) &&
        (correction != CORRECTION_NONE || (has_refused_keys && (h->wish.insists || is_harmless)));
}

static void claim(const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_turn *trial = &s->record.trial;

    s->action = ROLLOUT_GO;
    s->role = holds(&s->record, h) ? ROLE_REFUSER : ROLE_CANARY;
    s->keys.has_slot = true;
    if (!rollout_turn_is_own(trial, h) || trial->change.stamp != h->wish.change.stamp) {
        verdicts_claim(s, h);
    }
}

/* The wish is not covered: this host becomes the canary, or waits. */
static void compete(const struct rollout_view *v, const struct rollout_host *h,
    struct rollout_step *s, enum correction correction)
{
    const struct rollout_record *r = &s->record;
    bool is_held = rollout_turn_exists(&r->hold);
    bool has_turn = v->own.has_slot && rollout_turn_is_own(&r->trial, h) &&
        (is_held ? holds(r, h) : !h->is_broken);
    bool is_next = holds(&v->record, h) && !h->is_broken; /* it has just ended its hold */
    uint64_t patience = patience_ms(v, h, s->keys.is_listed);

    if (rollout_version_is_older(h->wish.change.version, r->last)) {
        s->action = is_held ? ROLLOUT_WAIT_HELD : ROLLOUT_WAIT_KEYS;
    } else if (h->wish.is_shrunk) {
        s->action = ROLLOUT_WAIT_CONSENT;
    } else if (has_turn ||
        (v->n_slots == 0 && (is_held ? may_try_again(r, h, correction) : is_next))) {
        claim(h, s);
    } else if (is_held || v->n_slots > 0) {
        s->action = is_held ? ROLLOUT_WAIT_HELD : ROLLOUT_WAIT_SLOT;
    } else if (v->own.is_queued ? v->n_queued_before > 0 : v->n_queued > 0) {
        s->action = v->own.is_queued ? ROLLOUT_WAIT_QUEUE : ROLLOUT_WAIT_DRAIN;
    } else if (h->free_ms < patience) {
        s->action = ROLLOUT_WAIT_FIRST;
        s->again_ms = patience - h->free_ms;
    } else if (h->is_broken) {
        s->action = ROLLOUT_GO;
        s->role = ROLE_UNJUDGED;
    } else {
        claim(h, s);
    }
    /* With a width, the queue forms while the canary works, so it has the right order afterwards.
     * A host that the last canary did not cover queues too, or busy canaries would starve it. */
    s->keys.is_queued = s->keys.is_listed &&
        (s->action == ROLLOUT_WAIT_SLOT || s->action == ROLLOUT_WAIT_QUEUE) &&
        (v->own.is_queued || (h->policy.mode != ROLLOUT_CANARY && rollout_turn_exists(&r->trial)) ||
            (v->n_queued == 0 && is_behind(v, h, r->accepted.revision)));
}

/* A refusal may have been chance. */
static void plan_retry(const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_record *r = &s->record;
    uint64_t ms = 0;

    if (holds(r, h) && r->cause == ROLLOUT_BY_CHECK) {
        ms = (uint64_t)ROLLOUT_CHECK_AGAIN_MS
            << MIN(r->n_refusals, (int64_t)ROLLOUT_CHECK_DOUBLINGS);
    } else if (holds(r, h) && r->cause == ROLLOUT_BY_RELOAD && r->n_refusals == 1) {
        ms = ROLLOUT_RELOAD_AGAIN_MS;
    } else if (r->order != ROLLOUT_RETRIED || !h->has_refused) {
        return;
    }
    if (h->verdict_ms < ms) {
        s->again_ms = ms - h->verdict_ms;
    } else if (h->retried_record != r->mod_revision) {
        s->action = ROLLOUT_RETRY;
    }
}

/* The claim of a quicker host has ended the order before this host has read it. */
static bool has_missed_retry(const struct rollout_record *r, const struct rollout_host *h)
{
    if (!h->has_refused || h->phase != ROLLOUT_RESTS || h->retried_record == r->mod_revision) {
        return false;
    }
    if (rollout_turn_exists(&r->hold) || rollout_turn_is_own(&r->trial, h)) {
        return false;
    }
    return rollout_turn_exists(&r->trial) &&
        rollout_version_same(r->trial.change.version, h->verdict.change.version);
}

static void answer(
    const struct rollout_view *v, const struct rollout_host *h, struct rollout_step *s)
{
    const struct rollout_record *r = &s->record;
    enum correction correction = verdicts_review(s, v, h);

    if (s->action == ROLLOUT_REST && (!h->wish.insists || h->phase == ROLLOUT_RESTS) &&
        !rollout_turn_exists(&r->trial)) {
        plan_retry(h, s);
    }
    if (s->action == ROLLOUT_REST && has_missed_retry(r, h)) {
        s->action = ROLLOUT_RETRY;
    }
    if (s->action != ROLLOUT_REST || h->phase == ROLLOUT_RESTS) {
        return;
    }
    if (may_follow(r, h) ||
        (h->wish.is_first && h->kept == NULL && r->accepted.revision == 0 &&
            !rollout_record_is_open(r))) {
        follow(v, h, s, ROLLOUT_GO);
    } else if (rollout_turn_is_own(&r->trial, h) || !catch_up(v, h, s)) {
        compete(v, h, s, correction);
    }
}

struct rollout_step rollout_decide(const struct rollout_view *v, const struct rollout_host *h)
{
    /* A host that the group has overruled is no canary until it has taken a change. */
    bool is_overruled =
        h->has_refused && !holds(&v->record, h) && !rollout_turn_is_own(&v->record.trial, h);
    struct rollout_step s = {.keys.is_listed = !h->is_broken && !is_overruled, .record = v->record};

    decree_assert(h->policy.mode != ROLLOUT_ALL);
    if (h->verdict.outcome != ROLLOUT_NO_VERDICT) {
        if (h->verdict.change.version.revision <= v->revision) {
            verdicts_tell(&s, h);
        }
    } else if (h->phase == ROLLOUT_BUSY) {
        s.keys.has_slot = v->own.has_slot;
        s.keys.is_queued = v->own.is_queued;
        return s;
    } else if (h->newest != NULL && h->newest->version.revision <= v->revision) {
        answer(v, h, &s);
    } else if (h->phase == ROLLOUT_ASKS) {
        s.action = ROLLOUT_WAIT_KEYS;
    }
    if (s.action == ROLLOUT_READ) {
        s.keys = v->own;
        s.writes_record = false;
    } else if (s.role != ROLE_CANARY && s.role != ROLE_REFUSER) {
        verdicts_pass(&s, h);
        s.keys.has_slot =
            s.keys.has_slot || (holds(&s.record, h) && !h->is_broken && h->newest != NULL);
    }
    return s;
}
