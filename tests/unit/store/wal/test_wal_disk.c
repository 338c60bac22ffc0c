/* The real disk: its refusals and their texts, and the promises of wal_disk.h. */
#include "unit.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "wal_disk.h"

struct data_dir {
    char path[64];
    struct wal_disk *disk;
};

static void init(struct data_dir *f)
{
    (void)snprintf(f->path, sizeof(f->path), "/tmp/decree-disk-XXXXXX");
    assert_non_null(mkdtemp(f->path));
    f->disk = wal_disk_posix_new();
}

static void deinit(struct data_dir *f)
{
    _cleanup_free_ char *command = xasprintf("rm -rf '%s'", f->path);

    f->disk = wal_disk_posix_free(f->disk);
    assert_int_equal(system(command), 0);
}

static char *path_of(const struct data_dir *f, const char *name)
{
    return xasprintf("%s/%s", f->path, name);
}

static void touch(const struct data_dir *f, const char *name)
{
    _cleanup_free_ char *path = path_of(f, name);

    assert_int_equal(close(open(path, O_CREAT | O_WRONLY, 0600)), 0);
}

/* Attaching must fail with this code, and with these words in the text. */
static void assert_refused(struct data_dir *f, int code, const char *words)
{
    _cleanup_err_ struct err e = {0};

    assert_int_equal(f->disk->ops->attach(f->disk, f->path, &e), code);
    if (e.text == NULL || strstr(e.text, words) == NULL) {
        fail_msg("said: %s", e.text != NULL ? e.text : "nothing");
    }
}

TEST(disk, a_file_in_place_of_a_subdirectory_is_refused)
{
    static const char *const names[] = {"wal", "snap"};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_free_ char *path = NULL;
        struct data_dir f;

        init(&f);
        path = path_of(&f, names[i]);
        touch(&f, "LOCK");
        touch(&f, names[i]);
        assert_refused(&f, -ENOTDIR, path);
        deinit(&f);
    }
}

static void assert_takes(struct data_dir *f, bool takes)
{
    _cleanup_err_ struct err e = {0};
    int rc = f->disk->ops->attach(f->disk, f->path, &e);

    assert_int_equal(rc, takes ? 0 : DECREE_EINVALID_CONFIG);
    f->disk = wal_disk_posix_free(f->disk);
    f->disk = wal_disk_posix_new();
}

TEST(disk, a_directory_with_files_of_others_is_refused_and_not_changed)
{
    static const struct {
        const char *name;
        bool takes;
    } cases[] = {{"lost+found", true}, {"agent", true}, {"notes.txt", false}, {"wal", false},
        {".hidden", false}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_free_ char *lock = NULL;
        struct data_dir f;

        init(&f);
        lock = path_of(&f, "LOCK");
        touch(&f, cases[i].name);
        assert_takes(&f, cases[i].takes);
        assert_int_equal(access(lock, F_OK), -1); /* no log was made */
        /* What lies beside our own files harms nobody. */
        touch(&f, "LOCK");
        if (strcmp(cases[i].name, "wal") != 0) {
            assert_takes(&f, true);
        }
        deinit(&f);
    }
}

TEST(disk, a_directory_of_etcd_is_refused_with_the_way_to_move_over)
{
    struct data_dir f;

    init(&f);
    touch(&f, "member");
    assert_refused(&f, DECREE_EINVALID_CONFIG, "--from-etcd");
    deinit(&f);
}

TEST(disk, a_directory_in_place_of_the_lock_is_refused)
{
    _cleanup_free_ char *path = NULL;
    struct data_dir f;

    init(&f);
    path = path_of(&f, "LOCK");
    assert_int_equal(mkdir(path, 0700), 0);
    assert_refused(&f, -EISDIR, path);
    deinit(&f);
}

/* Through a link, another user could choose the written file. */
TEST(disk, a_link_in_place_of_the_lock_is_refused)
{
    _cleanup_free_ char *path = NULL;
    struct data_dir f;

    init(&f);
    path = path_of(&f, "LOCK");
    assert_int_equal(symlink("/tmp/nowhere", path), 0);
    assert_refused(&f, -ELOOP, path);
    deinit(&f);
}

TEST(disk, a_file_in_place_of_the_data_directory_is_refused)
{
    _cleanup_free_ char *file = NULL;
    _cleanup_err_ struct err e = {0}, below = {0};
    _cleanup_free_ char *inside = NULL;
    struct data_dir f;

    init(&f);
    file = path_of(&f, "file");
    inside = path_of(&f, "file/data");
    assert_int_equal(close(open(file, O_CREAT | O_WRONLY, 0600)), 0);
    assert_true(f.disk->ops->attach(f.disk, file, &e) < 0);
    assert_non_null(strstr(e.text, file));
    assert_true(f.disk->ops->attach(f.disk, inside, &below) < 0);
    assert_non_null(strstr(below.text, file));
    deinit(&f);
}

