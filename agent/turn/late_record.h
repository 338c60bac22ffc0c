/* A late host must remember across restarts which site it had, and whether it has failed the
 * missed version. STATEDIR/late keeps this record until the host has caught up.
 *
 * Example: a late host fails the version, and its agent restarts. The record keeps the agent
 * from trying the same version again. Initialize the struct with {0}. */
#ifndef DECREE_AGENT_LATE_RECORD_H
#define DECREE_AGENT_LATE_RECORD_H

#include "finding.h"
#include "host_site.h"
#include "state_dir.h"

struct late_record {
    struct host_site base; /* the last site that the host has had as a whole */
    /* The revision of the missed version. The remaining members refer to this version. */
    int64_t revision;
    struct finding failure;  /* not set unless the host has failed the version */
    char *service;           /* owned; the failed service, or "" or NULL for the whole host */
    int64_t failed_revision; /* the store's revision at the time of the failure */
};

void late_record_encode(const struct late_record *r, struct strbuf *out);
/* Returns false for corrupt bytes, and leaves *ret empty. */
bool late_record_decode(struct bytes saved, struct late_record *ret);
/* Returns false if the file is missing or corrupt. It removes a corrupt file. */
bool late_record_load(const struct state_dir *dir, struct late_record *ret);
/* Saves the record, or removes the file if `r` is NULL. A failure is only logged. */
void late_record_save(const struct state_dir *dir, const struct late_record *r);
void late_record_deinit(struct late_record *r);

#endif
