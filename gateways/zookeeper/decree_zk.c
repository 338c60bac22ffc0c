/* decree-zk serves ZooKeeper's clients from the keys of the store. This file reads its options, and
 * connects the feed, the sessions and the sweep. One timer drives all their time limits. */
#include <errno.h>

#include "gateway.h"
#include "log.h"
#include "zk_report.h"
#include "zk_session.h"
#include "zk_sweep.h"

enum { TICK_MS = 100, SECONDS_MAX = 24 * 3600, CONNECTIONS_MAX = 100000 };

struct program {
    struct zk_server server;
    struct zk_sweep sweep;
    uv_timer_t tick;
    uint64_t may_leave_ms; /* of the loop's clock */
};

static const struct gateway_option options[] = {
    {"listen", "HOST:PORT,...", "127.0.0.1:2181",
        "where ZooKeeper's clients connect, without login"},
    {"prefix", "PREFIX", ZK_DEFAULT_PREFIX,
        "the keys to serve: with /zk/, the znode /a is the key /zk/a"},
    {"min-session-timeout", "SECONDS", "4", "the shortest timeout that a client gets"},
    {"max-session-timeout", "SECONDS", "40", "the longest timeout that a client gets"},
    {"max-connections", "N", "4096", "further clients are refused"},
    {"sweep-interval", "SECONDS", "60", "how often empty containers are deleted"},
    {0},
};

static void on_marker(void *data, const struct zk_kv *kv)
{
    zk_sessions_take_marker(&((struct program *)data)->server, kv);
}

static void on_advanced(void *data)
{
    struct program *p = data;

    zk_sessions_wake_awaiting(&p->server);
    zk_sweep_tick(&p->sweep, &p->server.tree, p->server.client);
}

static void on_gap(void *data)
{
    zk_conns_close_all(&((struct program *)data)->server.conns);
}

/* The client's own timeout is longer than a short session. All members are slow during an election
 * or under load, and each move ends the writes under way. So moves are rare. */
static void leave_slow_member(struct program *p)
{
    uint64_t now = uv_now(p->tick.loop);

    if (p->server.is_member_slow && now >= p->may_leave_ms) {
        p->may_leave_ms = now + V3_TIMEOUT_MS;
        v3_client_leave(p->server.client, "it does not renew a session in time");
    }
    p->server.is_member_slow = false;
}

static void on_tick(uv_timer_t *timer)
{
    struct program *p = container_of(timer, struct program, tick);

    leave_slow_member(p);
    zk_feed_tick(p->server.feed);
    zk_sweep_tick(&p->sweep, &p->server.tree, p->server.client);
    zk_conns_wake_all(&p->server.conns);
}

static int read_times(struct program *p, const struct gateway_options *o, struct err *reterr)
{
    int min = gateway_option_number(o, "min-session-timeout", 1, SECONDS_MAX, reterr);
    int max =
        min < 0 ? min : gateway_option_number(o, "max-session-timeout", min, SECONDS_MAX, reterr);
    int sweep = max < 0 ? max : gateway_option_number(o, "sweep-interval", 1, SECONDS_MAX, reterr);

    if (sweep < 0) {
        return sweep;
    }
    p->server.timeout_min_ms = min * 1000;
    p->server.timeout_max_ms = max * 1000;
    p->sweep.interval_ms = (uint64_t)sweep * 1000;
    return 0;
}

static int start(struct gateway *g, struct err *reterr)
{
    struct program *p = g->data;
    struct zk_server *z = &p->server;
    const char *prefix = gateway_option(g->options, "prefix");
    int places = gateway_option_number(g->options, "max-connections", 1, CONNECTIONS_MAX, reterr);
    int rc = places < 0 ? places : read_times(p, g->options, reterr);
    struct gateway_sockets sockets;

    if (rc == 0 && zk_prefix_check(prefix, reterr) < 0) {
        return gateway_option_blame(g->options, "prefix", reterr);
    }
    if (rc < 0) {
        return rc;
    }
    rc = gateway_sockets_open(g->options, "listen", SOCK_STREAM, &sockets, reterr);
    if (rc < 0) {
        return rc;
    }
    if (sockets.n == 0) {
        (void)err_set(reterr, -EINVAL, "name an address, such as 127.0.0.1:2181");
        return gateway_option_blame(g->options, "listen", reterr);
    }
    if (strcmp(prefix, "/") == 0) {
        log_warn("the prefix is /: whoever reaches the port can read and write the values of all "
                 "hosts, with secret keys, /_host/ and /_group/");
    }
    z->client = g->client;
    zk_tree_init(&z->tree, prefix);
    zk_sessions_start(z, g->loop, &sockets, (size_t)places);
    z->feed = zk_feed_new(g->loop, g->client, &z->tree, &z->watches,
        &(struct zk_feed_handler){on_marker, on_advanced, on_gap, p});
    (void)uv_timer_init(g->loop, &p->tick);
    (void)uv_timer_start(&p->tick, on_tick, 0, TICK_MS);
    return 0;
}

static void stop(struct gateway *g)
{
    struct program *p = g->data;

    if (p->server.feed != NULL) {
        uv_close((uv_handle_t *)&p->tick, NULL);
        v3_cancel(p->sweep.request);
        zk_sessions_stop(&p->server);
        zk_feed_free(p->server.feed);
        zk_tree_deinit(&p->server.tree);
    }
}

static const char *trouble(struct gateway *g)
{
    return zk_feed_trouble(((struct program *)g->data)->server.feed);
}

static void metrics(struct gateway *g, struct strbuf *out)
{
    zk_report_metrics(&((struct program *)g->data)->server, out);
}

int main(int argc, char **argv)
{
    static const struct gateway_program program = {.name = "decree-zk",
        .options = options,
        .start = start,
        .stop = stop,
        .trouble = trouble,
        .metrics = metrics};
    _cleanup_free_ struct program *p = xcalloc(1, sizeof(*p));

    return gateway_main(&program, p, argc, argv);
}
