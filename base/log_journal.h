/* For log.c: lines as entries of systemd's journal, with priority and fields. */
#ifndef DECREE_BASE_LOG_JOURNAL_H
#define DECREE_BASE_LOG_JOURNAL_H

#include "log.h"

/* Returns whether standard error leads to the journal. */
bool log_journal_open(void);
int log_journal_priority(enum log_level level);
/* "service=web" at the end of the line also becomes the field DECREE_SERVICE. The line has no
 * control bytes, and was made from fmt. Never waits: returns false if the journal has no room. */
bool log_journal_send(enum log_level level, const char *fmt, const char *line);

#endif
