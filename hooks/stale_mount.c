/* A line of mountinfo (proc(5)) names the source of a mount by its device, and by its path within
 * that file system. The kernel appends "//deleted" once the file is replaced. The mounts of this
 * process translate a path of the host into the same form. */
#include "stale_mount.h"

#include "file.h"

#define DELETED "//deleted "

enum { MOUNTINFO_BYTES_MAX = 16 * 1024 * 1024 };

static char *read_mounts(pid_t pid)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/mountinfo", (int)pid);
    struct strbuf text = {0};

    (void)file_read(path, MOUNTINFO_BYTES_MAX, &text, NULL);
    return strbuf_take_cstr(&text);
}

static char *spell_as_kernel(const char *path)
{
    _cleanup_free_ char *real = realpath(path, NULL);
    struct strbuf text = {0};

    for (const char *c = real != NULL ? real : path; *c != '\0'; c++) {
        strbuf_printf(&text, strchr(" \t\n\\", *c) != NULL ? "\\%03o" : "%c", *c);
    }
    return strbuf_take_cstr(&text);
}

/* The root directory becomes empty, so that the rest of a path can follow. */
static struct bytes cut_path(struct bytes *line)
{
    const struct bytes path = bytes_cut(line, ' ');

    return bytes_make(path.data, path.len > 1 ? path.len : 0);
}

/* What the line of a stale mount of this path contains; the caller's, or NULL. */
static char *stale_source_of(const char *path, const char *own_mounts)
{
    _cleanup_free_ char *spelled = spell_as_kernel(path);
    char *source = NULL;
    size_t longest = 0;

    for (struct bytes rest = bytes_str(own_mounts); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n'), device, root, point;

        (void)bytes_cut(&line, ' ');
        (void)bytes_cut(&line, ' ');
        device = bytes_cut(&line, ' ');
        root = cut_path(&line);
        point = cut_path(&line);
        if (point.len < longest || !bytes_starts_with(bytes_str(spelled), point) ||
            spelled[point.len] != '/') {
            continue;
        }
        longest = point.len;
        free(source);
        source = xasprintf(" %.*s %.*s%s" DELETED, (int)device.len, (const char *)device.data,
            (int)root.len, (const char *)root.data, spelled + point.len);
    }
    return source;
}

const char *stale_mount_find(pid_t pid, const struct str_list *paths)
{
    _cleanup_free_ char *theirs = read_mounts(pid), *own = NULL;

    if (strstr(theirs, DELETED) == NULL) {
        return NULL;
    }
    own = read_mounts(getpid());
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_free_ char *source = stale_source_of(paths->items[i], own);

        if (source != NULL && strstr(theirs, source) != NULL) {
            return paths->items[i];
        }
    }
    return NULL;
}
