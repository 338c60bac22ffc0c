#include "conf_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "file.h"
#include "ini_file.h"
#include "saved_text.h"

int conf_file_read(const char *path, struct strbuf *out, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf saved = {};
    int rc = access(path, F_OK) == 0 ? file_read(path, INI_BYTES_MAX, &saved, reterr) : 0;

    if (rc != 0) {
        return rc;
    }
    return saved_text_decode(strbuf_bytes(&saved), path, out, reterr);
}

int conf_file_write(const char *path, struct bytes text, struct err *reterr)
{
    _cleanup_free_ char *real = realpath(path, nullptr);
    _cleanup_free_ char *dir = xstrdup(real != nullptr ? real : path);
    _cleanup_close_ int fd = -1;
    char *slash = strrchr(dir, '/');
    struct stat st = {.st_mode = 0644};

    (void)stat(dir, &st);
    *slash = '\0';
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", dir);
    }
    return file_replace_at(
        fd, slash + 1, text, &(struct file_attrs){st.st_mode & 0777, st.st_uid, st.st_gid}, reterr);
}
