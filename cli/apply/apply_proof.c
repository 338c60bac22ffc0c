/* Tells the user which hosts and services have not tested the version, and makes the proof, which
 * is the version's record of tests (version_proof.h).
 *
 * The proof decides how a host takes the version later. If the proof covers the host, it takes the
 * version as a late host (agent/turn). If the plan could not find the host's new files, it takes
 * them in a rollout, as it would take a put (agent/rollout). */
#include <inttypes.h>

#include "apply_state.h"
#include "site_derived.h"
#include "version_proof.h"

/* A proof lists the untested hosts. With more of them than this, it names no service as tested. */
enum { UNPROVEN_MAX = 2000 };

/* ---- untested hosts and services ---- */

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
    json_t *hosts;
    const char *id;

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const char *why = why_untested(a, h->name, &h->answer.lines[i]);
            _cleanup_free_ char *both =
                why != NULL ? xasprintf("%s\n%s", why, h->answer.lines[i].service) : NULL;

            if (why != NULL) {
                names_add(lists, both, h->name);
            }
        }
    }
    json_object_foreach(lists, id, hosts)
    {
        _cleanup_free_ char *why = xstrndup(id, strcspn(id, "\n"));

        apply_result_add_untested(
            &a->result, json_incref(hosts), json_pack("[o]", text_json(id + strlen(why) + 1)), why);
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

/* ---- the proof ---- */

/* Returns whether the service needs no further canary. In a rollback, this holds for each
 * changed service, even if it fails on all hosts of a kind or has no rollout. */
static bool is_proven(const struct apply *a, const char *group, const char *service)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", group, service);

    if (a->policy.is_lenient && plan_answers_find_change(&a->answers, group, service) != NULL) {
        return true;
    }
    return json_object_get(a->turns.choice.passed, name) != NULL;
}

/* Returns whether the version leaves this service unchanged, it works on a running host, and no
 * host has held or refused a put for it. */
static bool is_settled(const struct apply *a, const char *group, const char *service)
{
    bool works = false;

    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *r = a->store.fleet.hosts[i];
        const struct service_line *s;

        if (!r->is_alive || r->head.has_failed_version || !texts_have(r->head.groups, group)) {
            continue;
        }
        s = host_record_service_if_troubled(r, service);
        if (s != NULL &&
            (s->state == SERVICE_HELD || service_state_coarse(s->state) == HOST_REFUSED)) {
            return false;
        }
        works = works || s == NULL || s->state == SERVICE_OK;
    }
    return works && plan_answers_find_change(&a->answers, group, service) == NULL;
}

static int64_t count_hosts(const struct apply *a, const char *group)
{
    int64_t n = 0;

    snapshot_for_each_host (h, &a->store) {
        n += texts_have(h->groups, group);
    }
    return n;
}

static void list_hosts(
    const struct apply *a, const char *group, struct arena *memory, struct version_proof *p)
{
    const json_t *is_absent;
    const char *name;

    json_object_foreach(a->unproven, name, is_absent)
    {
        if (!texts_have(snapshot_groups_of(&a->store, name), group)) {
            continue;
        }
        texts_add(memory, &p->except, name);
        if (!json_is_true(is_absent)) {
            texts_add(memory, &p->unfit, name);
        }
    }
    host_table_for_each (h, a->turns.all) {
        if (!apply_host_changes(h) || !texts_have(h->groups, group)) {
            continue;
        }
        if (h->turn.state == TURN_FAILED) {
            texts_add(memory, &p->failed, h->candidate.host);
        }
        if (!coordinator_has_proven(&a->turns, h)) {
            texts_add(memory, &p->except, h->candidate.host);
        }
    }
}

char *apply_proof(const struct apply *a, const struct site_group *g)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_free_ int64_t *deleted = NULL;
    struct version_proof p = {.plan = a->options.writes_first ? 0 : a->plan.last_number,
        .is_revert = a->policy.is_lenient,
        .is_forced = a->policy.is_forced,
        .reverts_to = a->change.back.revision,
        .reverts_until = a->change.back.until,
        .repairs = a->options.repairs,
        .n_hosts = count_hosts(a, g->name)};
    const json_t *unused;
    const char *service;

    list_hosts(a, g->name, &memory, &p);
    for (size_t i = 0; i < a->store.versions.n && p.is_forced; i++) {
        _cleanup_free_ char *revision = xasprintf("%" PRId64, a->store.versions.all[i].revision);

        texts_add(&memory, &p.versions, revision);
    }
    json_object_foreach(g->keys, service, unused)
    {
        if (p.plan == 0 || p.except.n > UNPROVEN_MAX) {
            break;
        }
        if (is_proven(a, g->name, service)) {
            texts_add(&memory, &p.services, service);
        } else if (is_settled(a, g->name, service)) {
            texts_add(&memory, &p.settled, service);
        }
    }
    for (size_t i = 0; i < a->change.writes.n && (p.is_forced || p.services.n + p.settled.n > 0);
        i++) {
        const struct bytes key = a->change.writes.entries[i].key;
        const bool is_deleted = a->change.writes.entries[i].is_deleted;

        if (is_deleted && (site_is_derived(key) || site_group_reader(g, key) != NULL)) {
            LIST_ADD(deleted, p.n_deleted) = version_proof_id(key);
        }
    }
    if (p.services.n + p.settled.n == 0) {
        p.except.n = p.unfit.n = 0;
    }
    p.deleted = deleted;
    return version_proof_format(&p);
}
