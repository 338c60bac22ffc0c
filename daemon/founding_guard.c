#include "founding_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "file.h"
#include "log.h"
#include "wal_disk.h"

#define NOTE_TEXT                                                                                  \
    "The store of this host has started before. While this file exists, the store fails\n"         \
    "if its data is missing, and founds no empty cluster.\n"

static bool is_from_command(const struct options *o, enum option_id id)
{
    const char *origin = option_origin(o, id);

    if (!option_is_set(o, id)) {
        return false;
    }
    return strcmp(origin, option_name(id)) == 0 || strncmp(origin, "DECREE_", 7) == 0 ||
        strncmp(origin, "ETCD_", 5) == 0;
}

static bool is_store_of_host(const struct options *o)
{
    if (getenv(UNIT_VARIABLE) != nullptr) {
        return true;
    }
    if (option_is_set(o, OPT_CONFIG_FILE) || is_from_command(o, OPT_DATA_DIR)) {
        return false;
    }
    /* The store may have given up root by now. Another user gets a relative data directory. */
    if (geteuid() != 0 && option_string(o, OPT_DATA_DIR)[0] != '/') {
        return false;
    }
    return access(option_config_file(o), F_OK) == 0;
}

static bool option_forbids(const struct options *o)
{
    return strcmp(option_string(o, OPT_INITIAL_CLUSTER_STATE), "existing") == 0;
}

static bool note_exists(void)
{
    struct stat st;

    return stat(FOUNDING_NOTE, &st) == 0 && st.st_size > 0;
}

bool founding_is_noted(const struct options *o)
{
    return is_store_of_host(o) && note_exists();
}

bool founding_is_forbidden(const struct options *o)
{
    return option_forbids(o) || founding_is_noted(o);
}

int founding_check_data(const struct options *o, const char *data_dir, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf guards = {};

    if (!founding_is_forbidden(o) || wal_disk_check(data_dir, nullptr) != 0) {
        return 0;
    }
    if (option_forbids(o)) {
        strbuf_printf(
            &guards, "initial-cluster-state (%s)", option_origin(o, OPT_INITIAL_CLUSTER_STATE));
    }
    if (founding_is_noted(o)) {
        strbuf_printf(&guards, "%sthe file " FOUNDING_NOTE, guards.len > 0 ? " and " : "");
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "the data of this member is missing in %s. Mount its disk, run decree member replace on "
        "another member, or restore a backup. For a new cluster without keys, remove %s",
        data_dir, strbuf_cstr(&guards));
}

static void log_missing_note(const struct err *e)
{
    log_error("%s. Add \"initial-cluster-state = existing\" to decree.conf, or this member founds "
              "an empty cluster when its data is missing",
        e->text);
}

int founding_note_open(const struct options *o)
{
    _cleanup_err_ struct err e = {};
    int fd;

    if (geteuid() != 0 || !is_store_of_host(o) || founding_is_noted(o)) {
        return -1;
    }
    fd = open(FOUNDING_NOTE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (fd < 0 && !option_forbids(o)) {
        (void)err_because(&e, -errno, "cannot create " FOUNDING_NOTE);
        log_missing_note(&e);
    }
    return fd;
}

static int write_and_sync(int fd)
{
    const int r = file_write_all(fd, BYTES_LITERAL(NOTE_TEXT));

    if (r < 0) {
        return r;
    }
    /* The unit's umask would hide the reason for the file from other users. */
    (void)fchmod(fd, 0644);
    return fsync(fd) < 0 ? -errno : dir_sync_parent(FOUNDING_NOTE);
}

void founding_note_write(int fd)
{
    _cleanup_err_ struct err e = {};
    const int r = fd >= 0 ? write_and_sync(fd) : 0;

    if (r < 0) {
        (void)err_because(&e, r, "cannot write " FOUNDING_NOTE);
        log_missing_note(&e);
    }
}
