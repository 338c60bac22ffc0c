/* The command gets the same ids and variables as from systemd's User=, and no login of Decree. */
#include "run_as.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>

#include "escape.h"
#include "job_path.h"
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

static void set_user_variables(const struct passwd *entry, bool overwrites)
{
    (void)setenv("HOME", entry->pw_dir, overwrites);
    (void)setenv("SHELL", entry->pw_shell, overwrites);
    (void)setenv("USER", entry->pw_name, overwrites);
    (void)setenv("LOGNAME", entry->pw_name, overwrites);
}

static bool enter_directory(const char *dir, const struct passwd *entry)
{
    _cleanup_free_ char *path = job_path_expand(dir, entry != NULL ? entry->pw_dir : "~");

    if (chdir(path) < 0) {
        text_printf(stderr, "decree: cannot enter the directory %s: %s\n", path, strerror(errno));
        return false;
    }
    (void)unsetenv("PWD");
    return true;
}

bool run_as_become(const struct run_as *as)
{
    const struct passwd *entry = as->user != NULL ? find_user(as->user) : getpwuid(geteuid());

    if (as->user != NULL) {
        if (entry == NULL || !take_ids(entry)) {
            text_printf(
                stderr, "decree: cannot become the user %s: %s\n", as->user, strerror(errno));
            return false;
        }
        set_user_variables(entry, true);
        (void)unsetenv(LOGIN_VARIABLE);
    } else if (as->fills_variables && entry != NULL) {
        set_user_variables(entry, false);
    }
    for (size_t i = 0; i < as->variables.n; i++) {
        const char *word = as->variables.items[i];
        _cleanup_free_ char *name = xstrndup(word, strcspn(word, "="));

        (void)setenv(name, word + strlen(name) + 1, 1);
    }
    return as->dir == NULL || enter_directory(as->dir, entry);
}

void run_as_deinit(struct run_as *as)
{
    free(as->user);
    free(as->dir);
    str_list_deinit(&as->variables);
}
