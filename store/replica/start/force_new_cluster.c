/* --force-new-cluster: a member becomes the only voter of its cluster, with the data that it has,
 * after the majority was lost for good.
 *
 * One configuration entry is appended to the log, in a new term, and made durable before any other
 * work. From then on this member is a majority, with or without the option. All earlier entries are
 * committed too, even if the old majority never had them. So an unanswered write may turn out to
 * have happened, and every write that this member knows to be acknowledged stays.
 *
 * The lost members may have given out later revisions, which locks use as fencing tokens. So an
 * entry before the configuration raises the revision, as a restore does.
 *
 * The cluster keeps its id. Other members that still run would go on without this one. Only the
 * operator can make sure that they never do. */
#include "force_new_cluster.h"

#include "calls.h"
#include "entry_codec.h"
#include "founding.h"
#include "links.h"

enum { REVISION_MARGIN = 1000000000 };

/* Adds all other members to the removed ones. If they come back, they are refused and learn the
 * reason. */
static void forget_others(struct members *m, uint64_t self)
{
    decree_assert(members_find(m, self) != NULL);
    for (size_t i = m->n; i > 0; i--) {
        const struct store_member other = m->list[i - 1];

        if (other.id != self) {
            log_warn("--force-new-cluster: FORGETTING A MEMBER. It must never run again with its "
                     "old data name=%s member=%016" PRIx64,
                other.name, other.id);
            members_remove(m, other.id);
        }
    }
}

/* The log is not applied yet. Each entry makes at most one revision, unless it is a raise. */
static int64_t highest_revision(const struct store *s, const struct wal_recovery *rec)
{
    int64_t revision = mvcc_revision(s->mvcc);

    for (size_t i = 0; i < rec->n_entries; i++) {
        const struct wal_entry *stored = &rec->entries[i];
        _cleanup_arena_ struct arena memory = {0};
        struct entry e;

        if (stored->type != RAFT_ENTRY_NORMAL || stored->payload == NULL) {
            continue;
        }
        revision++;
        if (entry_type_of(buf_bytes(stored->payload)) == ENTRY_RAISE &&
            entry_read(stored->payload, &memory, &e) == 0 && e.compact.revision <= MVCC_RAISE_MAX) {
            revision = MAX(revision, e.compact.revision);
        }
    }
    return revision;
}

static struct buf *raise_payload(struct store *s, const struct wal_recovery *rec)
{
    const struct entry e = {.type = ENTRY_RAISE,
        .is_format_2 = true,
        .id = {.origin = s->id, .sequence = calls_next_id(s)},
        .compact = {.revision = highest_revision(s, rec) + REVISION_MARGIN, .raises = true}};
    struct buf *payload = NULL;
    const int err = entry_encode(&e, &payload);

    decree_assert(err == 0);
    return payload;
}

static int append(struct store *s, struct wal_recovery *rec, const struct members *lone,
    struct raft_entry *ret, struct err *reterr)
{
    uint64_t last = rec->n_entries != 0 ? rec->entries[rec->n_entries - 1].index : s->applied;
    int err;

    decree_assert(lone->n == 1 && lone->list[0].id == s->id && members_has_vote(&lone->list[0]));
    rec->term++;
    rec->vote = s->id;
    ret[0] = (struct raft_entry){.id = {.term = rec->term, .index = last + 1},
        .type = RAFT_ENTRY_NORMAL,
        .payload = raise_payload(s, rec)};
    ret[1] = (struct raft_entry){.id = {.term = rec->term, .index = last + 2},
        .type = RAFT_ENTRY_CONF,
        .payload = links_conf_payload(lone)};
    err = founding_write(s, ret, FORCE_NEW_CLUSTER_ENTRIES, rec->vote, reterr);
    if (err == 0) {
        s->state = REPLICA_FORCING;
    }
    return err;
}

int force_new_cluster_check(
    const struct store *s, const struct wal_recovery *rec, struct err *reterr)
{
    decree_assert(s->o.force_new_cluster && (rec->repairing || rec->damage == NULL));
    if (!rec->repairing) {
        return 0;
    }
    return err_set(reterr, DECREE_ECORRUPT,
        "--force-new-cluster: %s: %s. Nothing was changed, since only the other members have the "
        "lost data: use an intact member, or start them all without this option, or restore a "
        "backup into a new data directory",
        s->o.data_dir,
        rec->damage != NULL ? rec->damage
                            : "this member is under repair, since its disk lost data");
}

int force_new_cluster_begin(
    struct store *s, struct wal_recovery *rec, struct raft_entry *ret, struct err *reterr)
{
    const struct raft_conf *newest = raft_conf(s->raft); /* may not be applied yet */
    const struct raft_member *self = raft_conf_find(newest, s->id);
    struct members members = {0};
    int err;

    decree_assert(s->raft != NULL && !rec->repairing);
    if (self == NULL || self->learner) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "--force-new-cluster: this member is %s of cluster %016" PRIx64
            ", so it may lack acknowledged writes: use a voter, or restore a backup",
            self == NULL ? "not a member any more" : "a learner or relay", s->cluster_id);
    }
    if (newest->n == 1) {
        log_warn("--force-new-cluster: this member is the whole cluster already, and nothing was "
                 "changed: remove the option member=%016" PRIx64,
            s->id);
        return 0;
    }
    if (!links_pending(s, &members)) {
        members_copy(&s->members, &members);
    }
    forget_others(&members, s->id);
    err = append(s, rec, &members, ret, reterr);
    members_deinit(&members);
    if (err < 0) {
        return err;
    }
    log_warn("--force-new-cluster: THIS MEMBER IS THE CLUSTER NOW cluster=%016" PRIx64
             " member=%016" PRIx64 " index=%" PRIu64 " term=%" PRIu64,
        s->cluster_id, s->id, ret[1].id.index, ret[1].id.term);
    return 1;
}
