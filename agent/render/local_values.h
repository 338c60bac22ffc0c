/* confd's backends `env` and `file`: values from the environment or from a file instead of the
 * store.
 *
 * env: APP_NAME is the key /app/name. file: YAML or JSON; maps and lists become directories, so
 * that "app: {ports: [80]}" is the key /app/ports/0. */
#ifndef DECREE_AGENT_LOCAL_VALUES_H
#define DECREE_AGENT_LOCAL_VALUES_H

#include "err.h"
#include "mirror.h"

enum { LOCAL_VALUES_FILE_MAX = 64 * 1024 * 1024 };

/* Loads all groups of m at this revision. path: of the file; "": the environment. -errno with a
 * text when the file cannot be read; m is as before then. */
int local_values_load(const char *path, struct mirror *m, int64_t revision, struct err *reterr);

#endif
