/* Names sort by time. Old backups go only after a new backup is complete.
 *
 * Each new CA makes a backup, so a count alone would let one busy hour push out a week. Hence the
 * first backup of a day stays too. It is from before that day's mistakes. */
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
#include "str_list.h"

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

static bool is_same_day(const char *path, const char *other)
{
    return strncmp(strrchr(path, '/'), strrchr(other, '/'), strlen("/decree-YYYYMMDD")) == 0;
}

/* Returns the sorted paths of the files with such a name. */
static struct str_list list_files(const char *dir, const char *pattern)
{
    _cleanup_free_ struct dirent **entries = NULL;
    const int n = scandir(dir, &entries, NULL, alphasort);
    struct str_list paths = {0};

    for (int i = 0; i < n; i++) {
        if (fnmatch(pattern, entries[i]->d_name, FNM_EXTMATCH) == 0) {
            LIST_ADD(paths.items, paths.n) = xasprintf("%s/%s", dir, entries[i]->d_name);
        }
        free(entries[i]);
    }
    return paths;
}

void backup_dir_prune(const char *dir, const char *cluster, const char *newest, int64_t n)
{
    _cleanup_free_ char *pattern = xasprintf("decree-????????T??????Z-%s.backup?(.age)", cluster);
    _cleanup_str_list_ struct str_list paths = list_files(dir, pattern);
    int64_t n_files = 1, n_days = 0; /* `newest` counts, wherever a wrong clock has sorted it */

    for (size_t i = paths.n; i-- > 0;) {
        const char *path = paths.items[i];
        const bool is_first_of_day = i == 0 || !is_same_day(path, paths.items[i - 1]);
        const bool stays_for_its_day = is_first_of_day && ++n_days <= n;

        if (strcmp(path, newest) == 0) {
            continue;
        }
        if (++n_files > n && !stays_for_its_day) {
            (void)unlink(path);
        }
    }
}

size_t backup_dir_count_plain(const char *dir)
{
    _cleanup_str_list_ struct str_list paths = list_files(dir, "decree-????????T??????Z-*.backup");

    return paths.n;
}
