/* The lists (value_list.h) of a signed site. */
#ifndef DECREE_CLI_SITE_LISTS_H
#define DECREE_CLI_SITE_LISTS_H

#include "site.h"
#include "value_list.h"

/* The file SITE_SEALED_FILE: what a signed version knows of its secrets. Its record has the same
 * facts, but no signature. Begin with {0}. */
struct sealed {
    struct digest salt;
    struct shaped secrets; /* each value is a struct secret_entry */
};

void sealed_deinit(struct sealed *s);
#define _cleanup_sealed_ _cleanup_(sealed_deinit)
/* A site without the file gets the new salt. A caller that stores no digests may pass zeros. */
struct sealed sealed_read(const struct site *s, struct digest new_salt);
/* Leaves the secrets unsorted. */
void sealed_add(struct sealed *s, const struct tree_entry *secret);

/* Adds the lists of groups to the files and bundles, and those of hosts to the derived keys. */
void site_add_lists(
    struct site *s, const struct sealed *sealed, struct bytes marks, struct tree *derived);
void site_drop_lists(struct site *s);
/* Adds the keys of the hosts' lists, unsorted. */
void site_name_host_lists(const struct site *s, struct tree *ret);
/* Appends the value of a key in a group's layer, as the list has it. */
void site_listed_value(const struct site *s, struct bytes key, struct strbuf *ret);

#endif
