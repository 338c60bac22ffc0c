/* The service that takes the lines of a crontab over. Nothing here writes. */
#ifndef DECREE_CLI_CRON_MOVE_H
#define DECREE_CLI_CRON_MOVE_H

#include "adoption.h"

/* A line has either a job or a reason. */
struct moved_line {
    size_t number;
    const char *job, *why_stays;
};

/* All lies in the arena of the originals. */
struct cron_move {
    struct moved_line *lines; /* without comments and variables */
    size_t n, n_jobs;
    struct texts warnings;
};

/* As adoption_make. The survey's file gets the contents of the copy. If no line can move,
 * it adds no file. */
int cron_move_make(struct adoption *a, struct server_survey *s, const char *group,
    struct cron_move *ret, struct err *reterr);

#endif
