/* A helper process around a reload command. It proves that nginx or HAProxy has loaded its files,
 * and leaves stopped units alone if asked. Otherwise it has the output and the end of the command.
 */
#ifndef DECREE_HOOKS_RELOAD_GUARD_H
#define DECREE_HOOKS_RELOAD_GUARD_H

#include "buf.h"
#include "unit_command.h"

#define RELOAD_GUARD_WORD "guard-reload"

enum { RELOAD_GUARD_FILES_MAX = 64 }; /* each takes two words of a command line */

struct reload_guard {
    const char *pidfile;      /* of the master; NULL: it is the main process of a reloaded unit */
    bool spares_stopped;      /* a command that would only start stopped daemons does not run */
    bool is_rollback;         /* the start limit of its units is reset */
    struct str_list ran;      /* in a rollback: units that ran before the change, and must run */
    struct str_list replaced; /* files that the master must not have mounted singly */
};

enum reload_verdict {
    RELOAD_UNPROVEN,
    RELOAD_PROVEN,
    RELOAD_STARTED,    /* there is a new master */
    RELOAD_UNFINISHED, /* the master is still loading */
    RELOAD_SPARED,
    RELOAD_REJECTED,
    RELOAD_VERDICTS
};

/* The words between the agent's program and the command; none if there is nothing to guard. */
struct str_list reload_guard_words(
    const struct reload_guard *g, const struct unit_command *command);
/* Cuts the verdict off the helper's output. *ret_cause explains a rejection, and has no secret. */
enum reload_verdict reload_guard_take_verdict(struct bytes *output, struct bytes *ret_cause);
/* "nginx" or "haproxy" if the command names this program, else NULL. command may be NULL. */
const char *reload_guard_program_of(char *const *command);
/* The helper; words follow RELOAD_GUARD_WORD. */
_noreturn_ void reload_guard_main(char *const *words);

#endif
