/* Starts a member after its disk lost data, and tells operators how the repair gets on.
 *
 *     damaged log -> the intact part (wal.h) -> is there another member to fetch the rest from?
 *         no:  stop, change nothing, name the damage
 *         yes: a new log under repair -> raft fetches the rest and ends the repair (raft_repair.c)
 *
 * The damage can leave nothing but the member's identity. Then its log does not even name the other
 * members, and the founders that the operator lists take their place until the leader answers. */
#include "disk_repair.h"

enum {
    SAY_MS = 5000, /* interval between log lines about the repair */
};

struct disk_repair {
    uint64_t begun_ms;                 /* beginning of the repair */
    uint64_t said_ms;                  /* last log line about the repair */
    uint64_t others[RAFT_MEMBERS_MAX]; /* on the leader: members under repair */
    size_t n_others;
};

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    s->disk_repair->begun_ms = s->disk_repair->said_ms = replica_now(s);
}

/* ---- start ---- */

int disk_repair_members(struct store *s, const struct replica_options *o, struct err *reterr)
{
    decree_assert(s->id != 0 && s->members.n == 0);
    if (o->founders == NULL || members_find(o->founders, s->id) == NULL) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s: the log is damaged so much that member %016" PRIx64
            " does not know the other members. Nothing was changed. If it is a founder of the "
            "cluster, start it with --initial-cluster listing all founders, and it fetches its "
            "data from the others. Else replace it (decree member replace NAME --peer-urls URL)",
            o->data_dir, s->id);
    }
    members_copy(o->founders, &s->members);
    s->conf = members_conf(&s->members);
    return 0;
}

/* A relay never leads, so it repairs nobody. A learner may have a vote by now. */
static bool has_helper(const struct store *s, const struct raft_conf *conf)
{
    for (size_t i = 0; i < conf->n; i++) {
        const struct store_member *m = members_find(&s->links, conf->members[i].id);

        if (conf->members[i].id != s->id && (m == NULL || !m->relay)) {
            return true;
        }
    }
    return false;
}

int disk_repair_log(struct store *s, const struct wal_recovery *saved, struct err *reterr)
{
    const struct raft_conf *conf = raft_conf(s->raft); /* the newest one in the intact part */
    int err;

    decree_assert(s->raft != NULL && s->wal != NULL);
    if (saved->damage == NULL) {
        return 0;
    }
    if (!has_helper(s, conf)) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s: %s. Nothing was changed, since no other member has the lost data: restore a "
            "backup into a new data directory (decree snapshot restore)",
            s->o.data_dir, saved->damage);
    }
    err = wal_repair(s->wal, saved, reterr);
    if (err == 0) {
        MARK("damaged_log_begun_anew");
        log_error("data is damaged: the intact part is kept, and this member fetches the rest from "
                  "the others. It does not vote until then. The damaged files are kept as "
                  "*.damaged dir=%s damage=%s",
            s->o.data_dir, saved->damage);
    }
    return err;
}

/* ---- reports ---- */

static void status(struct store *s, const struct raft_status *before)
{
    struct disk_repair *x = s->disk_repair;
    uint64_t now = replica_now(s);

    decree_assert(!s->status.repairing || s->status.role == RAFT_FOLLOWER);
    if (s->status.repairing && !before->repairing) {
        MARK("old_disk_noticed");
        x->begun_ms = x->said_ms = now;
        log_error("this member lost entries that it had acknowledged: its data directory is an old "
                  "copy, or its disk lost writes. It fetches them from the others, and does not "
                  "vote until then dir=%s index=%" PRIu64,
            s->o.data_dir, s->status.last_index);
    } else if (!s->status.repairing && before->repairing) {
        MARK("repaired");
        s->recovered = MAX(s->recovered, s->status.last_index);
        log_info("repaired: this member has all the data again and votes term=%" PRIu64
                 " index=%" PRIu64 " took_ms=%" PRIu64,
            s->status.term, s->status.last_index, now - x->begun_ms);
    }
}

static const char *name_of(const struct store *s, uint64_t id)
{
    const struct store_member *m = members_find(&s->links, id);

    decree_assert(id != RAFT_NONE && id != s->id);
    return m != NULL && m->name[0] != 0 ? m->name : "NAME";
}

