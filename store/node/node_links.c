/* The node's links to the other members. It passes the replica's messages and streams to
 * store/peer, passes frames and lost links back to the replica, and keeps the list of linked
 * members equal to the replica's table of members. */
#include <assert.h>
#include <inttypes.h>

#include "address.h"
#include "alloc.h"
#include "auth.h"
#include "clock.h"
#include "frame_codec.h"
#include "log.h"
#include "node_impl.h"
#include "release.h"

static_assert(AUTH_LARGE_BYTES_MAX + (2 << 20) <= PEER_FRAME_BYTES_MAX,
    "a snapshot's header fits into a frame, with the members and the CA");
static_assert(REQUEST_BYTES_CEILING + (1 << 20) <= PEER_FRAME_BYTES_MAX, "an entry fits too");

enum {
    /* How long a new connection may take. After a storm of resets the other end may have forgotten
       a half-open connection; the member must not be without its leader for much longer than an
       election then. A busy host needs a second all the same. */
    HELLO_MS_MIN = 1000,
    /* A new member asks for the table of members and waits for 5 s (node_join.c). Without a leader
       it gets an answer after two election timeouts, and not later than this. */
    JOINER_MS_MAX = 3000,
    MEASURE_MS = 1000,
};

/* ---- what the replica needs from the links ---- */

/* The replica takes its first turn after the links are open, and is closed after them. */
static struct peers *peers_of(struct node *n)
{
    decree_assert(n->peers != NULL);
    return n->peers;
}

static void env_send(void *data, uint64_t to, struct buf *const *parts, size_t n_parts)
{
    peers_send(peers_of(data), to, parts, n_parts);
}

static void env_flush(void *data)
{
    peers_flush(peers_of(data));
}

static bool env_connected_since(void *data, uint64_t peer, uint64_t since_ms)
{
    struct node *n = data;
    uint64_t ago = clock_boot_ms() -
        since_ms; /* the links count in the loop's time, the replica in boot time */
    uint64_t now = uv_now(n->loop);

    return peers_connected_since(peers_of(n), peer, now > ago ? now - ago : 0);
}

static bool env_moved_to(void *data, uint64_t peer, struct replica_place *ret)
{
    struct node *n = data;
    struct peer_host at;

    if (peer == replica_id(n->replica)) {
        *ret = (struct replica_place){.urls = n->advertised_urls};
        return !n->is_listed;
    }
    if (!peers_moved_to(peers_of(n), peer, &at, &ret->urls)) {
        return false;
    }
    ret->host = at.host;
    ret->port = at.port;
    return true;
}

static void env_stream_open(void *data, uint64_t to)
{
    peers_stream_open(peers_of(data), to);
}

static bool env_stream_send(void *data, uint64_t to, struct buf *frame_consume)
{
    return peers_stream_send(peers_of(data), to, frame_consume);
}

static void env_stream_close(void *data, uint64_t to)
{
    peers_stream_close(peers_of(data), to);
}

static void env_stream_answer(void *data, uint64_t from, struct buf *frame_consume)
{
    peers_stream_answer(peers_of(data), from, frame_consume);
}

static void env_stream_resume(void *data, uint64_t from)
{
    peers_stream_resume(peers_of(data), from);
}

/* NULL: the member was linked after the last measurement. */
static const struct store_histogram *round_trips_of(const struct node *n, uint64_t id)
{
    for (size_t i = 0; i < PEER_MEMBERS_MAX && n->round_trips[i].id != 0; i++) {
        if (n->round_trips[i].id == id) {
            return &n->round_trips[i].times;
        }
    }
    return NULL;
}

void node_links_tick(struct node *n)
{
    /* etcd's bounds: 0.1 ms, and twice as much in each bucket. */
    static const uint64_t bounds_us[STORE_HISTOGRAM_BUCKETS] = {100, 200, 400, 800, 1600, 3200,
        6400, 12800, 25600, 51200, 102400, 204800, 409600, 819200, 1638400, 3276800};
    struct node_round_trips now[PEER_MEMBERS_MAX] = {0};
    struct peer_stats stats[PEER_MEMBERS_MAX];
    size_t n_stats;

    if (uv_now(n->loop) - n->measured_ms < MEASURE_MS) {
        return;
    }
    n->measured_ms = uv_now(n->loop);
    n_stats = peers_stats(peers_of(n), stats);
    for (size_t i = 0; i < n_stats; i++) {
        const struct store_histogram *before = round_trips_of(n, stats[i].id);

        now[i].id = stats[i].id;
        now[i].times = before != NULL ? *before : (struct store_histogram){.bounds_us = bounds_us};
        if (stats[i].round_trip_us != 0) {
            store_histogram_add(&now[i].times, stats[i].round_trip_us);
        }
    }
    memcpy(n->round_trips, now, sizeof(now));
}

