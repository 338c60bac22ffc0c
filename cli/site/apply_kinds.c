/* Hosts are of a kind if they have the same groups, and if the version changes the same services on
 * the same ways through their templates. A host with a changed value of its own is a kind by
 * itself.
 *
 * A host for which no canary stands is unproven. After the write it keeps the rules for puts
 * (agent/rollout), and so do the hosts that have not answered. */
#include "apply.h"
#include "canary_record.h"
#include "groups.h"
#include "site_derived.h"
#include "splitmix.h"

enum { UNPROVEN_MAX = 2000 }; /* each proof lists them; with more, nothing counts as proven */

static const char *keep(struct apply *a, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    return (const char *)arena_copy(&a->memory, bytes_str(text)).data;
}

static bool is_tested(const struct apply *a, const char *host, const struct plan_line *line)
{
    const struct plan_canary *c = &line->canary;

    return c->group != NULL && !c->is_exempt && !c->is_shrunk &&
        groups_index(json_object_get(a->hosts, host), c->group) >= 0;
}

static enum candidate_state state_with(const struct service_line *s, const struct plan_line *line)
{
    if (line->result == PLAN_BROKEN ||
        (s != NULL &&
            (service_state_coarse(s->state) == HOST_DOWN ||
                (s->state == SERVICE_EDITED && !line->is_edit) ||
                s->state == SERVICE_WRITE_FAILED))) {
        return CANDIDATE_FAILING;
    }
    return s != NULL && service_state_has(s->state, TRAIT_REFUSAL) ? CANDIDATE_VICTIM
                                                                   : CANDIDATE_HEALTHY;
}

static void add_line(struct apply *a, struct candidate *c, const struct plan_line *line)
{
    const struct plan_canary *facts = &line->canary;
    char *name = (char *)keep(a, xasprintf("%s/%s", facts->group, line->service));
    enum candidate_state state =
        state_with(host_record_service(fleet_find(&a->fleet, c->host), line->service), line);

    ((char **)c->services.items)[c->services.n++] = name;
    c->kind += splitmix_mix(bytes_hash(bytes_str(name)) + (uint64_t)facts->branches);
    c->kind += facts->has_own_change ? bytes_hash(bytes_str(c->host)) : 0;
    if (facts->order[0] != '\0' && (c->order[0] == '\0' || strcmp(facts->order, c->order) < 0)) {
        c->order = facts->order;
    }
    if (state != CANDIDATE_HEALTHY && c->state != CANDIDATE_FAILING) {
        c->state = state;
    }
}

static void add_host(struct apply *a, const struct plan_host *h)
{
    json_t *groups = json_object_get(a->hosts, h->name);
    struct candidate c = {.host = h->name,
        .is_first = a->site.first != NULL && groups_index(groups, a->site.first) >= 0,
        .order = "",
        .services.items = arena_calloc(&a->memory, h->answer.n_lines + 1, sizeof(char *)),
        .state = CANDIDATE_HEALTHY};

    for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
         l++) {
        if (is_tested(a, h->name, l)) {
            add_line(a, &c, l);
        } else if (l->canary.is_shrunk ||
            (l->result != PLAN_PASSED && l->result != PLAN_NO_CHECK && l->canary.group == NULL)) {
            json_object_set_new(a->unproven, h->name, json_true());
        }
    }
    if (c.services.n > 0) {
        c.groups = keep(a, json_take_text(json_incref(groups)));
        LIST_ADD(a->choice.hosts, a->choice.n) = c;
    }
}

void apply_find_kinds(struct apply *a)
{
    for (size_t i = 0; i < a->answers.n; i++) {
        add_host(a, &a->answers.hosts[i]);
    }
    a->choice.spares_failing = a->target != NULL;
    canary_choice_sort(&a->choice);
}

/* ---- untested hosts and services ---- */

void apply_add_untested(
    struct apply *a, json_t *hosts_consume, json_t *services_consume, const char *why)
{
    _cleanup_free_ char *hosts = names_brief(hosts_consume),
                        *services = names_brief(services_consume);

    json_array_append_new(apply_rows(a, "untested"),
        json_pack("{s:o, s:o, s:s}", "hosts", hosts_consume, "services", services_consume, "reason",
            why));
    apply_say(a, "untested %s%s%s%s%s\n", services,
        services[0] != '\0' && hosts[0] != '\0' ? " on " : "", hosts,
        services[0] != '\0' || hosts[0] != '\0' ? ": " : "", why);
}

static void name_kind(struct apply *a, const struct host_kind *k)
{
    json_t *hosts = json_array();

    for (const struct candidate *h = k->hosts; h < k->hosts + k->n; h++) {
        json_array_append_new(hosts, text_json(h->host));
        if (a->target == NULL || h->state == CANDIDATE_GONE) {
            json_object_set_new(a->unproven, h->host, json_true());
        }
    }
    apply_add_untested(
        a, hosts, texts_json(k->hosts->services), "no healthy host has taken its turn");
}

