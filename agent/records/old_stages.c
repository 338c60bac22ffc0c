/* A move has the inode numbers of the new and of the previous file. The two files exchanged their
 * names, so the inode number of the live file says whether it has moved. A mount point exchanged
 * its bytes instead.
 *
 * Nothing recorded a hidden file before the first move. So the directories are searched too. */
#include "old_stages.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>

#include "file_copy.h"
#include "file_put.h"

/* Returns 0 if there is no such file. */
static uint64_t inode_of(const struct place_dir *d, const char *name)
{
    struct stat st;

    return fstatat(d->fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ? (uint64_t)st.st_ino : 0;
}

/* Without hard links, the hidden file is a copy of the previous file. */
static bool is_previous(const struct place_dir *d, const struct record_move *m, uint64_t hidden)
{
    return hidden == m->old_ino || (hidden != 0 && !d->is_shared && d->uid == geteuid());
}

static int restore_mount_point(
    const struct place_dir *d, const struct record_file *left, struct err *reterr)
{
    _cleanup_free_ char *hidden = place_hidden_name(left->dest);
    _cleanup_(live_file_close) struct live_file file = {.fd = -1};
    _cleanup_strbuf_ struct strbuf bytes = {0};
    struct file_wish wish = {.dest = left->dest, .meta = &file.meta};

    if (live_file_open(d->fd, hidden, &file) < 0 ||
        file_read_fd(file.fd, PLACE_FILE_MAX, &bytes) < 0) {
        return 0;
    }
    wish.contents = strbuf_bytes(&bytes);
    return digest_of(wish.contents) == left->digest ? file_put(&wish, 1, OVERWRITE_MOUNTS, reterr)
                                                    : 0;
}

static int undo_move(const struct service_record *record, const struct record_move *m,
    const struct place_dir *d, struct err *reterr)
{
    const struct record_file *left = service_record_find(record, m->dest);
    _cleanup_free_ char *hidden_name = place_hidden_name(m->dest);
    const char *name = place_name(m->dest);
    const uint64_t live = inode_of(d, name), hidden = inode_of(d, hidden_name);
    const bool has_moved = m->new_ino != 0 ? live == m->new_ino : hidden == m->old_ino;
    int rc = 0;

    if (!has_moved) {
        return left != NULL && hidden == m->new_ino ? restore_mount_point(d, left, reterr) : 0;
    }
    if (m->old_ino == 0) {
        rc = unlinkat(d->fd, name, 0);
    } else if (is_previous(d, m, hidden)) {
        (void)utimensat(d->fd, hidden_name, NULL, AT_SYMLINK_NOFOLLOW);
        rc = renameat(d->fd, hidden_name, d->fd, name);
    }
    rc = rc == 0 ? dir_sync_fd(d->fd) : -errno;
    return rc == 0 ? 0 : err_because(reterr, rc, "cannot restore %s", m->dest);
}

/* The hidden file may be the only copy of an original, so it stays unless a copy succeeds. */
static void move_away(const struct place_dir *d, const char *name, int replaced_fd)
{
    _cleanup_free_ char *path = xasprintf("%s%s", d->path, name);
    _cleanup_free_ char *copy = file_copy_name(path, "");
    _cleanup_(live_file_close) struct live_file file = {.fd = -1};

    if (live_file_open(d->fd, name, &file) == 0 && file.fd >= 0 &&
        file_copy_keep(&file, replaced_fd, copy) == 0) {
        (void)unlinkat(d->fd, name, 0);
    }
}

static int is_hidden(const struct dirent *entry)
{
    return fnmatch(".*.decree-stage", entry->d_name, 0) == 0 ||
        fnmatch(".*.decree-stage-old", entry->d_name, 0) == 0;
}

static void search_directory(struct place_dir *d, const char *dest, int replaced_fd)
{
    struct dirent **entries = NULL;
    int n;

    if (place_dir_has(d, dest) || place_dir_visit(d, dest, NULL) < 0) {
        return;
    }
    n = scandirat(d->fd, ".", &entries, is_hidden, NULL);
    for (int i = 0; i < n; i++) {
        move_away(d, entries[i]->d_name, replaced_fd);
        free(entries[i]);
    }
    free((void *)entries);
}

int old_stages_undo(const struct service_record *record, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};

    for (size_t i = record->is_decided ? 0 : record->n_moves; i > 0; i--) {
        const struct record_move *m = &record->moves[i - 1];
        int rc = place_dir_visit_any(&d, m->dest, reterr);

        if (rc == 0 && d.fd >= 0) { /* else the directory is gone, and the file with it */
            rc = undo_move(record, m, &d, reterr);
        }
        if (rc < 0) {
            return rc;
        }
    }
    return 0;
}

int old_stages_finish(struct service_record *record, int replaced_fd, struct err *reterr)
{
    _cleanup_(place_dir_close) struct place_dir d = {.fd = -1};
    const int rc = old_stages_undo(record, reterr);

    if (rc < 0) {
        return rc;
    }
    record->is_owed = record->is_owed || (record->n_moves > 0 && !record->is_decided);
    for (size_t i = 0; i < record->n_moves; i++) {
        search_directory(&d, record->moves[i].dest, replaced_fd);
    }
    for (size_t i = 0; i < record->n_files; i++) {
        search_directory(&d, record->files[i].dest, replaced_fd);
    }
    service_record_clear_moves(record);
    record->is_decided = false;
    return 0;
}