/* No majority is intact. An acknowledged write is on a majority of the voters, so it is on an
 * intact member as long as the damaged members are no majority. */
static void say_too_many(const struct store *s, const struct raft_status *now)
{
    bool all_is_there = now->repair.damaged < now->repair.voters / 2 + 1;

    decree_assert(now->repair.damaged <= now->repair.voters);
    log_error(
        "under repair: %zu of %zu voters are damaged, too many to repair each other. To go on, "
        "stop all members. Choose an intact one: decree status did not say \"this member's disk "
        "lost data\" about it; of several take the one with the highest last_term, then "
        "last_index, in its log line \"recovered\". Start it once with --force-new-cluster. Then "
        "remove %s and add this member again (decree member add %s --peer-urls URL). %s",
        now->repair.damaged, now->repair.voters, s->o.data_dir, s->o.name,
        all_is_there ? "This loses no acknowledged write"
                     : "This loses writes that only damaged members had: a backup may have more");
}

static void say_who_is_silent(const struct store *s, const struct raft_status *now)
{
    decree_assert(now->repair.silent != RAFT_NONE && now->repair.silent != s->id);
    if (now->leader != RAFT_NONE) {
        log_warn("under repair: waiting for the answer of member=%016" PRIx64
                 ": start that member. If it is lost for good, remove it (decree member remove %s)",
            now->repair.silent, name_of(s, now->repair.silent));
        return;
    }
    log_warn("under repair: waiting for the answer of member=%016" PRIx64
             " \"%s\", and for a leader: start that member. If it is lost for good and the others "
             "elect no leader, start an intact member once with --force-new-cluster. Then remove "
             "%s and add this member again (decree member add %s --peer-urls URL)",
        now->repair.silent, name_of(s, now->repair.silent), s->o.data_dir, s->o.name);
}

static void say_why(const struct store *s, const struct raft_status *now)
{
    decree_assert(now->repairing); /* else raft says nothing about a repair */
    if (2 * now->repair.damaged >= now->repair.voters && now->repair.silent == RAFT_NONE) {
        say_too_many(s, now);
    } else if (now->repair.silent != RAFT_NONE) {
        say_who_is_silent(s, now);
    } else if (now->leader == RAFT_NONE) {
        log_warn("under repair: waiting for a leader");
    } else if (now->repair.goal == 0) {
        log_info("under repair: waiting until a majority of the others confirms the leader "
                 "leader=%016" PRIx64,
            now->leader);
    } else {
        log_info("under repair: fetching entries leader=%016" PRIx64 " index=%" PRIu64
                 " of=%" PRIu64,
            now->leader, now->stable, now->repair.goal);
    }
}

/* The leader logs when the repair of another member begins and ends. */
static void watch_others(struct store *s)
{
    struct disk_repair *x = s->disk_repair;
    struct raft_progress others[RAFT_MEMBERS_MAX];
    size_t n = raft_progress(s->raft, others), n_now = 0;
    uint64_t now[RAFT_MEMBERS_MAX];

    decree_assert(n <= ARRAY_SIZE(now) && x->n_others <= ARRAY_SIZE(x->others));
    for (size_t i = 0; i < n; i++) {
        bool known = false;

        for (size_t j = 0; j < x->n_others; j++) {
            known = known || x->others[j] == others[i].id;
        }
        if (others[i].repairing) {
            now[n_now++] = others[i].id;
        }
        if (others[i].repairing && !known) {
            log_error("a member lost data that it had acknowledged. The others repair it, and its "
                      "vote does not count until then member=%016" PRIx64,
                others[i].id);
        } else if (!others[i].repairing && known) {
            log_info("a member is repaired and counts again member=%016" PRIx64, others[i].id);
        }
    }
    memcpy(x->others, now, n_now * sizeof(now[0]));
    x->n_others = n_now;
}

static void tick(struct store *s)
{
    uint64_t now = replica_now(s);
    struct raft_status raft = replica_raft_now(s);

    decree_assert(s->disk_repair->said_ms <= now);
    watch_others(s);
    if (s->status.repairing && now - s->disk_repair->said_ms >= SAY_MS) {
        s->disk_repair->said_ms = now;
        say_why(s, &raft);
    }
}

const struct replica_part disk_repair_part = {
    REPLICA_STATE(disk_repair), .init = init, .tick = tick, .status = status};
