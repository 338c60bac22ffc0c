/* A backup: a member's complete data at one revision, in one file.
 *
 *     the bytes of a snapshot file (store/wal/snap_file.h): header, frames in a chain of checksums.
 *         The frames are the snapshot's own header (snapshot_header.c: version, cluster, revision,
 *         members) and the pieces of the keyspace (store/mvcc/snapshot_format.h)
 *     zeros up to a multiple of 512 bytes
 *     32 bytes: the SHA-256 of all bytes before
 *
 * etcd's backups end in the same way, so etcdctl can save and check Decree's. */
#ifndef DECREE_STORE_REPLICA_BACKUP_H
#define DECREE_STORE_REPLICA_BACKUP_H

#include "err.h"
#include "members.h"
#include "store.h"

struct mvcc;
struct wal_disk;

enum { BACKUP_BLOCK = 512 };

/* The content of a backup file. */
struct backup_info {
    uint64_t cluster_id;
    uint64_t index, term; /* of its last entry */
    int64_t revision, compacted;
    uint64_t keys, leases, bytes;
    uint32_t hash; /* equal to HashKV at this revision */
    char digest[2 * STORE_SNAPSHOT_DIGEST_BYTES + 1];
    struct members members; /* owned */
};
void backup_info_deinit(struct backup_info *i);

/* Reads the whole file, checks every checksum and loads the keyspace. d is NULL, or the disk of a
 * test. Returns DECREE_ECORRUPT with the place of the damage, or -ENOTSUP for a file of a newer
 * version. */
int backup_read(struct wal_disk *d, const char *path, struct backup_info *ret, struct err *reterr);

struct backup_restore {
    const char *path;
    const char *data_dir;         /* must not exist; is created complete or not at all */
    const char *name;             /* of this member in initial_cluster */
    const char *initial_cluster;  /* the new members; NULL: only this member, with peer_urls */
    const char *token;            /* NULL: made from the file, which gives new ids */
    const char *const *peer_urls; /* of this member, as in initial_cluster */
    size_t n_peer_urls;
    /* Added to the revision, at least 1. A restored store must have a higher revision than clients
     * saw after the backup, so that they notice and read again. The default of --bump-revision is
     * more than a store writes in a day at 10,000 writes a second. */
    int64_t bump;
    /* May be NULL. They change keys, before and after the revision is raised. */
    void (*edit_before)(struct mvcc *m), (*edit_after)(struct mvcc *m);
};

/* Makes the data directory of one member of a new cluster. It has new ids and the same keys and
 * leases. The revision is raised by bump, and older revisions are compacted. Members form one
 * cluster if they restore the same file with the same list and token. The log begins with a
 * snapshot instead of a founding entry. Returns DECREE_EINVALID_CONFIG, -EEXIST, DECREE_ECORRUPT or
 * -errno, and removes its files on failure. */
int backup_restore(const struct backup_restore *r, struct err *reterr);

#endif
