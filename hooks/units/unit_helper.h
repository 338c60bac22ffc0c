/* The commands which the agent implies for units. A helper process runs each of them:
 *
 *     VERB STATEDIR SERVICE MODE WORD…
 *
 * A word is the path of an owned file, or the name of a unit which the service's commands restart.
 * With the mode UNITS_LIVE, no stopped unit restarts. Only the check may print a secret. */
#ifndef DECREE_HOOKS_UNIT_HELPER_H
#define DECREE_HOOKS_UNIT_HELPER_H

#include <stdbool.h>

#include "macros.h"

#define UNITS_CHECK "units:check"
#define UNITS_APPLY "units:apply"     /* does the saved tasks */
#define UNITS_RESTART "units:restart" /* the same, with a restart of all owned daemons */
#define UNITS_JUDGE "units:judge"     /* ends the tasks; prints a line for each unproven unit */
#define UNITS_VERIFY "units:verify"   /* fails while an owned unit has failed */

#define UNITS_LIVE "live"
#define UNITS_ALL "all"

enum { UNIT_HELPER_WORDS_MIN = 4 };

bool unit_helper_is_named(const char *word);
/* It needs no way out of the agent's sandbox. */
bool unit_helper_only_asks(const char *word);
_noreturn_ void unit_helper_main(char *const *words);

#endif
