/* A tree on disk: a file with YAML or JSON, or a directory with a file for each key. The path "-"
 * is standard input or output. Errors are negative, with a text. */
#ifndef DECREE_CLI_TREE_FILES_H
#define DECREE_CLI_TREE_FILES_H

#include "err.h"
#include "tree_yaml.h"

enum tree_format { TREE_FORMAT_YAML, TREE_FORMAT_JSON, TREE_FORMAT_DIR };

/* Reads any format into a sorted tree. In a directory it skips .git, marks and names leftovers, and
 * refuses symbolic links and special files. */
int tree_files_read(struct tree *ret, const char *prefix, const char *path, struct err *reterr);

/* The same below "/", and a text also gives its shapes, as in tree_text_read_shaped. */
int tree_files_read_shaped(
    struct tree *ret, const char *path, struct tree *ret_shapes, struct err *reterr);

/* Writes everything or nothing, readable by the owner alone. Replaces a file or an empty directory.
 * Refuses a tree that would not come back exactly. */
int tree_files_write(
    const struct tree *t, const char *path, enum tree_format format, struct err *reterr);

#endif
