/* A yes at a terminal has the effect of a flag such as --overwrite, but only for the shown causes.
 * The user cannot say yes to a leak of a secret, since one line in the site prevents the leak, and
 * nothing can undo it. */
#include "stages.h"

const char *const stop_kind_names[STOP_KINDS] = {"public secret", "secret in unit", "placeholder",
    "shared prefix", "skipped time", "stale checkout", "left service", "return", "old secret",
    "lost edit"};

void stops_add(struct changeset *c, struct stop s)
{
    s.cause = text_keep(&c->memory, s.cause);
    s.remedy = text_keep(&c->memory, s.remedy);
    if (s.at.file != nullptr) {
        s.at.file = text_keep(&c->memory, s.at.file);
    }
    LIST_ADD(c->stops, c->n_stops) = s;
}

char *stop_describe(const struct stop *s)
{
    return diagnostic_text(&(struct diagnostic){.at = s->at, .cause = s->cause});
}

void stops_add_hazard(struct changeset *c, const struct hazard *h, const char *hosts)
{
    static const enum stop_kind kinds[HAZARD_NONE] = {[HAZARD_PUBLIC_SECRET] = STOP_PUBLIC_SECRET,
        [HAZARD_SECRET_IN_UNIT] = STOP_SECRET_IN_UNIT,
        [HAZARD_LOST_EDIT] = STOP_LOST_EDIT};
    _cleanup_free_ char *harm = hazard_describe(h);
    _cleanup_free_ char *cause = xasprintf("%s (on %s)", harm, hosts);
    /* An unchanged site is stored already, and applying it again only lets a host catch up. So a
     * leak counts as a fault of the live version then, and only gives a warning. */
    const bool is_stored = !c->differs && h->kind != HAZARD_LOST_EDIT;

    stops_add(c,
        (struct stop){
            kinds[h->kind], cause, hazard_remedy(h->kind), h->is_old || is_stored, NOWHERE});
}

const char *stop_question(enum stop_kind kind)
{
    static const char *const questions[STOP_KINDS] = {
        [STOP_STALE_CHECKOUT] = "Undo that newer work",
        [STOP_LEFT_SERVICE] = "Remove the missing services from the hosts",
        [STOP_RETURN] = "Bring back what the rollback has undone",
        [STOP_OLD_SECRET] = "Bring back the older secrets",
        [STOP_LOST_EDIT] = "Overwrite these edits"};

    return questions[kind];
}

/* Returns whether --overwrite lifts this cause. --base, --prune and --repair need no rule here,
 * since with them the cause never arises. */
static bool is_chosen_by_flag(const struct changeset *c, enum stop_kind kind)
{
    return (kind == STOP_STALE_CHECKOUT || kind == STOP_OLD_SECRET) && c->options->overwrites;
}

/* Returns whether site.conf allows this cause. The new site counts, and not the live version, so
 * a commit can change these options. */
static bool is_allowed_by_site(const struct changeset *c, enum stop_kind kind)
{
    if (kind == STOP_STALE_CHECKOUT) {
        return c->site.allows_stale;
    }
    return kind == STOP_RETURN && c->site.allows_returns;
}

enum stop_effect stop_effect(const struct changeset *c, const struct stop *s)
{
    if (is_chosen_by_flag(c, s->kind)) {
        return EFFECT_NONE;
    }
    /* A fault shared with the live version must not block an urgent fix, and no cause blocks a
     * rollback. */
    if (s->is_old || !c->policy.reads_directory || is_allowed_by_site(c, s->kind)) {
        return EFFECT_NAMED;
    }
    if (stop_question(s->kind) != NULL && c->can_ask && c->policy.writes) {
        return EFFECT_ASKS;
    }
    return EFFECT_STOPS;
}

struct texts stop_side_effects(const struct changeset *c, enum stop_kind kind, struct arena *a)
{
    struct texts keys = {0};

    if (kind != STOP_LEFT_SERVICE || c->options->secrets_path == NULL) {
        return keys;
    }
    for (const struct value_change *v = c->values; v < c->values + c->n_values; v++) {
        if (v->action == VALUE_SECRET_KEPT) {
            texts_add(a, &keys, (const char *)v->k.key.data);
        }
    }
    return keys;
}