static void env_metrics(void *data, struct store_metrics *ret)
{
    struct node *n = data;
    struct peer_stats stats[PEER_MEMBERS_MAX];

    _Static_assert(ARRAY_SIZE(ret->peers) == PEER_MEMBERS_MAX, "all members fit");
    ret->loop_iterations = n->iterations;
    ret->n_peers = peers_stats(peers_of(n), stats);
    for (size_t i = 0; i < ret->n_peers; i++) {
        ret->peers[i].id = stats[i].id;
        ret->peers[i].sent_bytes = stats[i].sent_bytes;
        ret->peers[i].received_bytes = stats[i].received_bytes;
        ret->peers[i].sent_failures = stats[i].sent_failures;
        ret->peers[i].active = stats[i].active;
        if (round_trips_of(n, stats[i].id) != NULL) {
            ret->peers[i].round_trips = *round_trips_of(n, stats[i].id);
        }
    }
    node_vitals_fill(n, ret);
}

void node_links_env(struct replica_env *env)
{
    env->send = env_send;
    env->flush = env_flush;
    env->connected_since = env_connected_since;
    env->moved_to = env_moved_to;
    env->stream_open = env_stream_open;
    env->stream_send = env_stream_send;
    env->stream_close = env_stream_close;
    env->stream_answer = env_stream_answer;
    env->stream_resume = env_stream_resume;
    env->metrics = env_metrics;
}

/* ---- addresses of members ---- */

/* Adds the URL to the member's addresses. Drops it if there is no room or it is not valid. */
static void add_url(struct peer_address *a, const char *url, struct arena *arena)
{
    _cleanup_address_ struct address address = {0};

    if (a->n < ARRAY_SIZE(a->at) && address_parse(url, ADDRESS_PEER_URL, &address, NULL) == 0) {
        a->at[a->n].port = address.port;
        a->at[a->n].is_tls = address.is_tls;
        a->at[a->n++].host = (const char *)arena_copy(arena, bytes_str(address.host)).data;
    }
}

/* The same for a comma-separated list. */
static void add_urls(struct peer_address *a, const char *urls, struct arena *arena)
{
    _cleanup_str_list_ struct str_list list = str_list_split(urls);

    for (size_t i = 0; i < list.n; i++) {
        add_url(a, list.items[i], arena);
    }
}

/* Sends this member's URLs with each hello, so a member far behind can answer although it does not
 * know this member yet. The URLs of the options follow those of the table: they are newer if the
 * host has a new address. A few are enough and keep the hello short.
 *
 * The URLs of the options belong into the list only if they differ from it at the start. Later
 * differences come from an operator, who knows where this member will be next. */
static void announce_own_urls(struct node *n, const struct members *members)
{
    const struct store_member *self = members_find(members, replica_id(n->replica));
    _cleanup_strbuf_ struct strbuf urls = {0};

    for (size_t i = 0; self != NULL && i < self->n_peer_urls && i < PEER_ADDRESSES_MAX; i++) {
        strbuf_printf(&urls, "%s%s", i > 0 ? "," : "", self->peer_urls[i]);
    }
    if (strcmp(strbuf_cstr(&urls), n->advertised_urls) == 0) {
        n->is_listed = true;
    } else if (n->advertised_urls[0] != 0) {
        strbuf_printf(&urls, "%s%s", urls.len != 0 ? "," : "", n->advertised_urls);
    }
    peers_set_self(n->peers, strbuf_cstr(&urls), n->is_listed ? "" : n->advertised_urls);
}

/* If all members have new addresses, none of them finds another one by the list. So a corrected
 * --initial-cluster helps. An old one may name hosts that belong to other members by now. */
static void add_guesses(const struct node *n, const struct members *members,
    const struct store_member *m, struct peer_address *a, struct arena *arena)
{
    const struct store_member *founder =
        m->name[0] != 0 ? members_find_name(&n->founders, m->name) : NULL;
    size_t listed = a->n;

    for (size_t i = 0; founder != NULL && i < founder->n_peer_urls; i++) {
        if (members_find_url(members, founder->peer_urls[i]) == NULL) {
            add_url(a, founder->peer_urls[i], arena);
        }
    }
    a->n_guessed = a->n - listed;
}

void node_links_update(struct node *n)
{
    const struct members *members = replica_links(n->replica);
    _cleanup_arena_ struct arena arena = {0};
    struct peer_address list[PEER_MEMBERS_MAX];
    size_t len = 0;

    for (size_t i = 0; i < members->n && len < ARRAY_SIZE(list); i++) {
        const struct store_member *m = &members->list[i];

        if (m->id != replica_id(n->replica)) {
            list[len] = (struct peer_address){.id = m->id, .incarnation = m->incarnation};
            for (size_t k = 0; k < m->n_peer_urls; k++) {
                add_url(&list[len], m->peer_urls[k], &arena);
            }
            add_guesses(n, members, m, &list[len], &arena);
            len += list[len].n > 0;
        }
    }
    peers_set(peers_of(n), list, len);
    announce_own_urls(n, members);
}

/* ---- events of the links ---- */

static void on_frame(void *data, uint64_t from, struct bytes body, struct buf *whole)
{
    struct node *n = data;

    if (frame_kind(body) == FRAME_VITALS) {
        node_vitals_take(n, from, body);
    } else {
        replica_frame(n->replica, from, body, whole);
    }
}

