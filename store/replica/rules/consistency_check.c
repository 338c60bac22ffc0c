/* The leader compares the hash of all members' data. Applying an entry must give the same result on
 * every member (R19). The check finds differences, and values that changed in memory.
 *
 *     leader: once a minute --ask(index)--> all         hash its own data at this index
 *     member: applies up to index -> hashes in slices --answer(index, hash)--> leader
 *     leader: all answers, or half a minute -> judges
 *
 * The index is the leader's commit index when it asks. Members learn of commits later, and over the
 * same link. So no member has applied more, and each can hash exactly this state. A member may miss
 * a comparison, because it installed a snapshot with a higher index or the frame was lost.
 *
 * The majority of the members is right. If no majority agrees, the alarm names member 0.
 *
 * Relays are compared, and have no say in the majority. They lack the CA's key, so all members
 * leave it out at an index with relays. Without relays the hash is the hash of version 0.1.0. */
#include "consistency_check.h"

#include "alarm_rules.h"
#include "auth.h"
#include "compaction.h"
#include "frame_codec.h"
#include "relays.h"

enum {
    PERIOD_SHARE = 50, /* pause between comparisons, in multiples of their duration */
    WAIT_MS = 30000,   /* time limit for the members' answers */
};

struct check_answer {
    uint64_t member, hash;
    bool is_relay;
};

struct consistency_check {
    /* on every member */
    uint64_t wanted;      /* index at which to hash the data; 0: none */
    uint64_t index;       /* index of the present hash; 0: none */
    uint64_t asker, term; /* the leader that asked, and its term */
    struct mvcc_hasher *hasher;
    uint64_t users;  /* their hash, at the same index */
    bool is_keyless; /* without the key of the CA */
    /* on the leader */
    uint64_t begun_ms, due_ms;
    uint64_t round; /* index of the present comparison; 0: none */
    struct check_answer answers[RAFT_MEMBERS_MAX];
    size_t n_answers;
    uint64_t rounds, differences; /* finished comparisons, and different results */
};

/* ---- every member: the hash at an index ---- */

static void close_hasher(struct store *s)
{
    struct consistency_check *k = s->consistency_check;

    decree_assert(k->hasher != NULL || k->index == 0);
    if (k->hasher != NULL) {
        k->hasher = mvcc_hasher_close(k->hasher);
        compaction_go_on(s);
    }
    k->index = 0;
}

static void abort_check(struct store *s, int status)
{
    decree_assert(status < 0);
    close_hasher(s);
    s->consistency_check->wanted = 0;
    s->consistency_check->round = 0;
}

/* The wanted index has just been applied: begins to hash. */
static void begin(struct store *s)
{
    struct consistency_check *k = s->consistency_check;
    int err;

    decree_assert(s->applied == k->wanted);
    close_hasher(s);
    err = mvcc_hasher_open(s->mvcc, MVCC_HASH_ALL, 0, &k->hasher);
    decree_assert(err == 0); /* the present revision can always be hashed */
    k->index = k->wanted;
    k->wanted = 0;
    k->is_keyless = relays_count(s) > 0;
    k->users = k->is_keyless ? auth_hash_keyless(s->auth) : auth_hash(s->auth);
    replica_mark(s);
}

void consistency_check_applied(struct store *s)
{
    decree_assert(s->applied <= s->commit);
    if (s->applied == s->consistency_check->wanted) {
        begin(s);
    }
}

static void want(struct store *s, uint64_t asker, uint64_t term, uint64_t index)
{
    struct consistency_check *k = s->consistency_check;

    decree_assert(k->hasher == NULL && index >= s->applied);
    k->asker = asker;
    k->term = term;
    k->wanted = index;
    consistency_check_applied(s);
}

/* Ignores a question while the last one is being answered. The leader will ask again, and cannot
 * ask for more work than this. */
