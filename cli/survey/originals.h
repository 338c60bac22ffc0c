/* The files copied from this machine by an adoption. */
#ifndef DECREE_CLI_ORIGINALS_H
#define DECREE_CLI_ORIGINALS_H

#include <jansson.h>
#include <sys/stat.h>

#include "file.h"
#include "recipe.h"
#include "tree.h"

#define ORIGINALS_EMPTY_DIRECTORY "an empty directory" /* a reason to leave a path out */

#define ORIGINAL_OF_HOST "each host has its own"

struct original_dir {
    const char *path;
    struct original_dir *parent; /* NULL at the top */
    struct file_attrs attrs;
    bool is_private;  /* other users cannot enter it, or a parent */
    bool has_files;   /* directly */
    bool has_entries; /* also directories, and files that are left out */
};

struct original {
    const char *path;
    const struct original_dir *dir;
    struct file_attrs attrs;
    struct bytes contents; /* of a link, the target */
    bool is_link, is_secret;
    bool is_shipped, has_access_rules; /* known only with is_for_adopt */
    dev_t device;
    ino_t inode;
};

/* Begin with {0}. All paths are absolute. */
struct originals {
    const char *top;
    json_t *managed; /* owned, or NULL; the caller sets it: {PATH: any} for the site's files */
    struct recipes recipes;             /* the caller sets them */
    const struct original_dir *top_dir; /* NULL: the top is a single file */
    struct original *files;             /* owned */
    size_t n;
    struct original_dir **dirs; /* the list is owned; parents come first */
    size_t n_dirs;
    json_t *users, *groups; /* owned: {NUMBER: name} */
    struct tree left_out;   /* the reason for each path; not sorted */
    struct arena memory;
};

/* top has no links, and is borrowed. Returns 0, or -EINVAL with a text. */
int originals_read(struct originals *o, const char *top, struct err *reterr);
/* Refuses private files if they are too large for the store. */
int originals_check_secrets(const struct originals *o, struct err *reterr);
/* NULL if a site can hold a file with this name. */
const char *originals_why_bad_name(const char *name);
bool original_is_link_of_package(const struct original *f);
void originals_leave_out(struct originals *o, const char *path, const char *why);
void originals_deinit(struct originals *o);

#endif
