/* Tests the changed jobs of a compared change against this host. Both functions block, and return
 * -EINVAL with a text. */
#ifndef DECREE_AGENT_JOB_CHECK_H
#define DECREE_AGENT_JOB_CHECK_H

#include "change.h"

/* Fails if a new job would replace or hide another unit. */
int job_check_names(const struct change *c, struct err *reterr);
/* Also tests calendars, users and programs. Appends the next due times to the note. */
int job_check_plan(const struct change *c, struct strbuf *ret_note, struct err *reterr);

#endif
