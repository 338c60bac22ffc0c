/* A stale checkout has usually not fetched the applied commit, so git cannot compare the two. The
 * record of a version therefore lists the ancestors of its commit. */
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

/* A shallow clone has no ancestors, but its commit still names its parents. */
static void add_parents(const char *directory, struct strbuf *ancestors)
{
    _cleanup_strbuf_ struct strbuf commit = {0};

    (void)run_git(directory, (const char *[WORDS_MAX]){"cat-file", "commit", "HEAD"}, &commit);
    for (struct bytes rest = strbuf_bytes(&commit); rest.len > 0 && rest.data[0] != '\n';) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (bytes_is(bytes_cut(&line, ' '), "parent") && line.len >= SHORT_DIGITS) {
            strbuf_printf(ancestors, " %.*s", SHORT_DIGITS, (const char *)line.data);
        }
    }
}

static const char *read_tree(struct arena *a, const char *directory)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    (void)run_git(directory, (const char *[WORDS_MAX]){"rev-parse", "HEAD:./"}, &output);
    output.len = strcspn(strbuf_cstr(&output), "\n");
    return is_commit(strbuf_cstr(&output)) ? text_keep(a, strbuf_cstr(&output)) : "";
}

static const char *read_subject(struct arena *a, const char *directory)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    (void)run_git(directory,
        (const char *[WORDS_MAX]){"log", "-1", "--no-show-signature", "--format=%s"}, &output);
    output.len = strcspn(strbuf_cstr(&output), "\n");
    return text_keep(a, strbuf_cstr(&output));
}

struct checkout checkout_read(struct arena *a, const char *directory, const struct tree *files)
{
    const char *const history[WORDS_MAX] = {
        "rev-list", "--timestamp", ("--max-count=" ANCESTORS_MAX), "HEAD", "--"};
    struct checkout own = {.commit = "", .ancestors = ""};
    _cleanup_strbuf_ struct strbuf output = {0}, ancestors = {0};
    struct bytes rest, head;

    if (!run_git(directory, history, &output)) {
        return own;
    }
    own.time_s = strtoll(strbuf_cstr(&output), NULL, 10);
    rest = strbuf_bytes(&output);
    (void)bytes_cut(&rest, ' ');
    head = arena_copy(a, bytes_cut(&rest, '\n'));
    if (!is_commit((const char *)head.data)) {
        return own;
    }
    while (rest.len > 0) {
        (void)bytes_cut(&rest, ' ');
        strbuf_printf(&ancestors, " %.*s", SHORT_DIGITS, (const char *)bytes_cut(&rest, '\n').data);
    }
    if (ancestors.len == 0) {
        add_parents(directory, &ancestors);
    }
    own.commit = (const char *)head.data;
    own.ancestors = text_keep(a, strbuf_cstr(&ancestors));
    own.has_changes = has_changes(directory, files);
    own.tree = own.has_changes ? "" : read_tree(a, directory);
    own.subject = own.has_changes ? "" : read_subject(a, directory);
    return own;
}

/* An index of its own leaves the user's checkout alone. */
static bool extract(const char *directory, const char *commit, const char *into)
{
    _cleanup_free_ char *index = xasprintf("%s/index", into);
    _cleanup_free_ char *prefix = xasprintf("--prefix=%s/tree/", into);
    _cleanup_strbuf_ struct strbuf unused = {0};
    bool has_files;

    if (setenv("GIT_INDEX_FILE", index, 1) < 0) {
        return false;
    }
    has_files = run_git(directory, (const char *[WORDS_MAX]){"read-tree", commit}, &unused) &&
        run_git(directory, (const char *[WORDS_MAX]){"checkout-index", "-a", prefix}, &unused);
    (void)unsetenv("GIT_INDEX_FILE");
    return has_files;
}

char *checkout_extract(const char *directory, const char *commit, const char *into)
{
    _cleanup_strbuf_ struct strbuf place = {0};

    if (!is_commit(commit) || !extract(directory, commit, into)) {
        return NULL;
    }
    (void)run_git(directory, (const char *[WORDS_MAX]){"rev-parse", "--show-prefix"}, &place);
    place.len = strcspn(strbuf_cstr(&place), "\n");
    return xasprintf("%s/tree/%s", into, strbuf_cstr(&place));
}

static bool is_ancestor(const char *directory, struct checkout older, struct checkout newer)
{
    _cleanup_free_ char *word = xasprintf(" %.*s", SHORT_DIGITS, older.commit);
    const char *const question[WORDS_MAX] = {
        "merge-base", "--is-ancestor", older.commit, newer.commit};
    _cleanup_strbuf_ struct strbuf output = {0};

    return strstr(newer.ancestors, word) != NULL || run_git(directory, question, &output);
}

static bool are_different_commits(struct checkout own, struct checkout applied)
{
    return is_commit(own.commit) && is_commit(applied.commit) &&
        strcmp(own.commit, applied.commit) != 0;
}

bool checkout_is_older(const char *directory, struct checkout own, struct checkout applied)
{
    return are_different_commits(own, applied) && is_ancestor(directory, own, applied);
}

static bool is_shallow(const char *directory)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    (void)run_git(
        directory, (const char *[WORDS_MAX]){"rev-parse", "--is-shallow-repository"}, &output);
    return strcmp(strbuf_cstr(&output), "true\n") == 0;
}

/* The reflog of a branch lists each commit at which it has stood. */
static bool was_on_branch(const char *directory, const char *commit)
{
    _cleanup_strbuf_ struct strbuf name = {0}, commits = {0};

    if (!run_git(directory, (const char *[WORDS_MAX]){"symbolic-ref", "-q", "HEAD"}, &name)) {
        return false;
    }
    name.len = strcspn(strbuf_cstr(&name), "\n");
    (void)run_git(
        directory, (const char *[WORDS_MAX]){"rev-list", "-g", strbuf_cstr(&name), "--"}, &commits);
    return strstr(strbuf_cstr(&commits), commit) != NULL;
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

/* A squash gives the applied work a new commit, in which the site has the same files. */
static bool has_same_tree_since_fork(
    const char *directory, struct checkout own, struct checkout applied)
{
    _cleanup_free_ char *range = find_own_commits(own, applied);
    const char *const trees[WORDS_MAX] = {
        "log", range, "--raw", "-t", "--no-abbrev", "--format=%T"};
    _cleanup_strbuf_ struct strbuf output = {0};

    if (range == NULL || applied.tree == NULL || !is_commit(applied.tree)) {
        return false;
    }
    return run_git(directory, trees, &output) && strstr(strbuf_cstr(&output), applied.tree) != NULL;
}

bool checkout_lacks(const char *directory, struct checkout own, struct checkout applied)
{
    if (!are_different_commits(own, applied) || is_ancestor(directory, applied, own)) {
        return false;
    }
    if (is_ancestor(directory, own, applied)) {
        return true;
    }
    if (is_shallow(directory)) {
        return own.time_s < applied.time_s;
    }
    return !was_on_branch(directory, applied.commit) &&
        !has_same_tree_since_fork(directory, own, applied);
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
