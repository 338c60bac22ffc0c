/* Backups run unattended, so a failure could go unnoticed. `decree backup save` therefore stores
 * the result of each member's last backup below FLEET_BACKUPS. For example, after a failure
 * tonight, `error` has its cause, and saved_ms still has the time of yesterday's success. */
#ifndef DECREE_FLEET_BACKUP_RECORD_H
#define DECREE_FLEET_BACKUP_RECORD_H

#include "fleet_json.h"

/* This key holds the time of the cluster's first backup. A cluster that is founded again at the
 * same address gets the same id as the old cluster. The name of a backup file therefore has this
 * time as well as the id. */
#define BACKUP_SERIES "_decree/backup-series"

/* Times are in milliseconds since 1970. */
struct backup_record {
    int64_t saved_ms;  /* the last success; 0: none */
    int64_t tried_ms;  /* the last attempt */
    const char *error; /* why the last attempt has failed, or "" */
    int64_t n_plain;   /* files without encryption in backup-dir, although a recipient is set */
};

/* Returns the record in a stored text, with its strings in the arena. An invalid text gives an
 * empty record. */
struct backup_record backup_record_parse(struct arena *a, struct bytes text);
json_t *backup_record_json(const struct backup_record *r);
/* Returns whether the last attempt has failed within the last two days. An older failure does
 * not count: its member may be gone, or may make no backups any more. */
bool backup_record_has_failed(const struct backup_record *r, int64_t now_ms);
/* Returns whether an attempt within the last two days has found files without encryption. */
bool backup_record_has_plain_files(const struct backup_record *r, int64_t now_ms);

#endif
