/* What the versions of a site have given up: the file SITE_GIVEN_UP in the bundle of a group.
 * `decree apply` writes it. Each line is a word and a dest, as a service has it:
 *
 *     file DEST     no section makes it any more. A host removes the file if it has created it, and
 *                   restores the file that it has found there
 *     off DEST      as `file`, on the hosts where a revert has made its condition false
 *     gone DEST     follows `file` or `off`, unless a revert has given the dest up. A host then
 *                   restores no original that was equal to the site's first file
 *     attrs DEST    a revert has taken its mode, owner or group back
 *     claimed DEST  an exception within a given-up set or tree: an apply has removed this file
 * since. The host adds such a line for each file that a service has */
#ifndef DECREE_AGENT_GIVEN_UP_H
#define DECREE_AGENT_GIVEN_UP_H

#include "services_config.h"
#include "site_keys.h"

/* The lines of all bundles for this host, without the files that a service claims; or NULL. */
struct buf *given_up_collect(const struct config_sources *from, const struct claims *claims);
/* The list for local services, which have no versions: all unit files without a claim. */
struct buf *given_up_local_units(const struct claims *claims);
/* A digest of the lines `gone`; 0 without such lines. */
uint64_t given_up_digest_of_gone(const struct buf *list);
/* list may be NULL. The dest of a set matches all its members, and a dest that ends with a slash
 * all files of a tree. */
bool given_up_has(const struct buf *list, const char *word, const char *path);

#endif
