/* The program stays in the process group of the helper, so a timeout or a cancel ends both. */
#include "subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>

#include "alloc.h"
#include "buf.h"

static void read_lines(int fd_consume, void (*on_line)(void *data, const char *line), void *data)
{
    FILE *output = fdopen(fd_consume, "r");
    _cleanup_free_ char *line = NULL;
    size_t size = 0;

    if (output == NULL) {
        (void)close(fd_consume);
        return;
    }
    while (getline(&line, &size, output) >= 0) {
        line[strcspn(line, "\n")] = '\0';
        on_line(data, line);
    }
    (void)fclose(output);
}

int subprocess_run(
    const char *const *argv, void (*on_line)(void *data, const char *line), void *data)
{
    posix_spawn_file_actions_t actions;
    int ends[2] = {-1, -1}, status = 0, rc;
    pid_t pid = 0;

    if (on_line != NULL && pipe2(ends, O_CLOEXEC) < 0) {
        return -errno;
    }
    (void)posix_spawn_file_actions_init(&actions);
    if (on_line != NULL) {
        (void)posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
    }
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the prototype lacks const */
    rc = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    if (on_line != NULL) {
        (void)close(ends[1]);
        read_lines(ends[0], on_line, data);
    }
    if (rc != 0) {
        return -rc;
    }
    return TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid ? status : -errno;
}
