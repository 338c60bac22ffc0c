/* Questions to the records of versions, without I/O. */
#ifndef DECREE_CLI_VERSION_LOOKUP_H
#define DECREE_CLI_VERSION_LOOKUP_H

#include "site.h"
#include "version_keys.h"
#include "version_record.h"

/* Finds the version that a user has named. word NULL: so many versions before the present version.
 * Returns 0, -EINVAL or CMD_SAID_NO. */
int versions_find(const struct versions *v, const char *word, size_t back,
    const struct version_record **ret, struct err *reterr);
/* The keys of its secrets with their revisions, their digests as values, and their shapes.
 * is_skipped stands for has_left. */
void version_read_secrets(const struct version_record *record, struct shaped *ret);
/* Whether two entries of version_read_secrets stand for the same value. Each may be NULL. */
bool version_secrets_equal(const struct tree_entry *a, const struct tree_entry *b);

#endif
