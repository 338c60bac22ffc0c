/* Remembers which keys the hook of a service has got, and tells the next run which keys have
 * changed. Both lists have the form of key_list.h. */
#ifndef DECREE_HOOKS_KEY_MEMORY_H
#define DECREE_HOOKS_KEY_MEMORY_H

#include "buf.h"

/* Files in the directory, for the hook. */
#define KEY_MEMORY_VALUES "values.json"
#define KEY_MEMORY_CHANGED "changed.json"

/* PROGRAM KEY_MEMORY_WAIT_WORD DIRECTORY SECONDS ends when no hook uses the directory, or after
 * this time. */
#define KEY_MEMORY_WAIT_WORD "await-hook"

struct key_memory {
    int lock_fd; /* an empty file. It must be the hook's input */

    /* Private. */
    int dir_fd;
    struct strbuf new_reader; /* empty if the last success had the same reader */
};

struct key_run {
    const char *directory; /* of the memory; made if it is missing */
    const char *values;    /* the path of the list with all keys */
    char *const *command;
};

/* Writes both files for a run. Returns 0 with a memory, the caller's; -EWOULDBLOCK while the hook
 * of an earlier agent runs; or another -errno. */
int key_memory_begin(struct key_run run, struct key_memory **ret);
/* The hook has ended. Frees m, which may be NULL, and returns NULL. */
struct key_memory *key_memory_end(struct key_memory *m, bool has_succeeded);
/* The same for a hook that goes on. It keeps the lock. */
struct key_memory *key_memory_leave(struct key_memory *m);
_noreturn_ void key_memory_wait_main(const char *directory, const char *seconds);

#endif
