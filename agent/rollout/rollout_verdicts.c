/* How trials and holds begin and end.
 *
 *   a claim ──> trial ──taken──> proofs
 *                 ├──refused, or lost twice──> hold ──corrected, or an order──> free
 *                 └──passed, or lost once──> free
 *
 * A refusal names keys and revisions, but a put of the same value is no correction. So a host
 * compares with the history of the store. Without it, only a sure difference counts. */
#include "rollout_verdicts.h"

#include <string.h>

bool rollout_turn_is_own(const struct rollout_turn *t, const struct rollout_host *h)
{
    return rollout_turn_exists(t) && strcmp(t->host.text, h->name.text) == 0;
}

static const struct rollout_key *find_key(const struct rollout_change *c, int64_t id)
{
    for (size_t i = 0; i < c->n_keys; i++) {
        if (c->keys[i].id == id) {
            return &c->keys[i];
        }
    }
    return NULL;
}

size_t verdicts_common_keys(const struct rollout_change *c, const struct rollout_change *other)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n_keys; i++) {
        n += find_key(other, c->keys[i].id) != NULL;
    }
    return n;
}

const struct rollout_past *verdicts_past(
    struct rollout_step *s, const struct rollout_host *h, enum rollout_past_id id, int64_t revision)
{
    if (h->pasts[id].revision == revision) {
        return &h->pasts[id];
    }
    s->action = ROLLOUT_READ;
    s->past = id;
    s->revision = revision;
    return NULL;
}

/* Returns the record for a change. Any change ends an order. */
static struct rollout_record *edit(
    struct rollout_step *s, const struct rollout_host *h, struct rollout_version version)
{
    struct rollout_record *r = &s->record;

    s->writes_record = true;
    r->order = ROLLOUT_NO_ORDER;
    r->host = h->name;
    r->last = version.revision > r->last.revision ? version : r->last;
    return r;
}

static bool is_rewritten(struct rollout_key key, const struct input *now)
{
    return now != NULL ? now->mod_revision != key.mod_revision : key.mod_revision > 0;
}

/* The version with which the host has worked before the change; {0} if there is none. */
static struct rollout_version base_of(const struct rollout_host *h, const struct rollout_change *c)
{
    struct rollout_version base = {0};

    if (h->kept != NULL && !h->wish.is_owed && h->kept->version.revision <= c->version.revision) {
        base = h->kept->version;
        /* The last change may be months old, and its revision compacted. */
        if (base.revision > 0 && h->kept_until < c->version.revision) {
            base.revision = MAX(base.revision, h->kept_until);
        }
    }
    return base;
}

/* ---- trials ---- */

void verdicts_claim(struct rollout_step *s, const struct rollout_host *h)
{
    const struct rollout_change *c = &h->wish.change;
    struct rollout_version base = base_of(h, c);
    struct rollout_record *r = edit(s, h, c->version);

    r->trial = (struct rollout_turn){h->name, *c};
    /* After a restart, a host knows its base only by an old revision. */
    if (!rollout_turn_exists(&r->hold)) {
        r->base = base.revision > 0 ? base : r->accepted;
    }
}

static void lose_trial(struct rollout_step *s, const struct rollout_host *h)
{
    struct rollout_record *r = edit(s, h, s->record.last);

    if (!rollout_turn_exists(&r->lost)) {
        r->lost = r->trial;
    } else if (!rollout_turn_exists(&r->hold)) {
        r->hold = r->trial;
        r->cause = ROLLOUT_BY_HARM;
        r->reason = (struct rollout_text){
            "it is the second canary that gave no verdict; the change may end hosts"};
    }
    r->trial = (struct rollout_turn){0};
}

void verdicts_pass(struct rollout_step *s, const struct rollout_host *h)
{
    if (!rollout_turn_is_own(&s->record.trial, h)) {
        return;
    }
    /* After a restart, the control may have come too late. */
    if (h->verdict.outcome == ROLLOUT_UNSURE || (h->has_restarted && h->is_broken)) {
        lose_trial(s, h);
    } else {
        edit(s, h, s->record.last)->trial = (struct rollout_turn){0};
    }
}

/* Does the accepted change settle each key of the lost trial? A put does not: it may repeat the
 * value. */
static bool settles(
    const struct rollout_change *c, const struct rollout_change *lost, const struct inputs *newest)
{
    const struct input *now[ROLLOUT_KEYS_MAX];

    rollout_change_find(lost, newest, now);
    for (size_t i = 0; i < lost->n_keys && c->is_personal; i++) {
        const struct rollout_key *key = find_key(c, lost->keys[i].id);
        bool is_deleted = now[i] == NULL && lost->keys[i].mod_revision > 0 &&
            (lost->extras == 0 || (newest != NULL && lost->extras == newest->extras));

        if ((key == NULL || key->is_blind) && !is_deleted) {
            return false;
        }
    }
    return true;
}

