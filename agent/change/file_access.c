/* The rules in their order: a rollback gives a newer secret no further readers, a new file with a
 * secret is private, and an existing file closes when it gets its first secret. */
#include "file_access.h"

static bool has_trusted_file(const struct access_facts *f)
{
    return f->now.is_file && f->now.is_trusted;
}

static bool gains_readers(const struct stat *now, struct file_attrs next)
{
    if ((now->st_mode & S_IROTH) != 0) {
        return false;
    }
    if ((next.mode & S_IROTH) != 0) {
        return true;
    }
    if (next.uid != now->st_uid && next.uid != 0) {
        return true;
    }
    if ((next.mode & S_IRGRP) == 0) {
        return false;
    }
    return next.gid != now->st_gid || (now->st_mode & S_IRGRP) == 0;
}

/* A rollback that only takes readers away is not held back, since it may be mending a leak. */
static bool must_hold(const struct access_facts *f)
{
    if (!f->has_newer_secret || !has_trusted_file(f)) {
        return false;
    }
    return gains_readers(&f->now.st, place_wanted_attrs(&f->now, &f->asked));
}

static bool must_close(const struct access_facts *f)
{
    if (f->names_mode || f->is_exempt) {
        return false;
    }
    /* A rollback gives a file that comes back the mode that it had with an earlier secret. */
    return f->is_first_secret || (f->has_newer_secret && !has_trusted_file(f));
}

struct file_access file_access_choose(const struct access_facts *f)
{
    const struct stat *now = &f->now.st;
    struct file_attrs attrs = f->asked;
    mode_t mode;

    if (f->reads_secret && attrs.mode == (mode_t)-1 && !has_trusted_file(f)) {
        attrs.mode = file_attrs_private.mode;
    }
    if (f->held != nullptr) {
        return (struct file_access){*f->held, ACCESS_HELD};
    }
    if (!f->has_secret) {
        return (struct file_access){attrs, ACCESS_AS_ASKED};
    }
    if (must_hold(f)) {
        attrs = (struct file_attrs){now->st_mode & ACCESSPERMS, now->st_uid, now->st_gid};
        return (struct file_access){attrs, ACCESS_HELD};
    }
    mode = place_wanted_attrs(&f->now, &attrs).mode;
    if (must_close(f) && (mode & S_IRWXO) != 0) {
        attrs.mode = mode & ~(mode_t)S_IRWXO;
        return (struct file_access){attrs, ACCESS_CLOSED};
    }
    return (struct file_access){attrs, ACCESS_AS_ASKED};
}
