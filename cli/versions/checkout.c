/* A stale checkout has usually not fetched the applied commit, so git cannot compare the two. The
 * record of a version therefore lists the ancestors of its commit. A checkout with commits of its
 * own need not be older: a merge may have squashed or rebased the applied commit. */
#include "checkout.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>

#include "file.h"
#include "link_mark.h"

#define ANCESTORS_MAX "100"
#define SIGNERS_PATHS "signers", "clusters/*.signers"
enum { WORDS_MAX = 6, SHORT_DIGITS = 12, OUTPUT_BYTES_MAX = 16 << 20 };

/* Returns whether git has succeeded. */
static bool run_git(
    const char *directory, const char *const words[WORDS_MAX], struct strbuf *ret_output)
{
    const char *const argv[] = {
        "git", "-C", directory, words[0], words[1], words[2], words[3], words[4], words[5], NULL};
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

    if (!run_git(
            directory, (const char *[WORDS_MAX]){"diff", "--quiet", "HEAD", "."}, &untracked)) {
        return true;
    }
    (void)run_git(
        directory, (const char *[WORDS_MAX]){"ls-files", "--others", "-z", "."}, &untracked);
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
            (const char *[WORDS_MAX]){"rev-list", "--max-count=" ANCESTORS_MAX, "HEAD", "--"},
            &output)) {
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
            (const char *[WORDS_MAX]){"merge-base", "--is-ancestor", own.commit, applied.commit},
            &output);
}

/* The range of the commits after the newest shared commit; or NULL. The caller frees it. */
static char *find_own_commits(struct checkout own, struct checkout applied)
{
    _cleanup_free_ char *ours = xasprintf("%.*s%s", SHORT_DIGITS, own.commit, own.ancestors);
    _cleanup_free_ char *theirs =
        xasprintf("%.*s%s", SHORT_DIGITS, applied.commit, applied.ancestors);

    for (struct bytes rest = bytes_str(ours); rest.len > 0;) {
        const struct bytes commit = bytes_cut(&rest, ' ');

        if (bytes_find(bytes_str(theirs), commit, 0) < strlen(theirs)) {
            return xasprintf("%.*s..HEAD", (int)commit.len, (const char *)commit.data);
        }
    }
    return NULL;
}

static bool git_finds_nothing(const char *directory, const char *const words[WORDS_MAX])
{
    _cleanup_strbuf_ struct strbuf output = {0};

    return run_git(directory, words, &output) && output.len == 0;
}

/* Behind a link or in a submodule, signers change without a commit to their path. */
static bool tracks_signers(const char *directory)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    (void)run_git(directory,
        (const char *[WORDS_MAX]){"ls-files", "--stage", "signers", "clusters"}, &output);
    for (struct bytes rest = strbuf_bytes(&output); rest.len > 0;) {
        const bool is_regular = bytes_starts_with(bytes_cut(&rest, '\n'), BYTES_LITERAL("100"));

        if (!is_regular) {
            return false;
        }
    }
    return output.len > 0;
}

bool checkout_has_left_signers_alone(
    const char *directory, struct checkout own, struct checkout applied)
{
    _cleanup_free_ char *range = find_own_commits(own, applied);
    const char *const commits[WORDS_MAX] = {
        "rev-list", "--full-history", range, "--", SIGNERS_PATHS};
    const char *const edits[WORDS_MAX] = {
        "status", "--porcelain", "--ignored", "-uall", SIGNERS_PATHS};

    if (range == NULL || !git_finds_nothing(directory, commits)) {
        return false;
    }
    return git_finds_nothing(directory, edits) && tracks_signers(directory);
}
