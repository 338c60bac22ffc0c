/* A command should not have to read 10,000 full records to learn that all hosts are well.
 *
 * The records of healthy hosts are nearly equal. They differ in name, address, labels, revisions
 * and times; the rest of a record is its *pattern*. A summary has the digest of the pattern, and
 * these differences without the times. An agent writes it into its key below FLEET_ALIVE, in the
 * same txn as the record. So a reader needs only a single record for each pattern (host_models.h).
 */
#ifndef DECREE_FLEET_HOST_SUMMARY_H
#define DECREE_FLEET_HOST_SUMMARY_H

#include "host_record.h"

struct host_summary {
    const char *pattern; /* "": the host has no summary */
    const char *address, *labels;
    /* A list with commas: site_revision, and then revision and rendered_revision of each line.
     * An empty item repeats the item before it, so "7,," means that all three are 7. */
    const char *revisions;
};

/* Returns the summary of a record, with its texts in the arena. Its pattern is "" unless the
 * record is valid and all services are ok and settled. */
struct host_summary host_summary_make(struct arena *a, const char *host, struct bytes record);
/* These write and read a summary in `sign`, the JSON object of a key below FLEET_ALIVE. */
void host_summary_write(const struct host_summary *s, json_t *sign);
struct host_summary host_summary_read(struct arena *a, const json_t *sign);

/* Returns whether the text begins with a slash and the host's name, as a whole part of a path. */
bool host_name_begins(struct bytes text, struct bytes host);

#endif
