/* The lock belongs to the open file, so the agent can test it without taking it. */
#include "reboot_files.h"

#include <errno.h>
#include <fcntl.h>

#include "file.h"
#include "state_dir.h"

/* The agent may run as another user. */
static struct file_attrs attrs_of(int dir_fd)
{
    struct file_attrs attrs = file_attrs_private;
    struct stat st = {};

    if (fstat(dir_fd, &st) == 0) {
        attrs.uid = st.st_uid;
    }
    return attrs;
}

int reboot_files_open(struct reboot_files *f, const char *state_dir, struct err *reterr)
{
    *f = (struct reboot_files){.dir_fd = -1, .lock_fd = -1};
    const int rc = dir_make(state_dir, reterr);

    if (rc < 0) {
        return rc;
    }
    f->dir_fd = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (f->dir_fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", state_dir);
    }
    const struct file_attrs attrs = attrs_of(f->dir_fd);

    f->lock_fd =
        openat(f->dir_fd, STATE_REBOOT_LOCK, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, attrs.mode);
    if (f->lock_fd < 0 || fchown(f->lock_fd, attrs.uid, attrs.gid) < 0) {
        return err_because(reterr, -errno, "cannot create %s/" STATE_REBOOT_LOCK, state_dir);
    }
    return 0;
}

void reboot_files_close(struct reboot_files *f)
{
    _cleanup_close_ int dir_fd = f->dir_fd, lock_fd = f->lock_fd;

    free(f->saved);
    *f = (struct reboot_files){.dir_fd = -1, .lock_fd = -1};
}

static bool set_lock(const struct reboot_files *f, short type)
{
    struct flock whole = {.l_type = type, .l_whence = SEEK_SET};

    return fcntl(f->lock_fd, F_OFD_SETLK, &whole) == 0;
}

bool reboot_files_lock(const struct reboot_files *f)
{
    return set_lock(f, F_WRLCK);
}

void reboot_files_unlock(const struct reboot_files *f)
{
    (void)set_lock(f, F_UNLCK);
}

struct reboot_state reboot_files_load(const struct reboot_files *f, struct arena *a)
{
    _cleanup_strbuf_ struct strbuf text = {};

    (void)file_read_at(f->dir_fd, STATE_REBOOT, REBOOT_RECORD_BYTES_MAX, &text, nullptr);
    return reboot_state_parse(a, strbuf_bytes(&text));
}

struct reboot_answer reboot_files_load_answer(const struct reboot_files *f, struct arena *a)
{
    _cleanup_strbuf_ struct strbuf text = {};

    (void)file_read_at(f->dir_fd, STATE_REBOOT_ANSWER, REBOOT_RECORD_BYTES_MAX, &text, nullptr);
    return reboot_answer_parse(a, strbuf_bytes(&text));
}

int reboot_files_save(struct reboot_files *f, const struct reboot_state *s, struct err *reterr)
{
    _cleanup_free_ char *text = reboot_state_format(s);
    const struct file_attrs attrs = attrs_of(f->dir_fd);

    if (f->saved != nullptr && strcmp(f->saved, text) == 0) {
        return 0;
    }
    const int rc = file_replace_at(f->dir_fd, STATE_REBOOT, bytes_str(text), &attrs, reterr);

    if (rc < 0) {
        return rc;
    }
    free(f->saved);
    f->saved = TAKE_PTR(text);
    return 1;
}
