/* The records of the members' backups in the store (fleet/backup_record.h). */
#ifndef DECREE_CLI_BACKUP_REPORT_H
#define DECREE_CLI_BACKUP_REPORT_H

#include "backup_record.h"
#include "rpc.h"

/* Records an attempt, at the present time. Its saved_ms is 0 if it has made no file. Prints a
 * warning if the store does not take it. */
void backup_report_write(struct rpc *rpc, const char *member, struct backup_record attempt);
/* Returns {MEMBER: its record}, the caller's; or NULL if the records cannot be read. */
json_t *backup_report_read(struct rpc *rpc);
/* Returns BACKUP_SERIES, and sets it if it is absent; or 0 if the store does not answer or take it.
 */
int64_t backup_report_series(struct rpc *rpc);
/* Prints the age of the newest backup, each recent failure, and where plain backups remain. */
void backup_report_print(json_t *records);

#endif
