/* Changes of the members.
 *
 *     waiting --leader: last change applied--> asking --checked, proposed--> flying --> answered
 *        `----follower--> forwarded to the leader (forwarded_calls.c)
 *
 * The leader composes the new list from the applied one, so it waits until the last change is
 * applied. Raft accepts a change when an entry of the leader's own term has committed (R6). The
 * entry contains the complete list. Names and client URLs that are published meanwhile are kept
 * when it is applied (members_take).
 *
 * An added voter is "joining": clients see a voter, but raft sees a learner. So an addition never
 * changes the majority. The mark is in the list, and any leader promotes such a member by itself.
 *
 * The leader refuses a change that could cost the majority. It refuses to remove a voter unless the
 * rest that answers is a majority. It promotes no member that was never started, is silent, or is
 * behind.
 *
 * A member that has just died must count as silent: its death and the change together could cost
 * the majority. So the leader asks all members when a change begins, and counts only answers to
 * this question. A healthy cluster answers in a round trip. For silent members the change waits
 * half an election timeout. */
#include "membership.h"

#include "calls.h"
#include "forwarded_calls.h"
#include "links.h"
#include "log_writes.h"
#include "str_list.h"

struct membership {
    struct list waiting;        /* until the last change is applied */
    struct list asking;         /* the next change, until enough members have answered */
    unsigned ticks;             /* since they were asked */
    bool asked_for_joiners;     /* they were asked for the next promotion of a joining voter */
    struct list flying;         /* the call of the entry below; empty if cancelled */
    struct raft_entry_id entry; /* the proposed change; {0, 0}: none */
    uint64_t added;             /* the member that the entry adds */
};

static const struct call_state changing;

static void init(struct store *s)
{
    struct membership *x = s->membership;

    decree_assert(s->raft == NULL);
    list_init(&x->waiting);
    list_init(&x->asking);
    list_init(&x->flying);
}

int membership_admit(struct store *s, struct store_call *c)
{
    const struct store_member_request *r = &c->member;

    decree_assert(c->kind >= STORE_MEMBER_ADD && c->kind <= STORE_MEMBER_PROMOTE);
    if (c->kind == STORE_MEMBER_ADD || c->kind == STORE_MEMBER_UPDATE) {
        int err = members_check_urls(r->peer_urls, r->n_peer_urls);

        if (err < 0) {
            return err;
        }
    }
    call_move(s, c, &changing, &s->membership->waiting);
    return 0;
}

/* ---- which members answer ---- */

enum { STILL_ASKING = 1 /* outcome of a check: members may still answer */ };

struct census {
    size_t voters, started, active;
};

static void ask_all(struct store *s)
{
    decree_assert(replica_leads(s) && s->membership->entry.index == 0);
    s->membership->ticks = 0;
    (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_ASK_ALL});
}

/* The outcome of a check that misses answers. */
static int silence(const struct store *s, int err)
{
    decree_assert(err < 0);
    return s->membership->ticks <= s->o.election_ticks / 2 ? STILL_ASKING : err;
}

/* Returns raft's view of another member; all zero if raft does not know the member. */
static struct raft_progress progress_of(const struct store *s, uint64_t id)
{
    struct raft_progress list[RAFT_MEMBERS_MAX];
    size_t n = raft_progress(s->raft, list);

    decree_assert(id != s->id);
    for (size_t i = 0; i < n; i++) {
        if (list[i].id == id) {
            return list[i];
        }
    }
    return (struct raft_progress){0};
}

static bool answers(const struct store *s, uint64_t id)
{
    decree_assert(replica_leads(s) && id != RAFT_NONE);
    return id == s->id || progress_of(s, id).answers;
}

static bool is_started(const struct store_member *m)
{
    decree_assert(m->id != RAFT_NONE);
    return m->name[0] != 0;
}

/* Counts the voters except `without`. */
static struct census take_census(const struct store *s, uint64_t without)
{
    struct census ret = {0};

    for (size_t i = 0; i < s->members.n; i++) {
        const struct store_member *m = &s->members.list[i];

        if (members_has_vote(m) && m->id != without) {
            ret.voters++;
            ret.started += is_started(m);
            ret.active += answers(s, m->id);
        }
    }
    decree_assert(ret.started <= ret.voters && ret.active <= ret.voters);
    return ret;
}

static bool is_majority(size_t n, size_t of)
{
    decree_assert(n <= of);
    return n > of / 2;
}

/* ---- the checks ---- */

/* Has the member moved, and does it state this URL? */
static bool has_moved_to(const struct store *s, uint64_t id, const char *url)
{
    struct replica_place at;
    _cleanup_str_list_ struct str_list stated =
        str_list_split(s->env->moved_to(s->env->data, id, &at) ? at.urls : "");
    bool found = false;

    decree_assert(id != RAFT_NONE);
    for (size_t i = 0; !found && i < stated.n; i++) {
        found = strcmp(stated.items[i], url) == 0;
    }
    return found;
}

