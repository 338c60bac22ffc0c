/* A backup must not fill the disk of the store. The checks ask the kernel about the directory,
 * since its name does not tell which file system it is on. */
#include "backup_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "file.h"
#include "table.h"

enum { STORE_ROOM_MIN = 256 << 20 /* some segments of the log */ };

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
                "store. Free space, or set %s",
                dirs[i], text_size(disk.f_bavail * disk.f_frsize).text, text_size(needed).text,
                text_size(kept).text, i == 0 ? "backup-dir" : "TMPDIR");
        }
    }
    return 0;
}
