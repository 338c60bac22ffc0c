#include "live_checks.h"

static void on_command(struct service_command *command);

static void run_next(struct live_checks *c)
{
    c->is_done = c->failure != nullptr || c->at == c->list.n_checks;
    if (c->is_done) {
        return;
    }
    const struct other_check *x = &c->list.checks[c->at];

    c->command.stamp = x->stamp;
    service_command_start(&c->command, x->s, x->command, x->dest, x->dest, nullptr, on_command);
}

static void on_command(struct service_command *command)
{
    struct live_checks *c = container_of(command, struct live_checks, command);

    if (!command->ok) {
        const struct reason reason = service_command_reason(command);
        _cleanup_free_ char *why = reason_sentence(&reason, nullptr);

        c->failure = xasprintf("the check of %s fails with the present files, so its program may "
                               "not start after a boot: %s",
            c->list.checks[c->at].s->name, why);
    }
    c->at++;
    run_next(c);
}

void live_checks_start(struct live_checks *c, const struct service_set *set)
{
    if (c->is_running) {
        return;
    }
    *c = (struct live_checks){
        .list.wants_all = true, .command = set->runners.command, .is_running = true};
    c->command.program = nullptr;
    service_set_for_each (e, set) {
        const struct service *s = runner_installed(e->runner);

        if (s != nullptr && !e->is_leaving) {
            other_checks_list_add(
                &c->list, s, runner_is_installed_off(e->runner), set->runners.dir);
        }
    }
    run_next(c);
}

void live_checks_reset(struct live_checks *c)
{
    if (!c->is_running) {
        return;
    }
    service_command_abandon(&c->command);
    service_command_deinit(&c->command);
    other_checks_list_deinit(&c->list);
    free(c->failure);
    *c = (struct live_checks){};
}
