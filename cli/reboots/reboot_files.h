/* The routine of a reboot keeps its state in the agent's state directory, where the agent reads it
 * and answers (fleet/reboot_record.h). Only one process at a time runs the routine. */
#ifndef DECREE_CLI_REBOOT_FILES_H
#define DECREE_CLI_REBOOT_FILES_H

#include "err.h"
#include "reboot_record.h"

struct reboot_files {
    int dir_fd, lock_fd;
    char *saved; /* owned; the text of the state on the disk, or nullptr */
};

/* Makes the directory if it is missing, as on a member without an agent. Returns 0, or -errno with
 * a text. Call reboot_files_close in both cases. */
int reboot_files_open(struct reboot_files *f, const char *state_dir, struct err *reterr);
void reboot_files_close(struct reboot_files *f);

/* Returns whether this process is the only one that runs the routine, until it unlocks or ends. */
bool reboot_files_lock(const struct reboot_files *f);
void reboot_files_unlock(const struct reboot_files *f);

/* The texts of both results lie in the arena. */
struct reboot_state reboot_files_load(const struct reboot_files *f, struct arena *a);
struct reboot_answer reboot_files_load_answer(const struct reboot_files *f, struct arena *a);
/* Writes and syncs the state. Returns 1 if it is new, 0 if it is unchanged, or -errno with a text.
 */
int reboot_files_save(struct reboot_files *f, const struct reboot_state *s, struct err *reterr);

#endif
