/* Whoever can write here can write each file of the services, so the directory must be private. */
#include "state_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "clock.h"
#include "file.h"
#include "log.h"

static const char key_name[] = "stamp-key";

void state_dir_init(struct state_dir *d, const char *path)
{
    _cleanup_free_ char *key = path != NULL ? file_load(path, key_name) : NULL;

    *d = (struct state_dir){path, -1, -1, -1, -1, -1, -1, NULL, NULL, "", clock_wall_ms()};
    if (key != NULL && strlen(key) == STAMP_KEY_DIGITS) {
        memcpy(d->stamp_key, key, STAMP_KEY_DIGITS);
    }
}

/* A lock of fcntl belongs to the process. A child that was forked for a command when the agent was
 * killed does not hold it, as it would hold a lock of flock. */
static int lock(struct state_dir *d, struct err *reterr)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int rc;

    d->lock_fd = openat(d->fd, STATE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (d->lock_fd >= 0 && fcntl(d->lock_fd, F_SETLK, &whole) == 0) {
        return 0;
    }
    rc = -errno;
    if (d->lock_fd >= 0 && (rc == -EACCES || rc == -EAGAIN)) {
        return err_set(reterr, -EBUSY,
            "the state directory %s is in use by another agent, which keeps the files up to date: "
            "end that agent, or name another --state-dir for other services",
            d->path);
    }
    return err_because(reterr, rc, "cannot lock %s/LOCK", d->path);
}

static int open_below(const struct state_dir *d, const char *name, int *ret_fd, struct err *reterr)
{
    if (mkdirat(d->fd, name, 0700) < 0 && errno != EEXIST) {
        return err_because(reterr, -errno, "cannot create %s/%s", d->path, name);
    }
    *ret_fd = openat(d->fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return *ret_fd >= 0 ? 0 : err_because(reterr, -errno, "cannot open %s/%s", d->path, name);
}

static int make_directories(const struct state_dir *d, struct err *reterr)
{
    static const char *const names[] = {STATE_COHORTS, STATE_VALUES, STATE_INSTANCES,
        STATE_JOURNALS, STATE_LEFT_DOWN, STATE_FIRST, STATE_GENERATED, STATE_HOOKS, STATE_SETUPS};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_SIZE(names) && rc == 0; i++) {
        _cleanup_close_ int fd = -1;

        rc = open_below(d, names[i], &fd, reterr);
    }
    return rc;
}

/* Not synced: a lost key costs a reload of each service with a stamp. */
static int make_stamp_key(struct state_dir *d, struct err *reterr)
{
    uint8_t random[STAMP_KEY_DIGITS];
    int rc;

    if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random)) {
        return err_because(reterr, -errno, "cannot get random bytes for %s/%s", d->path, key_name);
    }
    for (size_t i = 0; i < sizeof(random); i++) {
        d->stamp_key[i] = "0123456789abcdef"[random[i] % 16];
    }
    rc = file_write_at(d->fd, key_name, bytes_str(d->stamp_key));
    if (rc < 0) {
        log_warn("cannot write %s/%s, so stamps change with the next start: %s", d->path, key_name,
            strerror(-rc));
    }
    return 0;
}

int state_dir_open(struct state_dir *d, struct err *reterr)
{
    int rc = dir_make(d->path, reterr);
    struct stat st;

    if (rc < 0) {
        return rc;
    }
    d->fd = open(d->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (d->fd < 0 || fstat(d->fd, &st) < 0) {
        return err_because(reterr, -errno,
            "cannot open the state directory %s (--state-dir names another)", d->path);
    }
    if (st.st_uid != geteuid() || (st.st_mode & 022) != 0) {
        return err_set(reterr, -EPERM,
            "others could write in the state directory %s, and so into all files of the services: "
            "name another --state-dir, or run chown and chmod 0700 on it",
            d->path);
    }
    rc = lock(d, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = make_directories(d, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = open_below(d, "replaced", &d->replaced_fd, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = open_below(d, "undo", &d->undo_fd, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = open_below(d, "undo-inner", &d->inner_undo_fd, reterr);
    if (rc != 0) {
        return rc;
    }
    rc = open_below(d, "output", &d->output_fd, reterr);
    if (rc != 0) {
        return rc;
    }
    return d->stamp_key[0] == '\0' ? make_stamp_key(d, reterr) : 0;
}

void state_dir_close(struct state_dir *d)
{
    int *all[] = {
        &d->output_fd, &d->undo_fd, &d->inner_undo_fd, &d->replaced_fd, &d->lock_fd, &d->fd};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        cleanup_close_(all[i]);
    }
}

struct str_list state_dir_list(int directory_fd)
{
    struct str_list names = {0};
    struct dirent **entries = NULL;
    const int n = scandirat(directory_fd, ".", &entries, NULL, NULL);

    for (int i = 0; i < n; i++) {
        if (entries[i]->d_name[0] != '.') {
            LIST_ADD(names.items, names.n) = xstrdup(entries[i]->d_name);
        }
        free(entries[i]);
    }
    free((void *)entries);
    return names;
}
