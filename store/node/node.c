/* The life of a node.
 *
 * node_open recovers the replica and connects it with the clock, random numbers and the links to
 * other members. node_stop first lets a leader hand over, then closes links, replica and handles
 * in this order. node_release frees the node when all of them are closed. If the cluster has
 * removed or refused this member, the owner learns it after the current turn (node_end_for_good).
 */
#include "node.h"

#include <inttypes.h>
#include <sys/random.h>

#include "address.h"
#include "alloc.h"
#include "clock.h"
#include "journal.h"
#include "node_impl.h"
#include "node_notes.h"
#include "splitmix.h"

/* A healthy transfer target takes over within a round trip and two disk writes. */
enum { HAND_OVER_MS = 500 };

/* ---- what the replica needs from its host ---- */

static uint64_t env_now(void *data _unused_)
{
    return clock_boot_ms();
}

/* Random numbers for timeouts and ids. They need not be secret. */
static uint64_t env_random(void *data)
{
    struct node *n = data;

    return splitmix_next(&n->random);
}

static void env_wake(void *data)
{
    struct node *n = data;

    n->due = true;
}

static void note_forced(struct node *n)
{
    if (n->force_due && !replica_is_forcing(n->replica)) {
        n->force_due = false;
        node_force_note(n->data_dir);
    }
}

static void env_members_changed(void *data)
{
    struct node *n = data;

    note_forced(n);
    node_links_update(n);
}

static struct replica_env make_env(struct node *n)
{
    struct replica_env env = {.data = n,
        .now_ms = env_now,
        .random = env_random,
        .wake = env_wake,
        .members_changed = env_members_changed};

    node_links_env(&env);
    return env;
}

/* ---- stopping ---- */

void node_release(struct node *n)
{
    node_stop_cb stopped = n->stopped;
    void *data = n->stopped_data;

    if (--n->handles > 0) {
        return;
    }
    decree_assert(n->state == NODE_STOPPING);
    free(n->data_dir);
    free(n->name);
    free(n->advertised_urls);
    members_deinit(&n->founders);
    free(n->ended_why);
    free(n);
    if (stopped != NULL) {
        stopped(data);
    }
}

/* The links are closed, so nothing calls the replica any more. */
static void on_peers_closed(void *data)
{
    struct node *n = data;

    n->peers = NULL;
    n->env.observer = NULL;
    strbuf_deinit(&n->marks.text);
    n->journal = journal_close(n->journal); /* while the data directory is locked */
    n->replica = replica_close(n->replica);
    node_loop_close(n);
}

static void begin_stop(struct node *n)
{
    n->state = NODE_STOPPING;
    (void)uv_timer_stop(&n->limit);
    if (n->replica != NULL) {
        replica_stop(n->replica);
    }
    if (n->peers != NULL) {
        peers_close(n->peers, on_peers_closed, n);
    } else {
        on_peers_closed(n);
    }
}

static void on_hand_over_late(uv_timer_t *timer)
{
    begin_stop(timer->data);
}

void node_stop(struct node *n, node_stop_cb cb, void *data)
{
    decree_assert(n->state == NODE_OPENING || n->state == NODE_RUNNING);
    n->stopped = cb;
    n->stopped_data = data;
    if (n->state == NODE_RUNNING && replica_hand_over(n->replica)) {
        n->state = NODE_LEAVING;
        (void)uv_timer_start(&n->limit, on_hand_over_late, HAND_OVER_MS, 0);
    } else {
        begin_stop(n);
    }
}

/* ---- the end of a membership ---- */

void node_end_for_good(struct node *n, char *why_consume)
{
    if (n->ended_why != NULL) {
        free(why_consume);
        return;
    }
    n->ended_why = why_consume;
    n->due = true;
}

void node_removed(struct node *n, uint64_t by)
{
    _cleanup_free_ char *source =
        by != 0 ? xasprintf(", says member %016" PRIx64, by) : xstrdup("");

    if (n->ended_why != NULL) {
        return;
    }
    node_mark_removed(n->data_dir, replica_id(n->replica), replica_cluster_id(n->replica));
    node_end_for_good(n,
        xasprintf("member %016" PRIx64 " \"%s\" has been removed from the cluster%s. To add it "
                  "again, remove %s, then run: decree member add %s --peer-urls URL (with "
                  "--secure: decree token create). For a relay, add --relay",
            replica_id(n->replica), n->name, source, n->data_dir, n->name));
}

void node_after_turn(struct node *n)
{
    if (n->journal != NULL) { /* a snapshot may have come */
        journal_expect(n->journal, replica_applied(n->replica) + 1);
    }
    if (n->ended_why == NULL && replica_was_removed(n->replica)) {
        node_removed(n, 0);
    }
    if (n->state == NODE_LEAVING && !replica_leads_now(n->replica)) {
        begin_stop(n);
    } else if (n->state == NODE_RUNNING && n->ended_why != NULL && n->ended != NULL) {
        void (*ended)(void *data, const char *why) = n->ended;

        n->ended = NULL; /* report it only once */
        ended(n->ended_data, n->ended_why);
    }
}

/* ---- opening ---- */

