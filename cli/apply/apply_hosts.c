/* Makes the table of hosts for the coordinator. A host is changed if its answer to the plan has a
 * service of the site that would change. Each other running host may become a witness.
 *
 * Hosts are of the same kind if they have the same groups, the version changes the same services on
 * them, and their templates take the same branches. A host with a changed value of its own is a
 * kind by itself. */
#include "apply_state.h"
#include "splitmix.h"

enum { SETTLE_MS_MAX = 24 * 3600 * 1000 };

static bool is_tested(const struct apply_host *h, const struct plan_line *line)
{
    const struct plan_canary *c = &line->canary;

    if (c->group == NULL || c->is_exempt || c->is_shrunk) {
        return false;
    }
    return texts_have(h->groups, c->group);
}

/* Returns whether no canary can stand for this host: its new files are unknown, or a file
 * shrinks and waits for an operator. */
static bool is_unproven(const struct plan_line *line)
{
    return line->canary.is_shrunk ||
        (!plan_result_agrees(line->result) && line->canary.group == NULL);
}

static bool is_absent(const struct plan_line *line)
{
    return line->result == PLAN_SILENT || line->result == PLAN_PAUSED ||
        line->result == PLAN_NO_ANSWER;
}

/* ---- health ---- */

static bool is_failing(const struct service_line *s, const struct plan_line *line)
{
    return line->canary.is_unstarted || (s != NULL && service_state_coarse(s->state) == HOST_DOWN);
}

/* Returns whether the host may be unable to take the new files although the service works,
 * because a write has failed or a file is edited. */
static bool is_stuck(const struct service_line *s, const struct plan_line *line)
{
    if (s == NULL || s->reason.is_kept_edit) {
        return false;
    }
    return s->state == SERVICE_WRITE_FAILED || (s->state == SERVICE_EDITED && !line->is_edit);
}

static void add_health(struct apply *a, struct apply_host *h, const struct host_record *record,
    const struct plan_line *line)
{
    const struct service_line *s = host_record_service_if_troubled(record, line->service);
    const bool has_refused = s != NULL && service_state_has(s->state, TRAIT_REFUSAL);

    if (is_failing(s, line) && !texts_have(h->health.failing, line->service)) {
        texts_add(&a->memory, &h->health.failing, line->service);
    }
    if (texts_have(h->health.failing, line->service) || is_stuck(s, line)) {
        texts_add(&a->memory, &h->excused, line->service);
        h->candidate.state = CANDIDATE_FAILING;
    } else if (has_refused && h->candidate.state != CANDIDATE_FAILING) {
        h->candidate.state = CANDIDATE_VICTIM;
    }
}

static bool has_service_down(const struct host_record *record)
{
    if (host_record_is_ok(record)) {
        return false;
    }
    host_record_for_each (s, record) {
        if (service_state_coarse(s->state) == HOST_DOWN) {
            return true;
        }
    }
    return false;
}

/* Returns whether the plan has found the service broken, or without any files so far. The service
 * then stays excused from the test, even if it turns out to work. */
static bool cannot_take_files(const struct plan_answer *answer, const char *service)
{
    for (size_t i = 0; i < answer->n_lines; i++) {
        const struct plan_line *line = &answer->lines[i];

        if (strcmp(line->service, service) == 0) {
            return line->result == PLAN_BROKEN || line->canary.is_unstarted;
        }
    }
    return false;
}

/* ---- hosts ---- */

static void add_service(struct apply *a, struct apply_host *h, const struct plan_line *line)
{
    const struct plan_canary *facts = &line->canary;
    _cleanup_free_ char *name = xasprintf("%s/%s", facts->group, line->service);
    struct candidate *c = &h->candidate;
    const bool is_earlier = c->order[0] == '\0' || strcmp(facts->order, c->order) < 0;

    texts_add(&a->memory, &c->services, name);
    texts_add(&a->memory, &h->services, line->service);
    if (facts->drains_host) {
        texts_add(&a->memory, &h->drains.services, name);
    }
    c->kind += splitmix_mix(bytes_hash(bytes_str(name)) + (uint64_t)facts->branches);
    c->kind += facts->has_own_change ? bytes_hash(bytes_str(c->host)) : 0;
    if (facts->order[0] != '\0' && is_earlier) {
        c->order = facts->order;
    }
    c->is_prepared = c->is_prepared || facts->is_prepared;
    h->restarts = h->restarts || facts->restarts;
    h->runs_setup = h->runs_setup || line->setup == PLAN_SETUP_DUE;
    h->drain_ms = MAX(h->drain_ms, (uint64_t)MIN(facts->drain_ms, (int64_t)SETTLE_MS_MAX));
    h->settle_ms = MAX(h->settle_ms, (uint64_t)MIN(facts->settle_ms, (int64_t)SETTLE_MS_MAX));
}

