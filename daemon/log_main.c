/* Checks the arguments, and tells the operator the removed entries and the next step. */
#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "log_cut.h"
#include "offline.h"

static void print_result(const char *dir, const struct log_cut *cut)
{
    if (cut->from == 0) {
        (void)printf("Every entry can be read. Nothing was changed.\n");
        return;
    }
    (void)printf("Removed the entries %" PRIu64 " to %" PRIu64
                 ". A copy is in %s/wal/*.damaged.\nStart this member now.%s\n",
        cut->from, cut->to, dir,
        cut->repairs ? " It fetches what it lacks from the other members, and does not vote until "
                       "then."
                     : "");
}

/* The member could not open new files of another user. The log shows the member's user, also in a
 * volume of root. */
static bool check_user(const char *dir, const char *wal, bool all_members)
{
    _cleanup_free_ char *how = NULL;
    const struct passwd *owner;
    struct stat st;

    if ((stat(wal, &st) < 0 && (errno != EACCES || stat(dir, &st) < 0)) || st.st_uid == geteuid()) {
        return true;
    }
    owner = getpwuid(st.st_uid);
    how = owner != NULL ? xasprintf("runuser -u %s", owner->pw_name)
                        : xasprintf("setpriv --reuid %ju --regid %ju --clear-groups",
                              (uintmax_t)st.st_uid, (uintmax_t)st.st_gid);
    (void)fprintf(stderr,
        "decreed log: %s belongs to another user, and nothing was changed. Run as root: %s -- "
        "decreed log cut %s%s\n",
        dir, how, dir, all_members ? " --all-members" : "");
    return false;
}

static int cut(const char *dir, bool all_members)
{
    _cleanup_free_ char *wal = xasprintf("%s/wal", dir);
    _cleanup_err_ struct err e = {0};
    struct log_cut found;
    int rc;

    if (!check_user(dir, wal, all_members)) {
        return EXIT_USAGE;
    }
    if (access(wal, F_OK) < 0) { /* log_cut would make a new directory */
        (void)fprintf(stderr, "decreed log: %s is not the data directory of a member\n", dir);
        return EXIT_USAGE;
    }
    (void)umask(077);
    rc = log_cut(NULL, dir, all_members, &found, &e);
    if (rc < 0) {
        return offline_fail("log", &e, rc);
    }
    print_result(dir, &found);
    return fflush(stdout) == 0 ? 0 : EXIT_INTERNAL;
}

int log_main(int argc, char **argv)
{
    bool option_first = argc == 4 && argv[2][0] == '-';
    bool all_members = argc == 4 && strcmp(argv[option_first ? 2 : 3], "--all-members") == 0;
    int dir = option_first ? 3 : 2;

    if ((argc == 3 || all_members) && strcmp(argv[1], "cut") == 0 && argv[dir][0] != '-') {
        return cut(argv[dir], all_members);
    }
    (void)fprintf(stderr, "usage: decreed log cut DATA-DIR [--all-members]\n");
    return EXIT_USAGE;
}
