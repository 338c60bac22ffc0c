/* How `decree jobs --run` tells the unit of a job to run the command although it is not due. */
#ifndef DECREE_CLI_JOB_REQUEST_H
#define DECREE_CLI_JOB_REQUEST_H

#include <stdint.h>

/* Returns a descriptor, and the request lasts until it is closed. Or returns -errno: -EAGAIN if the
 * unit has a request already. */
int job_request_open(const char *state_dir, const char *unit, int64_t number);
/* The number of the open request, or 0. */
int64_t job_request_read(const char *state_dir, const char *unit);

#endif
