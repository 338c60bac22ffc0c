/* A service for the present files of some servers, as edits of a site. Nothing here
 * writes. */
#ifndef DECREE_CLI_ADOPTION_H
#define DECREE_CLI_ADOPTION_H

#include "server_survey.h"
#include "site.h"

struct adopted_host {
    struct server_survey *survey;
    bool runs_live_version; /* else its files are compared with the directory alone */
};

/* All borrowed. */
struct adoption_input {
    const char *group;
    const struct adopted_host *hosts; /* at least one; their surveys have the same top */
    size_t n_hosts;
    bool copies_all; /* also the files of packages, as for a crontab */
    bool may_share;  /* no other host depends on the shared files */

    /* Only for an existing service. */
    const char *root;                   /* as in struct draft */
    const struct tree *files, *secrets; /* of the directories, by their paths */
    const struct site *live;            /* the live version */
};

enum adopted_as {
    ADOPTED_SHARED,
    ADOPTED_DIFFERS, /* from the shared file */
    ADOPTED_OWN,     /* there is no shared file */
    ADOPTED_SECRET,  /* beside one of the kinds above */
    ADOPTED_REMOVED,
    ADOPTED_SHIPPED,
    ADOPTED_UNAPPLIED, /* not fetched, since the directory has an edit */
    ADOPTED_KINDS
};

/* All owned. Begin with {0}. */
struct adoption {
    char *service;
    char *conf_path, *source_path; /* in the site: the service's file, and its tree or its copy */
    char *mark;                    /* the prefix of its secrets */
    struct tree files;             /* as in struct site; not sorted. is_deleted: the file goes */
    struct tree secrets;           /* by their paths in a directory for --secrets */
    size_t n_files;                /* the adopted paths */
    json_t *paths[ADOPTED_KINDS];  /* {PATH: {HOST: the difference, or ""}} */
    struct tree of_others;         /* adopted paths that another program writes, with the reason */
    bool has_units;                /* then it has no commands */
};

/* Both need a->service, and may leave further files out. They return 0, or -EINVAL with a text.
 * program: NULL for an existing service. */
int adoption_make(struct adoption *a, const struct adoption_input *in,
    const struct adopted_program *program, struct err *reterr);
/* For a caller that writes the new service file itself: appends the sections. */
int adoption_add_files(
    struct adoption *a, const struct adoption_input *in, struct strbuf *out, struct err *reterr);
void adoption_deinit(struct adoption *a);

#endif
