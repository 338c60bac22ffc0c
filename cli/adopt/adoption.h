/* The service that reproduces a set of originals, as files for a site. Nothing here writes. */
#ifndef DECREE_CLI_ADOPTION_H
#define DECREE_CLI_ADOPTION_H

#include "server_survey.h"

/* All owned. Begin with {0}. */
struct adoption {
    char *service;
    char *conf_path, *source_path; /* in the site: the service's file, and its tree or its copy */
    char *mark;                    /* the prefix of its secrets */
    struct tree files;             /* as in struct site; not sorted */
    struct tree secrets;           /* by their paths in a directory for --secrets */
    size_t n_files;                /* on a host */
    struct tree of_others;         /* adopted paths that another program writes, with the reason */
    bool has_units;                /* then it has no commands */
};

/* Needs a->service. May leave further files out. Returns 0, or -EINVAL with a text. */
int adoption_make(
    struct adoption *a, struct server_survey *s, const char *group, struct err *reterr);
/* The part of adoption_make for a caller that writes the service file itself: appends the sections.
 */
int adoption_add_files(struct adoption *a, struct originals *o, const char *group,
    struct strbuf *out, struct err *reterr);
void adoption_deinit(struct adoption *a);

#endif
