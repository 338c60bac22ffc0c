/* Finds the mistakes in a site without a cluster. The command renders each service with the agent's
 * own code (offline_site.h), and then looks for likely mistakes that still render (site_lint.h).
 * This header keeps the agent's types away from the commands, since both have a struct command. */
#ifndef DECREE_CLI_SITE_CHECK_H
#define DECREE_CLI_SITE_CHECK_H

#include <jansson.h>

#include "host_facts.h"
#include "site_message.h"

struct site;

struct site_input {
    const char *directory;
    const char *secrets; /* the path of --secrets, or NULL */
    const json_t *hosts; /* the output of `decree hosts -o json`, or NULL */
    const char *cluster; /* of --to, or NULL */
};

/* All owned. */
struct findings {
    struct diagnostics mistakes, warnings, notes; /* while the check runs; with repetitions */
    struct site_messages messages; /* the result, which findings_locate makes from these lists */
    json_t *unknown;               /* {what only a cluster knows: [SERVICE, …]} */
    json_t *contents;              /* {DEST: text}, of a render without a directory; else NULL */
    size_t n_files;
    bool is_incomplete; /* a mistake has ended the check before the services */
};

void findings_deinit(struct findings *f);

/* Without input->cluster, it checks each cluster of the site. */
struct findings site_check(const struct site_input *input);
/* At most a single member is set. */
struct render_target {
    const char *out;  /* a new or empty directory */
    const char *dest; /* the only wanted file */
};

/* A host without a name stands for any host, and a host
 * whose groups are NULL is in the site's only group. */
struct findings site_render(
    const struct site_input *input, const struct host_facts *host, struct render_target to);

/* Renders each host of input->hosts, or else each group, from both directories. `input` names the
 * newer directory. Appends {"dest", "service", "action", "hosts", "groups", "diff"} to the array
 * for each distinct difference. Secrets are masked. The second array gets the rows of
 * service_diff.h. */
struct findings site_diff_rendered(
    const char *older, const struct site_input *input, json_t *ret_diffs, json_t *ret_services);
/* Makes the messages, with their source lines. */
void findings_locate(struct findings *f, const struct site *s, const char *directory);

/* Writes a new file or link below an open directory, and follows no link. Returns 0 or -errno. */
int site_write_file(int directory, const char *path, struct bytes contents, mode_t mode);

#endif
