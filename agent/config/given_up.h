/* The dests that the versions of a site have given up: the file SITE_GIVEN_UP in the bundle of a
 * group. `decree apply` writes it, with the oldest line first. The lines outlive their version,
 * since a host may be away for long. A dest is written as service_file_pattern has it.
 *
 *     file DEST         no section has it any more, and its files are removed
 *     kept REV DEST     the same, but its files stay. REV: the last version with the section
 *     moved DEST        no section has it any more, since it has become a file of a tree
 *     off DEST          its files are removed on the hosts where its condition becomes false
 *     back REV          a revert: the dests of all lines above become as they were in that version
 *     gone DEST         follows `file` or `off`, unless a revert has given the dest up. A host then
 *                       restores no original that was equal to the site's first file
 *     attrs DEST        a revert has taken its mode, owner or group back
 *     claimed DEST      an exception within a reverted tree: an apply has deleted this file since
 *     lost REV          the store has gone back to that version. The files of the lost versions
 *                       have no lines, and are removed */
#ifndef DECREE_AGENT_GIVEN_UP_H
#define DECREE_AGENT_GIVEN_UP_H

#include "arena.h"
#include "buf.h"

enum given_up_kind {
    GIVEN_UP_FILE,
    GIVEN_UP_KEPT,
    GIVEN_UP_MOVED,
    GIVEN_UP_OFF,
    GIVEN_UP_BACK,
    GIVEN_UP_GONE, /* only in the text; a parsed line has is_gone */
    GIVEN_UP_ATTRS,
    GIVEN_UP_EXCEPT,
    GIVEN_UP_LOST,
};

struct given_up_line {
    enum given_up_kind kind;
    const char *dest; /* "" for GIVEN_UP_BACK and GIVEN_UP_LOST */
    int64_t revision; /* REV, or 0 */
    bool is_gone;

    /* Found by the parser. */
    const char *group;
    int64_t reverts_to; /* of the last GIVEN_UP_BACK below this line; or 0 */
};

/* Begin with {0}. */
struct given_up {
    struct given_up_line *lines; /* owned */
    size_t n;
    struct arena memory;
};

/* Appends the lines of a group. Skips the lines that it does not understand. */
void given_up_parse(struct given_up *list, const char *group, struct bytes text);
void given_up_format(const struct given_up_line *line, struct strbuf *out);
void given_up_deinit(struct given_up *list);
/* The last line of this kind whose dest matches the path; or NULL. */
const struct given_up_line *given_up_find(
    const struct given_up *list, enum given_up_kind kind, const char *path);

#endif