TEST(disk, a_directory_of_another_user_is_refused)
{
    struct data_dir f;

    if (geteuid() != 0) {
        SKIP("needs root"); /* only root can give a directory away */
    }
    init(&f);
    assert_int_equal(chown(f.path, 12345, (gid_t)-1), 0);
    assert_refused(&f, -EACCES, "belongs to uid 12345");
    deinit(&f);
}

TEST(disk, detach_releases_the_lock)
{
    struct wal_disk *other = wal_disk_posix_new();
    _cleanup_err_ struct err e = {0};
    struct data_dir f;

    init(&f);
    assert_int_equal(f.disk->ops->attach(f.disk, f.path, NULL), 0);
    assert_int_equal(other->ops->attach(other, f.path, &e), -EBUSY);
    f.disk->ops->detach(f.disk);
    assert_int_equal(other->ops->attach(other, f.path, NULL), 0);
    other->ops->detach(other);
    (void)wal_disk_posix_free(other);
    deinit(&f);
}

static void count(void *data, const char *name, uint64_t bytes)
{
    uint64_t *sum = data;

    assert_true(name[0] == 'f');
    *sum += bytes;
}

TEST(disk, files_are_created_listed_grown_renamed_and_removed)
{
    const enum wal_dir wal = WAL_DIR_LOG;
    _cleanup_free_ char *subdir = NULL;
    const struct wal_disk_ops *ops;
    struct wal_file *file = NULL;
    uint64_t size = 0, listed = 0;
    char back[16] = {0};
    struct data_dir f;
    size_t n = 0;

    init(&f);
    ops = f.disk->ops;
    subdir = path_of(&f, "wal/not a file");
    assert_int_equal(ops->attach(f.disk, f.path, NULL), 0);
    assert_int_equal(ops->open(f.disk, wal, "f", false, &file), -ENOENT);
    assert_int_equal(ops->open(f.disk, wal, "f", true, &file), 0);
    assert_int_equal(ops->allocate(file, 100000), 0);
    assert_int_equal(ops->size(file, &size), 0);
    assert_int_equal(size, 100000);
    assert_int_equal(ops->allocate(file, 500), 0); /* never shrinks */
    assert_int_equal(ops->size(file, &size), 0);
    assert_int_equal(size, 100000);
    assert_int_equal(ops->pwrite(file, 99998, BYTES_LITERAL("end!")), 0);
    assert_int_equal(ops->sync(file), 0);
    ops->drop_cache(file);
    assert_int_equal(ops->pread(file, 99998, back, sizeof(back), &n), 0);
    assert_int_equal(n, 4); /* only to the end of the file */
    assert_memory_equal(back, "end!", 4);
    ops->close(file);
    assert_int_equal(ops->open(f.disk, wal, "f", true, &file), -EEXIST);
    assert_int_equal(mkdir(subdir, 0700), 0);
    assert_int_equal(ops->list(f.disk, wal, count, &listed), 0);
    assert_int_equal(listed, 100002);
    assert_int_equal(ops->rename(f.disk, wal, "g", "h"), -ENOENT);
    assert_int_equal(ops->rename(f.disk, wal, "f", "fresh"), 0);
    assert_int_equal(ops->unlink(f.disk, wal, "f"), -ENOENT);
    assert_int_equal(ops->unlink(f.disk, wal, "fresh"), 0);
    assert_int_equal(ops->sync_dir(f.disk, wal), 0);
    ops->detach(f.disk);
    deinit(&f);
}

