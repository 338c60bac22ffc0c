/* The agent's copy of what its services may see: ordered keys, pure memory, no I/O.
 *
 * Regions and groups. The scopes of all services are merged into as few disjoint key ranges as
 * possible: each one is a region, and the store watches it. A service whose scopes lie in
 * several regions ties them into one group, because its file must be rendered at one revision; the
 * others stay on their own and never wait for each other.
 *
 * One revision. A region has `received` everything up to some revision: that of its last event, or
 * a later one that the store confirmed as "nothing since". A group's revision is the smallest of
 * its regions'. Events beyond it wait in their region's queue, and mirror_settle applies what the
 * group has reached, in order. So a group's keys are always those of exactly one revision of the
 * store, also between two disjoint regions that one transaction changes; a store never splits a
 * revision over two watch responses. A group of one region never waits. */
#ifndef DECREE_AGENT_MIRROR_H
#define DECREE_AGENT_MIRROR_H

#include "buf.h"

struct mirror;

/* A key with its value, which follows it in data. */
struct mirror_entry {
    int64_t mod_revision;
    uint32_t key_len;
    uint32_t value_len;
    uint8_t data[];
};

static inline struct bytes mirror_key(const struct mirror_entry *e)
{
    return bytes_make(e->data, e->key_len);
}

static inline struct bytes mirror_value(const struct mirror_entry *e)
{
    return bytes_make(e->data + e->key_len, e->value_len);
}

/* Told of every key whose value changed, came or went, while a settle is applied. */
typedef void (*mirror_changed_cb)(void *data, size_t group, struct bytes key);

struct mirror *mirror_new(mirror_changed_cb changed, void *data);
/* NULL is accepted; returns NULL. */
struct mirror *mirror_free(struct mirror *m);

/* How much of the scope "/web" may be read, in ascending order. */
enum mirror_reach {
    MIRROR_REACH_NONE,
    MIRROR_REACH_BELOW,         /* the prefix "/web/"; the key "/web" counts as absent */
    MIRROR_REACH_KEY_AND_BELOW, /* both, as two regions */
    MIRROR_REACH_RANGE,         /* both in one region, which also holds "/web-secrets" */
};

/* Gets the data of mirror_new. Leave out a service if a scope of it has no reach. */
typedef enum mirror_reach (*mirror_reach_cb)(const void *data, const char *scope);

/* Before the build. Without this call each scope has its whole range. */
void mirror_set_reach(struct mirror *m, mirror_reach_cb reach);

/* Groups have numbers below mirror_n_regions.
 *
 * Planning: name the scopes (scope.h) of each service, borrowed until the build; then build once.
 * Returns the service's number, by which mirror_group_of answers after mirror_build. */
size_t mirror_add_service(struct mirror *m, size_t n, char *const *scopes);
void mirror_build(struct mirror *m);
size_t mirror_group_of(const struct mirror *m, size_t service);
/* Same regions and groups, service by service: nothing needs to be read again. */
bool mirror_same_plan(const struct mirror *a, const struct mirror *b);

size_t mirror_n_regions(const struct mirror *m);
size_t mirror_region_group(const struct mirror *m, size_t region);
struct bytes mirror_region_start(const struct mirror *m, size_t region);
struct bytes mirror_region_end(const struct mirror *m, size_t region);
/* The number of keys in the region at `received`, so with its pending events. */
size_t mirror_region_count(const struct mirror *m, size_t region);
/* Events of the region wait for other regions. */
bool mirror_region_pending(const struct mirror *m, size_t region);
/* Everything up to this revision is known for the region; a watch goes on behind it. */
int64_t mirror_received(const struct mirror *m, size_t region);
/* 0 until the group was loaded. In a mirror_changed_cb: the revision of the change. */
int64_t mirror_revision(const struct mirror *m, size_t group);
/* The revision of the last event since the load, even a put of the same value; or 0. */
int64_t mirror_last_event(const struct mirror *m, size_t group);

/* A consistent read replaces a group's contents: begin, add the keys in ascending order,
 * commit with the revision of the read. Keys outside of all regions
 * are left out. Nothing is visible before the commit, which drops queued
 * events and tells no changes. A begin forgets an unfinished load. */
void mirror_load_begin(struct mirror *m);
void mirror_load_add(struct mirror *m, struct bytes key, struct bytes value, int64_t mod_revision);
void mirror_load_commit(struct mirror *m, size_t group, int64_t revision);
/* Before the commit: whether it would change a key of the group, or the revision of a key. */
bool mirror_load_differs(const struct mirror *m, size_t group);

/* One event of a region's watch; value is ignored for a deletion. Events come in the order of their
 * revisions; events at or below `received` before this batch are repetitions, and are left out. All
 * events of one revision are pushed before anything else is done with the region. */
void mirror_push(struct mirror *m, size_t region, bool deleted, struct bytes key,
    struct bytes value, int64_t mod_revision);
/* The store has said: all events of the region up to this revision were pushed. */
void mirror_confirm(struct mirror *m, size_t region, int64_t revision);
/* Applies all events up to the revision of the group. False when events wait for another region's
 * confirmation. */
bool mirror_settle(struct mirror *m, size_t group);

/* Whether confd shows this key to templates as it is. Keys such as "/up/" or "/up//1" are not
 * clean. */
bool key_is_clean(struct bytes key);

/* Lookup by clean keys. Of two keys with the same clean form, the later counts. The entry is valid
 * until the next settle or load. */
const struct mirror_entry *mirror_get(const struct mirror *m, struct bytes key);
/* Calls visit for each key in [from, end), ascending, until it returns false. */
void mirror_walk(const struct mirror *m, struct bytes from, struct bytes end,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg);
/* The same. With is_exact it sees keys as the store has them. */
void mirror_walk_as(const struct mirror *m, bool is_exact, struct bytes from, struct bytes end,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg);

/* These two see keys as the store has them, clean or not. The second finds the key that was written
 * last within n scopes. NULL: there is none. */
const struct mirror_entry *mirror_get_exact(const struct mirror *m, struct bytes key);
const struct mirror_entry *mirror_newest(const struct mirror *m, size_t n, char *const *scopes);
/* As mirror_walk, for such keys with this prefix, which lies in a single region. */
void mirror_walk_exact(const struct mirror *m, struct bytes prefix,
    bool (*visit)(void *arg, const struct mirror_entry *e), void *arg);

/* All loaded groups as bytes, and back: for a start without the store. mirror_restore takes what
 * covers the keys below m's scopes, as if it had been loaded at the saved revision (a group is
 * taken only if all its regions were saved at one revision); returns how many groups it loaded.
 * -EBADMSG when the bytes are damaged, and nothing is changed then. */
void mirror_save(const struct mirror *m, struct strbuf *out);
int mirror_restore(struct mirror *m, struct bytes saved);

#endif