void consistency_check_on_ask(struct store *s, uint64_t from, struct bytes body)
{
    struct raft_entry_id ask;
    uint64_t hash;

    decree_assert(frame_kind(body) == FRAME_HASH_ASK);
    if (place_decode(body, FRAME_HASH_ASK, &ask, &hash) < 0 || from != s->status.leader ||
        ask.term != s->status.term) {
        return;
    }
    if (ask.index >= s->applied && s->consistency_check->hasher == NULL) {
        want(s, from, ask.term, ask.index);
    }
}

/* ---- the leader: judgement ---- */

static size_t votes_for(const struct consistency_check *k, uint64_t hash)
{
    size_t n = 0;

    decree_assert(k->n_answers <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < k->n_answers; i++) {
        n += k->answers[i].hash == hash && !k->answers[i].is_relay;
    }
    return n;
}

/* A relay that is younger than the index has hashed the filler in the place of the key. */
static bool differs(const struct consistency_check *k, const struct check_answer *a, uint64_t hash)
{
    return a->hash != hash && (!a->is_relay || (k->is_keyless && k->wanted == 0));
}

static const struct check_answer *most_common(const struct consistency_check *k)
{
    const struct check_answer *best = &k->answers[0];

    decree_assert(k->n_answers > 0);
    for (size_t i = 1; i < k->n_answers; i++) {
        if (votes_for(k, k->answers[i].hash) > votes_for(k, best->hash)) {
            best = &k->answers[i];
        }
    }
    return best;
}

/* Raises the alarm for members with another hash than `best`. */
static void accuse(struct store *s, const struct check_answer *best, size_t members)
{
    struct consistency_check *k = s->consistency_check;
    size_t agreeing = votes_for(k, best->hash);
    bool majority = agreeing * 2 > members;

    decree_assert(k->n_answers >= 2);
    k->differences++;
    for (size_t i = 0; i < k->n_answers; i++) {
        const struct check_answer *a = &k->answers[i];

        if (!majority) {
            log_error("members have different data, and no majority agrees: see \"Members differ\" "
                      "in docs/operations/cluster.md member=%016" PRIx64 " index=%" PRIu64
                      " hash=%016" PRIx64,
                a->member, k->round, a->hash);
        } else if (a->is_relay && differs(k, a, best->hash)) {
            log_error("a relay has other data than the voters, and stops serving: remove it "
                      "(decree member remove), and let it join with an empty data directory "
                      "member=%016" PRIx64 " index=%" PRIu64,
                a->member, k->round);
            alarm_rules_raise_corrupt(s, a->member);
        } else if (differs(k, a, best->hash)) {
            log_error(
                "a member has other data than the majority: replace it (decree member replace NAME "
                "--peer-urls URL), then run decree alarm disarm member=%016" PRIx64
                " index=%" PRIu64 " hash=%016" PRIx64 " majority=%016" PRIx64 " agreeing=%zu",
                a->member, k->round, a->hash, best->hash, agreeing);
            alarm_rules_raise_corrupt(s, a->member);
        }
    }
    if (!majority) {
        alarm_rules_raise_corrupt(s, 0);
    }
}

static void judge(struct store *s)
{
    struct consistency_check *k = s->consistency_check;

    decree_assert(k->round != 0);
    if (k->n_answers < 2) {
        log_debug("nobody answered in time, nothing was compared index=%" PRIu64, k->round);
    } else {
        const struct check_answer *best = most_common(k);
        size_t members = raft_conf(s->raft)->n - MIN(relays_count(s), raft_conf(s->raft)->n);
        bool has_majority = votes_for(k, best->hash) * 2 > members, any_differs = false;

        for (const struct check_answer *a = k->answers; a < k->answers + k->n_answers; a++) {
            any_differs |= differs(k, a, best->hash) && (has_majority || !a->is_relay);
        }
        MARK("members_compared");
        k->rounds++;
        if (any_differs) {
            accuse(s, best, members);
        } else {
            log_debug("members have the same state index=%" PRIu64 " members=%zu hash=%016" PRIx64,
                k->round, k->n_answers, best->hash);
        }
    }
    k->round = 0;
}

