/* Finds the hosts that have joined or returned since the apply began. They have missed the plan, so
 * the site and the answers of the other hosts tell which of their services change. */
#include "apply_state.h"
#include "fleet_pages.h"
#include "groups.h"

enum {
    SINGLE_READS_MAX = 8,     /* with more absent hosts, all records are read */
    UNKNOWN_PACE_PERCENT = 25 /* the pace of a service that no host has described in the plan */
};

/* ---- their services ---- */

static void add_line(
    struct apply *a, struct plan_answer *answer, const char *group, const char *service)
{
    const struct plan_line *model = plan_answers_find_change(&a->answers, group, service);
    struct plan_line line = {.service = text_keep(&answer->memory, service),
        .result = PLAN_NO_CHECK,
        .canary = {.group = group, .pace = {.n = UNKNOWN_PACE_PERCENT, .is_share = true}}};

    for (size_t i = 0; i < answer->n_lines; i++) {
        if (strcmp(answer->lines[i].service, service) == 0) {
            return;
        }
    }
    if (model != NULL) {
        line.canary = model->canary;
    } else {
        line.canary.order = "";
    }
    LIST_ADD(answer->lines, answer->n_lines) = line;
}

/* Guesses the host's missing answer to the plan. It does no harm to list an unchanged service,
 * since the files of this service just stay the same. */
static struct plan_answer guess_answer(
    struct apply *a, const struct host_record *record, struct texts groups)
{
    struct plan_answer answer = {0};

    for (size_t i = 0; i < groups.n; i++) {
        const struct site_group *g = site_find_group(&a->change.site, groups.items[i]);
        const struct texts services =
            g != NULL ? changeset_redefined(&a->change, g, &answer.memory) : (struct texts){0};

        for (size_t k = 0; k < services.n; k++) {
            add_line(a, &answer, g->name, services.items[k]);
        }
    }
    host_record_for_each (s, record) {
        if (s->from[0] != '\0' && plan_concerns_service(&a->change.writes, s)) {
            add_line(a, &answer, s->from, s->name);
        }
        if (s->reason.is_left_down) {
            texts_add(&answer.memory, &answer.health.left_down, s->name);
        }
    }
    for (size_t i = 0; i < answer.n_lines; i++) {
        const struct service_line *s = host_record_service(record, answer.lines[i].service);

        answer.lines[i].canary.is_unstarted = s != NULL && s->rendered_revision == 0;
    }
    return answer;
}

/* ---- the hosts ---- */

static bool is_known(const struct apply *a, const char *name)
{
    return snapshot_host(&a->store, bytes_str(name)) != NULL;
}

static bool was_absent(const struct apply *a, const char *name)
{
    const struct apply_host *h = apply_host_named(a, name);

    if (h != NULL) {
        return h->turn.state == TURN_SKIPPED && h->has_dropped_out;
    }
    return !is_known(a, name) || fleet_find(&a->store.fleet, name) == NULL ||
        json_is_true(json_object_get(a->unproven, name));
}

static bool is_concerned(const struct apply *a, const json_t *groups)
{
    v3_for_each (group, groups) {
        if (texts_have(a->touched, json_string_value(group))) {
            return true;
        }
    }
    return false;
}

/* Returns whether some service of the site has worked on this host with the live version. A
 * program that a failed apply has left down counts as working. */
static bool has_working_files(const struct host_record *record)
{
    host_record_for_each (s, record) {
        if (s->from[0] == '\0' || s->rendered_revision == 0) {
            continue;
        }
        if (service_state_coarse(s->state) != HOST_DOWN || s->reason.is_left_down) {
            return true;
        }
    }
    return false;
}

static bool can_be_called(const struct host_record *record)
{
    if (record == NULL || !record->is_alive || record->head.pause.is_set) {
        return false;
    }
    return has_working_files(record);
}

static void admit(struct apply *a, const struct host_record *record, struct texts groups)
{
    _cleanup_(plan_answer_deinit) struct plan_answer answer = {0};
    struct apply_host *known = apply_host_named(a, record->head.name);

    if (known != NULL) {
        coordinator_take_return(&a->turns, known);
        return;
    }
    answer = guess_answer(a, record, groups);
    apply_add_newcomer(a, record, groups, &answer);
}

/* Reads the records matching the pattern, or all if it is NULL, and admits each absent host that
 * runs now. */
static int admit_running(struct apply *a, const char *pattern, json_t *absent)
{
    _cleanup_fleet_ struct fleet now = {0};
    const int r = pattern != NULL ? fleet_read(a->cli, pattern, &now, &a->error)
                                  : fleet_read_brief(a->cli->rpc, &now, &a->error);

    for (size_t i = 0; i < now.n && r == 0; i++) {
        const char *name = now.hosts[i]->head.name;

        if (json_object_get(absent, name) != NULL && can_be_called(now.hosts[i])) {
            admit(a, now.hosts[i], field_texts(&a->memory, absent, name));
        }
    }
    return r;
}

int apply_admit_newcomers(struct apply *a)
{
    json_auto_t *all = NULL, *absent = json_object();
    const char *name;
    json_t *groups;
    int r = groups_read_hosts(a->cli->rpc, &all, &a->error);

    json_object_foreach(all, name, groups)
    {
        if (was_absent(a, name) && is_concerned(a, groups)) {
            (void)json_object_set(absent, name, groups);
        }
    }
    if (r != 0) {
        return r;
    }
    if (json_object_size(absent) > SINGLE_READS_MAX) {
        return admit_running(a, NULL, absent);
    }
    json_object_foreach(absent, name, groups)
    {
        r = admit_running(a, name, absent);
        if (r != 0) {
            return r;
        }
    }
    return 0;
}

json_t *apply_settle_newcomers(struct apply *a)
{
    json_auto_t *all = NULL;
    json_t *uncalled = json_array(), *groups;
    const char *name;

    host_table_for_each (h, a->turns.all) {
        if (h->is_newcomer && h->turn.state != TURN_SKIPPED && !is_known(a, h->candidate.host)) {
            snapshot_add_host(&a->store, h->candidate.host, h->groups);
        }
    }
    /* The list only informs the user, so a failure is ignored. */
    (void)groups_read_hosts(a->cli->rpc, &all, NULL);
    json_object_foreach(all, name, groups)
    {
        const bool is_new = !is_known(a, name) && apply_host_named(a, name) == NULL;

        if (is_new && is_concerned(a, groups)) {
            json_array_append_new(uncalled, text_json(name));
        }
    }
    return uncalled;
}
