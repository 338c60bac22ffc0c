/* The directory of a member's backups. A file is named decree-TIME-CLUSTER.backup, with .age if it
 * is encrypted. CLUSTER is the cluster's id and its BACKUP_SERIES. */
#ifndef DECREE_CLI_BACKUP_DIR_H
#define DECREE_CLI_BACKUP_DIR_H

#include <stdint.h>

#include "err.h"

/* Makes the directory, and waits until no other backup uses it. Returns a descriptor that holds the
 * lock, the caller's; or a negative code. */
int backup_dir_lock(const char *dir, struct err *reterr);
/* Returns a free path for the present time, the caller's. */
char *backup_dir_next(const char *dir, const char *cluster, bool is_encrypted);
/* Of this cluster's backups, keeps the newest n, which include `newest`, and the first backup of
 * each of the last n days that have any. The backups of other clusters stay: an empty cluster on a
 * repaired host must not push them out. */
void backup_dir_prune(const char *dir, const char *cluster, const char *newest, int64_t n);
/* Counts the backups without encryption, of all clusters. */
size_t backup_dir_count_plain(const char *dir);

#endif
