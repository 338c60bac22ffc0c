/* After the write, tells the user which hosts and services have not tested the version. */
#include "apply_state.h"

static void name_kind(struct apply *a, const struct host_kind *k)
{
    json_t *hosts = json_array();

    for (size_t i = 0; i < k->n; i++) {
        const struct candidate *c = k->hosts[i];

        if (container_of(c, struct apply_host, candidate)->turn.state != TURN_HOLDING) {
            json_array_append_new(hosts, text_json(c->host));
        }
    }
    if (json_array_size(hosts) == 0) {
        json_decref(hosts);
        return;
    }
    apply_result_add_untested(
        &a->result, hosts, texts_json(k->hosts[0]->services), "no healthy host has taken its turn");
}

/* Returns why a changed service of the site has no canary, or NULL if it has or needs none. */
static const char *why_untested(
    const struct apply *a, const char *host, const struct plan_line *line)
{
    const struct service_line *s;

    if (line->canary.group != NULL && line->canary.is_exempt) {
        return "rollout = all";
    }
    if (line->canary.group != NULL) {
        return line->canary.is_shrunk ? "a file shrinks, and waits for decree rollout resume"
                                      : NULL;
    }
    if (line->service[0] == '\0' || line->is_compared) {
        return NULL;
    }
    s = host_record_service(fleet_find(&a->store.fleet, host), line->service);
    return s != NULL && s->from[0] == '\0' ? NULL : "the plan could not render its files";
}

/* Hosts with the same reason for the same service share a line. */
static void name_services(struct apply *a)
{
    json_auto_t *lists = json_object();
    json_t *hosts, *services;
    const char *reason, *service;

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const char *why = why_untested(a, h->name, &h->answer.lines[i]);

            if (why == NULL) {
                continue;
            }
            if (json_object_get(lists, why) == NULL) {
                (void)json_object_set_new(lists, why, json_object());
            }
            names_add(json_object_get(lists, why), h->answer.lines[i].service, h->name);
        }
    }
    json_object_foreach(lists, reason, services)
    {
        json_object_foreach(services, service, hosts)
        {
            apply_result_add_untested(
                &a->result, json_incref(hosts), json_pack("[o]", text_json(service)), reason);
        }
    }
}

static void name_hosts(struct apply *a, json_t *hosts, const char *why)
{
    if (json_array_size(hosts) > 0) {
        apply_result_add_untested(&a->result, json_incref(hosts), json_array(), why);
    }
}

static bool has_taken_last_wave(const struct apply *a, const char *name)
{
    const struct apply_host *h = apply_host_named(a, name);

    return h != NULL && h->is_newcomer && h->turn.state != TURN_SKIPPED;
}

/* Names the hosts that were paused, silent or not checked in the plan. Their kind is unknown, so
 * no canary has tested the version for them. */
static void name_silent_hosts(struct apply *a)
{
    json_auto_t *hosts = json_array(), *paused = json_array(), *unasked = json_array();
    bool is_all;

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        const struct plan_line *line = h->answer.n_lines > 0 ? h->answer.lines : NULL;

        if (has_taken_last_wave(a, h->name)) {
            continue;
        }
        if (line != NULL && line->result == PLAN_PAUSED) {
            json_array_append_new(paused, text_json(h->name));
        } else if (line != NULL && line->service[0] == '\0') {
            json_array_append_new(
                line->result == PLAN_NOT_CHECKED ? unasked : hosts, text_json(h->name));
        }
    }
    is_all = json_array_size(unasked) + json_array_size(hosts) == a->answers.n;
    name_hosts(a, paused, "paused");
    name_hosts(
        a, unasked, is_all ? "not checked, so nobody has tested this version" : "not checked");
    name_hosts(a, hosts,
        is_all ? "no agent has answered, so nobody has tested this version"
               : "no agent has answered");
}

static void name_uncalled_hosts(struct apply *a, const char *why)
{
    json_auto_t *hosts = json_array();

    host_table_for_each (h, a->turns.all) {
        if (apply_host_changes(h) && h->turn.state == TURN_WAITING) {
            json_array_append_new(hosts, text_json(h->candidate.host));
        }
    }
    name_hosts(a, hosts, why);
}

/* Returns whether this skipped host still needs a line in the output. name_kind and
 * name_silent_hosts name all other skipped hosts. */
static bool is_unnamed(const struct apply *a, const struct apply_host *h)
{
    const struct host_kind *k = &a->turns.choice.kinds[h->candidate.kind_index];

    return k->has_passed ||
        (k->n == 0 && plan_answers_find(&a->answers, h->candidate.host) == NULL);
}

static void name_skipped_hosts(struct apply *a)
{
    json_auto_t *dropped = json_array(), *unfit = json_array();

    host_table_for_each (h, a->turns.all) {
        if (apply_host_changes(h) && h->turn.state == TURN_SKIPPED && is_unnamed(a, h)) {
            json_array_append_new(
                h->has_dropped_out ? dropped : unfit, text_json(h->candidate.host));
        }
    }
    name_hosts(a, dropped, "dropped out of this apply");
    name_hosts(a, unfit, a->policy.is_lenient ? "broken or busy" : "broken before this apply");
}

/* Names the broken services of hosts whose other services have passed. */
static void name_services_set_aside(struct apply *a)
{
    host_table_for_each (h, a->turns.all) {
        if (h->turn.state == TURN_HOLDING && h->set_aside.n > 0) {
            apply_result_add_untested(&a->result, json_pack("[o]", text_json(h->candidate.host)),
                texts_json(h->set_aside), "broken before this apply");
        }
    }
}

void apply_name_untested(struct apply *a)
{
    json_auto_t *newcomers = apply_settle_newcomers(a);

    for (size_t i = 0; i < a->turns.choice.n_kinds; i++) {
        if (!a->turns.choice.kinds[i].has_passed) {
            name_kind(a, &a->turns.choice.kinds[i]);
        }
    }
    name_uncalled_hosts(a, "--wait-timeout has passed, so they follow after the write");
    name_skipped_hosts(a);
    name_services_set_aside(a);
    name_hosts(a, newcomers, "joined too late for a test");
    name_services(a);
    apply_result_name_gaps(&a->result);
    name_silent_hosts(a);
    if (a->answers.n == 0 && a->change.site.n_groups > 0 && a->store.n_hosts == 0) {
        apply_result_add_untested(&a->result, json_array(), json_array(),
            "all: no host runs, so nobody has tested this version");
    }
}
