/* The store makes the bytes of a snapshot, so their parser gets no more than the store has: its
 * user, no terminal, no login from the environment, and no way to change the file. */
#include "store_user.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "command_line.h"
#include "file.h"
#include "this_host.h"

static bool find_owner(struct stat *ret)
{
    struct this_host *host = this_host_new();
    const bool is_found = stat(this_host_setting(host, HOST_DATA_DIR), ret) == 0;

    this_host_free(host);
    return is_found && ret->st_uid != 0;
}

/* decreed opens the file anew. Without a name, no other user can reach it. */
static bool share_input(void)
{
    _cleanup_close_ int fd = open("/dev/stdin", O_RDONLY | O_CLOEXEC);

    return fd >= 0 && fchmod(fd, 0644) == 0 && dup2(fd, STDIN_FILENO) >= 0;
}

static bool change_user(const struct stat *owner)
{
    return setgroups(0, NULL) == 0 && setgid(owner->st_gid) == 0 && setuid(owner->st_uid) == 0;
}

void store_user_become(const char *const *argv)
{
    _cleanup_free_ char *program = program_path("decreed");
    /* The user may be unable to enter the directory of the program. */
    _cleanup_close_ int fd = program[0] == '/' ? open(program, O_PATH | O_CLOEXEC) : -1;
    char *const no_variables[] = {NULL};
    struct stat owner;

    if (geteuid() != 0 || !find_owner(&owner)) {
        return;
    }
    if (!share_input() || !change_user(&owner)) {
        return;
    }
    (void)setsid();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    (void)execvpe(program, (char *const *)argv, no_variables);
    if (fd >= 0) {
        (void)fexecve(fd, (char *const *)argv, no_variables);
    }
    (void)fprintf(
        stderr, "decree: cannot run %s as the store's user: %s\n", program, strerror(errno));
    _exit(EXIT_INTERNAL);
}
