/* The commands which the agent implies for units. A helper process runs each of them:
 *
 *     VERB STATEDIR SERVICE MODE WORD…
 *
 * A word is the path of an owned file, or UNIT=VERB (enum unit_verb) for a unit that the commands
 * of the change name. Only the check may print a secret. */
#ifndef DECREE_HOOKS_UNIT_HELPER_H
#define DECREE_HOOKS_UNIT_HELPER_H

#include "macros.h"

#define UNITS_CHECK "units:check"
#define UNITS_STOP "units:stop" /* after unit_change_prepare */
#define UNITS_NOTE                                                                                 \
    "units:note" /* before the commands: which of their units run, with which dependents */
#define UNITS_APPLY "units:apply"     /* does the saved tasks */
#define UNITS_RESTART "units:restart" /* the same, with a restart of all owned daemons */
#define UNITS_JUDGE                                                                                \
    "units:judge" /* starts interrupted units, ends the tasks, and prints remarks                  \
                   */
#define UNITS_RUNNING "units:running" /* fails if a changed daemon has ended; judges jobs */
#define UNITS_VERIFY "units:verify"   /* fails for such a daemon, or for a failed owned unit */

#define UNITS_LIVE "live" /* no stopped unit restarts */
#define UNITS_BACK "back" /* a rollback also starts the changed daemons that have ended */
#define UNITS_ALL "all"

/* Further words while a version is installed, for struct job_change. */
#define UNITS_BEGAN "+began="
#define UNITS_OTHER_FILES "+other-files"
#define UNITS_EXCUSE_DEPENDENTS "+excuse-dependents" /* implied by UNITS_BACK */

/* For the dependents: "SINCE,UNTIL" of struct unit_grace, and each unit that has exited since. */
#define UNITS_GRACE "+grace="
#define UNITS_EXITED "+exited="

enum { UNIT_HELPER_WORDS_MIN = 4 };

bool unit_helper_is_named(const char *word);
/* It needs no way out of the agent's sandbox. */
bool unit_helper_stays_inside(const char *word);
_noreturn_ void unit_helper_main(char *const *words);

#endif
