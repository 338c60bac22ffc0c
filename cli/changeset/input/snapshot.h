/* The change set decides what an apply changes, and calls no store. Its input is the site, the
 * user's flags (apply_options.h), the kind of command (policy.h), and this snapshot: the store
 * as the command has read it. cli/snapshot/ fills it. The first part is always there. The second
 * part grows whenever a decision names keys that it lacks (needs.h).
 *
 * For example, the list of versions is always there, while the value of /web/port is there only
 * after need_value has asked for it. To ask for an unread value fails an assertion. */
#ifndef DECREE_CLI_SNAPSHOT_H
#define DECREE_CLI_SNAPSHOT_H

#include "fleet.h"
#include "git_history.h"
#include "site_serial.h"
#include "version_lookup.h"

/* A range of keys that the role of a group may read or write. */
struct permission {
    struct bytes key, range_end;
    bool reads, writes;
    bool is_half; /* on etcd: the role has only the permission or only its twin (grant.h) */
};

struct group_state {
    const char *name;
    /* The user can see the group. Only root sees a group without hosts and services. */
    bool is_listed;
    bool has_hosts;
    json_t *current;    /* owned: its SITE_CURRENT; NULL if the current version lacks the group */
    int64_t changed_at; /* the revision of its last version */
    bool is_outdated;   /* the store has gone back, and its hosts may have a newer site */
    bool is_marked; /* the group has the key SITE_RESTORED, which a restore of the store leaves */
    bool has_role;
    const struct permission *permissions;
    size_t n_permissions;
};

struct membership {
    const char *host;
    struct texts groups;
    /* These also include the groups waiting for `decree pin` on the host. */
    struct texts stored_groups;
};

enum version_fact {
    VERSION_FILES,
    VERSION_REPLACED,
    VERSION_ORDER,   /* whether its commit is newer than the user's checkout */
    VERSION_SIGNERS, /* whether the user's checkout has changed the signers since its commit */
    VERSION_FACTS
};

struct kept_version {
    bool knows[VERSION_FACTS];
    struct tree files;
    struct err problem; /* why the files cannot be read */
    /* The values replaced by the version (replaced.c), sorted. A value is empty if no member has
     * decrypted it. */
    struct tree replaced;
    bool is_newer_than_checkout;
    bool checkout_leaves_signers;
};

/* The answers to the needs for keys. Each tree is sorted. */
struct snapshot_keys {
    struct tree values;       /* the keys that were read and exist, with their values */
    struct tree read, denied; /* the read keys, and the denied keys; no values */
    struct tree past;         /* values at earlier revisions; see snapshot_past_value */
    struct tree permissions;  /* is_skipped: the user may not read the key */
};

/* The facts about hosts with an older or a newer site than the store. */
struct snapshot_reach {
    struct texts failed;       /* these hosts still have the files of an earlier version */
    struct texts unpinned;     /* these hosts have new groups waiting for `decree pin` */
    struct site_serial serial; /* the highest serial in the store */
    int64_t held_serial;       /* the highest serial on the hosts ahead of the store */
    bool has_gone_back;        /* some group is outdated */
};

/* All owned. Begin with snapshot_init. */
struct snapshot {
    const char *cluster; /* the name of the cluster, or "" */
    const char *user;    /* the user of the command; "" if the member does not tell */
    struct bytes marks, freeze;
    int64_t time_ms; /* by the clock of the command, after it has read the statements */
    bool is_on_etcd;
    bool is_busy; /* a plan is open, or a command holds the lock or waits for it */

    struct versions versions;
    struct kept_version *kept;         /* one for each of `versions` */
    const struct version_record *head; /* the current version; all zero before the first version */
    struct site last;                  /* the site of the current version */
    struct versions unwritten;         /* the applies without a write, the newest first */
    struct versions seen_notes;        /* the applies of an unchanged site (VERSIONS_SEEN) */
    struct git_history history;        /* of the user's checkout; empty before need_history */

