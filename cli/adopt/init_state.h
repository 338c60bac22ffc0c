/* A run of `decree init --from`. init_from.c fills it, and init_report.c prints it. */
#ifndef DECREE_CLI_INIT_STATE_H
#define DECREE_CLI_INIT_STATE_H

#include "cron_move.h"
#include "init_from.h"
#include "site.h"

/* All owned, but for the request. The two paths are absolute, and have no links. */
struct init {
    struct init_request request;
    char *site, *secrets;
    struct site whole; /* the existing site, and later also the new service */
    bool is_new_site;
    struct server_survey survey;
    struct adoption adoption;
    struct cron_move move;    /* with --jobs */
    struct strbuf conf_lines; /* for the end of site.conf */
    struct tree written;      /* each path, with the directory that it was written into */
    struct err error;
};

/* Returns the exit code. */
int init_report(struct cli *cli, struct init *x);
/* Explains a failure of --jobs on standard error. */
void init_report_staying_lines(const struct cron_move *move);

#endif
