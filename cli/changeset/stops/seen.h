/* An apply undoes only what its author has seen. A directory has seen a version, and all before it,
 * in four cases:
 *
 * 1. Its history has the version's commit, and the version had no uncommitted changes.
 * 2. The same user has applied the version from the same directory and host, and the checkout does
 *    not lack its commit. Each job has a new directory, so all jobs of a user count as one.
 * 3. `site export` has noted the version in the directory.
 * 4. --base says so.
 *
 * An apply of the unchanged site writes no version, but leaves a note (VERSIONS_SEEN), which counts
 * like an apply of the live version. A rollback has no directory, so it makes nothing seen: Bob's
 * rollback of Ann's last version does not show him her earlier work. If git fails, or a submodule
 * is outdated, the directory may be of any age, and only --base counts. */
#ifndef DECREE_CLI_SEEN_H
#define DECREE_CLI_SEEN_H

#include "stages.h"

/* Returns why nothing but --base counts, or NULL. */
const char *seen_git_failure(const struct changeset *c);
const char *seen_outdated_submodule(const struct changeset *c);

/* Returns whether the directory has seen this version itself, and not only through a later version
 * or --base. Here a rollback counts as an apply of its target's checkout. */
bool seen_itself(const struct changeset *c, const struct version_record *v);
/* Returns how many of the newest versions the directory has not seen. The number may shrink once
 * the snapshot has the history of git, and never grows. */
size_t seen_count_missed(const struct changeset *c);

/* Tells for each file of a version whether git has its text, in its commit or a later commit. */
struct seen_files {
    const struct version_record *version;
    const struct site *site;
    struct git_since since;
    struct tree answers; /* by path; is_skipped: the history lacks that text */
};

/* `site` is the site of the version, and must outlive the result. The snapshot has the history. */
struct seen_files seen_files_make(
    const struct changeset *c, const struct version_record *v, const struct site *site);
void seen_files_deinit(struct seen_files *f);
/* Returns whether the history has the version's text of this file, from the version's commit or
 * from a later commit. No commit has all files of a version if a job generates one, or after a
 * squash onto a newer branch, so files count one by one. */
bool seen_files_have(struct seen_files *f, const char *path);

#endif
