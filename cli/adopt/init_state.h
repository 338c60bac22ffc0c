/* A run of `decree adopt`: the surveys of its servers, and the edits that it makes to the site.
 * Errors are -EINVAL, with a text in `error`. */
#ifndef DECREE_CLI_INIT_STATE_H
#define DECREE_CLI_INIT_STATE_H

#include "commands.h"
#include "cron_move.h"
#include "site.h"

#define INIT_USUAL_GROUP "web"

struct init_request {
    const char *directory, *from, *group;
    const char *conf_line; /* for a new site.conf */
    bool wants_jobs;
};

/* All owned. */
struct server {
    char *from; /* HOST:PATH, or a path of this machine */
    struct server_survey survey;
    struct adoption adoption; /* without --jobs, the first server has the service of all */
    struct cron_move move;    /* with --jobs */
    char *why_skipped;        /* or NULL */
};

/* All owned, but for the request. The two paths are absolute, and have no links. */
struct init {
    struct init_request request;
    char *site, *secrets;
    struct site whole; /* the existing site, and later also the new services */
    bool is_new_site;
    struct server *servers;
    size_t n_servers;
    struct tree old_files, old_secrets; /* by their paths; only these may be replaced */
    struct tree files, new_secrets;     /* to be written; is_deleted: to be removed */
    struct strbuf conf_lines;           /* for the end of site.conf */
    struct err error;
};

/* ---- init_edits.c ---- */

void init_deinit(struct init *x);
/* Finds the directories, and reads the site. */
int init_begin(struct init *x);
/* Surveys the server. Its survey has the request. */
int init_survey(const struct cli *cli, struct init *x, struct server *server);
/* Refuses a new service whose files or source are on the disk already. */
int init_check_is_new(struct init *x, const struct adoption *a);
/* Adds the edits to the run, and parses the site with them. */
int init_add(struct init *x, const struct adoption *a);

/* ---- init_write.c ---- */

/* Writes all or nothing. */
int init_write(struct init *x);

/* ---- init_report.c: each adds its part to the text and to the JSON ---- */

void init_report_other_owners(struct adoption *a, json_t *json, struct strbuf *text);
void init_report_own_names(struct server_survey *s, json_t *json, struct strbuf *text);
void init_report_service(const struct server *s, json_t *json, struct strbuf *text);
void init_report_jobs(const struct server *s, json_t *json, struct strbuf *text);
void init_report_job_rules(struct strbuf *text);
void init_report_privacy(const struct init *x, json_t *json, struct strbuf *text);
/* Appends the next command to an introducing sentence. */
void init_report_plan(const struct cli *cli, const struct init *x, struct strbuf *text);

#endif
