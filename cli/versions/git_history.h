/* What git has said about the history of a checkout, and the questions that an apply asks of it.
 * Pure: checkout.h runs git.
 *
 * A colleague may have applied a commit that this checkout has never fetched, so git cannot compare
 * the two. The record of each version therefore lists the ancestors of its commit, and these
 * functions take them as `applied`. For example, if Ann has applied C2 with the ancestor C1, and
 * Bob's history is C3 and C1, then C1 is earlier than her version, and C3 is later. */
#ifndef DECREE_CLI_GIT_HISTORY_H
#define DECREE_CLI_GIT_HISTORY_H

#include "tree.h"
#include "version_record.h"

constexpr int GIT_ID_DIGITS = 12; /* so many digits of an id are kept and compared */

/* The outputs of git. Their paths are relative to the directory of the site. */
struct git_outputs {
    struct bytes commits;    /* rev-list --timestamp --parents */
    struct bytes writes;     /* diff-tree --stdin -r -z, of each commit and its first parent */
    struct bytes files;      /* ls-tree -r -z HEAD */
    struct bytes branch_log; /* each commit at which the present branch has stood */
    bool is_shallow;         /* older commits exist, but are unknown */
};

/* An item of `ls-tree -r -z`. It borrows the listing. */
struct git_file {
    struct bytes path, id;
    bool is_submodule;
};

/* Takes the first item off the listing. */
struct git_file git_file_cut(struct bytes *listing);

/* All owned. Begin with {}, which is a history that has nothing. */
struct git_history {
    bool is_read, is_shallow;
    const char *failure; /* git's words if it has failed, or NULL; borrowed */
    struct git_commit *commits;
    size_t n_commits;
    struct tree positions;  /* by the id of a commit; its `revision` is the index in `commits` */
    struct tree writes;     /* by PATH/COMMIT: the ids of the file before and after that commit */
    struct tree files;      /* by path: the id of the file in HEAD */
    struct tree branch_log; /* only keys */
    bool has_sha256;
    struct arena memory;
};

void git_history_parse(struct git_history *h, struct git_outputs outputs);
void git_history_deinit(struct git_history *h);

/* Returns whether the text is an id of git, with at least GIT_ID_DIGITS digits. */
bool git_is_id(const char *text);
/* Returns whether the commit of `older` is the commit of `newer`, or one of its listed ancestors.
 */
bool git_lists_commit(struct checkout newer, struct checkout older);

/* In the following functions, `own` is the checkout with this history. */

bool git_history_has(const struct git_history *h, struct checkout own, struct checkout applied);
/* Returns whether the checkout lacks the applied commit. A commit that was amended or rebased on
 * this very branch is not lacking. A shallow clone that shares no commit with `applied` lacks only
 * a newer commit. Returns false if either side has no commit. */
bool git_history_lacks(const struct git_history *h, struct checkout own, struct checkout applied);

/* The commits of a history, as they lie to an applied commit. */
struct git_since {
    const struct git_history *history; /* borrowed */
    bool has_commit;
    struct git_order *orders; /* owned: one for each commit */
};

struct git_since git_since_make(const struct git_history *h, struct checkout applied);
void git_since_deinit(struct git_since *s);
/* Returns whether the file had the text with this id in the applied commit, or has got it from a
 * later commit. An earlier commit does not count, since a hotfix often restores an old text. The id
 * of a deleted file is GIT_NO_FILE. */
bool git_since_has_text(const struct git_since *s, const char *path, const char *id);

#define GIT_NO_FILE "000000000000"

struct git_id {
    char text[GIT_ID_DIGITS + 1];
};

/* Returns the id that this repository gives a file with this text, unless a filter changes it. */
struct git_id git_history_id_of(const struct git_history *h, struct bytes text);

#endif
