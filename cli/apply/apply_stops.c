/* Tells the user why an apply stops, and asks a person wherever a yes can override the cause.
 * cli/changeset/stops.h decides. This file adds the causes unknown to the change set: the hazards
 * reported by hosts (hazard.h), and new jobs at a time skipped by daylight saving. */
#include "apply_state.h"
#include "site_jobs.h"

enum { CAUSES_SHOWN_MAX = 20 }; /* so many causes of each kind are printed */

/* ---- further causes ---- */

/* Equal hazards of many hosts are a single cause. */
struct hazard_tally {
    struct hazard *distinct;
    size_t n;
    json_t *hosts; /* the hosts with each hazard, by the result of id_of */
};

static void hazard_tally_deinit(struct hazard_tally *t)
{
    free(t->distinct);
    json_decref(t->hosts);
}

static char *id_of(const struct hazard *h)
{
    _cleanup_free_ char *text = hazard_describe(h);

    return text_escaped(bytes_str(text));
}

static void tally_add(struct hazard_tally *t, const struct hazard *h, const char *host)
{
    _cleanup_free_ char *id = id_of(h);

    if (json_object_get(t->hosts, id) == NULL) {
        LIST_ADD(t->distinct, t->n) = *h;
    }
    names_add(t->hosts, id, host);
}

/* Returns whether the host's answer has compared the files of this service. Its hazards then
 * replace the hazards in the record, since the answer is newer, and knows whether the version
 * fixes the file. */
static bool has_compared(const struct plan_host *h, const char *service)
{
    for (size_t i = 0; h != NULL && i < h->answer.n_lines; i++) {
        if (h->answer.lines[i].is_compared && strcmp(h->answer.lines[i].service, service) == 0) {
            return true;
        }
    }
    return false;
}

static void tally_answer(struct hazard_tally *t, const struct plan_host *h)
{
    for (size_t i = 0; i < h->answer.n_lines; i++) {
        const struct hazards list = h->answer.lines[i].hazards;

        for (size_t k = 0; k < list.n; k++) {
            tally_add(t, &list.all[k], h->name);
        }
    }
}

static void tally_record(struct hazard_tally *t, struct apply *a, const struct host_head *host)
{
    for (size_t i = 0; i < host->hazards.n; i++) {
        struct hazard h = host->hazards.all[i];

        /* A hazard from a host's record only gives a warning. Otherwise a compromised host could
         * block each apply. */
        h.is_old = true;
        if (!has_compared(plan_answers_find(&a->answers, host->name), h.service)) {
            tally_add(t, &h, host->name);
        }
    }
}

static void add_hazards(struct apply *a)
{
    _cleanup_(hazard_tally_deinit) struct hazard_tally t = {.hosts = json_object()};

    for (size_t i = 0; i < a->answers.n; i++) {
        tally_answer(&t, &a->answers.hosts[i]);
    }
    for (size_t i = 0; i < a->store.fleet.n && a->policy.reads_directory; i++) {
        tally_record(&t, a, &a->store.fleet.hosts[i]->head);
    }
    for (size_t i = 0; i < t.n; i++) {
        _cleanup_free_ char *id = id_of(&t.distinct[i]);
        _cleanup_free_ char *hosts = names_brief(json_object_get(t.hosts, id));

        stops_add_hazard(&a->change, &t.distinct[i], hosts);
    }
}

static void add_skipped_times(struct apply *a)
{
    _cleanup_diagnostics_ struct diagnostics found = {};

    site_jobs_find_skipped(&a->store.last, &a->change.site, &found);
    for (size_t i = 0; i < found.n; i++) {
        const struct diagnostic *d = &found.all[i];

        stops_add(&a->change,
            (struct stop){
                .kind = STOP_SKIPPED_TIME, .cause = d->cause, .remedy = d->remedy, .at = d->at});
    }
}

/* ---- the further effects of a flag ---- */

static bool loses_edit(const struct plan_host *h, const char *service)
{
    for (size_t i = 0; h != NULL && i < h->answer.n_lines; i++) {
        const struct plan_line *line = &h->answer.lines[i];

        if (strcmp(line->service, service) != 0 || plan_line_has_drift(line, DRIFT_KEEP)) {
            continue;
        }
        return plan_line_has_drift(line, DRIFT_DIFFERS);
    }
    return false;
}

static struct texts list_other_edits(struct apply *a)
{
    struct texts places = {0};

    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *host = a->store.fleet.hosts[i];
        const struct plan_host *answer = plan_answers_find(&a->answers, host->head.name);

        host_record_for_each (s, host) {
            if (s->state == SERVICE_EDITED && s->from[0] != '\0' && !loses_edit(answer, s->name)) {
                _cleanup_free_ char *place = xasprintf("%s on %s", s->name, host->head.name);

                texts_add(&a->memory, &places, place);
            }
        }
    }
    return places;
}

static void append_side_effects(struct apply *a, enum stop_kind kind, struct strbuf *out)
{
    const struct texts others = kind == STOP_LOST_EDIT
        ? list_other_edits(a)
        : stop_side_effects(&a->change, kind, &a->memory);
    _cleanup_free_ char *names = texts_brief(others);

    if (others.n == 0) {
        return;
    }
    if (kind == STOP_LOST_EDIT) {
        strbuf_append_str(out, "    --repair also overwrites the edits of: ");
    } else {
        strbuf_append_str(out, "    --prune also deletes the secrets that --secrets lacks: ");
    }
    text_escape(out, bytes_str(names));
    strbuf_append_char(out, '\n');
}