static int open_replica(struct node *n, const struct node_options *o, struct err *reterr)
{
    struct replica_options replica = {.name = o->name,
        .data_dir = o->data_dir,
        .founders = &n->founders,
        .token = o->initial_cluster_token,
        .existing = o->initial_cluster_existing,
        .join = node_join_ask,
        .join_data = n,
        .force_new_cluster = n->force_due,
        .peer_urls = o->initial_advertise_peer_urls,
        .n_peer_urls = o->n_initial_advertise_peer_urls,
        .client_urls = o->advertise_client_urls,
        .n_client_urls = o->n_advertise_client_urls,
        .heartbeat_ms = o->heartbeat_ms,
        .election_ticks = o->election_ms / o->heartbeat_ms,
        .snapshot_count = o->snapshot_count,
        .snapshot_by_size = o->snapshot_by_size,
        .snapshot_keep = o->snapshot_keep,
        .quota_bytes = o->quota_bytes,
        .retention = {.ms = o->history_ms,
            .revisions = o->history_revisions,
            .is_stated = o->is_history_stated,
            .revisions_min = o->history_revisions_min},
        .disk_wake = node_wake_disk,
        .disk_wake_data = n};
    int err = node_options_founders(o, &n->founders, reterr);

    return err < 0 ? err : replica_open(&replica, &n->env, &n->replica, reterr);
}

/* A few are enough, see announce_own_urls. */
static char *join_urls(const struct node_options *o)
{
    _cleanup_strbuf_ struct strbuf urls = {0};

    for (size_t i = 0; i < o->n_initial_advertise_peer_urls && i < PEER_ADDRESSES_MAX; i++) {
        strbuf_printf(&urls, "%s%s", i > 0 ? "," : "", o->initial_advertise_peer_urls[i]);
    }
    return xstrdup(strbuf_cstr(&urls));
}

/* A host name may lead to any address. */
static bool may_be_own(const char *url)
{
    _cleanup_address_ struct address a = {0};
    _cleanup_str_list_ struct str_list own = {0};
    bool found = address_parse(url, ADDRESS_PEER_URL, &a, NULL) < 0 || !address_is_ip(a.host) ||
        address_is_loopback(&a);

    own = address_list_own(!found && strchr(a.host, ':') != NULL ? AF_INET6 : AF_INET, false);
    for (size_t i = 0; !found && i < own.n; i++) {
        found = strcmp(own.items[i], a.host) == 0;
    }
    return found;
}

static bool has_left_its_urls(const struct store_member *self)
{
    bool has_left = self != NULL;

    for (size_t i = 0; has_left && i < self->n_peer_urls; i++) {
        has_left = !may_be_own(self->peer_urls[i]);
    }
    return has_left;
}

static int open_links(struct node *n, const struct node_options *o, struct err *reterr)
{
    const struct store_member *self =
        members_find(replica_links(n->replica), replica_id(n->replica));
    uint64_t fresh, incarnation;
    int err;

    do {
        fresh = env_random(n);
    } while (fresh == 0);
    err = node_incarnation_load(n->data_dir, replica_is_new(n->replica),
        self != NULL ? self->incarnation : 0, fresh, &incarnation, reterr);
    if (err < 0) {
        return err;
    }
    if (n->advertised_urls[0] == 0 && o->routed_peer_url != NULL && has_left_its_urls(self)) {
        free(n->advertised_urls);
        n->advertised_urls = xstrdup(o->routed_peer_url);
    }
    replica_set_incarnation(n->replica, incarnation);
    return node_links_open(n, o, incarnation, reterr);
}

int node_open(
    uv_loop_t *loop, const struct node_options *options, struct node **ret, struct err *reterr)
{
    struct node_options o = *options;
    struct node *n;
    int err = node_options_complete(&o, reterr);

    if (err < 0) {
        return err;
    }
    n = xcalloc(1, sizeof(*n));
    n->loop = loop;
    n->data_dir = xstrdup(o.data_dir);
    n->name = xstrdup(o.name);
    n->advertised_urls = join_urls(&o);
    n->peer_tls = o.peer_tls;
    n->ended = o.ended;
    n->ended_data = o.ended_data;
    n->env = make_env(n);
    if (getrandom(&n->random, sizeof(n->random), 0) != (ssize_t)sizeof(n->random)) {
        n->random = clock_boot_ns(); /* good enough for ids and jitter, which need not be secret */
    }
    node_loop_init(n);
    err = node_check_removed(o.data_dir, o.name, reterr);
    if (err == 0) {
        n->force_due = node_force_is_due(o.data_dir, o.force_new_cluster);
        err = open_replica(n, &o, reterr);
    }
    if (err == 0) {
        err = open_links(n, &o, reterr);
    }
    if (err < 0) {
        node_stop(n, NULL, NULL);
        return err;
    }
    if (o.journal_bytes != 0) {
        node_journal_open(n, o.journal_bytes);
    }
    /* Before the first member connects, since unknown members are refused. */
    env_members_changed(n);
    n->state = NODE_RUNNING;
    node_loop_start(n, o.heartbeat_ms);
    *ret = n;
    return 0;
}

struct store *node_store(struct node *n)
{
    return n->replica;
}
