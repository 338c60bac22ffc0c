/* When everything so far is safe, nobody can exchange the next component between the look at it and
 * its use. The target of a link takes the place of the link in the path, which is gone through
 * again. */
#include "path_follow.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include "buf.h"

enum { LINKS_MAX = 40 }; /* as the kernel */

/* Puts the target of the link in the place of the component before `end`. */
static int insert_target(char **path, size_t end)
{
    _cleanup_free_ char *link = xstrndup(*path, end), *before = TAKE_PTR(*path);
    char target[PATH_MAX];
    ssize_t n = readlink(link, target, sizeof(target) - 1);
    int rc = n < 0 ? -errno : 0;

    target[MAX(n, 0)] = '\0';
    *strrchr(link, '/') = '\0';
    *path = target[0] == '/' ? xasprintf("%s%s", target, before + end)
                             : xasprintf("%s/%s%s", link, target, before + end);
    return rc;
}

int path_follow(const char *path, size_t known, path_check check, char **ret, struct err *reterr)
{
    _cleanup_free_ char *rest = xstrdup(path);
    size_t end = known > 0 ? known + 1 + strcspn(path + known + 1, "/") : 0;
    struct stat dir = {0}, st;
    int links = 0, rc;

    decree_assert(path[0] == '/' && known < strlen(path));
    for (;; dir = st) {
        _cleanup_free_ char *upto = xstrndup(rest, MAX(end, 1));

        if (lstat(upto, &st) < 0) {
            return err_because(reterr, -errno, "cannot read %s", path);
        }
        rc = check(upto, &dir, &st, reterr);
        if (rc < 0) {
            return rc;
        }
        if (S_ISLNK(st.st_mode)) {
            rc = ++links > LINKS_MAX ? -ELOOP : insert_target(&rest, end);
            if (rc < 0) {
                return err_because(reterr, rc, "cannot read %s", path);
            }
            end = 0;
        } else if (rest[end] == '\0') {
            *ret = TAKE_PTR(rest);
            return 0;
        } else {
            end += 1 + strcspn(rest + end + 1, "/");
        }
    }
}
