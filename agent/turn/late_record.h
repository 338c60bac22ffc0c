/* A late host's knowledge of the missed version. STATEDIR/late keeps it for the next agent until
 * the host has caught up. Begin with {0}. */
#ifndef DECREE_AGENT_LATE_RECORD_H
#define DECREE_AGENT_LATE_RECORD_H

#include "finding.h"
#include "host_site.h"
#include "state_dir.h"

struct late_record {
    struct host_site base;   /* the last site that the host has had as a whole */
    int64_t revision;        /* of the version to which the next members belong */
    struct finding failure;  /* not set unless the host has failed it */
    char *service;           /* owned; that has failed. "" or NULL: the host */
    int64_t failed_revision; /* of the store at that time */
};

void late_record_encode(const struct late_record *r, struct strbuf *out);
/* Returns false for corrupt bytes, and leaves *ret empty. */
bool late_record_decode(struct bytes saved, struct late_record *ret);
bool late_record_load(const struct state_dir *dir, struct late_record *ret);
/* A failure is only logged. NULL removes the file. */
void late_record_save(const struct state_dir *dir, const struct late_record *r);
void late_record_deinit(struct late_record *r);

#endif
