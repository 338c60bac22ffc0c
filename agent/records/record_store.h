/* The records of all paths and services of a host. They are in memory, and in the log
 * STATEDIR/records. Any thread may read them without a wait for the disk. Writes block, so only
 * worker threads make them. Without record_store_open, as in a preview, the store is empty. */
#ifndef DECREE_AGENT_RECORD_STORE_H
#define DECREE_AGENT_RECORD_STORE_H

#include "record_set.h"
#include "state_dir.h"
#include "str_list.h"

#define RECORD_STORE_FILE "records"

/* After state_dir_open. Sets dir->records. */
int record_store_open(struct state_dir *dir, struct err *reterr);
void record_store_close(struct state_dir *dir);

/* ---- reading; each result is the caller's ---- */

/* Without paths; {0} for an unknown service. */
struct record_set record_store_service(const struct state_dir *dir, const char *service);
/* Also has the paths of this service, the paths without a service, and each path that may match any
 * of the n patterns (service_file_pattern). */
struct record_set record_store_select(
    const struct state_dir *dir, const char *service, const char *const *patterns, size_t n);
struct str_list record_store_list_services(const struct state_dir *dir);

/* ---- writing; each returns 0 or -errno ---- */

/* Takes the room for a later commit, since the disk may be full by then. */
int record_store_reserve(const struct state_dir *dir, size_t n_bytes);
/* Writes the record of the service and the records of these paths, all or none. Then removes the
 * copies that they no longer name. is_synced: it also survives a power cut. */
int record_store_commit(
    const struct state_dir *dir, const char *service, const struct record_set *s, bool is_synced);
/* The service has left the host. Its paths keep their records. */
int record_store_remove_service(const struct state_dir *dir, const char *service);
/* The store has gone back to this revision, and will give the later revisions to other versions.
 * Lowers them in the records of all paths. The number is a text, for state_queue_call. */
int record_store_limit_revisions(const struct state_dir *dir, const char *revision);

#endif
