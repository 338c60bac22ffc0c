/* All files of a host, as a site renders them without a cluster. */
#ifndef DECREE_CLI_HOST_FILES_H
#define DECREE_CLI_HOST_FILES_H

#include "offline_site.h"

/* All owned, but for the site. */
struct host_files {
    const struct offline *site;
    struct services_config config;
    struct rendered *services; /* by the positions in `config` */
    struct tree dests;         /* for host_files_find */
    /* The services that do not render, or leave files out. `revision` is the position in `errors`.
     * is_skipped: the error may come from something that only a cluster knows. */
    struct tree failed;
    struct diagnostics errors;
};

/* Both members are NULL if the host does not manage the dest. */
struct host_file {
    const struct service *s;
    const struct rendered_file *f;
};

void host_files_init(struct host_files *h, struct offline *site, const struct host_facts *host);
void host_files_deinit(struct host_files *h);
struct host_file host_files_find(const struct host_files *h, struct bytes dest);
void host_files_fill_mask(const struct host_files *h, struct mask *mask);

/* Appends the hunks of `diff -u`, or a line with # if it cannot show them. It masks no secret, but
 * shows no private key from a file. */
void host_file_hunks(struct host_file before, struct host_file after, struct strbuf *out);
/* The same, with a line for a changed type or mode. */
void host_file_diff(struct host_file before, struct host_file after, struct strbuf *out);

#endif
