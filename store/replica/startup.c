/* Starts and stops a replica.
 *
 *     open the log -> old: load the snapshot                         -> raft, with the log
 *                  -> new: write the identity and the founding entry -> raft
 *                  -> new, joins a cluster: ask for the id (join.c)  -> raft, with an empty log
 *
 * All founders write the same first entry from the same list, so they agree on the members before
 * they have exchanged a message. Raft does not run before the entry is durable. After a crash
 * between identity and entry, the cluster is founded again, with the same bytes. A damaged log is
 * replaced by a new one with the intact part (disk_repair.c). */
#include "apply.h"
#include "calls.h"
#include "disk_repair.h"
#include "force_new_cluster.h"
#include "founding.h"
#include "identity.h"
#include "incarnations.h"
#include "join.h"
#include "leadership.h"
#include "links.h"
#include "log_cut.h"
#include "proposals.h"
#include "snapshot_header.h"

#define X(name) &name##_part,
static const struct replica_part *const replica_parts[] = {REPLICA_PARTS(X) NULL};
#undef X

/* ---- options ---- */

static const char *keep_str(struct store *s, const char *text)
{
    decree_assert(s->options_arena.limit == 0); /* so the copy cannot fail */
    return (const char *)arena_copy(&s->options_arena, bytes_str(text)).data;
}

static const char *const *keep_urls(struct store *s, const char *const *urls, size_t n)
{
    const char **kept = arena_calloc(&s->options_arena, n + 1, sizeof(*kept));

    decree_assert(kept != NULL);
    for (size_t i = 0; i < n; i++) {
        kept[i] = keep_str(s, urls[i]);
    }
    return kept;
}

static void copy_options(struct store *s, const struct replica_options *o)
{
    decree_assert(o != &s->o);
    s->o = *o;
    s->o.founders = NULL;
    s->o.token = NULL;
    s->o.join = NULL;
    s->o.name = keep_str(s, o->name);
    s->o.data_dir = keep_str(s, o->data_dir);
    s->o.peer_urls = keep_urls(s, o->peer_urls, o->n_peer_urls);
    s->o.client_urls = keep_urls(s, o->client_urls, o->n_client_urls);
}

/* ---- recovery ---- */

static int load_snapshot(struct store *s, const struct wal_recovery *rec, struct err *reterr)
{
    struct snap_reader *reader = NULL;
    _cleanup_snap_header_ struct snap_header h = {0};
    struct bytes header;
    int err;

    decree_assert(rec->has_snapshot && s->mvcc == NULL);
    err = snap_reader_open(s->wal, rec->snapshot, &reader, &header, reterr);
    if (err == 0) {
        err = snapshot_load(reader, header, &h, &s->mvcc, reterr);
    }
    if (err < 0) {
        err_prefix(reterr, "snapshot %" PRIu64 " in %s", rec->snapshot.index, s->o.data_dir);
        return err;
    }
    snapshot_header_take(s, &h, rec->snapshot);
    return 0;
}

/* Without a snapshot, the members come from the founding entry until an entry is applied. The links
 * need their addresses to find out which entries are committed. */
static int members_from_entry(struct store *s, const struct raft_entry *e, struct err *reterr)
{
    decree_assert(s->members.n == 0);
    if (e->type != RAFT_ENTRY_CONF || e->id.index != 1 ||
        members_decode_conf(buf_bytes(e->payload), &s->conf, &s->members) < 0) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s: the log does not begin with the members of its cluster: replace this member, or "
            "restore a backup",
            s->o.data_dir);
    }
    return 0;
}

/* Ticks until a starting member asks for votes. If all members start together, as in a new cluster,
 * no leader is worth an election timeout's wait. They ask one after the other, so that they do not
 * split the votes. If there is a leader, its followers refuse the pre-vote. */
static unsigned first_ticks(const struct store *s)
{
    const struct store_member *self = members_find(&s->members, s->id);
    size_t place = self != NULL ? (size_t)(self - s->members.list) : 0;

    decree_assert(place < RAFT_MEMBERS_MAX);
    return (unsigned)MIN(3 + place, (size_t)s->o.election_ticks);
}