/* Runs f in a process of its own, since it changes limits; 0 is success. */
static void assert_in_child(int (*f)(struct data_dir *d))
{
    struct data_dir d;
    int status;
    pid_t pid;

    init(&d);
    pid = fork();
    if (pid == 0) {
        exit(f(&d));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
    deinit(&d);
}

/* At a file size limit a write must fail. It must not end the process. */
static int write_beyond_a_limit(struct data_dir *f)
{
    const struct rlimit limit = {8192, 8192};
    const struct wal_disk_ops *ops = f->disk->ops;
    struct wal_file *file = NULL;

    if (ops->attach(f->disk, f->path, NULL) < 0 ||
        ops->open(f->disk, WAL_DIR_LOG, "f", true, &file) < 0 ||
        setrlimit(RLIMIT_FSIZE, &limit) < 0) {
        return 1;
    }
    if (ops->pwrite(file, 8000, BYTES_LITERAL("fits")) != 0) {
        return 2;
    }
    /* the fitting part is written first */
    if (ops->pwrite(file, 8190, BYTES_LITERAL("does not")) != -EFBIG) {
        return 3;
    }
    if (ops->allocate(file, 10000) != -EFBIG) {
        return 4;
    }
    ops->close(file);
    ops->detach(f->disk);
    f->disk = wal_disk_posix_free(f->disk);
    return 0;
}

TEST(disk, a_write_beyond_a_file_size_limit_fails)
{
    assert_in_child(write_beyond_a_limit);
}

/* Without a free file descriptor, listing a directory fails. Later it works again. */
static int list_without_files(struct data_dir *f)
{
    const struct wal_disk_ops *ops = f->disk->ops;
    struct rlimit limit, before;
    uint64_t sum = 0;
    int rc;

    if (ops->attach(f->disk, f->path, NULL) < 0 || getrlimit(RLIMIT_NOFILE, &before) < 0) {
        return 1;
    }
    limit = (struct rlimit){.rlim_cur = 0, .rlim_max = before.rlim_max};
    if (setrlimit(RLIMIT_NOFILE, &limit) < 0) {
        return 1;
    }
    rc = ops->list(f->disk, WAL_DIR_LOG, count, &sum);
    if (setrlimit(RLIMIT_NOFILE, &before) < 0 || rc != -EMFILE) {
        return 2;
    }
    if (ops->list(f->disk, WAL_DIR_LOG, count, &sum) != 0) {
        return 3;
    }
    ops->detach(f->disk);
    f->disk = wal_disk_posix_free(f->disk);
    return 0;
}

TEST(disk, a_listing_without_file_descriptors_fails)
{
    assert_in_child(list_without_files);
}

/* ---- files anywhere, for backups ---- */

static int plain_open(const char *path, struct wal_file **ret)
{
    struct wal_disk *d = wal_disk_plain();

    return d->ops->open(d, WAL_DIR_SNAP, path, false, ret);
}

TEST(plain, a_file_is_read_by_its_path)
{
    struct data_dir f;
    struct wal_file *file;
    struct wal_disk *d = wal_disk_plain();
    _cleanup_free_ char *path = NULL;
    uint64_t size = 0;
    char text[16];
    size_t n;
    int fd;

    init(&f);
    path = path_of(&f, "backup");
    assert_int_equal(plain_open(path, &file), -ENOENT);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, "0123456789", 10), 10);
    (void)close(fd);
    assert_int_equal(plain_open(path, &file), 0);
    assert_int_equal(d->ops->size(file, &size), 0);
    assert_int_equal(size, 10);
    assert_int_equal(d->ops->pread(file, 4, text, sizeof(text), &n), 0);
    assert_int_equal(n, 6); /* smaller only at the end */
    assert_memory_equal(text, "456789", 6);
    assert_int_equal(d->ops->pread(file, 2, text, 3, &n), 0);
    assert_int_equal(n, 3);
    assert_memory_equal(text, "234", 3);
    assert_int_equal(d->ops->pread(file, 11, text, sizeof(text), &n), 0);
    assert_int_equal(n, 0);
    d->ops->drop_cache(file);
    d->ops->close(file);
    deinit(&f);
}

TEST(plain, a_directory_or_device_is_no_file)
{
    struct data_dir f;
    struct wal_file *file;
    struct wal_disk *d = wal_disk_plain();
    uint64_t size;
    char byte;
    size_t n;

    init(&f);
    assert_int_equal(plain_open(f.path, &file), 0);
    assert_int_equal(d->ops->size(file, &size), -EISDIR);
    assert_int_equal(d->ops->pread(file, 0, &byte, 1, &n), -EISDIR);
    d->ops->close(file);
    assert_int_equal(plain_open("/dev/null", &file), 0);
    assert_int_equal(d->ops->size(file, &size), -EINVAL);
    d->ops->close(file);
    deinit(&f);
}

TEST_MAIN(UNIT(disk, a_file_in_place_of_a_subdirectory_is_refused),
    UNIT(disk, a_directory_with_files_of_others_is_refused_and_not_changed),
    UNIT(disk, a_directory_of_etcd_is_refused_with_the_way_to_move_over),
    UNIT(disk, a_directory_in_place_of_the_lock_is_refused),
    UNIT(disk, a_link_in_place_of_the_lock_is_refused),
    UNIT(disk, a_file_in_place_of_the_data_directory_is_refused),
    UNIT(disk, a_directory_of_another_user_is_refused), UNIT(disk, detach_releases_the_lock),
    UNIT(disk, files_are_created_listed_grown_renamed_and_removed),
    UNIT(disk, a_write_beyond_a_file_size_limit_fails),
    UNIT(disk, a_listing_without_file_descriptors_fails), UNIT(plain, a_file_is_read_by_its_path),
    UNIT(plain, a_directory_or_device_is_no_file))
