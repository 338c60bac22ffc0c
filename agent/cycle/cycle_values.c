/* A round takes the newest values of all keys, if it can. When this whole change must wait, or
 * fails, each kind of keys gets a round of its own, in which the other kinds keep the values of the
 * present files. So live keys reach the files while a shared key is held, and a bad live key is not
 * blamed on a shared key. */
#include "cycle_values.h"

/* A further bit for to_try and tried: a round that only deletes live keys. */
enum { REMOVALS = INPUT_ALL + 1 };

void cycle_values_deinit(struct cycle_values *v)
{
    (void)inputs_unref(v->newest);
    (void)inputs_unref(v->kept);
    (void)inputs_unref(v->refused);
    *v = (struct cycle_values){0};
}

/* Returns whether the kept values come from another store. Such values are never mixed with the
 * newest values, and the shrink guard then judges changes of live keys too. */
static bool is_of_other_store(const struct cycle_values *v)
{
    return v->kept != NULL && v->kept->version.revision == 0;
}

bool cycle_values_can_blend(const struct cycle_values *v, const struct cycle_facts *f)
{
    return f->has_kept_templates && v->kept != NULL && !is_of_other_store(v);
}

unsigned cycle_values_apart(const struct cycle_values *v, const struct cycle_facts *f)
{
    unsigned kinds;

    if (!cycle_values_can_blend(v, f) || v->newest == NULL) {
        return 0;
    }
    kinds = inputs_differ(v->kept, v->newest) & ~(unsigned)INPUT_SHARED;
    if (rollout_change_is_empty(&v->wish.change)) {
        return kinds;
    }
    return INPUT_SHARED | (inputs_are_tied(v->kept, v->newest) ? kinds & INPUT_LIVE : kinds);
}

bool cycle_values_split(struct cycle_values *v, const struct cycle_facts *f, unsigned kinds)
{
    v->to_try |= cycle_values_can_blend(v, f) ? kinds & ~v->tried : 0;
    return v->to_try != 0;
}

void cycle_values_split_removals(
    struct cycle_values *v, const struct cycle_facts *f, unsigned omits)
{
    if ((cycle_values_apart(v, f) & ~omits) == INPUT_LIVE) {
        _cleanup_inputs_ struct inputs *fewer = inputs_prune(v->kept, v->newest);

        if (fewer->n < v->kept->n && (inputs_differ(fewer, v->newest) & INPUT_LIVE) != 0) {
            (void)cycle_values_split(v, f, REMOVALS);
        }
    }
}

bool cycle_values_choose(
    struct cycle_values *v, const struct cycle_facts *f, bool retries_refused, unsigned *omits)
{
    static const unsigned order[] = {INPUT_SHARED, INPUT_LIVE, REMOVALS, INPUT_OWN};

    /* Refused values are tried again if an operator asks, or if a shared or own key has changed.
     * A change of live keys alone is not enough. */
    if (v->refused != NULL &&
        (retries_refused || (inputs_differ(v->refused, v->newest) | INPUT_LIVE) != INPUT_LIVE)) {
        inputs_replace(&v->refused, NULL);
    }
    if (v->refused != NULL && *omits == 0 && !cycle_values_split(v, f, INPUT_LIVE)) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(order) && *omits == 0; i++) {
        if ((v->to_try & order[i]) != 0) {
            *omits = INPUT_ALL & ~order[i];
            v->to_try &= ~order[i];
            v->tried |= order[i];
        }
    }
    return true;
}

struct inputs *cycle_values_blend(
    const struct cycle_values *v, unsigned omits, const struct inputs *past)
{
    bool is_tied = v->kept != NULL && !omits_shared(omits) && inputs_are_tied(v->kept, v->newest);
    _cleanup_inputs_ struct inputs *all = past != NULL
        ? inputs_blend(past, INPUT_SHARED | (is_tied ? INPUT_OWN : 0), v->newest)
        : inputs_ref(v->newest);

    omits &= is_tied ? INPUT_LIVE : INPUT_ALL;
    if (omits == INPUT_ALL) {
        return inputs_prune(v->kept, v->newest);
    }
    return omits != 0 ? inputs_blend(v->kept, omits, all) : TAKE_PTR(all);
}

bool cycle_values_are_live_only(const struct cycle_values *v, const struct cycle_facts *f,
    const struct inputs *wanted, const struct rollout_change *change)
{
    if (!f->has_live_keys || is_of_other_store(v)) {
        return false;
    }
    return rollout_change_is_empty(change) && (inputs_differ(v->kept, wanted) & INPUT_OWN) == 0;
}

static bool needs_saving(const struct inputs *kept, const struct inputs *next)
{
    if (kept == NULL || kept->version.revision != next->version.revision) {
        return true;
    }
    if (kept->stamp != next->stamp || kept->definition != next->definition) {
        return true;
    }
    return inputs_differ(kept, next) != 0;
}

bool cycle_values_keep(struct cycle_values *v, struct inputs *next)
{
    const bool is_news = needs_saving(v->kept, next);

    inputs_replace(&v->kept, inputs_ref(next));
    return is_news;
}

static bool has_version_already(const struct cycle_values *v, const struct version_proof *proof)
{
    return v->kept != NULL && v->kept->version.revision >= proof->revision;
}

bool cycle_values_are_proven(
    const struct cycle_values *v, const struct version_proof *proof, const struct inputs *wanted)
{
    if (proof == NULL || is_of_other_store(v) || has_version_already(v, proof)) {
        return false;
    }
    /* The record of tests must cover every shared key, even one whose value the files have already.
     * That value may come from a put that no canary has tested with this version. */
    for (struct input_pair p = {0}; inputs_next(v->kept, wanted, &p);) {
        if (input_of(&p)->kind == INPUT_SHARED &&
            !version_proof_covers(
                proof, input_of(&p)->key, p.after != NULL ? p.after->mod_revision : 0)) {
            return false;
        }
    }
    return true;
}
