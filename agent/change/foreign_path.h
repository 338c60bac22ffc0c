/* Finds out whether a failed check blames the file of another service. */
#ifndef DECREE_AGENT_FOREIGN_PATH_H
#define DECREE_AGENT_FOREIGN_PATH_H

#include "wanted_paths.h"

/* Appends a clause with the path and its service, or nothing. */
void foreign_path_explain(
    const struct wanted_paths *paths, const char *service, struct bytes output, struct strbuf *out);

#endif