/* Members that have swapped their addresses would wait for each other's URL. So a member that has
 * moved gets the URL that it states, if the owner is not reached there. Both are listed at the URL
 * until the owner gets another. */
static bool may_take_url(
    const struct store *s, uint64_t id, const char *url, const struct store_member *owner)
{
    struct replica_place at;

    decree_assert(owner->id != id);
    return id != RAFT_NONE && has_moved_to(s, id, url) && owner->id != s->id &&
        owner->incarnation != 0 &&
        (s->env->moved_to(s->env->data, owner->id, &at) ||
            !s->env->connected_since(s->env->data, owner->id, replica_now(s)));
}

static int check_urls_free(const struct store *s, const struct store_member_request *r, uint64_t id)
{
    decree_assert(r->n_peer_urls > 0 && r->n_peer_urls <= MEMBERS_URLS_MAX);
    for (size_t k = 0; k < s->members.n; k++) {
        const struct store_member *m = &s->members.list[k];

        for (size_t i = 0; m->id != id && i < r->n_peer_urls; i++) {
            if (members_has_url(m, r->peer_urls[i]) && !may_take_url(s, id, r->peer_urls[i], m)) {
                return DECREE_EPEER_URL_EXISTS;
            }
        }
    }
    return 0;
}

static int check_add(const struct store *s, const struct store_member_request *r)
{
    size_t learners = 0;
    int err = check_urls_free(s, r, RAFT_NONE);

    decree_assert(r->n_peer_urls > 0);
    if (err < 0) {
        return err;
    }
    for (size_t i = 0; i < s->members.n; i++) {
        learners += s->members.list[i].learner && !s->members.list[i].relay;
    }
    if (r->learner && !r->relay && learners >= MEMBERS_LEARNERS_MAX) {
        return DECREE_ETOO_MANY_LEARNERS;
    }
    return s->members.n < RAFT_MEMBERS_MAX ? 0 : DECREE_ETOO_MANY_MEMBERS;
}

static int check_remove(const struct store *s, const struct store_member *m)
{
    struct census c = take_census(s, m->id);

    if (!members_has_vote(m)) {
        return 0;
    }
    decree_assert(c.voters < s->members.n); /* m is not among them */
    if (c.voters == 0 || !is_majority(c.started, c.voters)) {
        return DECREE_ENOT_ENOUGH_STARTED;
    }
    return is_majority(c.active, c.voters) ? 0 : silence(s, DECREE_EUNHEALTHY);
}

/* Has the learner been sent the complete log? */
static bool is_in_sync(const struct store *s, uint64_t id)
{
    struct raft_progress p = progress_of(s, id);

    decree_assert(p.id == RAFT_NONE || p.match < p.next);
    return p.state == RAFT_REPLICATE && p.next > replica_raft_now(s).last_index;
}

static int check_ready_to_vote(const struct store *s, const struct store_member *m)
{
    struct census c = take_census(s, RAFT_NONE);

    if (!is_started(m)) {
        return DECREE_ELEARNER_NOT_READY;
    }
    if (!answers(s, m->id)) {
        return silence(s, DECREE_ELEARNER_NOT_READY);
    }
    if (!is_in_sync(s, m->id)) {
        return DECREE_ELEARNER_NOT_READY;
    }
    if (!is_majority(c.started + 1, c.voters + 1)) {
        return DECREE_ENOT_ENOUGH_STARTED;
    }
    decree_assert(c.voters < s->members.n); /* the learner is not among them */
    return is_majority(c.active + 1, c.voters + 1) ? 0 : silence(s, DECREE_EUNHEALTHY);
}

/* Returns 0, an error, or STILL_ASKING. */
static int check(const struct store *s, const struct store_call *c)
{
    const struct store_member *m = members_find(&s->members, c->member.id);

    if (c->kind == STORE_MEMBER_ADD) {
        return check_add(s, &c->member);
    }
    if (m == NULL) {
        return DECREE_EMEMBER_NOT_FOUND;
    }
    if (c->kind == STORE_MEMBER_PROMOTE) {
        return m->learner && !m->relay ? check_ready_to_vote(s, m) : DECREE_ENOT_LEARNER;
    }
    decree_assert(c->kind == STORE_MEMBER_REMOVE || c->kind == STORE_MEMBER_UPDATE);
    return c->kind == STORE_MEMBER_REMOVE ? check_remove(s, m)
                                          : check_urls_free(s, &c->member, m->id);
}

/* ---- on the leader ---- */

