/* The keys and roles of groups and of `decree apply` (docs/reference/site.md).
 *
 * Values are ordinary keys. A service from the store that reads /web/port gets the first of
 *
 *     /_host/NAME/web/port      /_group/GROUP/web/port, in the order of the groups      /web/port
 *
 * Services run commands as root. So no range of keys grants the right to write below SITE_KEYS:
 * only the roles `root` and SITE_DEPLOY_ROLE do (store/auth/site_rights.h).
 *
 *     SITE_HOSTS NAME                  JSON: "groups", a list in their order. Only root writes it.
 *                                      "token": the groups of its join. "user": unless host:NAME.
 *                                      "trial": a further group, only for a plan. "vacant": its
 *                                      member is removed, and an agent may take the name. Unless
 *                                      the text is empty, its token must have this prefix
 *     SITE_GROUPS GROUP SITE_CURRENT   the digest of the group's present bundle
 *     SITE_GROUPS GROUP SITE_BUNDLES DIGEST   a bundle: the service files and templates of a group
 *     SITE_GROUPS GROUP SITE_PROOF     what the canaries of the last version have proven
 *     SITE_GROUPS GROUP SITE_PIECES DIGEST    with large_files, a bundle only lists such pieces
 *     SITE_GROUPS GROUP SITE_RESTORED  empty; a restore puts it, and the next version deletes it
 *     SITE_GROUPS GROUP SITE_SERIAL    of its last version (site_serial.h); outlives its services
 *     SITE_GROUPS GROUP SITE_SIGNED    the statement of a signed site (statement.h), in every group
 *     SITE_GROUPS GROUP SITE_SIGNERS SERIAL   likewise, each statement that has set the signers
 *     SITE_GROUPS GROUP SITE_PAUSE HOST       an order of `decree pause`, until the host has it
 *     SITE_GROUPS GROUP SITE_REBOOT HOST      an order of `decree reboot`, with the command's lease
 *     SITE_GROUPS GROUP SITE_PROPOSED …       the same for the open plan, with its lease
 *     SITE_FREEZE                      the order of `decree site freeze`
 *     SITE_VERSIONS …                  the last versions, with the values of all groups and hosts
 *     SITE_HISTORY …                   their public records (fleet/public_record.h)
 *
 * A transaction that changes SITE_CURRENT, or the groups of a host, also puts SITE_NOTICE among the
 * values of this group or host. So an agent learns of the change in step with the values. It trusts
 * nothing in a notice, and only reads the keys above again. */
#ifndef DECREE_BASE_SITE_KEYS_H
#define DECREE_BASE_SITE_KEYS_H

#define SITE_HOST_VALUES "/_host/"
#define SITE_GROUP_VALUES "/_group/"
#define SITE_NOTICE "/.notice"
/* What an apply derives for the templates. These keys lie among the values of a group or a host, so
 * they have the same readers, and change in the same transactions. */
#define SITE_DERIVED "/.site"
#define SITE_SHAPES SITE_DERIVED "/shapes"  /* of its values, and of shared values (shape.h) */
#define SITE_ROSTERS SITE_DERIVED "/hosts/" /* and a group: "NAME ADDRESS LABELS" in each line */
#define SITE_HOST_LIST SITE_DERIVED "/list" /* value_list.h */

#define SITE_KEYS "_decree/site/"
#define SITE_KEYS_END "_decree/site0"
#define SITE_HOSTS SITE_KEYS "hosts/"
#define SITE_GROUPS SITE_KEYS "groups/"
#define SITE_VERSIONS SITE_KEYS "versions/"
#define SITE_VERSIONS_PIECES SITE_VERSIONS "pieces/" /* of the files outside the bundles */
#define SITE_HISTORY SITE_KEYS "history/"
#define SITE_FREEZE SITE_KEYS "freeze"
#define SITE_CURRENT "/current"
#define SITE_BUNDLES "/bundles/"
#define SITE_PIECES "/pieces/"
#define SITE_PROOF "/proof"
#define SITE_RESTORED "/restored"
#define SITE_SERIAL "/serial"
#define SITE_SIGNED "/signed"
#define SITE_SIGNERS "/signers/"
#define SITE_SIGNERS_END "/signers0"
#define SITE_SIGNERS_ENTRY SITE_SIGNERS "%019" PRId64
#define SITE_PAUSE "/pause/"
#define SITE_REBOOT "/reboot/"
#define SITE_PROPOSED "/proposed/"
#define SITE_GIVEN_UP ".given-up" /* a file in a bundle: agent/config/given_up.h */
#define SITE_LISTS ".values/"     /* further files in the bundle of a signed site: value_list.h */
#define SITE_GROUP_LIST SITE_LISTS "group"
#define SITE_HOST_DIGESTS SITE_LISTS "hosts/"

/* With the name of a group: the role of its hosts. A token lists these roles among its prefixes. */
#define SITE_GROUP_ROLE "_group:"
/* This role comes before the first group, switches the rules for SITE_KEYS on, and stays. */
#define SITE_GUARD_ROLE SITE_GROUP_ROLE
/* In its place on etcd, from `decree site enable`. Each host of a group has this role. */
#define SITE_ETCD_ROLE "_site"
/* In a group's permission to read, it stands for the name of each host. */
#define SITE_HOST_WORD "{{.host}}"
#define SITE_DEPLOY_ROLE "_deploy"
#define SITE_READ_ROLE "_read" /* cli/groups/read_role.h */

/* A request carries so much of a bundle or a version. The key of a larger bundle has only
 * SITE_IN_PARTS, and the keys with ".000", ".001" and so on behind it have the parts. */
enum { SITE_PART_BYTES_MAX = 1 << 20 };
#define SITE_IN_PARTS "\x02"

enum { SITE_HOST_GROUPS_MAX = 16 /* each group costs its hosts a watch */ };

#endif
