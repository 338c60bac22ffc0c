/* Scripts and clients parse the answers to the words, so the lines are ZooKeeper's. The mode is
 * always "standalone": no gateway leads the others. */
#include "zk_report.h"

#include <inttypes.h>

#include "gateway.h"
#include "release.h"

/* Clients choose their features by this number. */
#define VERSION_FORMAT "3.8.0-decree-%s"

static uint64_t znodes(const struct zk_server *z)
{
    return (uint64_t)z->tree.root->n_descendants + 1;
}

static double mean_latency_ms(const struct zk_counts *n)
{
    return n->answered != 0 ? (double)n->latency_sum_ms / (double)n->answered : 0;
}

static void put_server(const struct zk_server *z, bool lists_clients, struct strbuf *out)
{
    const struct zk_counts *n = &z->counts;

    strbuf_printf(out, "Zookeeper version: " VERSION_FORMAT "\n", release_version);
    if (lists_clients) {
        strbuf_append_str(out, "Clients:\n");
        list_for_each (it, &z->conns.open) {
            char address[INET6_ADDRSTRLEN];
            unsigned port =
                zk_conn_address(list_entry(it, struct zk_conn, link), address, sizeof(address));

            strbuf_printf(out, " /%s:%u\n", address, port);
        }
        strbuf_append_char(out, '\n');
    }
    strbuf_printf(out, "Latency min/avg/max: %" PRIu64 "/%.1f/%" PRIu64 "\n", n->latency_min_ms,
        mean_latency_ms(n), n->latency_max_ms);
    strbuf_printf(out, "Received: %" PRIu64 "\n", n->received);
    strbuf_printf(out, "Sent: %" PRIu64 "\n", n->answered + n->events);
    strbuf_printf(out, "Connections: %zu\nOutstanding: %" PRIu64 "\n", z->conns.n, n->outstanding);
    strbuf_printf(out, "Zxid: 0x%" PRIx64 "\n", (uint64_t)z->tree.revision);
    strbuf_printf(out, "Mode: standalone\nNode count: %" PRIu64 "\n", znodes(z));
}

static void put_monitor(const struct zk_server *z, struct strbuf *out)
{
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"min_latency", z->counts.latency_min_ms},
        {"max_latency", z->counts.latency_max_ms},
        {"packets_received", z->counts.received},
        {"packets_sent", z->counts.answered + z->counts.events},
        {"num_alive_connections", z->conns.n},
        {"outstanding_requests", z->counts.outstanding},
        {"znode_count", znodes(z)},
        {"watch_count", z->watches.watches.count},
        {"ephemerals_count", z->tree.n_ephemerals},
    };

    strbuf_printf(
        out, "zk_version\t" VERSION_FORMAT "\nzk_server_state\tstandalone\n", release_version);
    strbuf_printf(out, "zk_avg_latency\t%.1f\n", mean_latency_ms(&z->counts));
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        strbuf_printf(out, "zk_%s\t%" PRIu64 "\n", rows[i].name, rows[i].value);
    }
}

bool zk_report_word(const struct zk_server *z, struct bytes word, struct strbuf *out)
{
    bool serves = zk_feed_trouble(z->feed) == NULL;

    for (size_t i = 0; i < word.len; i++) {
        if (word.data[i] < 'a' || word.data[i] > 'z') {
            return false;
        }
    }
    if (bytes_is(word, "ruok")) {
        strbuf_append_str(out, "imok");
    } else if (bytes_is(word, "isro")) {
        strbuf_append_str(out, serves ? "rw" : "null");
    } else if (bytes_is(word, "envi")) {
        strbuf_printf(out, "Environment:\nzookeeper.version=" VERSION_FORMAT "\n", release_version);
    } else if (!serves) {
        strbuf_append_str(out, "This ZooKeeper instance is not currently serving requests\n");
    } else if (bytes_is(word, "srvr") || bytes_is(word, "stat")) {
        put_server(z, bytes_is(word, "stat"), out);
    } else if (bytes_is(word, "mntr")) {
        put_monitor(z, out);
    } else {
        strbuf_append_bytes(out, word);
        strbuf_append_str(out, " is not executed because it is not in the whitelist.\n");
    }
    return true;
}

void zk_report_metrics(const struct zk_server *z, struct strbuf *out)
{
    const struct zk_counts *n = &z->counts;

    gateway_metric(out, "decree_zk_connections", "Open connections.", z->conns.n);
    gateway_metric(out, "decree_zk_client_bytes", "Memory of buffers and watches.", z->conns.bytes);
    gateway_metric(out, "decree_zk_znodes", "All znodes.", znodes(z));
    gateway_metric(out, "decree_zk_ephemerals", "Znodes with a lease.", z->tree.n_ephemerals);
    gateway_metric(out, "decree_zk_watches", "Watches of clients.", z->watches.watches.count);
    gateway_metric(out, "decree_zk_revision", "The newest zxid.", (uint64_t)z->tree.revision);
    gateway_metric(out, "decree_zk_requests_total", "Requests of clients.", n->received);
    gateway_metric(out, "decree_zk_writes_total", "Committed writes.", n->writes);
    gateway_metric(out, "decree_zk_events_total", "Events for watches.", n->events);
    gateway_metric(out, "decree_zk_write_conflicts_total",
        "Transactions that another writer has overtaken; they are repeated.", n->races_lost);
    gateway_metric(out, "decree_zk_store_failures_total",
        "Calls for clients that the store has refused or not answered.", n->store_failures);
    gateway_metric(out, "decree_zk_timeouts_total",
        "Connections closed since the client or the store was silent.", n->timeouts);
    gateway_metric(out, "decree_zk_dropped_connections_total",
        "Connections closed for bad bytes or at a limit.", z->conns.n_dropped);
}
