/* The file of `decree backup`: all that a new cluster needs.
 *
 *     decree backup 1 DIGEST     a line; the SHA-256 of the next line, without its end
 *     {...}                      a line of JSON: the head
 *     the snapshot               as from `decree snapshot save`
 *
 * The head has "saved_ms", "member", "cluster", "revision", "keys", and "endpoints": the URLs that
 * hosts know. "snapshot_sha256" ties it to the snapshot. A cluster with its own CA adds
 * "authority", the member's file in base64. "options" has some lines of its decree.conf.
 *
 * The whole file may be encrypted by age. */
#ifndef DECREE_CLI_BACKUP_FILE_H
#define DECREE_CLI_BACKUP_FILE_H

#include "commands.h"

/* The snapshot lies in a temporary file without a name. Begin with BACKUP_INIT. */
struct backup {
    json_t *head; /* owned */
    int fd;       /* owned; of the snapshot, or -1 */
    bool is_encrypted;
};
#define BACKUP_INIT ((struct backup){.fd = -1})

void backup_deinit(struct backup *b);
#define _cleanup_backup_ _cleanup_(backup_deinit)

/* TMPDIR, or else /var/tmp. */
const char *backup_scratch_dir(void);
/* Makes the empty temporary file. */
int backup_begin(struct backup *b, struct err *reterr);
/* Lets decreed check the snapshot, and adds its facts to the head. */
int backup_examine(struct backup *b, struct err *reterr);
/* recipients: public keys of age or SSH, with commas or blanks between; or NULL. */
int backup_write(struct backup *b, const char *recipients, int fd, struct err *reterr);
/* Reads and checks a file or a pipe. identity: the private key for age, or NULL. For one of them,
 * "-" is standard input. Returns CMD_SAID_NO if the file is damaged, and -EINVAL if it is no backup
 * or cannot be decrypted. */
int backup_read(const char *path, const char *identity, struct backup *ret, struct err *reterr);
/* The same for a stream without encryption, and without the check by decreed. */
int backup_parse(FILE *in, const char *name, struct backup *ret, struct err *reterr);
/* Prints its date, its cluster, and the addresses at which hosts will look. */
void backup_describe(const struct backup *b);
/* The head without its secrets, the caller's. */
json_t *backup_facts(const struct backup *b);

#endif