/* The log notes how far it was applied. After damage, the intact part may hold entries that lost
 * records had replaced. */
static uint64_t known_commit(const struct wal_recovery *rec)
{
    bool is_intact = rec->damage == NULL && rec->passed_over == NULL && !rec->repairing;

    decree_assert(rec->entries != NULL || rec->n_entries == 0);
    return is_intact && rec->n_entries != 0 &&
            rec->applied <= rec->entries[rec->n_entries - 1].index
        ? rec->applied
        : 0;
}

static int start_raft(struct store *s, const struct wal_recovery *rec,
    const struct raft_entry *entries, size_t n, struct err *reterr)
{
    struct raft_options options = {.id = s->id,
        .election_ticks = s->o.election_ticks,
        .first_ticks = first_ticks(s),
        .inflight_msgs_max = 512,
        .inflight_bytes_max = 1 << 20,
        .entry_bytes_min = 256, /* a member decodes 4,096 entries in a millisecond or two */
        .append_bytes_max = PROPOSALS_BATCH_BYTES,
        .uncommitted_bytes_max = PROPOSALS_BYTES_MAX};
    struct raft_restore restore = {0};
    int err;

    decree_assert(s->raft == NULL && s->id != 0);
    restore.term = rec->term;
    restore.vote = rec->vote;
    restore.snapshot = (struct raft_entry_id){.term = s->applied_term, .index = s->applied};
    restore.repairing = rec->repairing;
    restore.session = replica_random(s);
    if (s->applied != 0 || (rec->repairing && n == 0)) {
        restore.snapshot_conf = s->conf;
    }
    restore.entries = entries;
    restore.n_entries = n;
    restore.commit = known_commit(rec);
    err = raft_new(&options, &restore, &s->raft);

    if (err < 0) {
        return err_set(reterr, err,
            "%s: terms or configurations in the log contradict each other. If an entry cannot be "
            "read, \"decreed log cut %s\" removes it. Otherwise replace this member, or restore a "
            "backup",
            s->o.data_dir, s->o.data_dir);
    }
    raft_status(s->raft, &s->status);
    return 0;
}

/* Starts raft again, with the entries that make this member the whole cluster. `entries` has room
 * for them. */
static int go_on_alone(struct store *s, struct wal_recovery *rec, struct raft_entry *entries,
    size_t n, struct err *reterr)
{
    int err = force_new_cluster_begin(s, rec, &entries[n], reterr);

    decree_assert(s->raft != NULL && s->o.force_new_cluster);
    if (err <= 0) {
        return err;
    }
    s->raft = raft_free(s->raft);
    err = start_raft(s, rec, entries, n + FORCE_NEW_CLUSTER_ENTRIES, reterr);
    if (err == 0) {
        (void)links_refresh(s);
    }
    return err;
}

/* Followers refuse an entry that they cannot read, whether it is corrupt or of an unknown type. As
 * the leader, this member would never commit the entry, nor any write behind it. Applied entries
 * are committed, and apply.c checks them. */
static int check_unapplied(const struct store *s, const struct wal_recovery *rec,
    const struct raft_entry *entries, struct err *reterr)
{
    int read_err;
    size_t at = log_cut_find_unreadable(rec, MAX(rec->applied, s->applied), &read_err);

    decree_assert(at <= rec->n_entries);
    return read_err != 0 ? apply_refuse(s, &entries[at], read_err, reterr) : 0;
}

static int restore(
    struct store *s, const struct replica_options *o, struct wal_recovery *rec, struct err *reterr)
{
    bool is_empty = rec->n_entries == 0 && !rec->has_snapshot;
    size_t n = is_empty ? 1 : rec->n_entries;
    _cleanup_free_ struct raft_entry *entries = xcalloc(n + FORCE_NEW_CLUSTER_ENTRIES, sizeof(*entries));
    bool joining;
    int err = 0;

