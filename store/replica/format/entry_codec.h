/* The bytes of a log entry, on disk and between members. Every member applies them.
 *
 *     u8 type | u64 origin | u64 sequence | body of the type
 *
 * origin and sequence name the call, so that its member can answer it. A type byte is never used
 * again; a changed body gets a new type. A member stops at an unknown type, since its keyspace
 * would differ if it skipped the entry (F36). */
#ifndef DECREE_STORE_REPLICA_ENTRY_CODEC_H
#define DECREE_STORE_REPLICA_ENTRY_CODEC_H

#include "buf.h"
#include "members.h"
#include "raft.h"
#include "request.h"
#include "store.h"

enum entry_type {
    ENTRY_PUT = 1,
    ENTRY_DELETE = 2,
    ENTRY_TXN = 3,
    ENTRY_COMPACT = 4,
    ENTRY_LEASE_GRANT = 5,
    ENTRY_LEASE_REVOKE = 6,
    ENTRY_LEASE_EXPIRE = 7, /* a leader's own revoke; void in another term */
    ENTRY_PUBLISH = 8,      /* a member's name and client URLs */
    ENTRY_ALARM = 9,        /* raise or clear */
    ENTRY_AUTH = 10,        /* a change of users or rights */
    /* Text user | varint auth_revision | u8 type | body of this type. Only entries of clients have
     * this form, while authentication is on. struct entry has the inner type. */
    ENTRY_BY_USER = 11,
    /* Varint time_ms | bytes author | u8 type | body of this type, which may be ENTRY_BY_USER. */
    ENTRY_STAMPED = 12,
    ENTRY_LEASE_DROP = 13, /* a revoke that spares a lease with keys */
    /* u8 type | body of this type, which may be ENTRY_STAMPED. Wraps each entry that version 0.1.0
     * cannot apply: ENTRY_RAISE, and requests beyond the limits of request_limits.h. */
    ENTRY_FORMAT_2 = 14,
    ENTRY_RAISE = 15, /* the revision jumps to compact.revision */
    ENTRY_TYPE_END,
};

enum { ENTRY_CHECKED = 0x80 /* in the inner type of ENTRY_BY_USER: requester.is_checked */ };

struct entry_id {
    uint64_t origin;   /* the proposing member */
    uint64_t sequence; /* the member's number, from a random start in each run */
};

struct entry {
    enum entry_type type;
    bool is_format_2;
    struct entry_id id;
    struct requester by; /* user and auth_revision; NULL: authentication was off, or a member */
    /* For the journal alone. They never decide the effect of an entry. */
    uint64_t time_ms;    /* since 1970, on the proposing member; 0: unknown, and no author */
    struct bytes author; /* the name of the client's connection, while authentication is off */
    union {
        struct put_request put;
        struct delete_request del;
        struct txn_request txn;
        struct compact_request compact;
        struct lease_grant_request lease_grant; /* final id and ttl */
        struct lease_id_request lease_revoke;   /* also for ENTRY_LEASE_DROP */
        struct {
            int64_t id;
            uint64_t term;
        } lease_expire;
        struct members_publication publish; /* urls lie in the arena */
        struct store_alarm_request alarm;   /* not GET */
        struct auth_change auth;            /* strings lie in the arena */
    };
};

/* Encodes e in two passes into a buffer of its exact size, which the caller owns. Returns
 * DECREE_ETOO_LARGE beyond REQUEST_BYTES_MAX (format 2: REQUEST_BYTES_CEILING), and
 * DECREE_EBAD_REQUEST if a txn nests too deeply. */
int entry_encode(const struct entry *e, struct buf **ret);

enum { ENTRY_UNKNOWN_TYPE = 1 };

/* Reads untrusted bytes. Keys and values of ret point into b, arrays lie in arena. Returns 0,
 * ENTRY_UNKNOWN_TYPE, or DECREE_EBAD_REQUEST. */
int entry_decode(struct bytes b, struct arena *arena, struct entry *ret);
/* The same for an entry of the log. Puts get the payload as `whole`. */
int entry_read(struct buf *payload, struct arena *arena, struct entry *ret);
/* Can this version read an entry of the log? Returns the codes of entry_decode. Sets *ret_id for a
 * normal entry, which must not be empty. */
int entry_check(const struct raft_entry *e, struct arena *arena, struct entry_id *ret_id);
/* The type inside all wrappers, without a look at the body. ENTRY_TYPE_END if there is none. */
enum entry_type entry_type_of(struct bytes b);

#endif