/* The groups are all we know of the kind of an older agent. */
static bool has_passed_with_groups_of(const struct apply *a, const char *host, const char *service)
{
    _cleanup_free_ char *groups = json_dumps(json_object_get(a->hosts, host), JSON_COMPACT);

    for (const struct host_kind *k = a->choice.kinds; k < a->choice.kinds + a->choice.n_kinds;
         k++) {
        if (k->has_passed && groups != NULL && strcmp(k->hosts->groups, groups) == 0 &&
            texts_have(k->hosts->services, service)) {
            return true;
        }
    }
    return false;
}

/* Why a changed service of the site has no canary; NULL if it has a canary, or needs none. */
static const char *why_untested(
    const struct apply *a, const char *host, const struct plan_line *line)
{
    const struct service_line *s = host_record_service(fleet_find(&a->fleet, host), line->service);
    _cleanup_free_ char *name = xasprintf("%s/%s", s != NULL ? s->from : "", line->service);

    if (line->canary.group != NULL) {
        return line->canary.is_exempt ? "rollout = all"
            : line->canary.is_shrunk  ? "a file shrinks, and waits for decree rollout resume"
                                      : NULL;
    }
    if (line->service[0] == '\0' || (line->is_compared && line->n_files == 0) ||
        (s != NULL && (s->from[0] == '\0' || has_passed_with_groups_of(a, host, name)))) {
        return NULL;
    }
    return line->is_compared ? "the agent is too old for canaries before the write"
                             : "the plan could not render its files";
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

        apply_add_untested(
            a, json_incref(hosts), json_pack("[o]", text_json(id + strlen(why) + 1)), why);
    }
}

/* They may be of any kind. */
static void name_silent_hosts(struct apply *a)
{
    json_auto_t *hosts = json_array();

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        if (h->answer.n_lines > 0 && h->answer.lines->service[0] == '\0') {
            json_array_append_new(hosts, text_json(h->name));
        }
    }
    if (json_array_size(hosts) > 0) {
        apply_add_untested(a, json_incref(hosts), json_array(),
            json_array_size(hosts) == a->answers.n
                ? "no agent has answered, so nobody has tested this version"
                : "no agent has answered");
    }
}

void apply_name_untested(struct apply *a)
{
    for (size_t i = 0; i < a->choice.n_kinds; i++) {
        if (!a->choice.kinds[i].has_passed) {
            name_kind(a, &a->choice.kinds[i]);
        }
    }
    name_services(a);
    name_silent_hosts(a);
    if (a->answers.n == 0 && a->site.n_groups > 0 && json_object_size(a->hosts) == 0) {
        apply_add_untested(
            a, json_array(), json_array(), "all: no host runs, so nobody has tested this version");
    }
}

/* ---- the proof ---- */

/* A revert also goes on where a service fails on all hosts of a kind, or has no rollout. */
static bool is_proven(const struct apply *a, const struct site_group *g, const char *service)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", g->name, service);

    for (size_t h = 0; h < a->answers.n && a->target != NULL; h++) {
        const struct plan_answer *answer = &a->answers.hosts[h].answer;

        for (const struct plan_line *l = answer->lines; l < answer->lines + answer->n_lines; l++) {
            if (l->canary.group != NULL && strcmp(l->canary.group, g->name) == 0 &&
                strcmp(l->service, service) == 0) {
                return true;
            }
        }
    }
    return json_object_get(a->choice.passed, name) != NULL;
}

char *apply_proof(const struct apply *a, const struct site_group *g)
{
    _cleanup_free_ char **services = NULL, **except = NULL;
    _cleanup_free_ int64_t *deleted = NULL;
    struct version_proof p = {.plan = a->plan.number,
        .is_revert = a->target != NULL,
        .repairs = args_has(a->args, FLAG_REPAIR)};
    const json_t *unused;
    const char *name;

    json_object_foreach(a->unproven, name, unused)
    {
        if (groups_index(json_object_get(a->hosts, name), g->name) >= 0) {
            LIST_ADD(except, p.except.n) = (char *)name;
        }
    }
    json_object_foreach(
        p.plan != 0 && json_object_size(a->unproven) <= UNPROVEN_MAX ? g->keys : NULL, name, unused)
    {
        if (is_proven(a, g, name)) {
            LIST_ADD(services, p.services.n) = (char *)name;
        }
    }
    for (size_t i = 0; i < a->writes.n && p.services.n > 0; i++) {
        const struct bytes key = a->writes.entries[i].key;

        if (a->writes.entries[i].is_deleted &&
            (site_is_derived(key) || site_group_reader(g, key) != NULL)) {
            LIST_ADD(deleted, p.n_deleted) = version_proof_id(key);
        }
    }
    p.services.items = services;
    p.except = (struct texts){except, p.services.n > 0 ? p.except.n : 0};
    p.deleted = deleted;
    return version_proof_format(&p);
}
