/* An apply must know which versions its author has seen, and git knows most of that. These
 * functions ask git about the directory of a site. For example, checkout_read finds the commit, and
 * that values.yaml is edited. cli/changeset/stops/seen.h has the rules that use these facts. */
#ifndef DECREE_CLI_CHECKOUT_H
#define DECREE_CLI_CHECKOUT_H

#include "git_history.h"

/* The facts about the directory that no version records. The texts lie in an arena. */
struct checkout_state {
    const char *failure;              /* why git fails in this repository, or NULL */
    struct texts edits;               /* the paths of the files that differ from the commit */
    struct texts outdated_submodules; /* they lack the commit that HEAD names for them */
    int64_t exported;                 /* the version in the note of `site export`, or 0 */
    const char *exported_digest;
};

/* Returns the checkout, whose texts lie in the arena. Its commit is "" without git, before the
 * first commit, and if git fails. `files` are the sorted files of the site. */
struct checkout checkout_read(struct arena *a, const char *directory, const struct tree *files,
    struct checkout_state *ret_state);
/* Fills the history, which must be empty. */
void checkout_read_history(const char *directory, struct checkout own, struct git_history *ret);
/* Returns `file_ids` for the record of a version with these changed files, in the arena. git may
 * store another text than the site has, as with LFS or autocrlf. */
struct texts checkout_name_files(struct arena *a, const char *directory, struct texts paths);

/* ---- checkout_signers.c ---- */

/* Returns whether the checkout is provably older than the applied checkout. */
bool checkout_is_older(const char *directory, struct checkout own, struct checkout applied);
/* Returns whether the checkout has provably not touched its signers since a commit that both
 * checkouts have. */
bool checkout_has_left_signers_alone(
    const char *directory, struct checkout own, struct checkout applied);

#endif
