/* Two stops ask what a new version does to the change of an earlier version. Both compare one file
 * or value in four sites:
 *
 *     TEXT_BEFORE   allow all       these two make the earlier change
 *     TEXT_AFTER    allow office
 *     TEXT_LIVE     allow office    the change is still live
 *     TEXT_WANTED   allow home      and the new version alters it
 *
 * Lines count wherever they stand, so further edits around them hide nothing. A value and a binary
 * file count as a whole. */
#ifndef DECREE_CLI_LINE_CHANGES_H
#define DECREE_CLI_LINE_CHANGES_H

#include "site.h"

enum text_role { TEXT_BEFORE, TEXT_AFTER, TEXT_LIVE, TEXT_WANTED, TEXT_ROLES };

struct four_texts {
    struct bytes key;                        /* the path of a file, or the key of a value */
    const struct tree_entry *of[TEXT_ROLES]; /* NULL if the site lacks it */
    bool is_value;
};

/* Returns each file and value that differs between TEXT_BEFORE and TEXT_AFTER, in an array that the
 * caller frees. It leaves out the command's own lists, and the files of values, whose keys count
 * one by one. The entries are borrowed from the sites. */
struct four_texts *four_texts_list(const struct site *const sites[TEXT_ROLES], size_t *ret_n);
/* Returns the path of the file that has this text: for a value, its file of values. */
const char *four_texts_path(const struct four_texts *t);

/* Finds the parts of the change that are still live, and that the new version alters. Adds their
 * places to *ret, such as "web/templates/app:3" or "/web/port". */
void changes_find_altered(const struct four_texts *t, struct arena *a, struct texts *ret);

struct undone_parts {
    size_t n;               /* so many parts of the undone version are not live */
    struct texts returning; /* the places of the parts that come back unchanged */
};

/* Here TEXT_BEFORE is an undone version, and TEXT_AFTER its rollback. Adds to *ret. A part is a
 * value, or a block of adjacent lines. A block returns if the new file has its lines in a row, and
 * a removal returns if the new file has none of the removed lines. */
void changes_find_returning(const struct four_texts *t, struct arena *a, struct undone_parts *ret);

#endif
