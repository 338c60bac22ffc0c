/* A hook that applies only the changed keys must end with the store's values, whatever has failed.
 * So a key counts as changed if it differs from the last run, or was listed for a run that has not
 * succeeded. The directory has these files:
 *
 *     values.json    the keys of the last run
 *     changed.json   the changed keys of that run, until it has succeeded
 *     reader         the command of the last success, and the boot of the host
 *     lock           is locked as long as the hook runs
 *
 * A hook outlives a killed agent, and could apply older values after the next agent's hook. So it
 * inherits the lock as its input.
 *
 * No file is synced. A power cut may lose any of them, so the first run after a boot gets all keys.
 */
#include "key_memory.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>

#include "alloc.h"
#include "file.h"
#include "key_list.h"

#define READER "reader"
#define LOCK "lock"

/* ---- files ---- */

/* A missing file is empty. */
static int load(int dir_fd, const char *name, struct strbuf *ret)
{
    const int rc = file_read_at(dir_fd, name, SIZE_MAX, ret, NULL);

    return rc == -ENOENT ? 0 : rc;
}

/* Exchanges the file with a spare. A new file would delay each hook by a millisecond. */
static int save(int dir_fd, const char *name, struct bytes contents)
{
    _cleanup_free_ char *spare = xasprintf("%s.spare", name);
    _cleanup_close_ int fd =
        openat(dir_fd, spare, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    const int rc = fd >= 0 ? file_write_all(fd, contents) : -errno;

    if (rc < 0) {
        return rc;
    }
    if (ftruncate(fd, (off_t)contents.len) < 0) {
        return -errno;
    }
    if (renameat2(dir_fd, spare, dir_fd, name, RENAME_EXCHANGE) == 0) {
        return 0;
    }
    return renameat(dir_fd, spare, dir_fd, name) == 0 ? 0 : -errno;
}

/* ---- before a run ---- */

static int lock(struct key_memory *m, const char *directory)
{
    (void)mkdir(directory, 0700);
    m->dir_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (m->dir_fd < 0) {
        return -errno;
    }
    m->lock_fd = openat(m->dir_fd, LOCK, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    return m->lock_fd >= 0 && flock(m->lock_fd, LOCK_EX | LOCK_NB) == 0 ? 0 : -errno;
}

static void find_new_reader(struct key_memory *m, char *const *command)
{
    _cleanup_strbuf_ struct strbuf last = {0};

    (void)load(AT_FDCWD, "/proc/sys/kernel/random/boot_id", &m->new_reader);
    for (char *const *word = command; *word != NULL; word++) {
        strbuf_append(&m->new_reader, *word, strlen(*word) + 1);
    }
    (void)load(m->dir_fd, READER, &last);
    if (bytes_eq(strbuf_bytes(&last), strbuf_bytes(&m->new_reader))) {
        strbuf_clear(&m->new_reader);
    }
}

/* The changed keys go first: after a crash in between, the next run lists too many. */
static int save_lists(const struct key_memory *m, const char *values)
{
    _cleanup_strbuf_ struct strbuf now = {0}, before = {0}, pending = {0}, changed = {0};
    int rc = file_read(values, SIZE_MAX, &now, NULL);

    if (rc != 0) {
        return rc;
    }
    rc = load(m->dir_fd, KEY_MEMORY_VALUES, &before);
    if (rc != 0) {
        return rc;
    }
    rc = load(m->dir_fd, KEY_MEMORY_CHANGED, &pending);
    if (rc < 0) {
        return rc;
    }
    if (m->new_reader.len > 0) {
        strbuf_append_bytes(&pending, strbuf_bytes(&now));
    }
    key_list_compare(
        (struct key_lists){strbuf_bytes(&before), strbuf_bytes(&now), strbuf_bytes(&pending)},
        &changed);
    rc = save(m->dir_fd, KEY_MEMORY_CHANGED, strbuf_bytes(&changed));
    if (rc != 0) {
        return rc;
    }
    return save(m->dir_fd, KEY_MEMORY_VALUES, strbuf_bytes(&now));
}

int key_memory_begin(struct key_run run, struct key_memory **ret)
{
    struct key_memory *m = xmalloc(sizeof(*m));
    int rc;

    *m = (struct key_memory){.lock_fd = -1, .dir_fd = -1};
    rc = lock(m, run.directory);
    if (rc == 0) {
        find_new_reader(m, run.command);
        rc = save_lists(m, run.values);
    }
    *ret = rc == 0 ? m : key_memory_leave(m);
    return rc;
}

static void interrupt(int signal _unused_) {}

/* After the time limit, a daemon has most likely inherited the lock. A new file has no holder. */
void key_memory_wait_main(const char *directory, const char *seconds)
{
    _cleanup_free_ char *path = xasprintf("%s/" LOCK, directory);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    (void)sigaction(SIGALRM, &(struct sigaction){.sa_handler = interrupt}, NULL);
    (void)alarm((unsigned)strtoul(seconds, NULL, 10));
    if (fd >= 0 && flock(fd, LOCK_EX) == 0) {
        _exit(0);
    }
    _exit(errno == EINTR && unlink(path) == 0 ? 0 : 1);
}

/* ---- after a run ---- */

struct key_memory *key_memory_leave(struct key_memory *m)
{
    if (m != NULL) {
        cleanup_close_(&m->lock_fd);
        cleanup_close_(&m->dir_fd);
        strbuf_deinit(&m->new_reader);
        free(m);
    }
    return NULL;
}

/* If a write fails, the next run lists too many keys. */
struct key_memory *key_memory_end(struct key_memory *m, bool has_succeeded)
{
    if (m == NULL) {
        return NULL;
    }
    if (has_succeeded && m->new_reader.len > 0) {
        (void)save(m->dir_fd, READER, strbuf_bytes(&m->new_reader));
    }
    if (has_succeeded) {
        (void)save(m->dir_fd, KEY_MEMORY_CHANGED, BYTES_LITERAL("[\n]\n"));
    }
    (void)flock(m->lock_fd, LOCK_UN); /* a daemon may have inherited the input */
    return key_memory_leave(m);
}
