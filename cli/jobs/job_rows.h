/* Reads jobs from the store, as the rows of `decree jobs -o json`. Outcomes as rpc_call. */
#ifndef DECREE_CLI_JOB_ROWS_H
#define DECREE_CLI_JOB_ROWS_H

#include "commands.h"
#include "job_host.h"

struct job_rows {
    json_t *all; /* owned */
    bool are_well;
};

/* Whether the job has hosts = all, so that the row is about a single host. */
bool job_row_is_of_host(const json_t *row);
void job_rows_deinit(struct job_rows *rows);
/* The newest run of each job that the user may read. */
int job_rows_read(const struct cli *cli, struct job_rows *ret, struct err *reterr);
/* The same for the failed, lost, missed and overlong jobs. None after an error. */
struct job_rows job_rows_troubled(const struct cli *cli);
/* The runs of the job with exactly this name, the newest first. */
int job_rows_read_runs(
    const struct cli *cli, const char *name, struct job_rows *ret, struct err *reterr);
/* Appends such rows for the record of a host. */
void job_rows_add_host(
    json_t *rows, const char *name, const struct job_host *record, const char *host);

#endif
