/* A member has come back with another address. Its own options name the new URLs, the list of
 * members still has the old ones, and only members that it has dialled know where it is.
 *
 *     member n dials this member, and states its URLs
 *     -> this member reaches n there, and not at the listed URLs       (store/peer)
 *     -> proposes n's URLs for the list                                (here)
 *     -> every member reads them in the log, and dials n there
 *
 * Member n could not do this itself: if the leader has moved as well, neither of the two knows the
 * other's address, and n hears of no leader. A URL is proposed only after it has worked where the
 * listed URLs have not, so old options undo no `member update`. */
#include "address.h"
#include "links.h"

enum {
    /* In elections: until the next attempt after a refusal. Another member may still be listed at
     * the URL, and may have moved itself. */
    REFUSED_PATIENCE = 3
};

struct moved_members {
    struct store_call call;
    struct arena arena; /* the URLs of the call */
    bool asked;         /* the call is under way */
    unsigned ticks;     /* until the next call */
    uint64_t last;      /* the member of the last call */
};

static bool any_is_at(const char *const *urls, size_t n, const struct replica_place *at)
{
    decree_assert(n <= MEMBERS_URLS_MAX);
    for (size_t i = 0; i < n; i++) {
        _cleanup_address_ struct address a = {0};

        if (address_parse(urls[i], ADDRESS_PEER_URL, &a, NULL) == 0 && a.port == at->port &&
            strcmp(a.host, at->host) == 0) {
            return true;
        }
    }
    return false;
}

/* Splits a comma-separated list. Returns an empty list if there are too many URLs. */
static const char *const *split(const char *urls, struct arena *arena, size_t *ret_n)
{
    const char **list = arena_calloc(arena, MEMBERS_URLS_MAX, sizeof(*list));
    size_t n = 0;

    decree_assert(list != NULL); /* the arena has no limit */
    while (*urls != 0 && n < MEMBERS_URLS_MAX) {
        size_t len = strcspn(urls, ",");

        list[n++] = (const char *)arena_copy(arena, bytes_make(urls, len)).data;
        urls += len + (urls[len] != 0);
    }
    *ret_n = *urls == 0 ? n : 0;
    return list;
}

/* Fills in the call if the member is where it says it is. */
static bool has_moved(struct store *s, const struct store_member *m)
{
    struct moved_members *x = s->moved_members;
    struct store_member_request *r = &x->call.member;
    struct replica_place at;

    decree_assert(!x->asked);
    if (m->id == s->id || !s->env->moved_to(s->env->data, m->id, &at)) {
        return false;
    }
    arena_reset(&x->arena);
    *r = (struct store_member_request){.id = m->id};
    r->peer_urls = split(at.urls, &x->arena, &r->n_peer_urls);
    return any_is_at(r->peer_urls, r->n_peer_urls, &at);
}

/* Begins after the member of the last call, so that a refused call holds up no other member. */
static bool find_moved(struct store *s)
{
    size_t first = 0;

    decree_assert(!s->moved_members->asked && s->status.leader != RAFT_NONE);
    while (first < s->links.n && s->links.list[first].id <= s->moved_members->last) {
        first++;
    }
    for (size_t i = 0; i < s->links.n; i++) {
        if (has_moved(s, &s->links.list[(first + i) % s->links.n])) {
            return true;
        }
    }
    return false;
}

static void on_answer(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct store *s = call->data;
    struct moved_members *x = s->moved_members;

    decree_assert(x->asked && call->member.id == x->last);
    x->asked = false;
    x->ticks = s->o.election_ticks;
    if (status == DECREE_EPEER_URL_EXISTS) {
        x->ticks *= REFUSED_PATIENCE;
        log_warn("a member has a new address, which the list of members gives to another member. "
                 "If this lasts, correct the other with decree member update member=%016" PRIx64
                 " url=%s",
            call->member.id, call->member.peer_urls[0]);
    }
}

/* The leader acts at once. A follower waits for an election timeout: usually the leader reaches the
 * member, too. */
static void tick(struct store *s)
{
    struct moved_members *x = s->moved_members;

    decree_assert(s->state == REPLICA_RUNNING);
    if (x->asked) {
        return;
    }
    if (s->status.leader == RAFT_NONE || s->status.repairing || links_is_learner(s) ||
        !find_moved(s)) {
        x->ticks = replica_leads(s) ? 0 : s->o.election_ticks;
    } else if (x->ticks > 0) {
        x->ticks--;
    } else {
        log_info("a member has a new address: updates the list of members member=%016" PRIx64
                 " url=%s",
            x->call.member.id, x->call.member.peer_urls[0]);
        x->asked = true;
        x->last = x->call.member.id;
        x->call.kind = STORE_MEMBER_UPDATE;
        x->call.by.is_member = true;
        x->call.cb = on_answer;
        x->call.data = s;
        store_submit(s, &x->call);
    }
}

static void deinit(struct store *s)
{
    decree_assert(!s->moved_members->asked);
    arena_deinit(&s->moved_members->arena);
}

const struct replica_part moved_members_part = {
    REPLICA_STATE(moved_members), .tick = tick, .deinit = deinit};
