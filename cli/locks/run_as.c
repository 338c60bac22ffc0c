/* The command gets the same ids and variables as from systemd's User=, and no login of Decree. */
#include "run_as.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>

#include "escape.h"
#include "login_variable.h"
#include "service_impl.h"

static const struct passwd *find_user(const char *user)
{
    unsigned id;

    return service_parse_id(user, &id) ? getpwuid(id) : getpwnam(user);
}

int run_as_check(const char *user, struct err *reterr)
{
    const struct passwd *entry = find_user(user);

    if (entry == NULL) {
        return err_set(reterr, -EINVAL, "--as: this host has no user '%s'", user);
    }
    if (geteuid() != 0 && geteuid() != entry->pw_uid) {
        return err_set(reterr, -EINVAL, "--as: only root can become '%s'; use sudo", user);
    }
    return 0;
}

static bool take_ids(const struct passwd *entry)
{
    if (geteuid() == entry->pw_uid) {
        return true;
    }
    if (initgroups(entry->pw_name, entry->pw_gid) < 0) {
        return false;
    }
    return setgid(entry->pw_gid) == 0 && setuid(entry->pw_uid) == 0;
}

bool run_as_become(const char *user)
{
    const struct passwd *entry = find_user(user);

    if (entry == NULL || !take_ids(entry)) {
        text_printf(stderr, "decree: cannot become the user %s: %s\n", user, strerror(errno));
        return false;
    }
    (void)setenv("HOME", entry->pw_dir, 1);
    (void)setenv("SHELL", entry->pw_shell, 1);
    (void)setenv("USER", entry->pw_name, 1);
    (void)setenv("LOGNAME", entry->pw_name, 1);
    (void)unsetenv(LOGIN_VARIABLE);
    return true;
}