static void take_answer(struct store *s, uint64_t member, uint64_t index, uint64_t hash)
{
    struct consistency_check *k = s->consistency_check;

    decree_assert(k->n_answers <= ARRAY_SIZE(k->answers));
    if (k->round == 0 || index != k->round || members_find(&s->members, member) == NULL) {
        return;
    }
    for (size_t i = 0; i < k->n_answers; i++) {
        if (k->answers[i].member == member) {
            return;
        }
    }
    if (k->n_answers < ARRAY_SIZE(k->answers)) {
        k->answers[k->n_answers++] = (struct check_answer){member, hash, relays_include(s, member)};
    }
    if (k->n_answers >= raft_conf(s->raft)->n) {
        judge(s);
    }
}

void consistency_check_on_answer(struct store *s, uint64_t from, struct bytes body)
{
    struct raft_entry_id asked;
    uint64_t hash;

    decree_assert(frame_kind(body) == FRAME_HASH_ANSWER);
    if (place_decode(body, FRAME_HASH_ANSWER, &asked, &hash) == 0 && replica_leads(s) &&
        asked.term == s->status.term) {
        take_answer(s, from, asked.index, hash);
    }
}

/* ---- slices and ticks ---- */

static bool turn(struct store *s)
{
    struct consistency_check *k = s->consistency_check;
    struct raft_entry_id asked = {.term = k->term, .index = k->index};
    uint64_t hash;

    if (k->hasher == NULL) {
        return false;
    }
    decree_assert(k->wanted == 0 && k->asker != RAFT_NONE); /* no question comes meanwhile */
    if (mvcc_hasher_step(k->hasher, HASH_SLICE_BYTES)) {
        replica_mark(s);
        return false;
    }
    hash = mvcc_hasher_value(k->hasher) ^ k->users;
    close_hasher(s);
    if (k->asker == s->id) {
        k->due_ms = MAX(k->due_ms, replica_now(s) + PERIOD_SHARE * (replica_now(s) - k->begun_ms));
        take_answer(s, s->id, asked.index, hash);
    } else {
        replica_send_frame(s, k->asker, place_encode(FRAME_HASH_ANSWER, asked, hash));
    }
    return false;
}

static void begin_round(struct store *s)
{
    struct consistency_check *k = s->consistency_check;
    const struct raft_conf *conf = raft_conf(s->raft);

    decree_assert(replica_leads(s) && k->round == 0);
    k->begun_ms = replica_now(s);
    k->due_ms = k->begun_ms + CONSISTENCY_CHECK_MS;
    k->round = s->commit;
    k->n_answers = 0;
    for (size_t i = 0; i < conf->n; i++) {
        if (conf->members[i].id != s->id) {
            replica_send_frame(s, conf->members[i].id,
                place_encode(FRAME_HASH_ASK, (struct raft_entry_id){s->status.term, k->round}, 0));
        }
    }
    want(s, s->id, s->status.term, k->round);
}

static void tick(struct store *s)
{
    struct consistency_check *k = s->consistency_check;
    uint64_t now = replica_now(s);

    decree_assert(k->round == 0 || k->begun_ms <= now);
    if (!replica_leads(s)) {
        k->round = 0;
        k->due_ms = now + CONSISTENCY_CHECK_MS;
        return;
    }
    if (k->round != 0 && (now - k->begun_ms > WAIT_MS || BUGGIFY("compare_without_some"))) {
        judge(s);
    }
    if (k->round == 0 && (now >= k->due_ms || BUGGIFY("compare_early")) && k->hasher == NULL &&
        raft_conf(s->raft)->n > 1) {
        begin_round(s);
    }
}

static void metrics(const struct store *s, struct store_metrics *ret)
{
    ret->hash_checks = s->consistency_check->rounds;
    ret->hash_differences = s->consistency_check->differences;
    decree_assert(ret->hash_differences <= ret->hash_checks);
}

const struct replica_part consistency_check_part = {REPLICA_STATE(consistency_check), .tick = tick,
    .turn = turn, .abort = abort_check, .metrics = metrics};