    decree_assert(s->raft == NULL && s->mvcc == NULL);
    s->members_assumed = !rec->has_snapshot;
    if (rec->has_snapshot) {
        err = load_snapshot(s, rec, reterr);
    } else {
        s->mvcc = mvcc_new();
    }
    if (err == 0 && is_empty) {
        err = identity_check_force(o, reterr);
    }
    joining = is_empty && !rec->repairing && identity_is_joining(s, o);
    if (err == 0 && is_empty && rec->repairing) {
        err = disk_repair_members(s, o, reterr);
        n = 0;
    } else if (err == 0 && joining) {
        err = s->joined.n != 0 ? 0 : identity_check_founding(o, reterr);
        err = err < 0 ? err : join_begin(s, o, reterr);
        n = 0;
    } else if (err == 0 && is_empty) {
        err = identity_check_founding(o, reterr);
        err = err < 0 ? err : founding_begin(s, o, &entries[0], reterr);
    }
    for (size_t i = 0; i < rec->n_entries; i++) {
        entries[i] = replica_entry_of(&rec->entries[i]);
    }
    if (err == 0 && !rec->has_snapshot && n != 0) {
        err = members_from_entry(s, &entries[0], reterr);
    }
    if (err == 0) {
        err = start_raft(s, rec, entries, n, reterr);
    }
    if (err == 0) {
        incarnations_learn(s, entries, n);
        (void)links_refresh(s);
        err = identity_check_owner(s, o, reterr);
    }
    if (err == 0 && o->force_new_cluster) {
        err = force_new_cluster_check(s, rec, reterr);
    }
    if (err == 0) {
        err = disk_repair_log(s, rec, reterr);
    }
    if (err == 0) { /* after the repair, since log_cut refuses a damaged log */
        err = check_unapplied(s, rec, entries, reterr);
    }
    return err == 0 && o->force_new_cluster ? go_on_alone(s, rec, entries, n, reterr) : err;
}

static void log_found(const struct store *s, const struct wal_recovery *rec, uint64_t begun_ms)
{
    decree_assert(!rec->is_new && s->raft != NULL);
    if (rec->torn_bytes != 0) {
        MARK("torn_tail_cut");
        log_warn("the end of the log was torn by a crash and is cut off. No acknowledged write was "
                 "in it bytes=%" PRIu64,
            rec->torn_bytes);
    }
    if (rec->repairing && rec->damage == NULL) {
        log_warn("this member is still under repair: it does not vote until it has fetched its "
                 "lost data from the others dir=%s",
            s->o.data_dir);
    }
    if (rec->passed_over != NULL && rec->damage == NULL) {
        MARK("damaged_snapshot_passed_over");
        log_warn("a snapshot is damaged: an older one and the log replace it damage=%s",
            rec->passed_over);
    }
    /* The entries are applied later, so the number of keys would look like a loss here. */
    log_info("recovered cluster=%016" PRIx64 " member=%016" PRIx64 " dir=%s snapshot=%" PRIu64
             " entries=%zu term=%" PRIu64 " last_term=%" PRIu64 " last_index=%" PRIu64
             " took_ms=%" PRIu64,
        s->cluster_id, s->id, s->o.data_dir, rec->has_snapshot ? rec->snapshot.index : 0,
        rec->n_entries, rec->term, raft_term_of(s->raft, s->status.last_index),
        s->status.last_index, replica_now(s) - begun_ms);
}

/* Longer texts would make a publication that no member can apply. */
static int check_publication(const struct replica_options *o, struct err *reterr)
{
    size_t longest = strlen(o->name);

    decree_assert(o->client_urls != NULL || o->n_client_urls == 0);
    for (size_t i = 0; i < o->n_client_urls; i++) {
        longest = MAX(longest, strlen(o->client_urls[i]));
    }
    return longest <= MEMBERS_URL_BYTES_MAX && o->n_client_urls <= MEMBERS_URLS_MAX
        ? 0
        : err_set(reterr, DECREE_EINVALID_CONFIG,
              "a member has at most %d client URLs, and at most %d bytes in its name and in each "
              "URL",
              MEMBERS_URLS_MAX, MEMBERS_URL_BYTES_MAX);
}

