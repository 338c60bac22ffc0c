/* An old checkout must not change the signers of a site (cli/changeset/signers.c). These questions
 * prove that a checkout is old, so each answer is false if git fails. */
#include "checkout.h"
#include "git_call.h"

#define SIGNERS_PATHS "signers", "clusters/*.signers"

bool checkout_is_older(const char *directory, struct checkout own, struct checkout applied)
{
    const struct git_call call = {
        directory, .words = GIT_WORDS("merge-base", "--is-ancestor", own.commit, applied.commit)};

    if (!git_is_id(own.commit) || !git_is_id(applied.commit) ||
        strcmp(own.commit, applied.commit) == 0) {
        return false;
    }
    return git_lists_commit(applied, own) || git_call(call, nullptr, nullptr) == GIT_DONE;
}

/* Returns the range of the commits after the newest shared commit, or NULL. The caller frees it. */
static char *find_own_commits(struct checkout own, struct checkout applied)
{
    _cleanup_free_ char *ours = xasprintf("%.*s%s", GIT_ID_DIGITS, own.commit, own.ancestors);
    _cleanup_free_ char *theirs =
        xasprintf("%.*s%s", GIT_ID_DIGITS, applied.commit, applied.ancestors);

    for (struct bytes rest = bytes_str(ours); rest.len > 0;) {
        const struct bytes commit = bytes_cut(&rest, ' ');

        if (bytes_find(bytes_str(theirs), commit, 0) < strlen(theirs)) {
            return xasprintf("%.*s..HEAD", (int)commit.len, (const char *)commit.data);
        }
    }
    return nullptr;
}

static bool git_finds_nothing(const char *directory, const char *const *words)
{
    _cleanup_strbuf_ struct strbuf output = {};

    return git_call((struct git_call){directory, .words = words}, &output, nullptr) == GIT_DONE &&
        output.len == 0;
}

/* Behind a link or in a submodule, signers change without a commit to their path. */
static bool tracks_signers(const char *directory)
{
    const struct git_call call = {
        directory, .words = GIT_WORDS("ls-files", "--stage", "signers", "clusters")};
    _cleanup_strbuf_ struct strbuf output = {};

    (void)git_call(call, &output, nullptr);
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
    const char *const *commits =
        GIT_WORDS("rev-list", "--full-history", range, "--", SIGNERS_PATHS);
    const char *const *edits =
        GIT_WORDS("status", "--porcelain", "--ignored", "-uall", SIGNERS_PATHS);

    if (range == nullptr || !git_finds_nothing(directory, commits)) {
        return false;
    }
    return git_finds_nothing(directory, edits) && tracks_signers(directory);
}
