/* Joins an existing cluster.
 *
 *     empty directory --asks the cluster--> the answer lists it, never started -> gets the id
 *                                           any other answer -> refused, with the reason
 *
 * Members answer from their applied data, so the addition is committed and the id is final. A new
 * member has no vote (membership.c), so the cluster commits the addition without it. A refusal is
 * final only after a linearizable read: without a leader, the answer may be old. */
#include "join.h"

#include <errno.h>

/* ---- the answer to a new member ---- */

/* An incarnation proves that a process is a member, and everybody may ask for the table. The new
 * member learns the incarnations from the log. Until then, it only has to know who was started. */
static void hide_incarnations(struct members *table, uint64_t of_started)
{
    decree_assert(of_started <= 1);
    for (size_t i = 0; i < table->n; i++) {
        table->list[i].incarnation = table->list[i].incarnation != 0 ? of_started : 0;
    }
}

bool replica_join_answer(const struct store *s, bool agreed, struct strbuf *out)
{
    struct members_answer a = {.standing = agreed ? MEMBERS_AGREED : MEMBERS_APPLIED,
        .cluster_id = s->cluster_id,
        .term = s->applied_term,
        .index = s->applied};

    decree_assert(!agreed || !s->members_assumed);
    if (s->members_assumed || members_find(&s->members, s->id) == NULL) {
        return false;
    }
    members_copy(&s->members, &a.members);
    hide_incarnations(&a.members, 1);
    members_answer_encode(&a, out);
    members_deinit(&a.members);
    return true;
}

/* ---- the question of a new member ---- */

static int ask_cluster(
    const struct replica_options *o, struct members_answer *ret, struct err *reterr)
{
    decree_assert(o->join != NULL);
    return o->join(o->join_data, o->founders, members_find_name(o->founders, o->name), ret, reterr);
}

/* Keeps the list of members from an answer, to connect with them. */
static void take_answer(struct store *s, struct members_answer *a)
{
    decree_assert(s->joined.n == 0 && a->members.n != 0);
    hide_incarnations(&a->members, 0);
    s->joined = a->members;
    a->members = (struct members){0};
}

static int refuse_place(const struct replica_options *o, const struct store_member *place,
    const char *url, struct err *reterr)
{
    _cleanup_free_ char *how = NULL;

    decree_assert(place == NULL || place->incarnation != 0 || place->name[0] != 0);
    if (place == NULL) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the cluster has no member at %s: add it first (decree member add %s --peer-urls %s), "
            "then start it",
            url, o->name, url);
    }
    /* Only a voter can be replaced: decree member replace would continue the addition of the
     * learner. */
    how = place->learner
        ? xasprintf("remove it and add it again (decree member remove %016" PRIx64
                    ", decree member add %s --%s --peer-urls %s)",
              place->id, o->name, place->relay ? "relay" : "learner", url)
        : xasprintf("replace it (decree member replace %s --peer-urls %s)", place->name, url);
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "%s is empty, but member %016" PRIx64
        " \"%s\" at %s has been started before. A member that lost its data must not come back "
        "under its old id: put its data directory back, or %s",
        o->data_dir, place->id, place->name, url, how);
}

/* Without a leader, the answers may be old. */
static int refuse_for_now(const struct replica_options *o, const struct store_member *place,
    const char *url, struct err *reterr)
{
    decree_assert(place == NULL || place->incarnation != 0 || place->name[0] != 0);
    return err_set(reterr, -EHOSTUNREACH,
        "the cluster has no leader, and the members that answer know %s member at %s. Nothing was "
        "written. Wait until decree status shows a leader, add this member if that was not done "
        "(decree member add %s --peer-urls %s), and start it again",
        place == NULL ? "no" : "a started", url, o->name, url);
}

