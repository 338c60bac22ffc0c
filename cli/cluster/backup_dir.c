/* Names sort by time. Old backups go only after a new backup is complete. */
#include "backup_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "table.h"

enum { STORE_ROOM_MIN = 256 << 20 /* some segments of the log */ };

int backup_dir_lock(const char *dir, struct err *reterr)
{
    int fd = dir_make(dir, reterr);

    if (fd < 0) {
        return fd;
    }
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", dir);
    }
    (void)flock(fd, LOCK_EX); /* NFS cannot lock a directory */
    return fd;
}

char *backup_dir_next(const char *dir, const char *cluster, bool is_encrypted)
{
    for (time_t at = (time_t)clock_wall_s();; at++) {
        _cleanup_free_ char *path = NULL;
        struct tm utc = {0};
        char date[32] = "";

        (void)gmtime_r(&at, &utc);
        (void)strftime(date, sizeof(date), "%Y%m%dT%H%M%SZ", &utc);
        path =
            xasprintf("%s/decree-%s-%s.backup%s", dir, date, cluster, is_encrypted ? ".age" : "");
        if (access(path, F_OK) < 0) {
            return TAKE_PTR(path);
        }
    }
}

void backup_dir_prune(const char *dir, const char *cluster, const char *newest, int64_t n)
{
    _cleanup_free_ char *pattern = xasprintf("decree-????????T??????Z-%s.backup?(.age)", cluster);
    _cleanup_free_ struct dirent **entries = NULL;

    for (int i = scandir(dir, &entries, NULL, alphasort); i-- > 0;) {
        _cleanup_free_ struct dirent *entry = entries[i];
        _cleanup_free_ char *path = xasprintf("%s/%s", dir, entry->d_name);

        if (fnmatch(pattern, entry->d_name, FNM_EXTMATCH) == 0 && strcmp(path, newest) != 0 &&
            --n < 1) {
            (void)unlink(path);
        }
    }
}

static bool share_disk(const char *a, const char *b)
{
    struct stat x, y;

    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev;
}

int backup_dir_check_room(const char *dir, const char *scratch_dir, const char *data_dir,
    uint64_t bytes, struct err *reterr)
{
    const char *const dirs[] = {dir, scratch_dir};

    for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
        uint64_t needed = share_disk(dir, scratch_dir) ? 2 * bytes : bytes;
        uint64_t kept = share_disk(dirs[i], data_dir) ? 2 * bytes + STORE_ROOM_MIN : 0;
        struct statvfs disk;

        if (statvfs(dirs[i], &disk) == 0 && disk.f_bavail * disk.f_frsize < needed + kept) {
            return err_set(reterr, -ENOSPC,
                "the backup is skipped: %s has %s free, and needs %s for the backup and %s for the "
                "store. Free space, or set %s",
                dirs[i], text_size(disk.f_bavail * disk.f_frsize).text, text_size(needed).text,
                text_size(kept).text, i == 0 ? "backup-dir" : "TMPDIR");
        }
    }
    return 0;
}