static void add_answer(struct apply *a, struct apply_host *h, const struct host_record *record,
    const struct plan_answer *answer)
{
    struct amount *paces = arena_calloc(&a->memory, answer->n_lines + 1, sizeof(*paces));

    h->paces = paces;
    for (size_t i = 0; i < answer->health.left_down.n; i++) {
        texts_add(&a->memory, &h->health.left_down, answer->health.left_down.items[i]);
    }
    h->health.cannot_connect = answer->health.cannot_connect;
    h->health.n_failing_pages = answer->health.n_failing_pages;
    for (size_t i = 0; i < answer->health.failing.n; i++) {
        texts_add(&a->memory, &h->health.failing, answer->health.failing.items[i]);
    }
    for (size_t i = 0; i < answer->n_lines; i++) {
        const struct plan_line *line = &answer->lines[i];

        if (line->result == PLAN_BROKEN && !texts_have(h->health.failing, line->service)) {
            texts_add(&a->memory, &h->health.failing, line->service);
        }
        if (is_tested(h, line)) {
            paces[h->services.n] = line->canary.pace;
            add_service(a, h, line);
            add_health(a, h, record, line);
            h->candidate.serves |= texts_have(answer->health.serving, line->service);
        } else if (is_unproven(line)) {
            json_object_set_new(a->unproven, h->candidate.host, json_boolean(is_absent(line)));
        }
    }
    for (size_t i = 0; i < h->health.failing.n; i++) {
        if (!cannot_take_files(answer, h->health.failing.items[i])) {
            texts_add(&a->memory, &h->doubted, h->health.failing.items[i]);
        }
    }
    /* A host is down, and exempt from the pace, only if all its changed services fail. */
    h->is_down = apply_host_changes(h);
    for (size_t i = 0; i < h->services.n; i++) {
        h->is_down = h->is_down && texts_have(h->health.failing, h->services.items[i]);
    }
}

static bool can_be_witness(const struct host_record *record, const struct plan_host *asked)
{
    if (!record->is_alive || !record->head.takes_site || record->head.pause.is_set) {
        return false;
    }
    /* If the pin has other groups or another name, the host watches the wrong key for its call. */
    if (record->head.pin == PIN_OTHER_HOST) {
        return false;
    }
    return asked == NULL || !asked->is_awaited;
}

static struct apply_host host_of(struct apply *a, const char *name, struct texts groups)
{
    _cleanup_free_ char *groups_text = json_take_text(texts_json(groups));
    const char *first = a->change.site.first;

    return (struct apply_host){.candidate = {.host = name,
                                   .is_first = first != NULL && texts_have(groups, first),
                                   .order = "",
                                   .groups = text_keep(&a->memory, groups_text),
                                   .state = CANDIDATE_HEALTHY},
        .groups = groups,
        .zone = ""};
}

static void add_host(struct apply *a, const char *name, struct texts groups, struct texts failed)
{
    const struct host_record *record = fleet_find(&a->store.fleet, name);
    const struct plan_host *asked = plan_answers_find(&a->answers, name);
    const struct wave_rules waves = apply_wave_rules(a);
    struct apply_host h = host_of(a, name, groups);

    h.has_failed_before = texts_have(failed, name) || texts_have(a->store.reach.failed, name);
    if (asked != NULL) {
        add_answer(a, &h, record, &asked->answer);
    }
    if (record == NULL || h.groups.n == 0) {
        return;
    }
    h.zone = wave_zone_of(&a->memory, &waves, record->head.labels);
    h.is_beside_member = record->head.is_beside_member;
    if (!apply_host_changes(&h) && has_service_down(record)) {
        h.candidate.state = CANDIDATE_FAILING;
    }
    if (apply_host_changes(&h) || can_be_witness(record, asked)) {
        json_object_set_new(a->positions, name, json_integer((json_int_t)a->turns.all.n));
        LIST_ADD(a->turns.all.hosts, a->turns.all.n) = h;
    }
}

/* Returns the failed hosts of the newest apply with a failure since the current version. Without
 * such an apply, it returns the failed hosts of the current version. */
static struct texts failed_hosts(const struct apply *a)
{
    const struct versions *unwritten = &a->store.unwritten;

    for (size_t i = 0; i < unwritten->n && unwritten->all[i].after == a->store.head->number; i++) {
        if (unwritten->all[i].failed.n > 0) {
            return unwritten->all[i].failed;
        }
    }
    return a->store.head->failed;
}

static void count_asked_hosts(struct apply *a, const char *group)
{
    for (size_t i = 0; i < a->answers.n; i++) {
        const struct plan_host *h = &a->answers.hosts[i];

        if (h->is_needed && texts_have(snapshot_groups_of(&a->store, h->name), group)) {
            turnout_add_asked(&a->turns.turnout, group, plan_host_is_absent(h));
        }
    }
}

void apply_find_hosts(struct apply *a)
{
    snapshot_for_each_host (h, &a->store) {
        add_host(a, h->host, h->groups, failed_hosts(a));
    }
    for (size_t i = 0; i < a->change.site.n_groups; i++) {
        if (changeset_concerns_group(&a->change, &a->change.site.groups[i])) {
            count_asked_hosts(a, a->change.site.groups[i].name);
        }
    }
}

void apply_add_newcomer(struct apply *a, const struct host_record *record, struct texts groups,
    const struct plan_answer *answer)
{
    const char *name = record->head.name;
    const struct plan_host *asked = plan_answers_find(&a->answers, name);
    const struct host_table before = a->turns.all;
    struct apply_host h = host_of(a, text_keep(&a->memory, name), groups);
    struct host_table all = {.n = before.n + 1};

    add_answer(a, &h, record, answer);
    if (!apply_host_changes(&h)) {
        return;
    }
    h.has_dropped_out = asked != NULL && asked->is_awaited;
    all.hosts = xcalloc(all.n, sizeof(h));
    memcpy(all.hosts, before.hosts, before.n * sizeof(h));
    all.hosts[before.n] = h;
    coordinator_take_newcomer(&a->turns, all);
    free(before.hosts);
    json_object_set_new(a->positions, name, json_integer((json_int_t)before.n));
    if (json_is_true(json_object_get(a->unproven, name))) {
        (void)json_object_del(a->unproven, name);
    }
}

struct apply_host *apply_host_named(const struct apply *a, const char *name)
{
    const json_t *position = json_object_get(a->positions, name);

    return position != NULL ? &a->turns.all.hosts[json_integer_value(position)] : NULL;
}
