/* Releases up to 0.2.0 kept new and previous files beside the live file, under the hidden name
 * (place.h). This module ends a change that such an agent had begun. All calls block. */
#ifndef DECREE_AGENT_OLD_STAGES_H
#define DECREE_AGENT_OLD_STAGES_H

#include "service_record.h"

/* Rolls the moves of the record back, unless they are decided. It can be repeated. */
int old_stages_undo(const struct service_record *record, struct err *reterr);
/* Does the same, and clears the moves. Then moves all
 * other hidden files in the record's directories to replaced_fd. The caller saves the record. */
int old_stages_finish(struct service_record *record, int replaced_fd, struct err *reterr);

#endif