    struct group_state *groups; /* sorted by name, as are the hosts */
    size_t n_groups;
    struct membership *hosts;
    size_t n_hosts;
    struct fleet fleet;
    struct snapshot_reach reach;
    bool is_signed;           /* some group has SITE_SIGNED */
    struct tree listed;       /* without values: the keys of groups, and the parts of versions */
    struct tree group_values; /* the values of the small keys in `listed` */
    bool has_roles;
    uint64_t auth_revision; /* the revision at which the roles were read; 0 if it is unknown */

    struct snapshot_keys keys;
    struct arena memory;
};

#define snapshot_for_each_group(g, s)                                                              \
    for (const struct group_state *(g) = (s)->groups; (g) < (s)->groups + (s)->n_groups; (g)++)
#define snapshot_for_each_host(h, s)                                                               \
    for (const struct membership *(h) = (s)->hosts; (h) < (s)->hosts + (s)->n_hosts; (h)++)

/* Version 0: the state before the first apply. */
extern const struct version_record snapshot_no_version;

void snapshot_init(struct snapshot *s);
void snapshot_deinit(struct snapshot *s);

/* ---- groups and hosts ---- */

/* Returns the state of the group. For an unknown group, all its members are zero. */
const struct group_state *snapshot_group(const struct snapshot *s, const char *name);
/* Returns the groups of the host, or NULL for an unknown host. */
const struct membership *snapshot_host(const struct snapshot *s, struct bytes name);
/* Returns the names of the host's groups; the list is empty for an unknown host. */
struct texts snapshot_groups_of(const struct snapshot *s, const char *host);
/* Returns the revision of the last version for any of these groups, or 0. */
int64_t snapshot_changed_at(const struct snapshot *s, struct texts groups);
/* Returns whether a failed host of an earlier version still waits for another try. */
bool snapshot_has_failed_hosts(const struct snapshot *s);

/* ---- the answers to needs ---- */

/* Returns the entry of a key that was read, or NULL if the store has no such key. */
const struct tree_entry *snapshot_value(const struct snapshot *s, struct bytes key);

struct past_value {
    enum past_state { PAST_UNREAD, PAST_FOUND, PAST_ABSENT, PAST_GONE } state;
    struct bytes value;
};

/* Returns the value of the key at this revision. Its state is PAST_UNREAD if it was not fetched. */
struct past_value snapshot_past_value(const struct snapshot *s, struct bytes key, int64_t revision);
/* Returns whether the user may read the key. need_permission must have asked for it. */
bool snapshot_may_read(const struct snapshot *s, const char *key);
/* Returns the fetched facts about a version. `record` must be one of s->versions. */
const struct kept_version *snapshot_version(
    const struct snapshot *s, const struct version_record *record);
/* Parses the files of a version into *ret. Returns 0, or an error with the version's number. */
int snapshot_load_site(const struct snapshot *s, const struct version_record *record,
    struct site *ret, struct err *reterr);

/* ---- filling it, in this order (snapshot_build.c) ---- */

/* Takes the log of versions, their outcomes and notes, the groups of the hosts, the secret prefixes
 * and the freeze from `keys`. `listed` must be complete. */
void snapshot_take_site_keys(struct snapshot *s, const struct tree *keys);
/* Adds the keys to read for `group_values` to *ret, and sorts it. */
void snapshot_choose_group_keys(const struct snapshot *s, struct tree *ret);
/* Completes the groups, and finds the outcome of the current version from the hosts' records. Call
 * it once `group_values` and `fleet` are complete. `roles` lists the groups with a role, or is NULL
 * if the user may not list them. */
void snapshot_take_groups(struct snapshot *s, const struct texts *roles);
/* Adds the value of a key at a revision. The caller sorts `keys.past` afterwards. */
void snapshot_add_past_value(
    struct snapshot *s, struct bytes key, int64_t revision, struct past_value past);
/* Adds a host, such as a newcomer during the apply. */
void snapshot_add_host(struct snapshot *s, const char *name, struct texts groups);

#endif
