#include "lfs_pointer.h"

#include <errno.h>

#include "diagnostic.h"

constexpr size_t POINTER_BYTES_LIMIT = 1024; /* Git LFS takes only smaller files for pointers */

static bool has(struct bytes text, const char *part)
{
    return bytes_find(text, bytes_str(part), 0) < text.len;
}

/* The ends of the lines do not count, since autocrlf changes them. */
static bool is_pointer(struct bytes text)
{
    if (text.len >= POINTER_BYTES_LIMIT) {
        return false;
    }
    return bytes_starts_with(text, BYTES_LITERAL("version https://git-lfs.github.com/spec/v1")) &&
        has(text, "\noid sha256:") && has(text, "\nsize ");
}

int lfs_pointer_refuse(struct bytes contents, const char *name, struct err *reterr)
{
    if (!is_pointer(contents)) {
        return 0;
    }
    return err_at(reterr, -EINVAL, AT_FILE(name),
        "this is a pointer of Git LFS, and not the file itself. Fetch the file with: git lfs "
        "install && git lfs pull");
}
