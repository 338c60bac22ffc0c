/* The cycle knows no command lines, only whether a command exists and how long it may take. */
#include "service_facts.h"

bool service_has_check(const struct service *s)
{
    bool ret = s->check.argv != NULL;

    for (size_t i = 0; i < s->n_files; i++) {
        ret = ret || s->files[i].check.argv != NULL;
    }
    return ret;
}

static bool may_use_starts(const struct service *s)
{
    bool ret = s->reload.units.may_use_start;

    for (size_t i = 0; i < s->n_files && !ret; i++) {
        ret = s->files[i].reload.units.may_use_start;
    }
    return ret;
}

bool service_verifies_stamp(const struct service *s)
{
    for (char **word = s->verify.argv; s->has_stamp && word != NULL && *word != NULL; word++) {
        if (strstr(*word, SERVICE_STAMP) != NULL || strstr(*word, "DECREE_STAMP") != NULL) {
            return true;
        }
    }
    return false;
}

struct str_list service_units(const struct service *s, unsigned verbs)
{
    struct str_list units = {0};

    unit_command_list(&s->reload.units, verbs, &units);
    unit_command_list(&s->verify.units, verbs, &units);
    unit_command_list(&s->restart.units, verbs, &units);
    for (size_t i = 0; i < s->n_files; i++) {
        unit_command_list(&s->files[i].reload.units, verbs, &units);
    }
    return units;
}

struct sign_facts service_signs(const struct service *s, bool is_off)
{
    return (struct sign_facts){.has_verify = s->verify.argv != NULL && !is_off,
        .has_instance = s->announce.texts[ANNOUNCE_SERVICE] != NULL && !is_off,
        .timeout_ms = s->verify.timeout_ms,
        .interval_ms = s->delays.verify_interval_ms};
}

struct cycle_facts service_facts(const struct service *s, bool is_off, const struct service *newest,
    const struct service *former)
{
    const struct sign_facts signs = service_signs(s, is_off);

    return (struct cycle_facts){.service = s->name,
        .has_check = service_has_check(s),
        .has_reload = service_is_told(s),
        .has_verify = signs.has_verify,
        .has_pages = signs.has_verify && s->verify.has_urls,
        .has_instance = signs.has_instance,
        .is_retired = is_off,
        .has_live_keys = s->live.n > 0,
        .drains = s->announce.drain_ms != 0 && service_is_told(s) && !is_off,
        .hides_causes = s->reports_output,
        .verify_timeout_ms = s->verify.timeout_ms,
        .settle_ms = s->delays.settle_ms,
        .second_verify_ms = s->delays.second_verify_ms,
        .has_former = former != NULL,
        .former_verify_timeout_ms =
            former != NULL && former->verify.argv != NULL ? former->verify.timeout_ms : 0,
        .is_redefined = newest != s,
        .restarts = may_use_starts(newest),
        .quiet_min_ms = newest->delays.quiet_min_ms,
        .quiet_max_ms = newest->delays.quiet_max_ms};
}
