/* A service with its copies and secrets, as adoption reads and edits it. It is edited by lines, so
 * the comments and options of its authors stay. Nothing here writes. */
#ifndef DECREE_CLI_DRAFT_H
#define DECREE_CLI_DRAFT_H

#include "err.h"
#include "fleet_json.h"
#include "tree.h"

/* Files, and changes to them. Paths are relative to the site or to the directory of secrets. */
struct edited_files {
    const struct tree *before; /* borrowed and sorted; may be NULL */
    json_t *edits;             /* owned: {PATH: the contents, or null if the file goes} */
};

/* Bytes without data if there is no such file. */
struct bytes edited_get(const struct edited_files *e, const char *path);
void edited_put(struct edited_files *e, const char *path, struct bytes contents);
void edited_remove(struct edited_files *e, const char *path);
/* Adds the path of each present file below this directory, without the directory and its slash. */
void edited_list(const struct edited_files *e, const char *directory, json_t *ret_set);

struct draft_section {
    const char *kind, *name; /* of its header */
    const char *dest;        /* or "" */
    json_t *options;         /* owned: {NAME: value} */
    size_t first, end;       /* among the lines; `end` follows its last option */
    size_t only_on;          /* the line of this option, or 0 */
    bool is_removed;
};

/* The caller sets the first block, and draft_read the rest. */
struct draft {
    const char *group, *service;
    const char *root;          /* the source's counterpart on the hosts */
    struct edited_files files; /* of the site */
    struct edited_files secrets;
    const struct tree *digests; /* borrowed, or NULL: the secrets of the live version, by key */

    const char *source; /* below GROUP/files */
    const char **lines; /* the list is owned; a removed line is NULL */
    size_t n_lines;
    struct draft_section **sections; /* the list is owned */
    size_t n_sections;
    struct draft_section *head; /* [service], or NULL */
    struct draft_section *tree; /* with the dest `root`; or NULL */
    json_t *by_dest;            /* owned: {DEST: [POSITION, …]} for [file] and [unit] */
    json_t *names;              /* owned: {NAME: true} for the sections */
    bool is_edited;
    struct arena memory;
};

/* Reads the text of the service. Returns 0, or -EINVAL with a text. */
int draft_read(struct draft *d, struct bytes text, struct err *reterr);
void draft_deinit(struct draft *d);
/* The caller's. */
char *draft_text(const struct draft *d);

/* NULL if the section lacks it. */
const char *draft_option(const struct draft_section *s, const char *name);
/* The section with only_on for this host. With host NULL: the section for all hosts. Or NULL. */
struct draft_section *draft_find(const struct draft *d, const char *dest, const char *host);
/* False if only_on keeps the service or its tree from this host. */
bool draft_reaches(const struct draft *d, const char *host);
/* Returns an unused name, the caller's. */
char *draft_new_name(const struct draft *d, const char *plain_name);
/* text: whole lines. Their mistakes show when the site is parsed. */
void draft_append(struct draft *d, const char *text);
void draft_remove(struct draft *d, struct draft_section *s);
/* Takes the host out of only_on. A section without hosts is removed. */
void draft_drop_host(struct draft *d, struct draft_section *s, const char *host);

#endif
