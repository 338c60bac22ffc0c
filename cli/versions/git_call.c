/* Input and errors lie in files in memory, so git never waits for a pipe that nobody serves. */
#include "git_call.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include "alloc.h"
#include "file.h"

constexpr size_t OUTPUT_BYTES_MAX = (size_t)256 << 20;

bool git_is_sent(void)
{
    return getenv(GIT_SENT_VARIABLE) != nullptr;
}

bool git_read_sent(const char *directory, const char *name, struct strbuf *ret)
{
    _cleanup_free_ char *path = xasprintf("%s/" GIT_SENT_DIRECTORY "/%s", directory, name);

    return git_is_sent() && file_read(path, OUTPUT_BYTES_MAX, ret, nullptr) == 0;
}

/* Returns the process, or -errno. `streams` become its three standard streams. */
static pid_t start(struct git_call call, const int streams[3])
{
    _cleanup_free_ const char **argv = nullptr;
    posix_spawn_file_actions_t files;
    size_t n = 0;
    pid_t pid;
    int rc;

    LIST_ADD(argv, n) = "git";
    LIST_ADD(argv, n) = "-C";
    LIST_ADD(argv, n) = call.directory;
    for (const char *const *word = call.words; *word != nullptr; word++) {
        LIST_ADD(argv, n) = *word;
    }
    LIST_ADD(argv, n) = nullptr;
    (void)posix_spawn_file_actions_init(&files);
    for (int i = 0; i < 3; i++) {
        (void)posix_spawn_file_actions_adddup2(&files, streams[i], i);
    }
    rc = posix_spawnp(&pid, "git", &files, nullptr, (char *const *)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    return rc == 0 ? pid : -rc;
}

/* Warnings may come before the cause, and advice follows it. */
static struct bytes find_cause(struct bytes words)
{
    for (struct bytes rest = words; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (!bytes_starts_with(line, BYTES_LITERAL("warning: "))) {
            return line;
        }
    }
    return BYTES_LITERAL("it names no cause");
}

static enum git_status fail(enum git_status status, struct bytes cause, struct err *reterr)
{
    (void)err_set(reterr, -EINVAL, "%.*s", (int)cause.len, (const char *)cause.data);
    return status;
}

static enum git_status fail_to_start(int error, struct err *reterr)
{
    return fail(
        GIT_FAILED, bytes_str(error == ENOENT ? "git is not installed" : strerror(error)), reterr);
}

static enum git_status run(struct git_call call, struct strbuf *ret, struct err *reterr)
{
    _cleanup_close_ int input = file_in_memory(call.input);
    _cleanup_close_ int errors = file_in_memory((struct bytes){});
    _cleanup_strbuf_ struct strbuf words = {};
    int output[2], status = 0, read_result;
    pid_t pid;

    if (input < 0 || errors < 0 || pipe2(output, O_CLOEXEC) < 0) {
        return fail_to_start(errno, reterr);
    }
    pid = start(call, (const int[]){input, output[1], errors});
    (void)close(output[1]);
    read_result = file_read_fd(output[0], OUTPUT_BYTES_MAX, ret);
    (void)close(output[0]);
    if (pid < 0) {
        return fail_to_start(-pid, reterr);
    }
    if (waitpid(pid, &status, 0) != pid || read_result < 0) {
        return fail(GIT_FAILED, BYTES_LITERAL("its output cannot be read, or is too long"), reterr);
    }
    if (status == 0) {
        return GIT_DONE;
    }
    (void)lseek(errors, 0, SEEK_SET);
    (void)file_read_fd(errors, OUTPUT_BYTES_MAX, &words);
    return fail(WIFEXITED(status) && WEXITSTATUS(status) == 1 ? GIT_SAID_NO : GIT_FAILED,
        find_cause(strbuf_bytes(&words)), reterr);
}

enum git_status git_call(struct git_call call, struct strbuf *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf unused = {}, words = {};
    struct strbuf *output = ret != nullptr ? ret : &unused;

    if (!git_is_sent()) {
        return run(call, output, reterr);
    }
    if (git_read_sent(call.directory, "error", &words)) {
        return fail(GIT_FAILED, find_cause(strbuf_bytes(&words)), reterr);
    }
    if (call.name == nullptr || !git_read_sent(call.directory, call.name, output)) {
        return fail(GIT_SAID_NO, BYTES_LITERAL("the repository is on another machine"), reterr);
    }
    return GIT_DONE;
}

char *git_call_line(struct git_call call)
{
    _cleanup_strbuf_ struct strbuf output = {};

    if (git_call(call, &output, nullptr) != GIT_DONE) {
        return xstrdup("");
    }
    return xstrndup(strbuf_cstr(&output), strcspn(strbuf_cstr(&output), "\n"));
}
