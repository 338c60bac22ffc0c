/* A site as the store has it. Without large_files, a version is its packed files (tree_pack.h).
 * With the option, a version only lists pieces (pieces.h): PIECES_FORMAT, and then a packed tree
 * with the list of each group under the group's name, and the list of all other files under "". */
#ifndef DECREE_CLI_SITE_PACK_H
#define DECREE_CLI_SITE_PACK_H

#include "site.h"

/* Appends the version's value below VERSIONS_PARTS. */
void site_pack(const struct site *s, struct strbuf *out);
/* The line `site` of its statement. */
const char *site_statement_digest(struct arena *a, const struct site *s);
/* Reads the lists of a version with large_files. Returns false if they are corrupt. */
bool site_unpack_lists(struct tree *ret, struct bytes packed);
/* The group of an entry of these lists, for piece_key. */
const char *site_list_group(const struct tree_entry *list);
/* The site's pieces for this group, or for its other files; NULL if there are none. */
const struct pieces *site_pieces_of(const struct site *s, const char *group);

#endif
