#include "privileges.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "log.h"
#include "wal_disk.h"

struct handover {
    const char *user, *data_dir;
    uid_t uid;
    gid_t gid;
    privileges_check check;
    void *data;
};

static int run_check(const struct handover *h, struct err *reterr)
{
    return h->check != NULL ? h->check(h->data, reterr) : 0;
}

/* Takes the rights of the user for a moment. Root then makes the data directory. */
static int become(const struct handover *h, struct err *reterr)
{
    gid_t own_gid = getegid();
    struct stat st;
    mode_t mask;
    int rc;

    if (initgroups(h->user, h->gid) < 0 || setegid(h->gid) < 0 || seteuid(h->uid) < 0) {
        return err_because(reterr, -errno, "cannot become the user %s", h->user);
    }
    rc = stat(h->data_dir, &st) < 0 && errno == EACCES
        ? err_set(reterr, -EACCES,
              "the user %s may not enter a parent of the data directory %s: choose another "
              "directory, or change owner or mode of the parent",
              h->user, h->data_dir)
        : run_check(h, reterr);
    if (seteuid(0) < 0 || setegid(own_gid) < 0) {
        decree_fatal("cannot become root again: %s", strerror(errno));
    }
    if (rc < 0) {
        return rc;
    }
    mask = umask(022); /* the user must be able to enter new parents */
    rc = wal_disk_give(h->data_dir, h->uid, h->gid, reterr);
    (void)umask(mask);
    return rc == 0 && (setgid(h->gid) < 0 || setuid(h->uid) < 0)
        ? err_because(reterr, -errno, "cannot become the user %s", h->user)
        : rc;
}

static int change_user(struct handover *h, struct err *reterr)
{
    const char *user = h->user;
    const struct passwd *entry;
    pid_t parent = getppid();
    int parent_death_signal = 0, rc;

    errno = 0;
    entry = getpwnam(user);
    if (entry == NULL && strchr(user, ':') != NULL) { /* perhaps a client's login and password */
        return err_set(
            reterr, -EINVAL, "--user: write the name of a user of this host, without a colon");
    }
    if (entry == NULL && user[strspn(user, "0123456789")] == '\0') {
        return err_set(reterr, -EINVAL, "--user: write the name of the user, not its number");
    }
    if (entry == NULL) {
        return err_set(reterr, -EINVAL, "--user: there is no user \"%s\": run useradd --system %s",
            user, user);
    }
    if (entry->pw_uid == geteuid()) {
        return run_check(h, reterr);
    }
    if (geteuid() != 0) {
        return err_set(reterr, -EPERM,
            "--user: only root can become %s: start decreed as root, or as %s without this option",
            user, user);
    }
    h->uid = entry->pw_uid;
    h->gid = entry->pw_gid;
    (void)prctl(PR_GET_PDEATHSIG, &parent_death_signal);
    rc = become(h, reterr);
    /* The kernel forgets the signal when the user changes. The supervisor may have died since. */
    if (parent_death_signal != 0 &&
        (prctl(PR_SET_PDEATHSIG, parent_death_signal) < 0 || getppid() != parent)) {
        (void)raise(parent_death_signal);
    }
    return rc;
}

int privileges_drop(
    const char *user, const char *data_dir, privileges_check check, void *data, struct err *reterr)
{
    struct handover h = {.user = user, .data_dir = data_dir, .check = check, .data = data};
    int rc = user != NULL ? change_user(&h, reterr) : run_check(&h, reterr);

    if (rc == 0 && geteuid() == 0) {
        log_warn("the store runs as root: name another user with --user, and it gives up root");
    }
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    /* A limit for core dumps is not enough: the kernel ignores it when core_pattern names a program
     * (core(5)). This line is the last, since a change of the user undoes it. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    return rc;
}
