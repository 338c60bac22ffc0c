/* Hides the secrets of this host in the reported output of a job (job_mask.h). */
#ifndef DECREE_CLI_ONCE_MASK_H
#define DECREE_CLI_ONCE_MASK_H

#include "buf.h"

/* Appends the mask as it is now. Call it before the run, whose secrets may be replaced meanwhile.
 */
void once_mask_read(const char *state_dir, struct strbuf *ret);
/* earlier: from once_mask_read. Without any mask, a sentence replaces the output. */
void once_mask_apply(const char *state_dir, struct bytes earlier, struct strbuf *output);

#endif