/* Makes the change in m. Returns the id of an added member. */
static uint64_t change_table(struct store *s, const struct store_call *c, struct members *m)
{
    const struct store_member_request *r = &c->member;
    uint64_t id = RAFT_NONE;

    switch (c->kind) {
    case STORE_MEMBER_ADD:
        id = members_fresh_id(m, r->peer_urls, r->n_peer_urls, replica_random(s));
        members_add(m, id, r->peer_urls, r->n_peer_urls, r->learner || r->relay);
        members_find(m, id)->joining = !r->learner && !r->relay;
        members_find(m, id)->relay = r->relay;
        break;
    case STORE_MEMBER_REMOVE:
        members_remove(m, r->id);
        break;
    case STORE_MEMBER_UPDATE:
        members_set_urls(m, r->id, r->peer_urls, r->n_peer_urls);
        break;
    default:
        decree_assert(c->kind == STORE_MEMBER_PROMOTE);
        members_find(m, r->id)->learner = false;
        members_find(m, r->id)->joining = false;
        break;
    }
    return id;
}

static void log_change(const struct store_call *c, uint64_t added)
{
    static const char *const text[] = {[STORE_MEMBER_ADD] = "adding a member",
        [STORE_MEMBER_REMOVE] = "removing a member",
        [STORE_MEMBER_UPDATE] = "changing a member's URLs",
        [STORE_MEMBER_PROMOTE] = "promoting a learner"};

    decree_assert(c->kind >= STORE_MEMBER_ADD && c->kind <= STORE_MEMBER_PROMOTE);
    log_info("%s%s member=%016" PRIx64 "%s%s%s", text[c->kind],
        c->member.relay                                        ? " as a relay"
            : c->kind == STORE_MEMBER_ADD && c->member.learner ? " as a learner"
                                                               : "",
        added != RAFT_NONE ? added : c->member.id, c->member.n_peer_urls > 0 ? " urls=" : "",
        c->member.n_peer_urls > 0 ? c->member.peer_urls[0] : "",
        c->member.n_peer_urls > 1 ? ",…" : "");
}

static bool may_begin(const struct store *s)
{
    struct raft_status now = replica_raft_now(s);

    decree_assert(s->applied_term <= now.term);
    return now.role == RAFT_LEADER && !now.handing_over && s->membership->entry.index == 0 &&
        raft_conf_index(s->raft) <= s->applied && s->applied_term == now.term;
}

/* Returns 0, an error, or a positive result of raft: then the change is tried again. */
static int propose(struct store *s, const struct store_call *c)
{
    struct raft_entry proposal = {.type = RAFT_ENTRY_CONF};
    struct raft_event event = {.type = RAFT_EV_PROPOSE, .propose = {.list = &proposal, .n = 1}};
    struct members next;
    uint64_t added;
    int rc;

    decree_assert(s->membership->entry.index == 0);
    members_copy(&s->members, &next);
    added = change_table(s, c, &next);
    proposal.payload = links_conf_payload(&next);
    members_deinit(&next);
    if (!log_writes_have_room(s, 1, proposal.payload->len)) {
        rc = DECREE_ENO_SPACE;
    } else {
        rc = replica_step(s, &event);
    }
    buf_unref(proposal.payload);
    if (rc == RAFT_OK) {
        struct raft_status now = replica_raft_now(s);

        s->membership->entry = (struct raft_entry_id){.term = now.term, .index = now.last_index};
        s->membership->added = added;
        log_change(c, added);
    }
    return rc == RAFT_BUSY ? DECREE_ETOO_MANY_REQUESTS : rc;
}

/* Refuses a change for which too few members have answered, and names the silent voters. */
static void refuse_for_silence(struct store *s, struct store_call *c)
{
    _cleanup_strbuf_ struct strbuf silent = {0};
    struct store_reply reply = {0};

    for (size_t i = 0; i < s->members.n; i++) {
        const struct store_member *m = &s->members.list[i];

        if (members_has_vote(m) && !answers(s, m->id)) {
            strbuf_printf(&silent, "%s%s (%016" PRIx64 "%s)", silent.len != 0 ? ", " : "",
                is_started(m) ? m->name : "a member never started", m->id,
                progress_of(s, m->id).repairing ? ", under repair" : "");
        }
    }
    decree_assert(silent.len != 0);
    log_warn("refused a change of the members: it could cost the cluster its majority. Start the "
             "silent voters, or replace them (decree member replace) silent=\"%s\"",
        strbuf_cstr(&silent));
    reply.silent = strbuf_bytes(&silent);
    call_answer(s, c, DECREE_EUNHEALTHY, &reply);
}

/* Puts the change that asks for answers back to the front of the waiting changes. Its answers are
 * too old when it can go on. */
static void ask_later(struct membership *x)
{
    decree_assert(x->asking.next == x->asking.prev); /* at most one change */
    x->asked_for_joiners = false;
    list_splice_head(&x->waiting, &x->asking);
}

