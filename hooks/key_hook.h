/* Runs the reload of a service with `keys`, and tells it which keys have changed:
 *
 *     KEY_HOOK_WORD VALUES MEMORY COMMAND…
 *
 * VALUES is the service's list of keys (key_list.h). MEMORY is a directory that belongs to the
 * helper. The helper ends as the command does. */
#ifndef DECREE_HOOKS_KEY_HOOK_H
#define DECREE_HOOKS_KEY_HOOK_H

#include "macros.h"

#define KEY_HOOK_WORD "key-hook"
#define KEY_HOOK_VALUES_VARIABLE "DECREE_VALUES"
#define KEY_HOOK_CHANGED_VARIABLE "DECREE_CHANGED"

enum { KEY_HOOK_WORDS_MIN = 4 };

/* words: from KEY_HOOK_WORD on. */
_noreturn_ void key_hook_main(char **words);

#endif
