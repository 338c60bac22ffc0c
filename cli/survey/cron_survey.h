/* The facts that only its server knows about a crontab. */
#ifndef DECREE_CLI_CRON_SURVEY_H
#define DECREE_CLI_CRON_SURVEY_H

#include "fleet_json.h"
#include "originals.h"

struct surveyed_line {
    const char *obstacle;  /* why a job would not do the same on this host; or NULL */
    const char *directory; /* where the command starts, or NULL for the user's home */
};

/* All lies in the arena of the originals. */
struct cron_survey {
    const char *host, *zone;
    struct texts variables; /* NAME=VALUE, which cron adds to a crontab; later entries win */
    struct texts warnings;
    struct surveyed_line *lines; /* also for comments */
    size_t n_lines;
};

/* Fills all but `host`. The top of the originals is the crontab. Runs none of its commands.
 * Blocks. Returns 0, or -EINVAL with a text. */
int cron_survey_take(struct cron_survey *s, struct originals *o, struct err *reterr);

#endif
