/* A question is a JSON object. Its sets of names are objects too. */
#include "plan_question.h"

static struct texts read_set(struct arena *a, json_t *set)
{
    struct texts names = {0};
    const json_t *unused;
    const char *name;

    json_object_foreach(set, name, unused)
    {
        texts_add(a, &names, name);
    }
    return names;
}

static json_t *set_json(struct texts names)
{
    json_t *set = json_object();

    for (size_t i = 0; i < names.n; i++) {
        (void)json_object_set_new(set, names.items[i], json_true());
    }
    return set;
}

/* ---- reading ---- */

static struct why_request read_why(struct arena *a, const json_t *json)
{
    return (struct why_request){.hosts = read_set(a, json_object_get(json, "hosts")),
        .service = field_text(a, json, "service"),
        .is_of_plan = field_flag(json, "of_plan"),
        .plan = field_count(json, "plan"),
        .apply = field_count(json, "apply"),
        .run = {field_text(a, json, "job"), field_count(json, "started_ms"),
            field_count(json, "took_ms")},
        .seal_key = field_bytes(a, json, "seal_key")};
}

struct plan_question plan_question_parse(struct arena *a, struct bytes text, int64_t mod_revision)
{
    json_auto_t *json = json_of_text(text);
    const int64_t number = field_count(json, "plan");

    return (struct plan_question){.number = number != 0 ? number : mod_revision,
        .asks_all = json_object_get(json, "scopes") == NULL,
        .scopes = read_set(a, json_object_get(json, "scopes")),
        .lacks_values = field_flag(json, "no_values"),
        .secret_roles = field_texts(a, json, "secret_roles"),
        .has_site = field_flag(json, "site"),
        .names_groups = json_object_get(json, "groups") != NULL,
        .groups = field_texts(a, json, "groups"),
        .joins = field_flag(json, "joins"),
        .wants_edits = field_flag(json, "edits"),
        .restart = field_text(a, json, "restart"),
        .retries = field_flag(json, "retry"),
        .runs_setups = field_flag(json, "setups"),
        .diff_host = field_text(a, json, "diff"),
        .marks = field_text(a, json, "secrets"),
        .wants_control = field_flag(json, "control"),
        .wants_hazards = field_flag(json, "hazards"),
        .is_patient = field_flag(json, "patient"),
        .wants_progress = field_flag(json, "progress"),
        .has_calls = field_flag(json, "calls"),
        .tries_refused = field_flag(json, "tries_refused"),
        .is_revert = field_flag(json, "revert"),
        .reverts_to = field_count(json, "reverts_to"),
        .reverts_until = field_count(json, "reverts_until"),
        .is_unchecked = field_flag(json, "unchecked"),
        .may_ignore_keys = field_flag(json, "may_ignore"),
        .repairs = field_flag(json, "repair"),
        .running = {field_count(json, "version"), field_text(a, json, "author")},
        .why = read_why(a, json_object_get(json, "why"))};
}

/* ---- writing ---- */

static void write_why(const struct why_request *why, json_t *json)
{
    json_t *fields = json_pack("{s:o, s:o, s:b, s:I, s:o}", "hosts", set_json(why->hosts),
        "service", text_json(why->service), "of_plan", why->is_of_plan, "apply",
        (json_int_t)why->apply, "seal_key", bytes_json(why->seal_key));

    field_set_count(fields, "plan", why->plan);
    field_set_text(fields, "job", why->run.job);
    field_set_count(fields, "started_ms", why->run.started_ms);
    field_set_count(fields, "took_ms", why->run.took_ms);
    (void)json_object_set_new(json, "why", fields);
}

char *plan_question_format(const struct plan_question *q)
{
    json_t *json = json_pack("{s:o*, s:o*}", "scopes", q->asks_all ? NULL : set_json(q->scopes),
        "groups", q->names_groups ? texts_json(q->groups) : NULL);

    field_set_count(json, "plan", q->number);
    field_set_flag(json, "no_values", q->lacks_values);
    field_set_texts(json, "secret_roles", q->secret_roles);
    field_set_flag(json, "site", q->has_site);
    field_set_flag(json, "joins", q->joins);
    field_set_flag(json, "edits", q->wants_edits);
    field_set_text(json, "restart", q->restart);
    field_set_flag(json, "retry", q->retries);
    field_set_flag(json, "setups", q->runs_setups);
    field_set_text(json, "diff", q->diff_host);
    field_set_text(json, "secrets", q->marks);
    field_set_flag(json, "control", q->wants_control);
    field_set_flag(json, "hazards", q->wants_hazards);
    field_set_flag(json, "progress", q->wants_progress);
    field_set_flag(json, "patient", q->is_patient);
    field_set_flag(json, "calls", q->has_calls);
    field_set_flag(json, "tries_refused", q->tries_refused);
    field_set_flag(json, "revert", q->is_revert);
    field_set_count(json, "reverts_to", q->reverts_to);
    field_set_count(json, "reverts_until", q->reverts_until);
    field_set_flag(json, "unchecked", q->is_unchecked);
    field_set_flag(json, "may_ignore", q->may_ignore_keys);
    field_set_flag(json, "repair", q->repairs);
    field_set_text(json, "author", q->running.author);
    if (q->running.version != 0) {
        field_set_count(json, "version", q->running.version);
    }
    if (q->why.hosts.n > 0) {
        write_why(&q->why, json);
    }
    return json_take_text(json);
}

char *plan_question_add_why(struct bytes text, int64_t number, const struct why_request *why)
{
    json_t *json = json_of_text(text);

    if (!json_is_object(json)) { /* somebody has written the key by hand */
        json_decref(json);
        json = json_object();
    }
    field_set_count(json, "plan", number);
    write_why(why, json);
    return json_take_text(json);
}