static void accept(struct rollout_step *s, const struct rollout_host *h,
    const struct rollout_change *c, bool is_proof)
{
    struct rollout_record *r = edit(s, h, c->version);

    if (!rollout_version_same(r->accepted, c->version)) {
        r->stamps.n = 0;
    }
    r->accepted = c->version;
    r->trial = r->hold = (struct rollout_turn){0};
    if (settles(c, &r->lost.change, h->newest)) {
        r->lost = (struct rollout_turn){0};
    }
    if (is_proof) {
        rollout_proofs_add(&r->stamps, c->stamp);
    }
    for (size_t i = 0; i < c->n_keys && is_proof; i++) {
        if (!c->keys[i].is_blind) {
            rollout_proofs_add(&r->keys, rollout_hash(c->keys[i].id, c->keys[i].mod_revision));
        }
    }
}

/* ---- holds ---- */

/* Has the change each key of the hold, at the same revision? */
static bool repeats(const struct rollout_change *c, const struct rollout_change *held)
{
    size_t n = 0;

    for (size_t i = 0; i < c->n_keys && n < held->n_keys; i++) {
        n += c->keys[i].id == held->keys[n].id &&
            c->keys[i].mod_revision == held->keys[n].mod_revision;
    }
    return n == held->n_keys && c->definition == held->definition;
}

static void refuse(struct rollout_step *s, const struct rollout_host *h)
{
    const struct rollout_change *c = &h->verdict.change;
    struct rollout_record *r = edit(s, h, c->version);
    bool is_repeated = rollout_turn_exists(&r->hold) && h->verdict.cause == r->cause &&
        repeats(c, &r->hold.change);

    if (!rollout_turn_is_own(&r->trial, h)) { /* a follower takes the acceptance back */
        r->accepted = r->base = base_of(h, c);
        r->stamps.n = r->keys.n = 0;
    }
    if (base_of(h, c).revision > 0 && !c->has_new_templates) {
        rollout_proofs_add(&r->stamps, h->kept->stamp);
    }
    /* Newer keys may be wrong too. Only after a failed check can another host safely find out. */
    if (!is_repeated || r->cause != ROLLOUT_BY_CHECK) {
        r->hold = (struct rollout_turn){h->name, *c};
    }
    r->n_refusals = is_repeated ? r->n_refusals + 1 : 1;
    r->cause = h->verdict.cause;
    r->reason = h->verdict.reason;
}

/* The service works on other hosts, and this host has never had it. So a failure probably lies with
 * this host, and must not keep the files from the next new host. */
static bool is_new_host(const struct rollout_record *r, const struct rollout_host *h)
{
    return h->kept == NULL && (r->accepted.revision != 0 || h->wish.is_tested_version);
}

void verdicts_tell(struct rollout_step *s, const struct rollout_host *h)
{
    const struct rollout_record *r = &s->record;
    const struct rollout_change *c = &h->verdict.change;
    bool is_free = !rollout_turn_exists(&r->hold);
    bool is_canary =
        rollout_turn_is_own(&r->trial, h) && (is_free || rollout_turn_is_own(&r->hold, h));
    /* First files, a resumed change, or a change that has mended a broken host. */
    bool is_news = !rollout_record_is_open(r) && rollout_version_is_older(r->accepted, c->version);
    /* The group has gone on in spite of this host. */
    bool is_overruled =
        h->has_refused || (r->order == ROLLOUT_RESUMED && strcmp(r->host.text, h->name.text) == 0);
    bool may_hold = !is_new_host(r, h) && (is_canary || (is_free && !is_overruled));

    if (h->verdict.outcome == ROLLOUT_TAKEN && (is_canary || is_news)) {
        accept(s, h, c, !c->is_vague);
    } else if (h->verdict.outcome == ROLLOUT_REFUSED && may_hold) {
        refuse(s, h);
    }
    verdicts_pass(s, h);
}

void rollout_verdict_told(struct rollout_host *h)
{
    h->has_refused = h->verdict.outcome == ROLLOUT_REFUSED;
    h->verdict.outcome = ROLLOUT_NO_VERDICT;
}

/* *ret_may_be_more: a key was put again, and its refused value is unknown. */
static size_t count_corrected_keys(
    struct rollout_step *s, const struct rollout_host *h, bool *ret_may_be_more)
{
    const struct rollout_change *held = &s->record.hold.change;
    const struct input *now[ROLLOUT_KEYS_MAX], *then[ROLLOUT_KEYS_MAX], *kept[ROLLOUT_KEYS_MAX];
    const struct rollout_past *past = NULL;
    size_t n = 0;

    rollout_change_find(held, h->newest, now);
    rollout_change_find(held, h->kept, kept);
    for (size_t i = 0; i < held->n_keys; i++) {
        if (!is_rewritten(held->keys[i], now[i])) {
            continue;
        }
        if (now[i] == NULL || held->keys[i].mod_revision < 0) {
            n++;
            continue;
        }
        if (past == NULL) {
            past = verdicts_past(s, h, ROLLOUT_PAST_REFUSED, held->version.revision);
            if (past == NULL) {
                return 0;
            }
            rollout_change_find(held, past->inputs, then);
        }
        if (past->inputs != NULL) {
            n += input_differs(then[i], now[i]);
        } else { /* a value that a sound host uses is harmless */
            n += !input_differs(kept[i], now[i]) && kept[i]->is_used && !kept[i]->is_blind &&
                !h->is_broken;
            *ret_may_be_more = true;
        }
    }
    return n;
}

