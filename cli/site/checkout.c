/* A stale checkout has usually not fetched the applied commit, so git cannot compare the two. The
 * record of a version therefore lists the ancestors of its commit. A checkout with commits of its
 * own proves nothing: a merge may have squashed or rebased the applied commit. */
#include "checkout.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include "file.h"
#include "link_mark.h"

#define ANCESTORS_MAX "100"
enum { SHORT_DIGITS = 12, OUTPUT_BYTES_MAX = 16 << 20 };

/* Returns whether git has succeeded. */
static bool run_git(const char *directory, const char *const words[4], struct strbuf *ret_output)
{
    const char *const argv[] = {
        "git", "-C", directory, words[0], words[1], words[2], words[3], NULL};
    posix_spawn_file_actions_t files;
    int ends[2], status = 0, rc;
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) < 0) {
        return false;
    }
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    (void)posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
    (void)posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    rc = posix_spawnp(&pid, "git", &files, NULL, (char *const *)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)close(ends[1]);
    (void)file_read_fd(ends[0], OUTPUT_BYTES_MAX, ret_output);
    (void)close(ends[0]);
    return rc == 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) &&
        WEXITSTATUS(status) == 0;
}

static bool is_commit(const char *text)
{
    return strlen(text) >= SHORT_DIGITS && text[strspn(text, "0123456789abcdef")] == '\0';
}

/* An untracked or ignored file counts only if it is a part of the site. */
static bool has_changes(const char *directory, const struct tree *files)
{
    _cleanup_strbuf_ struct strbuf untracked = {0};

    if (!run_git(directory, (const char *[]){"diff", "--quiet", "HEAD", "."}, &untracked)) {
        return true;
    }
    (void)run_git(directory, (const char *[]){"ls-files", "--others", "-z", "."}, &untracked);
    for (struct bytes rest = strbuf_bytes(&untracked); rest.len > 0;) {
        const struct bytes path = bytes_cut(&rest, '\0');
        _cleanup_free_ char *link =
            xasprintf("%.*s" SITE_LINK_MARK, (int)path.len, (const char *)path.data);

        if (tree_find(files, path) != NULL || tree_find(files, bytes_str(link)) != NULL) {
            return true;
        }
    }
    return false;
}

struct checkout checkout_read(struct arena *a, const char *directory, const struct tree *files)
{
    const struct checkout none = {"", "", false};
    _cleanup_strbuf_ struct strbuf output = {0}, ancestors = {0};
    _cleanup_free_ char *head = NULL;
    struct bytes rest;

    if (!run_git(directory,
            (const char *[]){"rev-list", "--max-count=" ANCESTORS_MAX, "HEAD", "--"}, &output)) {
        return none;
    }
    head = xstrndup(strbuf_cstr(&output), strcspn(strbuf_cstr(&output), "\n"));
    rest = strbuf_bytes(&output);
    for ((void)bytes_cut(&rest, '\n'); rest.len > 0;) {
        strbuf_printf(&ancestors, " %.*s", SHORT_DIGITS, (const char *)bytes_cut(&rest, '\n').data);
    }
    return is_commit(head)
        ? (struct checkout){text_keep(a, head), text_keep(a, strbuf_cstr(&ancestors)),
              has_changes(directory, files)}
        : none;
}

bool checkout_is_older(const char *directory, struct checkout own, struct checkout applied)
{
    _cleanup_free_ char *word = xasprintf(" %.*s", SHORT_DIGITS, own.commit);
    _cleanup_strbuf_ struct strbuf output = {0};

    if (!is_commit(own.commit) || !is_commit(applied.commit) ||
        strcmp(own.commit, applied.commit) == 0) {
        return false;
    }
    return strstr(applied.ancestors, word) != NULL ||
        run_git(directory,
            (const char *[]){"merge-base", "--is-ancestor", own.commit, applied.commit}, &output);
}