/* ---- the message ---- */

static bool is_obstacle(const struct apply *a, const struct stop *s, enum stop_kind kind)
{
    return s->kind == kind && stop_effect(&a->change, s) >= EFFECT_ASKS;
}

static void append_remedy(const char *remedy, struct strbuf *out)
{
    if (remedy != NULL) {
        strbuf_printf(out, "    %s.\n", remedy);
    }
}

/* Appends the causes of this kind. Consecutive causes with the same remedy print it only once. */
static void append_kind(struct apply *a, enum stop_kind kind, struct strbuf *out)
{
    const char *remedy = NULL;
    size_t n = 0;

    for (size_t i = 0; i < a->change.n_stops; i++) {
        const struct stop *s = &a->change.stops[i];

        if (!is_obstacle(a, s, kind) || n++ >= CAUSES_SHOWN_MAX) {
            continue;
        }
        if (remedy != NULL && strcmp(remedy, s->remedy) != 0) {
            append_remedy(remedy, out);
        }
        _cleanup_free_ char *cause = stop_describe(s);

        remedy = s->remedy;
        strbuf_append_str(out, "  - ");
        text_escape(out, bytes_str(cause));
        strbuf_append_char(out, '\n');
    }
    if (n > CAUSES_SHOWN_MAX) {
        strbuf_printf(out, "  - and %zu more\n", n - CAUSES_SHOWN_MAX);
    }
    append_remedy(remedy, out);
    if (n > 0) {
        append_side_effects(a, kind, out);
    }
}

static void name_stop(struct apply *a, const struct stop *s, enum stop_effect effect)
{
    /* A rollback leaves out the remedy for a lost edit, since it is advice for an apply. */
    const bool has_remedy = a->policy.reads_directory || s->kind != STOP_LOST_EDIT;

    if (effect == EFFECT_NAMED) {
        apply_warn_of(a,
            &(struct diagnostic){.at = s->at,
                .cause = s->cause,
                .remedy = has_remedy ? s->remedy : nullptr,
                .has_remedy_sentence = true});
    } else if (effect != EFFECT_NONE) {
        _cleanup_free_ char *text = stop_describe(s);
        _cleanup_free_ char *cause = text_escaped(bytes_str(text));

        json_array_append_new(a->result.stops,
            json_pack("{s:s, s:s, s:s}", "kind", stop_kind_names[s->kind], "cause", cause, "remedy",
                s->remedy));
    }
}

static enum stop_effect name_all(struct apply *a)
{
    enum stop_effect worst = EFFECT_NONE;

    for (size_t i = 0; i < a->change.n_stops; i++) {
        const enum stop_effect effect = stop_effect(&a->change, &a->change.stops[i]);

        name_stop(a, &a->change.stops[i], effect);
        worst = MAX(worst, effect);
    }
    return worst;
}

enum stop_effect apply_tell_stops(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (a->has_told_stops || !a->change.is_compared) {
        return a->worst_stop;
    }
    a->has_told_stops = true;
    add_hazards(a);
    if (a->policy.reads_directory && a->change.differs) {
        add_skipped_times(a);
    }
    a->worst_stop = name_all(a);
    for (enum stop_kind kind = 0; kind < STOP_KINDS; kind++) {
        append_kind(a, kind, &text);
    }
    if (text.len > 0) {
        apply_say(a, "%s\n%s\n",
            a->worst_stop == EFFECT_STOPS ? "This stops the apply:" : "This needs your decision:",
            strbuf_cstr(&text));
    }
    return a->worst_stop;
}

/* The error goes to standard error and to the log of versions. If there is a single cause, the
 * error names it. Otherwise it only gives their number. */
int apply_heed_stops(struct apply *a)
{
    const json_t *first;

    if (apply_tell_stops(a) != EFFECT_STOPS) {
        return 0;
    }
    first = json_array_get(a->result.stops, 0);
    if (json_array_size(a->result.stops) > 1) {
        return err_set(&a->error, CMD_SAID_NO, "%zu causes stop the apply. Nothing is written",
            json_array_size(a->result.stops));
    }
    return err_set(&a->error, CMD_SAID_NO, "%s. Nothing is written", v3_text(first, "cause"));
}

/* ---- the questions ---- */

static bool has_obstacle(const struct apply *a, enum stop_kind kind)
{
    for (size_t i = 0; i < a->change.n_stops; i++) {
        if (is_obstacle(a, &a->change.stops[i], kind)) {
            return true;
        }
    }
    return false;
}

/* The user has agreed to remove the services missing from the directory. This changes the version,
 * so the command begins again, with a new plan. */
static int begin_without_services(struct apply *a)
{
    struct apply_earlier *earlier = a->earlier;

    for (size_t i = 0; i < a->change.kept_services.n; i++) {
        const char *service = a->change.kept_services.items[i];

        if (!texts_have(a->change.record.kept_services, service)) {
            texts_add(&earlier->memory, &earlier->pruned_services, service);
        }
    }
    a->verdict = APPLY_IS_AMENDED;
    return APPLY_BEGINS_AGAIN;
}

int apply_ask_about_stops(struct apply *a)
{
    for (enum stop_kind kind = 0; kind < STOP_KINDS; kind++) {
        int r;

        if (!has_obstacle(a, kind)) {
            continue;
        }
        r = apply_confirm(a, stop_question(kind));
        if (r != 0) {
            return r;
        }
        if (kind == STOP_LEFT_SERVICE) {
            return begin_without_services(a);
        }
    }
    json_array_clear(a->result.stops);
    return 0;
}
