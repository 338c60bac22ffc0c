/* An adopted file is kept as STATEDIR/replaced/NAME.first, apart from later edits by hand. The
 * record has its owner and mode. A file from an earlier release has no known origin, and stays.
 *
 * A file may pass to another service, which has another record. So NAME.past repeats the record's
 * entry. It counts only while the file is as the agent has left it, and its loss does no harm. */
#include "file_origin.h"

#include "crc32c.h"
#include "fleet_json.h"
#include "given_up.h"

enum { MODE_DEFAULT = 0644, PAST_BYTES_MAX = 200 };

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

    /* A link and an absent file replace all attributes of the file that was there. */
    f->set_attrs = f->is_absent || S_ISLNK(f->attrs.mode) ? ATTR_ALL : file_attrs_fields(&f->attrs);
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
        f->kind = f->now.exists ? CHANGE_REMOVE : CHANGE_NONE;
    } else if (!f->is_edited && past.origin >= FILE_ADOPTED &&
        file_read_at(c->replaced_fd, name, PLACE_FILE_MAX, &f->first, NULL) == 0) {
        const bool is_link = past.origin == FILE_ADOPTED_LINK;

        f->contents = strbuf_bytes(&f->first);
        f->digest = is_link ? digest_of_link(f->contents) : digest_of(f->contents);
        f->lines = count_lines(f->contents);
        take_attrs(&f->attrs, &past.attrs, past.set_attrs);
        f->attrs.mode = is_link ? PLACE_LINK_MODE : f->attrs.mode;
        f->kind = !f->now.exists ? CHANGE_CREATE
            : f->now.digest == f->digest && bytes_eq(present, f->contents) &&
                place_attrs_match(&f->now, &f->attrs)
            ? CHANGE_NONE
            : CHANGE_REPLACE;
    } else {
        f->is_kept = f->now.exists;
    }
}

static char *past_name(const char *dest)
{
    _cleanup_free_ char *name = file_copy_name(dest);

    return xasprintf("%s.past", name);
}

static void save_past(const struct change *c, const struct change_file *f, struct file_past p)
{
    _cleanup_free_ char *name = past_name(f->dest);
    _cleanup_free_ char *text =
        json_take_text(json_pack("[I, i, i, I, I, I]", (json_int_t)f->digest, p.origin, p.set_attrs,
            (json_int_t)p.attrs.mode, (json_int_t)p.attrs.uid, (json_int_t)p.attrs.gid));

    (void)file_write_at(c->replaced_fd, name, bytes_str(text));
}

/* Returns whether the agent has left these contents. */
static bool load_past(const struct change *c, const struct change_file *f, struct file_past *ret)
{
    _cleanup_free_ char *name = past_name(f->dest);
    _cleanup_strbuf_ struct strbuf text = {0};
    json_auto_t *list = NULL;
    json_int_t digest, mode, uid, gid;
    int origin, set_attrs;

    (void)file_read_at(c->replaced_fd, name, PAST_BYTES_MAX, &text, NULL);
    list = json_loads(strbuf_cstr(&text), 0, NULL);
    if (json_unpack(list, "[IiiIII]", &digest, &origin, &set_attrs, &mode, &uid, &gid) < 0 ||
        (uint64_t)digest != f->now.digest) {
        return false;
    }
    *ret = (struct file_past){(enum file_origin)origin, (unsigned)set_attrs,
        {.mode = (mode_t)mode, .uid = (uid_t)uid, .gid = (gid_t)gid}};
    return true;
}

/* A replaced file waits under the hidden name. */
static struct file_past adopt(const struct change *c, const struct change_file *f)
{
    _cleanup_free_ char *name = first_name(f->dest);
    _cleanup_strbuf_ struct strbuf hidden = {0};
    struct file_past ret = {.origin = f->now.exists ? FILE_UNKNOWN : FILE_CREATED};
    struct bytes found;

    if (((f->now.exists || f->is_absent) && load_past(c, f, &ret)) || !f->now.exists ||
        (f->kind != CHANGE_NONE && place_read_hidden(&c->dirs[f->dir], f->dest, &hidden) < 0)) {
        return ret;
    }
    found = f->kind != CHANGE_NONE ? strbuf_bytes(&hidden) : f->contents;
    if (file_replace_at(c->replaced_fd, name, found, &file_attrs_private, NULL) == 0) {
        ret.origin = f->now.is_file ? FILE_ADOPTED : FILE_ADOPTED_LINK;
    }
    return ret;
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
    const bool is_new = service_record_find(&c->record, f->dest) == NULL;

    if (f->is_given_up ? !f->is_kept : f->kind == CHANGE_REMOVE && f->is_lost) {
        _cleanup_free_ char *first = first_name(f->dest), *name = past_name(f->dest);

        (void)unlinkat(c->replaced_fd, name, 0);
        if (f->is_given_up) {
            (void)unlinkat(c->replaced_fd, first, 0);
        }
    }
    if (c->s->group == NULL || f->is_lost || f->is_left_out) {
        return past;
    }
    past = is_new ? adopt(c, f) : past;
    take_attrs(&past.attrs, &found, ~past.set_attrs);
    past.set_attrs = f->set_attrs;
    if (is_new || f->kind != CHANGE_NONE) {
        save_past(c, f, past);
    }
    return past;
}

bool file_origin_is_noted(const struct change *c, const struct change_file *f)
{
    return c->s->group == NULL || f->is_left_out || past_of(c, f).set_attrs == f->set_attrs;
}
