/* Configuration may hold secrets, so diff reads and writes files that exist only in memory. */
#include "diff.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include "file.h"

/* Returns a descriptor from which a child process reads b. */
static int inherited_fd(struct bytes b)
{
    int fd = file_in_memory(b);

    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, 0);
    }
    return fd;
}

int diff_unified(
    struct diff_side before, struct diff_side after, struct strbuf *out, struct err *reterr)
{
    _cleanup_close_ int old_fd = inherited_fd(before.text);
    _cleanup_close_ int new_fd = inherited_fd(after.text);
    _cleanup_close_ int out_fd = inherited_fd(BYTES_LITERAL(""));
    _cleanup_free_ char *old_path = xasprintf("/dev/fd/%d", old_fd);
    _cleanup_free_ char *new_path = xasprintf("/dev/fd/%d", new_fd);
    const char *argv[] = {"diff", "-u", "--text", "--label", before.label, "--label", after.label,
        old_path, new_path, NULL};
    posix_spawn_file_actions_t actions;
    int rc, status = 0;
    pid_t pid;

    if (old_fd < 0 || new_fd < 0 || out_fd < 0) {
        return err_set(reterr, -EIO, "cannot hand the two texts to diff: %s", strerror(errno));
    }
    if (posix_spawn_file_actions_init(&actions) != 0 ||
        posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO) != 0) {
        decree_fatal("out of memory");
    }
    /* posix_spawn promises not to change the strings; its prototype predates const. */
    rc = -posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    if (rc < 0) {
        return err_set(reterr, rc, "cannot run the program diff: %s. Install the package diffutils",
            strerror(-rc));
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    if (!WIFEXITED(status) || WEXITSTATUS(status) > 1 || lseek(out_fd, 0, SEEK_SET) < 0 ||
        file_read_fd(out_fd, SIZE_MAX, out) < 0) {
        return err_set(reterr, -EIO, "the program diff failed");
    }
    return 0;
}
