/* The cycle knows no command lines, only whether a command exists and how long it may take. */
#include "service_facts.h"

#include "check_run.h"
#include "unit_command.h"
#include "unit_job.h"

/* A generous guess, for systemd's start limit alone: a wrong guess only delays the fifth reload
 * within ten seconds. A job resets the limit of its unit. */
static bool may_use_start(const struct command *c)
{
    static const char word[] = "restart", either[] = "reload-or-";

    if (c->argv == NULL || unit_job_is_named(c->argv[0])) {
        return false;
    }
    for (size_t i = 0; c->argv[i] != NULL; i++) {
        for (const char *at = c->argv[i]; (at = strstr(at, word)) != NULL; at += strlen(word)) {
            size_t before = (size_t)(at - c->argv[i]);

            if (before < strlen(either) ||
                memcmp(at - strlen(either), either, strlen(either)) != 0) {
                return true;
            }
        }
    }
    return false;
}

static bool may_use_starts(const struct service *s)
{
    bool ret = may_use_start(&s->reload);

    for (size_t i = 0; i < s->n_files && !ret; i++) {
        ret = may_use_start(&s->files[i].reload);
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

const char *service_proxy_program(const struct service *s)
{
    const struct command *commands[] = {&s->reload, &s->check, &s->files[0].check};
    const char *program = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(commands) && program == NULL; i++) {
        program = reload_guard_program_of(commands[i]->argv);
    }
    return program;
}

struct str_list service_units(const struct service *s)
{
    struct str_list units = {0};

    unit_command_list_services(s->reload.argv, &units);
    unit_command_list_services(s->verify.argv, &units);
    unit_command_list_services(s->restart.argv, &units);
    for (size_t i = 0; i < s->n_files; i++) {
        unit_command_list_services(s->files[i].reload.argv, &units);
    }
    return units;
}

struct sign_facts service_signs(const struct service *s)
{
    return (struct sign_facts){.has_verify = s->verify.argv != NULL && !s->is_off,
        .has_instance = s->announce.texts[ANNOUNCE_SERVICE] != NULL && !s->is_off,
        .timeout_ms = s->verify.timeout_ms,
        .interval_ms = s->delays.verify_interval_ms};
}

struct cycle_facts service_facts(
    const struct service *s, const struct service *newest, const struct service *former)
{
    const struct sign_facts signs = service_signs(s);

    return (struct cycle_facts){.service = s->name,
        .has_check = service_has_check(s),
        .has_reload = service_is_told(s),
        .has_verify = signs.has_verify,
        .has_instance = signs.has_instance,
        .is_retired = s->is_off,
        .has_live_keys = s->live.n > 0,
        .drains = s->announce.drain_ms != 0 && service_is_told(s) && !s->is_off,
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
