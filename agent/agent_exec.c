/* Exec mode: starts the program when all services have their files, and ends the agent with it.
 * Changes reach the program as a part of each reload (service_command.c). */
#include "agent_impl.h"
#include "argv.h"
#include "service_command.h"

static bool any_service(struct agent *a, bool (*is)(const struct reconciler *r))
{
    list_for_each (it, &a->services) {
        if (is(list_entry(it, struct agent_service, link)->reconciler)) {
            return true;
        }
    }
    return false;
}

bool agent_is_writing(void *service)
{
    return any_service(((struct agent_service *)service)->agent, reconciler_is_writing);
}

static bool is_changing(void *agent)
{
    return any_service(agent, reconciler_can_go_back);
}

static void on_end(void *agent)
{
    struct agent *a = agent;

    if (a->exit_code == 0) {
        a->exit_code = program_exit_code(a->program);
    }
    if (a->state == AGENT_RUNNING) {
        agent_stop(a);
    }
    agent_stop_if_idle(a);
}

void agent_exec_init(struct agent *a)
{
    static const struct program_handler handler = {is_changing, on_end};

    if (a->o->program != NULL) {
        a->program = program_new(&a->loop, a->o->program, &handler, a);
    }
}

void agent_exec_adopt(const struct agent *a, struct service *s)
{
    if (a->program != NULL && s->reload.argv == NULL) {
        (void)argv_split(SERVICE_COMMAND_PROGRAM, &s->reload.argv, NULL);
    }
}

/* The files of an earlier run will do while a change is refused or waits. */
static bool lacks_files(const struct reconciler *r)
{
    struct service_status s = reconciler_status(r);

    if (reconciler_is_quiet(r) && s.condition == SERVICE_OK && s.rendered_revision != 0) {
        return false; /* busy keys may never let all services rest together */
    }
    if (!reconciler_is_at_rest(r) || s.condition == SERVICE_MISSING_KEY ||
        s.condition == SERVICE_RENDER_ERROR) {
        return true; /* also if its other files are written */
    }
    return !service_condition_is_right(s.condition) &&
        (s.reloaded_ms == 0 || s.file_changed_ms == 0);
}

void agent_exec_start_if_ready(struct agent *a)
{
    if (program_is_unstarted(a->program) && !any_service(a, lacks_files)) {
        program_start(a->program);
    }
}