static int open_disk(
    struct store *s, const struct replica_options *o, struct wal_recovery *rec, struct err *reterr)
{
    struct wal_options options = {.dir = o->data_dir,
        .segment_bytes = o->segment_bytes,
        .wake = o->disk_wake,
        .wake_data = o->disk_wake_data,
        .disk = o->disk};
    int err = wal_open(&options, &s->wal, rec, reterr);

    if (err == 0 && rec->is_new) {
        err = identity_stamp(s, o, rec, reterr);
    }
    if (err == 0) {
        s->cluster_id = rec->identity.cluster_id;
        s->id = rec->identity.member_id;
    }
    decree_assert(err < 0 || s->wal != NULL);
    return err;
}

static void **state_of(struct store *s, const struct replica_part *p)
{
    decree_assert(p->state_bytes > 0 && p->state_at + sizeof(void *) <= sizeof(*s));
    return (void **)(void *)((char *)s + p->state_at);
}

static void store_init(
    struct store *s, const struct replica_options *o, const struct replica_env *env)
{
    s->env = env;
    copy_options(s, o);
    s->parts = replica_parts;
    s->auth = auth_new();
    for (const struct replica_part *const *p = s->parts; *p != NULL; p++) {
        decree_assert(*state_of(s, *p) == NULL); /* parts.h lists each part once */
        *state_of(s, *p) = xcalloc(1, (*p)->state_bytes);
    }
    replica_each(s, init, s);
    s->state = REPLICA_RUNNING;
    s->members_moved = true;
    s->ticked_ms = replica_now(s);
}

int replica_open(const struct replica_options *o, const struct replica_env *env, struct store **ret,
    struct err *reterr)
{
    struct store *s = xcalloc(1, sizeof(*s));
    struct wal_recovery rec = {0};
    uint64_t begun_ms;
    int err;

    decree_assert(o->heartbeat_ms > 0 && o->election_ticks > 1 && o->snapshot_count > 0);
    store_init(s, o, env);
    begun_ms = replica_now(s);
    err = check_publication(o, reterr);
    if (err == 0) {
        err = open_disk(s, o, &rec, reterr);
    }
    if (err == 0) {
        err = restore(s, o, &rec, reterr);
    }
    if (err == 0 && !rec.is_new) {
        log_found(s, &rec, begun_ms);
    }
    s->fresh = rec.is_new;
    wal_recovery_deinit(&rec);
    if (err < 0) {
        s->state = REPLICA_STOPPED;
        replica_close(s);
        return err;
    }
    if (s->state == REPLICA_RUNNING) {
        founding_campaign_if_alone(s);
    }
    s->recovered = s->status.last_index;
    leadership_started(s);
    replica_mark(s);
    *ret = s;
    return 0;
}

/* ---- end ---- */

void replica_stop(struct store *s)
{
    s->state = REPLICA_STOPPED;
    replica_abort(s, DECREE_ESTOPPED);
    calls_fail_all(s, DECREE_ESTOPPED);
    s->closed = true; /* an entry may be applied in part */
    decree_assert(calls_waiting(s) == 0);
}

struct store *replica_close(struct store *s)
{
    if (s == NULL) {
        return NULL;
    }
    decree_assert(s->state == REPLICA_STOPPED);
    calls_fail_all(s, DECREE_ESTOPPED);
    wal_close(s->wal); /* runs the callbacks of writes under way */
    replica_each(s, deinit, s);
    for (const struct replica_part *const *p = s->parts; *p != NULL; p++) {
        free(*state_of(s, *p));
    }
    raft_free(s->raft);
    mvcc_free(s->mvcc);
    auth_free(s->auth);
    members_deinit(&s->members);
    members_deinit(&s->joined);
    members_deinit(&s->links);
    arena_deinit(&s->options_arena);
    free(s);
    return NULL;
}
