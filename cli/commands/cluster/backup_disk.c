/* A backup must not fill the disk of the store, and must outlast its command. The checks ask the
 * kernel about the directory, since the name does not tell: /var/tmp lasts for cron, but not for a
 * unit with PrivateTmp. */
#include "backup_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "file.h"
#include "scope.h"
#include "table.h"

enum {
    STORE_ROOM_MIN = 256 << 20, /* some segments of the log */
    MOUNTS_BYTES_MAX = 64 << 20,
};

static bool is_on(const char *path, uint32_t magic)
{
    struct statfs disk;

    return statfs(path, &disk) == 0 && (uint32_t)disk.f_type == magic;
}

/* ---- room ---- */

static bool read_btrfs(const char *dir, struct btrfs_ioctl_fs_info_args *ret)
{
    _cleanup_close_ int fd = -1;

    if (!is_on(dir, BTRFS_SUPER_MAGIC)) {
        return false;
    }
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && ioctl(fd, BTRFS_IOC_FS_INFO, ret) == 0;
}

static bool share_disk(const char *a, const char *b)
{
    struct btrfs_ioctl_fs_info_args btrfs_a = {0}, btrfs_b = {0};
    struct stat x, y;

    /* Subvolumes share their free space, but each has its own st_dev and f_fsid. */
    if (read_btrfs(a, &btrfs_a) && read_btrfs(b, &btrfs_b)) {
        return memcmp(btrfs_a.fsid, btrfs_b.fsid, sizeof(btrfs_a.fsid)) == 0;
    }
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev;
}

int backup_disk_check_room(const char *dir, const char *scratch_dir, const char *data_dir,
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
                "store. Free space, or %s",
                dirs[i], text_size(disk.f_bavail * disk.f_frsize).text, text_size(needed).text,
                text_size(kept).text, i == 0 ? "choose another file or backup-dir" : "set TMPDIR");
        }
    }
    return 0;
}

/* ---- lifetime ---- */

static bool is_in_memory(const char *dir)
{
    return is_on(dir, TMPFS_MAGIC) || is_on(dir, RAMFS_MAGIC);
}

/* For PrivateTmp, systemd mounts /tmp/systemd-private-ID/tmp on /tmp, and likewise in /var/tmp. The
 * last mount above a path hides the earlier mounts. proc(5) has the fields. */
static bool is_private_tmp(const char *dir)
{
    _cleanup_free_ char *path = realpath(dir, NULL);
    _cleanup_strbuf_ struct strbuf mounts = {0};
    bool is_private = false;

    if (path == NULL || file_read("/proc/self/mountinfo", MOUNTS_BYTES_MAX, &mounts, NULL) < 0) {
        return false;
    }
    for (struct bytes rest = strbuf_bytes(&mounts); rest.len > 0;) {
        enum { ID, PARENT, DEVICE, ROOT, MOUNT_POINT, FIELDS };
        struct bytes line = bytes_cut(&rest, '\n'), fields[FIELDS];

        for (size_t i = 0; i < FIELDS; i++) {
            fields[i] = bytes_cut(&line, ' ');
        }
        if (scope_covers(fields[MOUNT_POINT], bytes_str(path))) {
            is_private =
                bytes_find(fields[ROOT], BYTES_LITERAL("/systemd-private-"), 0) < fields[ROOT].len;
        }
    }
    return is_private;
}

static int refuse(const char *dir, const char *cause, struct err *reterr)
{
    return err_set(reterr, -EINVAL,
        "backup-dir %s keeps no backup: %s. Name a directory such as /var/backups/decree", dir,
        cause);
}

int backup_disk_check_lasting(const char *dir, const char *data_dir, struct err *reterr)
{
    if (is_private_tmp(dir)) {
        return refuse(dir,
            "the unit has PrivateTmp, so systemd deletes the directory after each run", reterr);
    }
    if (is_in_memory(dir) && !is_in_memory(data_dir)) {
        return refuse(dir, "the directory is in memory, so a reboot empties it", reterr);
    }
    return 0;
}
