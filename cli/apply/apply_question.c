/* Asks the person at the terminal. The answer may take hours, so the command first ends the plan,
 * revokes the permissions granted for the plan, and releases the lock. After a yes, it takes the
 * lock and grants the permissions again. If a version or a put has come meanwhile, the change may
 * differ, so the command begins again, and then asks again. */
#include <errno.h>
#include <poll.h>

#include "apply_state.h"
#include "fleet_pages.h"
#include "newcomers.h"

enum { PROMPT_LOOK_MS = 100 };

static int step_aside(struct apply *a)
{
    int r;

    open_plan_end(&a->plan);
    r = apply_take_loan_back(a);
    if (r != 0) {
        return r;
    }
    plan_queue_leave(&a->plan.queue);
    rpc_drop_ahead(a->cli->rpc);
    return 0;
}

static bool hears_yes(const struct apply *a, const char *question)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    (void)fprintf(stderr, "%s%s%s? [y/N] ", question, a->store.cluster[0] != '\0' ? " in " : "",
        a->store.cluster);
    while (poll(&input, 1, PROMPT_LOOK_MS) == 0 && rpc_pause(a->cli->rpc, 0) == 0) {}
    return input.revents != 0 && cmd_read_yes();
}

/* Returns CMD_SAID_NO if a host was absent in the plan, and runs now. */
static int check_hosts(struct apply *a)
{
    _cleanup_fleet_ struct fleet now = {0};
    const int r = fleet_read_brief(a->cli->rpc, &now, &a->error);

    for (size_t i = 0; i < now.n && r == 0; i++) {
        if (newcomer_has_returned(&a->roll, now.hosts[i])) {
            return CMD_SAID_NO;
        }
    }
    return r;
}

int apply_step_in_again(struct apply *a)
{
    int r = plan_queue_take_lock(&a->plan.queue, a->cli->rpc, true, &a->error);

    if (r != 0) {
        return r;
    }
    r = apply_check_unchanged(a);
    if (r == 0 && newcomers_would_be_missed(&a->roll)) {
        r = check_hosts(a);
    }
    if (r == CMD_SAID_NO) {
        a->verdict = APPLY_IS_OVERTAKEN;
        return APPLY_BEGINS_AGAIN;
    }
    if (r != 0) {
        return r;
    }
    return apply_lend_again(a);
}

int apply_confirm(struct apply *a, const char *question)
{
    int r;

    if (!apply_can_ask(a)) {
        return err_set(&a->error, -EINVAL,
            "nobody can be asked, so nothing is written: add --yes or --dry-run");
    }
    r = step_aside(a);
    if (r != 0) {
        return r;
    }
    a->earlier->has_asked = true;
    if (!hears_yes(a, question)) {
        return err_set(&a->error, CMD_SAID_NO, "nothing is written");
    }
    return apply_step_in_again(a);
}
