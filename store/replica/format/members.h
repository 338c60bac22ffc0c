/* The list of members: ids, names and URLs. Configuration entries and snapshots contain it, so
 * every member has the same list. */
#ifndef DECREE_STORE_REPLICA_MEMBERS_H
#define DECREE_STORE_REPLICA_MEMBERS_H

#include "arena.h"
#include "buf.h"
#include "err.h"
#include "store.h"

struct members {
    struct arena arena;        /* owns all memory below */
    const char *token;         /* of the founding; member ids depend on it */
    struct store_member *list; /* ascending ids */
    size_t n;
    const uint64_t *removed; /* ids of removed members, the newest last */
    size_t n_removed;
};

enum {
    MEMBERS_LEARNERS_MAX = 1, /* as in etcd; joining voters and relays do not count */
    /* Removed ids that are remembered, to tell a removed member why it is refused. No id is ever
     * given again, so a forgotten one can do no harm. They take 8 KiB in each change. */
    MEMBERS_REMOVED_MAX = 1024,
    MEMBERS_URLS_MAX = 16,        /* of each kind, of a member */
    MEMBERS_URL_BYTES_MAX = 1024, /* of a URL or a name, and of all new peer URLs of a member */
};

void members_deinit(struct members *m);
#define _cleanup_members_ _cleanup_(members_deinit)
struct store_member *members_find(const struct members *m, uint64_t id);
struct store_member *members_find_name(const struct members *m, const char *name);
bool members_is_removed(const struct members *m, uint64_t id);
/* Does the member count for the majority? */
bool members_has_vote(const struct store_member *member);
/* The list in raft's form. */
struct raft_conf;
struct raft_conf members_conf(const struct members *m);
/* Returns the member with this peer URL, or NULL. */
const struct store_member *members_find_url(const struct members *m, const char *url);
/* Is it one of the member's peer URLs? */
bool members_has_url(const struct store_member *member, const char *url);
/* Does the member have exactly these peer URLs, in any order? */
bool members_same_urls(const struct store_member *member, const char *const *urls, size_t n);

/* Is the URL's host 0.0.0.0 or ::, where no other host can reach a member? */
bool members_url_is_any(const char *url);

/* Parses "m1=http://h1:2380,m2=…" and computes the ids. A member with two URLs is listed twice.
 * Every founder gets the same list from the same text, in any order. Returns DECREE_EINVALID_CONFIG
 * with the wrong part. */
int members_parse(
    const char *initial_cluster, const char *token, struct members *ret, struct err *reterr);

/* The id of the cluster is computed as in etcd: the first 8 bytes of a SHA-1 over the sorted member
 * ids, big-endian. */
uint64_t members_cluster_id(const struct members *m);
/* The id of a later member. A nonce replaces etcd's time in the hash, so that no id comes twice. */
uint64_t members_fresh_id(
    const struct members *m, const char *const *peer_urls, size_t n, uint64_t nonce);

/* ---- changes, on a copy of the list for a configuration entry ---- */

void members_copy(const struct members *m, struct members *ret);
/* Returns 0 or DECREE_EBAD_PEER_URLS. Together the URLs have at most MEMBERS_URL_BYTES_MAX, since
 * the list of members is copied and sent in one piece. */
int members_check_urls(const char *const *urls, size_t n);
/* The id must be new, and the list not full. Copies and sorts the URLs. */
void members_add(struct members *m, uint64_t id, const char *const *urls, size_t n, bool learner);
/* Removes a member, and remembers its id. */
void members_remove(struct members *m, uint64_t id);
void members_set_urls(struct members *m, uint64_t id, const char *const *urls, size_t n);

/* Replaces *m by the list of a configuration entry. Keeps the data that members have published,
 * since the entry may be older. */
void members_take(struct members *m, struct members *from_consume);

struct wire;
/* A list of URLs, for a description of wire.h. */
void members_describe_urls(struct wire *w, const char *const **urls, size_t *n);

void members_encode(const struct members *m, struct strbuf *out);
/* Reads untrusted bytes. Returns 0 or DECREE_EBAD_REQUEST. */
int members_decode(struct bytes b, struct members *ret);
/* The same for the payload of a configuration entry. */
int members_decode_conf(struct bytes b, struct raft_conf *ret_conf, struct members *ret);

/* How certain the answer to a new member is. */
enum members_standing {
    MEMBERS_APPLIED = 1, /* committed, but there may be a newer list */
    MEMBERS_AGREED,      /* confirmed by a linearizable read */
    MEMBERS_STANDING_END,
};

/* A member's answer to a new member: u8 version, u8 standing, u64 cluster, position in the log,
 * list. members_answer_decode reads untrusted bytes, and returns 0 or DECREE_EBAD_REQUEST. */
struct members_answer {
    enum members_standing standing;
    uint64_t cluster_id;
    uint64_t term, index;   /* of the last applied entry */
    struct members members; /* incarnation: 1 = was started, since anybody may ask */
};
void members_answer_encode(const struct members_answer *a, struct strbuf *out);
int members_answer_decode(struct bytes b, struct members_answer *ret);
/* Is the answer better than the best so far? best->members.n is 0 if there is none yet. */
bool members_answer_is_better(const struct members_answer *a, const struct members_answer *best);

/* The data that a member publishes about itself. */
struct members_publication {
    uint64_t id, incarnation;
    struct bytes name;
    const struct bytes *urls;
    size_t n_urls;
};
/* Does the list show this publication? */
bool members_is_published(const struct members *m, const struct members_publication *p);
/* Takes a publication, and copies its data. Returns false if nothing changes, if the id is unknown,
 * or if the member is known with another incarnation: a member that lost its data has forgotten its
 * promises, and must not go on under its old id (F18). */
bool members_publish(struct members *m, const struct members_publication *p);

#endif
