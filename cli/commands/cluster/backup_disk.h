/* Whether a disk can take a backup, and keep it. */
#ifndef DECREE_CLI_BACKUP_DISK_H
#define DECREE_CLI_BACKUP_DISK_H

#include <stdint.h>

#include "err.h"

/* Returns -ENOSPC unless a copy of so many bytes fits into both dir and scratch_dir, and leaves the
 * store in data_dir room for its snapshots and its log. */
int backup_disk_check_room(const char *dir, const char *scratch_dir, const char *data_dir,
    uint64_t bytes, struct err *reterr);
/* Returns -EINVAL if the files in dir end with this process's unit, or with a reboot that the store
 * in data_dir survives. */
int backup_disk_check_lasting(const char *dir, const char *data_dir, struct err *reterr);

#endif