static bool is_current(const struct rollout_host *h)
{
    return h->phase == ROLLOUT_RESTS && rollout_change_is_empty(&h->wish.change);
}

/* To a host of other groups, a refused extra key looks deleted. No version tells whether a host
 * lags behind such a key, so its revision must. */
static bool sees_held_keys(const struct rollout_turn *hold, const struct rollout_host *h)
{
    return hold->change.extras == 0 || rollout_turn_is_own(hold, h) ||
        (hold->change.extras == h->newest->extras &&
            h->newest->version.revision >= hold->change.version.revision);
}

static bool has_extra_put(const struct inputs *all, int64_t after)
{
    for (size_t i = 0; i < all->n; i++) {
        if (all->list[i].is_extra && all->list[i].mod_revision > after) {
            return true;
        }
    }
    return false;
}

static enum correction correction_of(struct rollout_step *s, const struct rollout_host *h)
{
    const struct rollout_record *r = &s->record;
    const struct rollout_change *held = &r->hold.change;
    struct rollout_version now = h->newest->version;
    bool has_other_templates = held->definition != h->newest->definition;
    bool has_other_keys = !rollout_version_same(now, held->version);
    bool may_be_more = held->has_more && has_other_keys;
    size_t n;

    if (!sees_held_keys(&r->hold, h)) {
        return CORRECTION_NONE;
    }
    /* An abort covers all that was put before it. A version does not tell when a key was deleted,
     * so a deletion ends an abort only if it restores the accepted values. */
    if (r->order == ROLLOUT_ABORTED) {
        return now.newest > r->mod_revision ||
                (held->extras != 0 && has_extra_put(h->newest, r->mod_revision)) ||
                (held->has_new_templates ? has_other_templates && held->n_keys == 0
                                         : rollout_version_same(now, r->base) &&
                            (held->extras == 0 || is_current(h)))
            ? CORRECTION_ALL
            : CORRECTION_NONE;
    }
    n = count_corrected_keys(s, h, &may_be_more);
    if (n == held->n_keys && (!held->has_new_templates || has_other_templates) &&
        (!held->has_more || (has_other_keys && is_current(h)))) {
        return CORRECTION_ALL;
    }
    return n > 0 || has_other_templates || may_be_more ? CORRECTION_SOME : CORRECTION_NONE;
}

enum correction verdicts_review(
    struct rollout_step *s, const struct rollout_view *v, const struct rollout_host *h)
{
    const struct rollout_record *r = &s->record;
    enum correction correction = CORRECTION_NONE;

    if (v->n_slots > 0) {
        return correction;
    }
    if (rollout_turn_exists(&r->trial) && !rollout_turn_is_own(&r->trial, h)) {
        lose_trial(s, h);
    }
    if (rollout_version_is_older(h->newest->version, r->last)) {
        return correction;
    }
    if (rollout_turn_exists(&r->hold)) {
        /* The refusing host has nothing left to refuse. */
        bool is_content =
            rollout_turn_is_own(&r->hold, h) && is_current(h) && r->order != ROLLOUT_ABORTED;

        correction = correction_of(s, h);
        if (s->action != ROLLOUT_READ &&
            (correction == CORRECTION_ALL ||
                (is_content &&
                    (correction == CORRECTION_SOME ||
                        (!h->is_broken && h->wish.change.stamp == r->hold.change.stamp))))) {
            edit(s, h, h->newest->version)->hold = (struct rollout_turn){0};
        }
    }
    /* A new group begins with the files that a host has already. They prove nothing: its unit may
     * be stopped. */
    if (r->accepted.revision == 0 && !rollout_record_is_open(r) && r->order == ROLLOUT_NO_ORDER &&
        is_current(h) && !h->is_broken) {
        accept(s, h, &h->wish.change, false);
    }
    return correction;
}

struct rollout_step rollout_inherit(
    const struct rollout_view *v, const struct rollout_host *h, const struct rollout_record *former)
{
    struct rollout_step s = {.keys = v->own, .record = *former};
    struct rollout_record *r = &s.record;
    /* A group that other hosts use has its own verdict. */
    bool is_unused = v->record.mod_revision == 0 ||
        (v->n_listed == 0 && v->n_slots == 0 && v->record.mod_revision < former->mod_revision &&
            !rollout_record_is_open(&v->record));

    s.writes_record = rollout_turn_exists(&former->hold) && is_unused &&
        h->newest->version.revision <= v->revision;
    r->last = h->newest->version;
    r->base.n_keys = -1; /* it may have counted other keys: only its revision can match */
    r->accepted = (struct rollout_version){0};
    r->stamps.n = r->keys.n = 0;
    r->trial = r->lost = (struct rollout_turn){0};
    return s;
}
