/* People also choose names such as "db.bak" for keys. So these endings mark a leftover only beside
 * the original file. */
#include "stray_files.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <unistd.h>

bool leftover_by_name(const char *path)
{
    static const char *const patterns[] = {"?*~", ".*.sw[a-px]", "#*#", ".#*", "._*", ".DS_Store",
        "Thumbs.db", "desktop.ini", "*:Zone.Identifier", ".*.kate-swp", ".~lock.*#", "*___jb_*___",
        "*.save.[0-9]", "*.dpkg-*", "*.ucf-*", "*.rpmnew", "*.rpmsave"};
    const char *slash = strrchr(path, '/');

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        if (fnmatch(patterns[i], slash != NULL ? slash + 1 : path, 0) == 0) {
            return true;
        }
    }
    return false;
}

bool leftover_by_ending(const char *path)
{
    static const char *const endings[] = {".bak", ".BAK", ".orig", ".rej", ".save", ".swp"};
    const char *dot = strrchr(path, '.');

    return dot != NULL && names_find(endings, ARRAY_SIZE(endings), dot) >= 0;
}

bool leftover_on_disk(const char *path)
{
    _cleanup_free_ char *original =
        leftover_by_ending(path) ? xstrndup(path, (size_t)(strrchr(path, '.') - path)) : NULL;

    if (fnmatch("*/.git", path, 0) == 0 || leftover_by_name(path)) {
        return true;
    }
    return original != NULL && faccessat(AT_FDCWD, original, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

bool leftover_in_tree(const struct tree *t, const char *path)
{
    return leftover_by_name(path) ||
        (leftover_by_ending(path) &&
            tree_find(t, bytes_make(path, (size_t)(strrchr(path, '.') - path))) != NULL);
}
