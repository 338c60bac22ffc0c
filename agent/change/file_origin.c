/* An adopted file is kept as STATEDIR/replaced/NAME.first, apart from later edits by hand. The
 * record has its owner and mode. A file from an earlier release has no known origin, and stays. */
#include "file_origin.h"

#include "crc32c.h"
#include "given_up.h"

enum { MODE_DEFAULT = 0644 };

/* Leaves room for the name of its stage. */
char *file_copy_name(const char *dest)
{
    return xasprintf("%08x-%.200s", crc32c(0, dest, strlen(dest)), strrchr(dest, '/') + 1);
}

static char *first_name(const char *dest)
{
    _cleanup_free_ char *name = file_copy_name(dest);

    return xasprintf("%s.first", name);
}

static struct file_past past_of(const struct change *c, const struct change_file *f)
{
    const struct record_file *left = service_record_find(&c->record, f->dest);

    return left != NULL ? left->past : (struct file_past){0};
}

/* Takes these fields of `from`. */
static void take_attrs(struct file_attrs *to, const struct file_attrs *from, unsigned fields)
{
    to->mode = (fields & ATTR_MODE) != 0 ? from->mode : to->mode;
    to->uid = (fields & ATTR_UID) != 0 ? from->uid : to->uid;
    to->gid = (fields & ATTR_GID) != 0 ? from->gid : to->gid;
}

void file_origin_restore_attrs(const struct change *c, struct change_file *f)
{
    const struct file_past past = past_of(c, f);

    f->set_attrs = file_attrs_fields(&f->attrs);
    if ((past.set_attrs & ~f->set_attrs) != 0 &&
        given_up_has(c->given_up, GIVEN_UP_ATTRS, f->dest)) {
        take_attrs(&f->attrs, &past.attrs, past.set_attrs & ~f->set_attrs);
    }
}

void file_origin_give_up(const struct change *c, struct change_file *f, struct bytes present)
{
    const struct file_past past = past_of(c, f);
    _cleanup_free_ char *name = first_name(f->dest);

    if (!f->is_edited && past.origin == FILE_CREATED) {
        f->kind = CHANGE_REMOVE;
    } else if (!f->is_edited && past.origin == FILE_ADOPTED &&
        file_read_at(c->replaced_fd, name, PLACE_FILE_MAX, &f->first, NULL) == 0) {
        f->contents = strbuf_bytes(&f->first);
        f->digest = digest_of(f->contents);
        f->lines = count_lines(f->contents);
        take_attrs(&f->attrs, &past.attrs, past.set_attrs);
        f->kind = bytes_eq(present, f->contents) && place_attrs_match(&f->now, &f->attrs)
            ? CHANGE_NONE
            : CHANGE_REPLACE;
    } else {
        f->is_kept = f->now.exists;
    }
}

/* A replaced file waits under the hidden name. */
static enum file_origin adopt(const struct change *c, const struct change_file *f)
{
    _cleanup_free_ char *name = first_name(f->dest);
    _cleanup_strbuf_ struct strbuf hidden = {0};

    if (!f->now.exists) {
        return FILE_CREATED;
    }
    if (!f->now.is_file ||
        (f->kind != CHANGE_NONE && place_read_hidden(&c->dirs[f->dir], f->dest, &hidden) < 0)) {
        return FILE_UNKNOWN;
    }
    return file_replace_at(c->replaced_fd, name,
               f->kind != CHANGE_NONE ? strbuf_bytes(&hidden) : f->contents, &file_attrs_private,
               NULL) == 0
        ? FILE_ADOPTED
        : FILE_UNKNOWN;
}

struct file_past file_origin_note(const struct change *c, const struct change_file *f)
{
    struct file_past past = past_of(c, f);
    const struct file_attrs found = f->now.is_file
        ? (struct file_attrs){.mode = f->now.st.st_mode & 0777,
              .uid = f->now.st.st_uid,
              .gid = f->now.st.st_gid}
        : (struct file_attrs){.mode = f->is_secret ? file_attrs_private.mode : MODE_DEFAULT,
              .uid = geteuid(),
              .gid = getegid()};

    if (f->is_given_up && !f->is_kept && past.origin == FILE_ADOPTED) {
        _cleanup_free_ char *name = first_name(f->dest);

        (void)unlinkat(c->replaced_fd, name, 0);
    }
    if (c->s->group == NULL || f->is_lost || f->is_left_out) {
        return past;
    }
    if (service_record_find(&c->record, f->dest) == NULL) {
        past.origin = adopt(c, f);
    }
    take_attrs(&past.attrs, &found, ~past.set_attrs);
    past.set_attrs = f->set_attrs;
    return past;
}

bool file_origin_is_noted(const struct change *c, const struct change_file *f)
{
    return c->s->group == NULL || f->is_left_out || past_of(c, f).set_attrs == f->set_attrs;
}
