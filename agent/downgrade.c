/* Prepares a state directory for release 0.4.0, which cannot read the record store. It first rolls
 * undecided changes back, as the start of an agent would. */
#include <errno.h>
#include <stdio.h>

#include "agent.h"
#include "change_end.h"
#include "leftovers.h"
#include "log.h"
#include "old_records.h"

static int convert(struct state_dir *dir, struct err *reterr)
{
    _cleanup_(leftovers_clear) struct leftovers leftovers = {0};
    _cleanup_str_list_ struct str_list undecided = {0};
    int rc;

    if (!file_exists(dir->path, STATE_LOCK)) {
        return err_set(reterr, -ENOENT,
            "no agent has used the directory %s, or you may not read it", dir->path);
    }
    rc = state_dir_open(dir, reterr);
    rc = rc == 0 ? record_store_open(dir, reterr) : rc;
    rc = rc == 0 ? old_records_import(dir, reterr) : rc;
    if (rc < 0) {
        return rc;
    }
    leftovers_load(&leftovers, dir);
    change_recover_all(dir, (struct texts){0});
    undecided = state_dir_list(dir->undo_fd);
    if (undecided.n > 0) {
        return err_set(reterr, -EBUSY,
            "the last change of the service %s cannot be rolled back; fix the cause, and try again",
            undecided.items[0]);
    }
    return old_records_export(dir, reterr);
}

int agent_downgrade(char *const *arguments)
{
    _cleanup_err_ struct err e = {0};
    struct state_dir dir;
    int rc;

    if (arguments[0] == NULL || arguments[0][0] == '-' || arguments[1] != NULL) {
        (void)fprintf(stderr, "Usage: decreed-agent " AGENT_DOWNGRADE_WORD " STATE-DIRECTORY\n");
        return AGENT_CANNOT_START;
    }
    log_open();
    state_dir_init(&dir, arguments[0]);
    rc = convert(&dir, &e);
    record_store_close(&dir);
    state_dir_close(&dir);
    if (rc < 0) {
        (void)fprintf(stderr, "decreed-agent: %s\n", e.text);
        return AGENT_CANNOT_START;
    }
    (void)printf("%s is ready for release 0.4.0.\n", dir.path);
    return 0;
}
