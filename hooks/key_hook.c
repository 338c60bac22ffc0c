/* A hook that applies only the changed keys must end with the store's values, whatever has failed.
 * So a key counts as changed if it differs from the last run, or was listed for a run that has not
 * succeeded. The helper keeps these files:
 *
 *     values.json    the keys of the last run
 *     changed.json   the changed keys of that run, until it has succeeded
 *     reader         the command of the last success, and the boot of the host
 *
 * A hook outlives a killed agent. So the helper itself records the success, and holds a lock for
 * which the next agent's hook waits. Otherwise the older values could be applied last.
 *
 * No file is synced. A power cut may lose any of them, so the first run after a boot gets all keys.
 */
#include "key_hook.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "alloc.h"
#include "file.h"
#include "key_list.h"

#define VALUES "values.json"
#define CHANGED "changed.json"
#define READER "reader"

enum { NOT_STARTED = 127 }; /* as in a shell */

static _noreturn_ void give_up(const char *deed, const char *name, int error)
{
    (void)fprintf(stderr, "cannot %s %s: %s\n", deed, name, strerror(error));
    _exit(NOT_STARTED);
}

/* ---- the memory ---- */

static int lock_memory(const char *path)
{
    int fd;

    (void)mkdir(path, 0700);
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) < 0) {
        give_up("lock", path, errno);
    }
    return fd;
}

/* A missing file is empty. */
static struct strbuf load(int dir_fd, const char *name)
{
    struct strbuf text = {0};
    const int rc = file_read_at(dir_fd, name, SIZE_MAX, &text, NULL);

    if (rc < 0 && rc != -ENOENT) {
        give_up("read", name, -rc);
    }
    return text;
}

/* ext4 writes a file out if a rename replaces another file with it, but not after an exchange. */
static void save(int dir_fd, const char *name, struct bytes contents)
{
    static const char stage[] = "new";
    const int rc = file_write_at(dir_fd, stage, contents);

    if (rc < 0) {
        give_up("write", name, -rc);
    }
    if (renameat2(dir_fd, stage, dir_fd, name, RENAME_EXCHANGE) == 0) {
        (void)unlinkat(dir_fd, stage, 0);
    } else if (renameat(dir_fd, stage, dir_fd, name) < 0) {
        give_up("write", name, errno);
    }
}

static struct strbuf describe_reader(char **command)
{
    struct strbuf text = {0};

    (void)file_read("/proc/sys/kernel/random/boot_id", SIZE_MAX, &text, NULL);
    for (char **word = command; *word != NULL; word++) {
        strbuf_append(&text, *word, strlen(*word) + 1);
    }
    return text;
}

/* The changed keys go first: after a crash in between, the next run lists too many. */
static void save_lists(int dir_fd, struct bytes now, bool wants_all)
{
    _cleanup_strbuf_ struct strbuf before = load(dir_fd, VALUES), pending = load(dir_fd, CHANGED);
    _cleanup_strbuf_ struct strbuf changed = {0};

    if (wants_all) {
        strbuf_append_bytes(&pending, now);
    }
    key_list_compare(
        (struct key_lists){strbuf_bytes(&before), now, strbuf_bytes(&pending)}, &changed);
    save(dir_fd, CHANGED, strbuf_bytes(&changed));
    save(dir_fd, VALUES, now);
}

/* ---- the command ---- */

static void export_path(const char *variable, const char *directory, const char *name)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    (void)setenv(variable, path, true);
}

/* A timeout sends SIGTERM to the whole group. The lock must last as long as the command. */
static int run(char **command)
{
    posix_spawnattr_t attributes;
    sigset_t ignored;
    int status, rc;
    pid_t pid;

    (void)sigemptyset(&ignored);
    (void)sigaddset(&ignored, SIGTERM);
    (void)signal(SIGTERM, SIG_IGN);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigdefault(&attributes, &ignored);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    rc = posix_spawnp(&pid, command[0], NULL, &attributes, command, environ);
    if (rc != 0 || waitpid(pid, &status, 0) < 0) {
        give_up("start", command[0], rc != 0 ? rc : errno);
    }
    return status;
}

static _noreturn_ void end_as(int status)
{
    if (WIFSIGNALED(status)) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(WTERMSIG(status), SIG_DFL);
        (void)raise(WTERMSIG(status));
    }
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 1);
}

void key_hook_main(char **words)
{
    const char *memory = words[2];
    char **command = words + 3;
    const int dir_fd = lock_memory(memory);
    const struct strbuf now = load(AT_FDCWD, words[1]);
    const struct strbuf reader = describe_reader(command), last_reader = load(dir_fd, READER);
    const bool is_new_reader = !bytes_eq(strbuf_bytes(&reader), strbuf_bytes(&last_reader));
    int status;

    if (now.len == 0) { /* a rollback has removed the service's first files */
        end_as(run(command));
    }
    save_lists(dir_fd, strbuf_bytes(&now), is_new_reader);
    export_path(KEY_HOOK_VALUES_VARIABLE, memory, VALUES);
    export_path(KEY_HOOK_CHANGED_VARIABLE, memory, CHANGED);
    status = run(command);
    if (status == 0 && is_new_reader) {
        save(dir_fd, READER, strbuf_bytes(&reader));
    }
    if (status == 0) {
        (void)unlinkat(dir_fd, CHANGED, 0);
    }
    end_as(status);
}
