/* A program may read the files of other services. For example, the service `tls` writes a
 * certificate that nginx names, and nginx can no longer start once that service is deleted. So
 * after the changed services, a plan runs all further checks of the host with the new files.
 *
 * A check counts only if it fails with the new files and passes with the present files. The same
 * comparison finds the new warnings of all checks (check_warnings.h). One command runs at a time.
 */
#ifndef DECREE_AGENT_OTHER_CHECKS_H
#define DECREE_AGENT_OTHER_CHECKS_H

#include "other_checks_list.h"
#include "plan_answer.h"

struct other_checks_env {
    struct service_command command; /* with its given members */
    struct wanted_paths *paths;     /* borrowed for the start; or nullptr */
    bool only_warns;                /* a failure is a warning, and does not refuse the plan */
    /* Called for each service with a failure or with new warnings. Its output is in SERVICE.plan.
     */
    void (*on_line)(void *data, const struct service *s, const struct plan_line *line);
    void (*done)(void *data); /* once, later; also after a cancel */
    void *data;
};

struct other_checks;

/* Takes the contents of the list, which needs at least one check. The result frees itself after
 * `done`. */
struct other_checks *other_checks_start(
    const struct other_checks_env *env, struct other_checks_list *list_consume);
/* Ends the running check. No further line follows. */
void other_checks_cancel(struct other_checks *o);

#endif
