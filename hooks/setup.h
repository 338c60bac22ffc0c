/* Runs the `setup` of a service, unless its record (setup_record.h) has this text. Nothing cancels
 * it:
 *
 *     PROGRAM SETUP_WORD DIRECTORY SERVICE ID
 *
 * The script comes as the input, and ID is its digest. The helper ends as the script does, and
 * after a failure prints the end of its output. If the helper dies, the script still goes on. */
#ifndef DECREE_HOOKS_SETUP_H
#define DECREE_HOOKS_SETUP_H

#include <limits.h>
#include <sys/types.h>

#include "bytes.h"
#include "macros.h"

#define SETUP_WORD "setup-exec"
#define SETUP_LOG_SUFFIX ".log" /* DIRECTORY/SERVICE.log has the output of its last run */

enum { SETUP_WORDS = 4, SETUP_SCRIPT_MAX = 64 * 1024 };

/* The script that runs at present. */
struct setup_run {
    bool exists;
    /* The rest is empty for a moment at its start. */
    pid_t group; /* of its processes */
    int64_t since_ms;
    char service[NAME_MAX + 1];
};

struct setup_run setup_find_run(const char *directory);
/* words: from SETUP_WORD on. */
_noreturn_ void setup_main(char **words);

#endif
