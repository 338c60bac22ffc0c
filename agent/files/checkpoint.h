/* A checkpoint keeps the way back open over several changes of a service. It is the undo log of the
 * first change (undo_log.h), which stays on the disk, and grows by each file that a later change
 * touches for the first time. A later change has its own *inner* log while it runs.
 *
 * All that these changes would note in the state directory waits in the log's directory:
 *
 *     record   the record of the present files
 *     +NAME    a copy for STATEDIR/replaced
 *     =NAME    a note for STATEDIR/replaced; if it is empty, NAME is to be removed
 *
 * So until the commit, the disk shows one undecided change, which change_recover rolls back. All
 * calls block, and return 0 or -errno. */
#ifndef DECREE_AGENT_CHECKPOINT_H
#define DECREE_AGENT_CHECKPOINT_H

#include "service_record.h"
#include "state_dir.h"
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

/* Rolls an undecided inner change back, and reads the record of the present files. */
int checkpoint_load_record(
    const struct checkpoint *p, struct service_record *ret, struct err *reterr);
/* A change stays for now. Its log need not be open. base: as in struct undo_log. */
int checkpoint_cover(struct checkpoint *p, const struct undo_log *log, uint64_t base);
int checkpoint_save_record(const struct checkpoint *p, const struct service_record *r);
/* At the commit, a file of this log gets the name in STATEDIR/replaced. */
int checkpoint_keep(
    const struct checkpoint *p, const struct undo_log *log, const char *in_log, const char *name);
/* At the commit, the file in STATEDIR/replaced gets these contents, or goes if they are empty. */
int checkpoint_note(const struct checkpoint *p, const char *name, struct bytes contents);

/* Before the rollback of any undo log, since it may be a checkpoint: rolls an inner change back,
 * and tells the log which contents the agent has written last. Returns 1 if there was an inner
 * change. */
int checkpoint_unwind(const struct state_dir *dir, struct undo_log *log, struct err *reterr);

#endif
