#include "config_trust.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "buf.h"
#include "path_follow.h"

/* The group of root, or the private group of the agent's user. */
static bool is_private_group(gid_t gid)
{
    const struct group *gr = gid != 0 ? getgrgid(gid) : NULL;
    const struct passwd *pw = gr != NULL && gr->gr_mem[0] == NULL ? getpwuid(geteuid()) : NULL;

    return gid == 0 || (pw != NULL && pw->pw_gid == gid && strcmp(pw->pw_name, gr->gr_name) == 0);
}

/* The list names more users. The rights of the group in the mode are the most that each may have.
 */
static bool has_access_list(const char *path)
{
    return getxattr(path, "system.posix_acl_access", NULL, 0) > 0;
}

/* In a sticky directory such as /tmp, strangers can add names but not exchange them. */
static int check_one(
    const char *path, const struct stat *dir _unused_, const struct stat *st, struct err *reterr)
{
    bool is_sticky = S_ISDIR(st->st_mode) && (st->st_mode & S_ISVTX) != 0;
    bool is_strangers = st->st_uid != 0 && st->st_uid != geteuid();
    bool is_writable = !S_ISLNK(st->st_mode) && !is_sticky &&
        ((st->st_mode & S_IWOTH) != 0 ||
            ((st->st_mode & S_IWGRP) != 0 &&
                (!is_private_group(st->st_gid) || has_access_list(path))));
    struct statvfs fs;

    if (!S_ISDIR(st->st_mode) && !S_ISREG(st->st_mode) && !S_ISLNK(st->st_mode)) {
        return err_set(reterr, -EINVAL, "%s is neither a file nor a directory", path);
    }
    if ((!is_strangers && !is_writable) ||
        (statvfs(path, &fs) == 0 && (fs.f_flag & ST_RDONLY) != 0)) {
        return 0;
    }
    return err_set(reterr, -EPERM,
        "other users can change %s, and so the commands that the agent runs; %srun: %s %s", path,
        is_strangers && S_ISDIR(st->st_mode) ? "keep the configuration elsewhere, or " : "",
        is_strangers ? "chown -h root" : "chmod go-w", path);
}

int config_trust_check(struct config_trust *t, const char *path, struct err *reterr)
{
    _cleanup_free_ char *dir = xstrndup(path, (size_t)(strrchr(path, '/') - path)), *plain = NULL;
    size_t known = 0;
    int rc;

    for (size_t i = 0; i < ARRAY_SIZE(t->dirs); i++) {
        known = t->dirs[i] != NULL && strcmp(t->dirs[i], dir) == 0 ? strlen(dir) : known;
    }
    rc = path_follow(path, known, check_one, &plain, reterr);
    if (rc == 0 && known == 0) {
        free(t->dirs[t->n % ARRAY_SIZE(t->dirs)]);
        t->dirs[t->n++ % ARRAY_SIZE(t->dirs)] = TAKE_PTR(dir);
    }
    return rc;
}

int config_trust_check_file(const char *path, struct err *reterr)
{
    _cleanup_free_ char *cwd = path[0] != '/' ? getcwd(NULL, 0) : NULL;
    _cleanup_free_ char *whole = cwd != NULL ? xasprintf("%s/%s", cwd, path) : xstrdup(path);
    struct config_trust t = {0};
    int rc = access(path, F_OK) == 0 ? config_trust_check(&t, whole, reterr) : 0;

    config_trust_deinit(&t);
    return rc;
}

void config_trust_deinit(struct config_trust *t)
{
    for (size_t i = 0; i < ARRAY_SIZE(t->dirs); i++) {
        free(t->dirs[i]);
    }
}