/* Returns the change for which the members have been asked, or NULL. */
static struct store_call *next_change(struct store *s)
{
    struct membership *x = s->membership;

    decree_assert(list_empty(&x->flying)); /* one change at a time (R6) */
    if (list_empty(&x->asking) && !list_empty(&x->waiting)) {
        call_move(s, call_first(&x->waiting), &changing, &x->asking);
        ask_all(s);
    }
    return call_first(&x->asking);
}

/* Promotes a joining voter that is ready. No call waits for this, so a silent one holds up neither
 * other joining voters nor the changes of clients. Such a change shares its answers. */
static void promote_joiner(struct store *s)
{
    struct membership *x = s->membership;

    decree_assert(replica_leads(s) && x->entry.index == 0);
    for (size_t i = 0; i < s->members.n; i++) {
        const struct store_member *m = &s->members.list[i];

        if (!m->joining || !is_started(m) || !is_in_sync(s, m->id)) {
            continue;
        }
        if (!x->asked_for_joiners && list_empty(&x->asking)) {
            x->asked_for_joiners = true;
            ask_all(s);
        }
        if (check_ready_to_vote(s, m) == 0) {
            MARK("joiner_promoted");
            /* After a failure the next turn tries again. */
            (void)propose(
                s, &(struct store_call){.kind = STORE_MEMBER_PROMOTE, .member = {.id = m->id}});
            return;
        }
    }
}

static bool has_work(const struct store *s)
{
    bool found = !list_empty(&s->membership->waiting) || !list_empty(&s->membership->asking);

    decree_assert(replica_leads(s));
    for (size_t i = 0; i < s->members.n; i++) {
        found = found || s->members.list[i].joining;
    }
    return found || s->membership->asked_for_joiners;
}

static void begin_next(struct store *s)
{
    struct membership *x = s->membership;
    struct store_call *c;

    decree_assert(replica_leads(s));
    if (may_begin(s)) {
        promote_joiner(s);
    }
    while (may_begin(s) && (c = next_change(s)) != NULL) {
        int rc = check(s, c);

        rc = rc != 0 ? rc : propose(s, c);
        if (rc == DECREE_EUNHEALTHY) {
            refuse_for_silence(s, c);
        } else if (rc < 0) {
            call_refuse(s, c, rc);
        } else if (rc == RAFT_OK) {
            call_move(s, c, &changing, &x->flying);
        } else {
            return;
        }
    }
    if (!may_begin(s)) {
        ask_later(x);
    }
}

void membership_applied(struct store *s, struct raft_entry_id id)
{
    struct membership *x = s->membership;
    struct store_reply reply = {.members = {.list = s->members.list, .n = s->members.n}};

    if (x->entry.index != id.index || x->entry.term != id.term) {
        return; /* another leader's change */
    }
    decree_assert(s->applied == id.index); /* the answer shows the new list */
    x->entry = (struct raft_entry_id){0};
    if (!list_empty(&x->flying)) {
        reply.members.added = members_find(&s->members, x->added);
        call_answer(s, call_first(&x->flying), 0, &reply);
    }
}

/* The change is lost, or a received snapshot may contain it: the outcome is unknown. */
static void give_up(struct store *s, int status)
{
    struct membership *x = s->membership;

    decree_assert(status < 0);
    x->entry = (struct raft_entry_id){0};
    while (!list_empty(&x->flying)) {
        call_refuse(s, call_first(&x->flying), status);
    }
}

void membership_new_term(struct store *s, uint64_t term)
{
    decree_assert(term != 0);
    if (s->membership->entry.term != 0 && s->membership->entry.term < term) {
        give_up(s, DECREE_ELEADER_CHANGED);
    }
}

static void tick(struct store *s)
{
    struct membership *x = s->membership;

    decree_assert(s->state == REPLICA_RUNNING);
    if (++x->ticks > s->o.election_ticks / 2) {
        x->asked_for_joiners = false; /* the answers are too old */
    }
}

void membership_step(struct store *s)
{
    struct store_call *c;

    decree_assert(s->membership->entry.index != 0 || list_empty(&s->membership->flying));
    if (replica_leads(s)) {
        if (has_work(s)) {
            begin_next(s);
        }
        return;
    }
    ask_later(s->membership);
    while ((c = call_first(&s->membership->waiting)) != NULL) {
        forwarded_calls_add(s, c);
    }
}

/* ---- the part ---- */

bool membership_is_idle(const struct store *s)
{
    decree_assert(s->membership->entry.index != 0 || list_empty(&s->membership->flying));
    return list_empty(&s->membership->waiting) && list_empty(&s->membership->asking) &&
        s->membership->entry.index == 0;
}

const struct replica_part membership_part = {
    REPLICA_STATE(membership), .init = init, .tick = tick, .abort = give_up};
