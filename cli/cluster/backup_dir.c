/* Names sort by time. Old backups go only after a new backup is complete. */
#include "backup_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"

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
