/* The records of the members' backups in the store (fleet/backup_record.h). */
#ifndef DECREE_CLI_BACKUP_REPORT_H
#define DECREE_CLI_BACKUP_REPORT_H

#include "rpc.h"

/* Records an attempt. saved_ms: 0 if it has made no file. error: NULL after a success. Prints a
 * warning if the store does not take it. */
void backup_report_write(struct rpc *rpc, const char *member, int64_t saved_ms, const char *error);
/* Returns {MEMBER: its record}, the caller's; or NULL if the records cannot be read. */
json_t *backup_report_read(struct rpc *rpc);
/* Returns BACKUP_SERIES, and sets it if it is absent; or 0 if the store does not answer or take it.
 */
int64_t backup_report_series(struct rpc *rpc);
/* Prints the age of the newest backup, and each recent failure. */
void backup_report_print(json_t *records);

#endif
