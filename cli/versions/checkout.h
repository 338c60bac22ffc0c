/* The commit of git from which a site is applied. A site without git has none. */
#ifndef DECREE_CLI_CHECKOUT_H
#define DECREE_CLI_CHECKOUT_H

#include "tree.h"
#include "version_record.h"

/* Its texts are "" without git, and else lie in the arena. files: of the site, sorted. */
struct checkout checkout_read(struct arena *a, const char *directory, const struct tree *files);
/* Writes this directory as the commit has it, below the empty directory `into`. Returns the path of
 * the copy, the caller's; or NULL if the repository lacks the commit. */
char *checkout_extract(const char *directory, const char *commit, const char *into);
/* Whether the checkout is provably older than the applied checkout. */
bool checkout_is_older(const char *directory, struct checkout own, struct checkout applied);
/* Whether the checkout lacks the applied commit. A commit that somebody has amended or rebased on
 * this very branch is not lacking, nor is a squashed one. A shallow clone cannot tell which commits
 * it has, so it lacks only newer ones. False if either has no commit. */
bool checkout_lacks(const char *directory, struct checkout own, struct checkout applied);
/* Whether the checkout has provably not touched its signers since a commit that both checkouts
 * have. */
bool checkout_has_left_signers_alone(
    const char *directory, struct checkout own, struct checkout applied);

#endif
