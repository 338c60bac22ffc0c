/* A newcomer's missing answer to the plan is guessed. It does no harm to list an unchanged service,
 * since the files of this service just stay the same. */
#include "newcomers.h"

/* The pace of a service that no host has described in the plan. */
constexpr struct amount UNKNOWN_PACE = {.n = 25, .is_share = true};

/* ---- their services ---- */

static void add_line(const struct newcomer_terms *terms, struct plan_answer *answer,
    const char *group, const char *service)
{
    const struct plan_line *model = plan_hosts_find_change(terms->asked, group, service);
    struct plan_line line = {.service = text_keep(&answer->memory, service),
        .result = PLAN_NO_CHECK,
        .canary = {.group = group, .order = "", .pace = UNKNOWN_PACE}};

    for (size_t i = 0; i < answer->n_lines; i++) {
        if (strcmp(answer->lines[i].service, service) == 0) {
            return;
        }
    }
    if (model != nullptr) {
        line.canary = model->canary;
    }
    LIST_ADD(answer->lines, answer->n_lines) = line;
}

static struct plan_answer guess_answer(
    const struct newcomer_terms *terms, const struct roll_facts *f)
{
    struct plan_answer answer = {};

    for (size_t i = 0; i < f->groups.n; i++) {
        const char *group = f->groups.items[i];
        const struct texts services = terms->redefined(terms->data, group, &answer.memory);

        for (size_t k = 0; k < services.n; k++) {
            add_line(terms, &answer, group, services.items[k]);
        }
    }
    host_record_for_each (s, f->record) {
        if (s->from[0] != '\0' && plan_concerns_service(terms->writes, s)) {
            add_line(terms, &answer, s->from, s->name);
        }
        if (s->reason.is_left_down) {
            texts_add(&answer.memory, &answer.health.left_down, s->name);
        }
    }
    for (size_t i = 0; i < answer.n_lines; i++) {
        const struct service_line *s = host_record_service(f->record, answer.lines[i].service);

        answer.lines[i].canary.is_unstarted = s != nullptr && s->rendered_revision == 0;
    }
    return answer;
}

/* ---- the hosts ---- */

bool newcomer_is_expected(const struct host_roll *roll, const char *name)
{
    const struct roll_host *known = host_roll_find(roll, name);
    const struct apply_host *h = host_roll_entry(roll, name);

    if (h != nullptr) {
        return h->turn.state == TURN_SKIPPED && h->has_dropped_out;
    }
    return known == nullptr || !known->has_record || known->coverage == HOST_ABSENT;
}

bool newcomers_would_be_missed(const struct host_roll *roll)
{
    host_table_for_each (h, roll->turns->all) {
        if (apply_host_changes(h)) {
            return false;
        }
    }
    for (size_t i = 0; i < roll->n; i++) {
        if (roll->hosts[i].coverage == HOST_ABSENT) {
            return true;
        }
    }
    return false;
}

static bool takes_part(const struct host_record *record)
{
    return record != nullptr && record->is_alive && !record->head.pause.is_set;
}

bool newcomer_has_returned(const struct host_roll *roll, const struct host_record *now)
{
    const struct roll_host *known = host_roll_find(roll, now->head.name);

    return known != nullptr && known->coverage == HOST_ABSENT && takes_part(now);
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

void newcomer_admit(
    struct host_roll *roll, const struct newcomer_terms *terms, const struct roll_facts *f)
{
    _cleanup_(plan_answer_deinit) struct plan_answer answer = {};
    struct apply_host *known = host_roll_entry(roll, f->name);

    if (!takes_part(f->record) || !has_working_files(f->record)) {
        return;
    }
    if (known != nullptr) {
        coordinator_take_return(roll->turns, known);
        return;
    }
    answer = guess_answer(terms, f);
    host_roll_add_newcomer(roll, f, &answer);
}
