/* A service counts with the definition in use, so a proposed definition counts during its turn. */
#include "service_drains.h"

#include "clock.h"
#include "first_services.h"
#include "health_option.h"
#include "page_urls.h"
#include "record_store.h"
#include "runner_impl.h"
#include "service_inputs.h"

static bool has_files(const struct service_entry *e)
{
    _cleanup_record_set_ struct record_set record =
        record_store_service(e->set->runners.dir, e->name);

    return record.revision != 0;
}

static uint64_t host_drain_ms(const struct service *s)
{
    return service_drains_host(s) ? s->announce.drain_ms : 0;
}

static bool is_gone(const struct service_entry *e)
{
    return e->is_leaving || runner_is_retired(e->runner);
}

/* ---- the survey ---- */

/* A refused change leaves the program running, unless it has not come back with its previous
 * files. During an apply, a failed test may be the first news of a dead program. */
bool service_drains_is_down(const struct runner *r)
{
    const struct cycle *c = runner_cycle(r);
    const struct service_line line = runner_status(r);
    const bool has_not_come_back = service_state_has(line.state, TRAIT_REFUSAL) &&
        c->state != CYCLE_ATTEMPTING && c->memory.last_reload == LAST_RELOAD_DOWN;

    if (service_state_coarse(line.state) == HOST_DOWN || line.reason.is_left_down) {
        return true;
    }
    return has_not_come_back || finding_is_set(&c->monitor.unhealthy) ||
        finding_is_set(&c->monitor.watch.failure);
}

/* A balancer drops a dead host long before the monitor calls its service unhealthy. So no other
 * host may rely on it from its first failed test on. */
static void heed_last_test(const struct runner *r, struct drain_survey *survey)
{
    const struct sign_outage *outage = &runner_cycle(r)->monitor.judge.signs[SIGN_VERIFY].outage;
    const uint64_t down_ms = outage->began_ms + r->s->verify.timeout_ms;

    if (outage->n_runs == 0) {
        return;
    }
    if (clock_boot_ms() >= down_ms) {
        survey->fails = true;
    } else {
        survey->doubted_until_ms = MAX(survey->doubted_until_ms, down_ms);
    }
}

static bool has_had_round(const struct service_entry *e)
{
    return cycle_own_status(runner_cycle(e->runner))->whole.state != SERVICE_WAITING;
}

/* A state such as `held` hides whether the program runs with the files that it has. */
static bool runs_with_files(const struct service_entry *e)
{
    _cleanup_record_set_ struct record_set record =
        record_store_service(e->set->runners.dir, e->name);

    if (service_state_has(runner_status(e->runner).state, TRAIT_WORKS)) {
        return true;
    }
    return record.taken_ms != 0 && !service_drains_is_down(e->runner);
}

/* A service with a condition counts as off until its first round has read the condition. */
static bool has_yet_to_pass(const struct service_entry *e)
{
    if (e->is_guest || e->feed->s->group == nullptr || !service_drains_host(e->feed->s)) {
        return false;
    }
    if (!has_had_round(e)) {
        return true;
    }
    return !runner_is_off(e->runner) && !runs_with_files(e);
}

static void add_to_survey(const struct service_entry *e, struct drain_survey *survey)
{
    _cleanup_free_ char *prefix = service_group_prefix(e->runner->s);
    _cleanup_free_ char *pool = xasprintf("%s%s", prefix, e->name);

    if (has_yet_to_pass(e)) {
        survey->missing = e->name;
    }
    if (!has_had_round(e) && !e->feed->is_in_tryout && has_files(e)) {
        survey->is_starting = true;
    }
    if (runner_is_off(e->runner) && runner_is_installed_off(e->runner)) {
        return;
    }
    texts_add(&survey->memory, &survey->pools, pool);
    if (has_files(e)) {
        texts_add(&survey->memory, &survey->own_pools, pool);
    }
    survey->fails = survey->fails || service_drains_is_down(e->runner);
    heed_last_test(e->runner, survey);
}

static bool has_site_files(const struct service_set *set)
{
    service_set_for_each_with_guests (e, set) {
        if (first_services_has_files(set->runners.dir, e->feed->s)) {
            return true;
        }
    }
    return false;
}

static void survey_services(void *data, const struct str_list *proposed, struct drain_survey *ret)
{
    const struct service_set *set = data;

    service_set_for_each_with_guests (e, set) {
        const uint64_t drain_ms = MAX(host_drain_ms(e->feed->s), host_drain_ms(e->runner->s));
        const bool drains = drain_ms > 0 || str_list_has(proposed, e->name);

        ret->is_in_turn = ret->is_in_turn || e->feed->is_in_tryout;
        if (drains && !is_gone(e)) {
            ret->drain_ms = MAX(ret->drain_ms, drain_ms);
            add_to_survey(e, ret);
        }
    }
    ret->is_paused = set->runners.feeds->is_paused;
    ret->has_site_files = ret->missing != nullptr && has_site_files(set);
}

/* ---- URLs and proxies ---- */

static struct health_targets list_targets(void *data, struct arena *memory)
{
    const struct service_set *set = data;
    struct health_targets all = {
        .items = arena_alloc(memory, (list_count(&set->entries) + 1) * sizeof(*all.items))};

    service_set_for_each_with_guests (e, set) {
        const struct service *s = e->runner->s;

        if (!service_drains_host(s) || is_gone(e) || runner_is_off(e->runner)) {
            continue;
        }
        _cleanup_free_ char *page = runner_first_page(e->runner);
        _cleanup_free_ char *url = health_option_url(s->health, page);

        if (url != nullptr) {
            all.items[all.n++] = (struct health_target){.service = e->name,
                .url = text_keep(memory, url),
                .is_guess = s->health == nullptr,
                .is_local =
                    !health_option_is_url(s->health) && page_url_has_value(s->verify.argv[0]),
                .timeout_ms = s->verify.timeout_ms};
        }
    }
    return all;
}

static const struct service *list_masters(void *data, struct str_list *ret)
{
    const struct service_set *set = data;
    const struct service *found = nullptr;

    service_set_for_each_with_guests (e, set) {
        const struct service *s = e->runner->s;
        const size_t n_before = ret->n;

        if (s->proxy.pidfile != nullptr) {
            str_list_put(ret, s->proxy.pidfile);
        } else if (service_proxy_program(s) != nullptr) {
            unit_command_list(&s->reload.units, UNIT_GETS_JOB, ret);
        }
        found = ret->n > n_before ? s : found;
    }
    return found;
}

struct host_drain_env service_drains_env(struct service_set *set)
{
    return (struct host_drain_env){.command = set->runners.command,
        .client = source_client(set->source),
        .http = set->runners.http,
        .dir = set->runners.dir,
        .file = set->o->drain_file,
        .survey = survey_services,
        .list_targets = list_targets,
        .list_masters = list_masters,
        .services = set};
}
