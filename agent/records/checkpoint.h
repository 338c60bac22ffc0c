/* A checkpoint keeps the way back open over several changes of a service. It is the undo log of the
 * first change (undo_log.h), which stays on the disk, and grows by each file that a later change
 * touches for the first time. A later change has its own *inner* log while it runs.
 *
 * All that these changes would note in the state directory waits in the log's directory:
 *
 *     record   the records that they have changed (record_set.h)
 *     +NAME    a copy for STATEDIR/replaced
 *
 * So until the commit, the disk shows one undecided change, which change_recover rolls back. All
 * calls block, and return 0 or -errno. */
#ifndef DECREE_AGENT_CHECKPOINT_H
#define DECREE_AGENT_CHECKPOINT_H

#include "record_store.h"
#include "undo_log.h"

/* Begin with the first two members, both borrowed. */
struct checkpoint {
    const struct state_dir *dir;
    const char *service;
    struct undo_log log;
};

/* Whether a change has ended behind it. p may be NULL. */
static inline bool checkpoint_is_open(const struct checkpoint *p)
{
    return p != NULL && p->log.service != NULL;
}

/* Opens the checkpoint of an earlier process. */
int checkpoint_reopen(struct checkpoint *p);
/* It stays on the disk. */
void checkpoint_close(struct checkpoint *p);
/* The files stay for good, and their record gets this revision. */
int checkpoint_commit(struct checkpoint *p, int64_t revision, struct err *reterr);

/* ---- for the changes behind it ---- */

/* Rolls an undecided inner change back, and lays the waiting records over *records. */
int checkpoint_load_records(
    const struct checkpoint *p, struct record_set *records, struct err *reterr);
/* A change stays for now. Its log need not be open. base: as in struct undo_log. */
int checkpoint_cover(struct checkpoint *p, const struct undo_log *log, uint64_t base);
/* Adds to the waiting records in this log, which is or becomes a checkpoint. */
int checkpoint_add_records(const struct undo_log *log, const struct record_set *records);
/* The waiting records, the caller's; {0} if there are none. */
struct record_set checkpoint_read_records(const struct undo_log *log);
/* At the commit, a file of this log gets the name in STATEDIR/replaced. With is_edit, the
 * earlier copies with this name stay too (file_copy_age). */
int checkpoint_keep(const struct checkpoint *p, const struct undo_log *log, const char *in_log,
    const char *name, bool is_edit);

/* Before the rollback of any undo log, since it may be a checkpoint: rolls an inner change back,
 * and tells the log which contents the agent has written last. Returns 1 if there was an inner
 * change. */
int checkpoint_unwind(const struct state_dir *dir, struct undo_log *log, struct err *reterr);

#endif
