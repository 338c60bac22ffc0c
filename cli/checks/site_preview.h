/* Shows how the files of a host would change, without a call to that host. The command renders the
 * live site and the new site itself, with the values that it has read from the store.
 *
 * The result lacks what only the host knows, such as the catalog or an edit by hand. It never has a
 * secret: "(secret)" stands in for each, and "(new secret)" for one that changes. */
#ifndef DECREE_CLI_SITE_PREVIEW_H
#define DECREE_CLI_SITE_PREVIEW_H

#include "host_facts.h"
#include "site.h"

/* All borrowed. The trees are sorted. */
struct preview_input {
    const struct site *before, *after;
    struct bytes marks;        /* of the secrets */
    const struct tree *roster; /* site_derived.h */
    const struct tree *stored; /* the present values */
    const struct tree *writes; /* the values that the new version would write */
};

/* The sites of the input must outlive the preview. */
struct site_preview *site_preview_new(const struct preview_input *input);
void site_preview_free(struct site_preview *p);

struct host_preview *host_preview_new(struct site_preview *p, struct host_facts host);
void host_preview_free(struct host_preview *h);

struct file_preview {
    const char *action;       /* "add", "change" or "remove" */
    struct strbuf remark;     /* what follows the path, such as " -> ../blog"; owned */
    struct strbuf hunks;      /* as from `diff -u`; owned. Empty if the command cannot tell */
    bool has_uncounted_lines; /* it is removed, or is a link */
    bool has_stand_ins;       /* the hunks may have made-up values, as for the facts of the host */
};

struct file_preview host_preview_file(const struct host_preview *h, const char *dest);
void file_preview_deinit(struct file_preview *f);

#endif
