#include "privileges.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "log.h"
#include "wal_disk.h"

static int become(const struct passwd *user, struct err *reterr)
{
    pid_t parent = getppid();
    int parent_death_signal = 0;

    (void)prctl(PR_GET_PDEATHSIG, &parent_death_signal);
    if (initgroups(user->pw_name, user->pw_gid) < 0 || setgid(user->pw_gid) < 0 ||
        setuid(user->pw_uid) < 0) {
        return err_because(reterr, -errno, "cannot become the user %s", user->pw_name);
    }
    /* The kernel forgets the signal when the user changes. The supervisor may have died since. */
    if (parent_death_signal != 0 &&
        (prctl(PR_SET_PDEATHSIG, parent_death_signal) < 0 || getppid() != parent)) {
        (void)raise(parent_death_signal);
    }
    return 0;
}

static int change_user(const char *user, const char *data_dir, struct err *reterr)
{
    const struct passwd *entry;
    int rc;

    errno = 0;
    entry = getpwnam(user);
    if (entry == NULL) {
        return err_set(reterr, -EINVAL, "--user: there is no user \"%s\": run useradd --system %s",
            user, user);
    }
    if (entry->pw_uid == geteuid()) {
        return 0;
    }
    if (geteuid() != 0) {
        return err_set(reterr, -EPERM,
            "--user: only root can become %s: start decreed as root, or as %s without this option",
            user, user);
    }
    rc = wal_disk_give(data_dir, entry->pw_uid, entry->pw_gid, reterr);
    return rc < 0 ? rc : become(entry, reterr);
}

int privileges_drop(const char *user, const char *data_dir, struct err *reterr)
{
    int rc = user != NULL ? change_user(user, data_dir, reterr) : 0;

    if (user == NULL && geteuid() == 0) {
        log_warn("the store runs as root: add --user NAME, and it gives up root");
    }
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    /* A limit for core dumps is not enough: the kernel ignores it when core_pattern names a program
     * (core(5)). This line is the last, since a change of the user undoes it. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    return rc;
}
