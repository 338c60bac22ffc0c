/* A disk in memory that can lose power at any operation, for tests and the simulator. For each
 * 512-byte sector and each name it knows whether it is durable or only written. A power cut keeps
 * all durable data and a random part of the rest. Equal seeds behave equally. For a single thread.
 */
#ifndef DECREE_STORE_WAL_WAL_DISK_MEM_H
#define DECREE_STORE_WAL_WAL_DISK_MEM_H

#include "wal.h"
#include "wal_disk.h"

struct wal_mem;

struct wal_mem *wal_mem_new(uint64_t seed);
/* Accepts NULL, returns NULL. All files must be closed. */
struct wal_mem *wal_mem_free(struct wal_mem *m);
/* Returns a new disk with the present contents of all files, all durable. */
struct wal_mem *wal_mem_clone(const struct wal_mem *m);
struct wal_disk *wal_mem_disk(struct wal_mem *m);
/* Opens the log on m, with small segments. Returns DECREE_ECORRUPT for a corrupt log, which
 * wal_open leaves to its caller. */
enum { WAL_MEM_SEGMENT_BYTES = 16384 };
int wal_mem_open(struct wal_mem *m, struct wal **ret, struct wal_recovery *rec, struct err *reterr);

/* Counts the operations that changed the disk. */
uint64_t wal_mem_ops(const struct wal_mem *m);
/* Returns the disk after a power cut at this moment: all durable data, and each other sector and
 * name with this chance. */
struct wal_mem *wal_mem_power_cut(struct wal_mem *m, unsigned keep_percent);
/* In place of a percentage: the process is killed, and the machine runs on. All written data can be
 * read, and is no more durable than before. */
#define WAL_MEM_KILL 1000
/* Lets the power fail during the nth operation from now (1 = the next, 0 = never). The program
 * under test runs on, but nothing of its later work survives. */
void wal_mem_die_at(struct wal_mem *m, uint64_t nth, unsigned keep_percent);
bool wal_mem_is_dead(const struct wal_mem *m);
/* Returns the disk after that power cut, and frees m, whose files must be closed. */
struct wal_mem *wal_mem_reborn(struct wal_mem *m_consume);
/* The same if m has open files for ever: m stays. */
struct wal_mem *wal_mem_survivor(struct wal_mem *m);
/* Lets the nth operation from now fail with rc, without an effect. 0 = none. */
void wal_mem_fail_at(struct wal_mem *m, uint64_t nth, int rc);
/* Lets the nth sync of a file from now fail with rc, with the effect of wal_mem_forget_dirty on
 * this file. 0 = none. */
void wal_mem_fail_sync_at(struct wal_mem *m, uint64_t nth, int rc);
/* Does what a failed fsync may do in Linux: reads still return the written data, the disk does not
 * have it, and the next fsync reports success (F8). */
void wal_mem_forget_dirty(struct wal_mem *m);
/* Limits the size of all files together; writes beyond it fail with -ENOSPC. UINT64_MAX = no limit.
 */
void wal_mem_set_capacity(struct wal_mem *m, uint64_t bytes);
/* Lets reads of this byte of a file fail with -EIO. NULL = none. */
void wal_mem_fail_read(struct wal_mem *m, const char *name, uint64_t offset);

/* Moves the clock forward to ns. Without this, each look at the clock moves it by a microsecond. */
void wal_mem_set_clock(struct wal_mem *m, uint64_t ns);
/* Returns the size of all files together. */
uint64_t wal_mem_used(const struct wal_mem *m);
/* Called after each sync of a log file, with the durable bytes of the file. `file` is a number for
 * it, and stays the same when it is renamed. */
typedef void (*wal_mem_synced)(void *data, uint64_t file, struct bytes durable);
void wal_mem_on_sync(struct wal_mem *m, wal_mem_synced synced, void *data);
/* Visits every file, with its present contents and the number from wal_mem_synced. */
typedef void (*wal_mem_each_file)(
    void *data, enum wal_dir dir, const char *name, uint64_t file, struct bytes now);
void wal_mem_files(struct wal_mem *m, wal_mem_each_file each, void *data);

/* Returns the bytes of a file, or NULL. A test may change them, but not their number. */
struct strbuf *wal_mem_bytes(struct wal_mem *m, enum wal_dir dir, const char *name);
/* Creates or replaces a file. Durable at once. */
void wal_mem_put(struct wal_mem *m, enum wal_dir dir, const char *name, struct bytes b);

#endif