/* Finds this member's id by its URLs. It must have been added, and never been started. */
static int find_own_place(const struct replica_options *o, const struct members_answer *a,
    uint64_t *ret_id, struct err *reterr)
{
    const struct store_member *self = members_find_name(o->founders, o->name);
    const struct store_member *place = members_find_url(&a->members, self->peer_urls[0]);

    decree_assert(self != NULL);
    if (place == NULL || place->incarnation != 0 || place->name[0] != 0) {
        return a->standing == MEMBERS_AGREED ? refuse_place(o, place, self->peer_urls[0], reterr)
                                             : refuse_for_now(o, place, self->peer_urls[0], reterr);
    }
    if (!members_same_urls(place, self->peer_urls, self->n_peer_urls)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the cluster lists member %016" PRIx64
            " at %s with %zu peer URLs, but this process was started with a different list of %zu: "
            "start it with the URLs that decree member list shows",
            place->id, self->peer_urls[0], place->n_peer_urls, self->n_peer_urls);
    }
    *ret_id = place->id;
    return 0;
}

int join_find_identity(
    struct store *s, const struct replica_options *o, struct wal_identity *ret, struct err *reterr)
{
    struct members_answer a = {0};
    int err = ask_cluster(o, &a, reterr);

    decree_assert(o->existing && s->joined.n == 0);
    if (err == 0) {
        err = find_own_place(o, &a, &ret->member_id, reterr);
    }
    if (err == 0) {
        ret->cluster_id = a.cluster_id;
        log_info("joining cluster=%016" PRIx64 " member=%016" PRIx64
                 " name=%s members=%zu learner=%d dir=%s",
            ret->cluster_id, ret->member_id, o->name, a.members.n,
            members_find(&a.members, ret->member_id)->learner, o->data_dir);
        take_answer(s, &a);
    }
    members_deinit(&a.members);
    return err;
}

static int check_still_there(const struct store *s, const struct replica_options *o,
    const struct members_answer *a, struct err *reterr)
{
    decree_assert(s->joined.n == 0 && s->raft == NULL);
    if (a->cluster_id == s->cluster_id && members_find(&a->members, s->id) != NULL) {
        return 0;
    }
    if (a->cluster_id == s->cluster_id && a->standing != MEMBERS_AGREED) {
        return err_set(reterr, -EHOSTUNREACH,
            "the cluster has no leader, and the members that answer do not list this one, member "
            "%016" PRIx64 ": start it again when decree status shows a leader",
            s->id);
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "%s belongs to member %016" PRIx64 " of cluster %016" PRIx64
        ", which %s: remove the directory and add the member again (decree member add %s "
        "--peer-urls URL)",
        o->data_dir, s->id, s->cluster_id,
        a->cluster_id != s->cluster_id ? "is not the cluster that answers" : "has removed it",
        o->name);
}

/* An earlier run wrote the id, but ended before the first entry came. Asks for the addresses of the
 * others again. */
static int join_again(struct store *s, const struct replica_options *o, struct err *reterr)
{
    struct members_answer a = {0};
    int err = ask_cluster(o, &a, reterr);

    decree_assert(s->joined.n == 0);
    if (err == 0) {
        err = check_still_there(s, o, &a, reterr);
    }
    if (err == 0) {
        take_answer(s, &a);
    }
    members_deinit(&a.members);
    return err;
}

int join_begin(struct store *s, const struct replica_options *o, struct err *reterr)
{
    int err = s->joined.n != 0 ? 0 : join_again(s, o, reterr);

    if (err == 0) {
        decree_assert(s->joined.n != 0);
        members_copy(&s->joined, &s->members);
        s->members.n = 0;
    }
    return err;
}

/* ---- whom this member believes ---- */

struct raft_entry_id replica_position(const struct store *s)
{
    uint64_t last = replica_raft_now(s).last_index;

    decree_assert(last >= s->applied);
    return (struct raft_entry_id){.term = raft_term_of(s->raft, last), .index = last};
}

bool replica_is_behind(const struct store *s, struct raft_entry_id position)
{
    decree_assert(s->applied == 0 || s->applied_term != 0);
    return position.index != 0 &&
        (position.term != s->applied_term ? position.term > s->applied_term
                                          : position.index >= s->applied);
}

bool replica_is_known_by(const struct store *s, uint64_t incarnation)
{
    const struct store_member *self = members_find(&s->members, s->id);

    decree_assert(s->incarnation != 0);
    if (incarnation != 0) {
        return incarnation == s->incarnation;
    }
    /* A new member that has not read of itself yet, or a founder that stopped before it published.
     * A lone member has nobody to learn from. */
    return self == NULL || (self->incarnation == 0 && s->members.n > 1);
}