static void on_frame_arriving(void *data, uint64_t from)
{
    replica_frame_arriving(node_store(data), from);
}

static void on_unreachable(void *data, uint64_t peer)
{
    replica_unreachable(node_store(data), peer);
}

static void on_link_lost(void *data, uint64_t from)
{
    node_vitals_forget(data, from);
    replica_link_lost(node_store(data), from);
}

static void on_stream_ready(void *data, uint64_t to)
{
    replica_stream_ready(node_store(data), to);
}

static void on_stream_reply(void *data, uint64_t to, struct bytes body)
{
    replica_stream_reply(node_store(data), to, body);
}

static void on_stream_down(void *data, uint64_t to, const char *why)
{
    replica_stream_down(node_store(data), to, why);
}

static int on_stream_frame(void *data, uint64_t from, struct bytes body)
{
    return replica_stream_frame(node_store(data), from, body);
}

static void on_stream_cut(void *data, uint64_t from)
{
    replica_stream_cut(node_store(data), from);
}

static bool is_removed(void *data, uint64_t id)
{
    return members_is_removed(replica_links(node_store(data)), id);
}

static void on_position(void *data, struct peer_position *ret)
{
    struct node *n = data;
    struct raft_entry_id at = replica_position(n->replica);

    *ret = (struct peer_position){.term = at.term, .index = at.index};
}

/* An unknown member connects. It may be the leader, from which this member has yet to learn the
 * newer table of members, so link back to it. Anybody else can do no more than connect. */
static void on_stranger(void *data, uint64_t from, uint64_t own_incarnation, const char *urls)
{
    struct node *n = data;
    struct peer_address address = {.id = from};
    _cleanup_arena_ struct arena arena = {0};

    if (!replica_is_known_by(n->replica, own_incarnation)) {
        return;
    }
    add_urls(&address, urls, &arena);
    if (address.n > 0 && peers_meet(n->peers, &address)) {
        log_info("links to a member that is not in the table yet member=%016" PRIx64 " urls=%s",
            from, urls);
    }
}

/* An added member that was never started has no incarnation and no name. It is where the list says,
 * and cannot prove anything else. A founder has a name. It may have stopped before it published its
 * incarnation. */
static void on_moved(void *data, uint64_t from, const char *urls)
{
    struct node *n = data;
    struct peer_address address = {.id = from};
    const struct store_member *m = members_find(replica_links(n->replica), from);
    _cleanup_arena_ struct arena arena = {0};

    if (m == NULL || (m->incarnation == 0 && m->name[0] == 0)) {
        return;
    }
    add_urls(&address, urls, &arena);
    if (address.n > 0) {
        peers_move(n->peers, &address);
    }
}

static void on_refused(
    void *data, uint64_t by, enum peer_refusal refusal, struct peer_position at, const char *why)
{
    struct node *n = data;
    struct raft_entry_id position = {.term = at.term, .index = at.index};

    if (!replica_is_behind(n->replica, position)) {
        return; /* the refusing member will know more at its next refusal */
    }
    if (refusal == PEER_REFUSED_REMOVED) {
        node_removed(n, by);
        return;
    }
    node_end_for_good(n,
        xasprintf(
            "member %016" PRIx64 " \"%s\" is refused by member %016" PRIx64
            ": %s. If %s is the wrong directory, or its disk is not mounted, correct that and "
            "start again. Otherwise remove it, then run: decree member replace %s --peer-urls URL",
            replica_id(n->replica), n->name, by, why, n->data_dir, n->name));
}

static const struct peers_ops peers_ops = {.frame = on_frame,
    .frame_arriving = on_frame_arriving,
    .peer_unreachable = on_unreachable,
    .link_lost = on_link_lost,
    .stream_ready = on_stream_ready,
    .stream_reply = on_stream_reply,
    .stream_down = on_stream_down,
    .stream_frame = on_stream_frame,
    .stream_cut = on_stream_cut,
    .is_removed = is_removed,
    .position = on_position,
    .stranger = on_stranger,
    .moved = on_moved,
    .members = node_joiners_add,
    .refused = on_refused};

void node_recheck_certificates(struct node *n)
{
    peers_recheck(peers_of(n));
}

int node_links_open(
    struct node *n, const struct node_options *o, uint64_t incarnation, struct err *reterr)
{
    struct peers_options options = {.id = replica_id(n->replica),
        .cluster_id = replica_cluster_id(n->replica),
        .incarnation = incarnation,
        .version = release_version,
        .tls = o->peer_tls,
        .hello_ms = MAX(2 * o->election_ms, HELLO_MS_MIN)};

    n->peers = peers_new(n->loop, &options, &peers_ops, n);
    list_init(&n->joiners);
    n->joiner_ticks = MIN(2 * o->election_ms, (unsigned)JOINER_MS_MAX) / o->heartbeat_ms;
    for (size_t i = 0; i < o->n_peer_sockets; i++) {
        int err = peers_listen(n->peers, &o->peer_sockets[i], reterr);

        if (err < 0) {
            return err;
        }
    }
    return 0;
}
