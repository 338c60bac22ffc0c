/* Translates a schedule of crontab(5) into a calendar of systemd with the same times. Pure. */
#ifndef DECREE_HOOKS_CRON_H
#define DECREE_HOOKS_CRON_H

#include "buf.h"
#include "err.h"

/* Whether the text is meant as a schedule of cron. No calendar of systemd looks like that. */
bool cron_is_schedule(struct bytes text);
/* Takes five fields or a word with @, and an optional time zone, which is appended as it is.
 * Returns -EINVAL with a message, which does not quote the text. */
int cron_translate(struct bytes text, struct strbuf *ret, struct err *reterr);

#endif
