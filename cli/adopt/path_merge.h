/* Edits a draft at a single path, until some hosts get their present files. */
#ifndef DECREE_CLI_PATH_MERGE_H
#define DECREE_CLI_PATH_MERGE_H

#include "section_text.h"

struct host_path {
    const char *host;
    struct server_file file;
    bool is_shipped; /* a package has these contents, so the site needs them only as an exception */
};

struct path_merge {
    struct draft *d;
    const char *dest;
    struct host_path *hosts;
    size_t n;
    bool may_share;              /* no other host depends on the shared file */
    const json_t *hosts_of_site; /* {HOST: any} for all hosts with possible copies */
};

void path_merge_run(const struct path_merge *m);
/* Whether the site has a shared or an own copy of this source. */
bool path_merge_has_copy(const struct draft *d, const json_t *hosts_of_site, const char *source);

#endif
