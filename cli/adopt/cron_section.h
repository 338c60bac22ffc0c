/* A command of a crontab as a section [job]. Pure. */
#ifndef DECREE_CLI_CRON_SECTION_H
#define DECREE_CLI_CRON_SECTION_H

#include "cron_survey.h"
#include "crontab.h"

/* A word for the name of the job, such as "backup" for `nice bin/backup.sh`. The caller's. */
char *cron_section_topic(const struct crontab_line *line);
/* Appends the options of the section. The line has passed crontab_judge. Returns NULL, or the
 * reason why no section can hold the line. */
const char *cron_section_write(
    const struct crontab_line *line, const struct cron_survey *s, struct strbuf *out);

#endif
