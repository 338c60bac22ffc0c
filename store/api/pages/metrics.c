/* /metrics: figures of the store, of the API server and of the process. */
#include "metrics.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/resource.h>

#include "release.h"

enum { FSYNC_BUCKETS = 16 };

static void head(struct strbuf *out, const char *name, const char *type, const char *help)
{
    strbuf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void gauge(struct strbuf *out, const char *name, uint64_t value, const char *help)
{
    head(out, name, "gauge", help);
    strbuf_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void counter(struct strbuf *out, const char *name, uint64_t value, const char *help)
{
    head(out, name, "counter", help);
    strbuf_printf(out, "%s %" PRIu64 "\n", name, value);
}

static void server(const struct store_metrics *m, struct strbuf *out)
{
    gauge(out, "etcd_server_has_leader", m->has_leader, "Whether or not a leader exists.");
    gauge(out, "etcd_server_is_leader", m->is_leader, "Whether or not this member leads.");
    gauge(out, "etcd_server_is_learner", m->is_learner, "Whether or not this member is a learner.");
    counter(out, "etcd_server_leader_changes_seen_total", m->leader_changes,
        "Leader changes that this member has seen.");
    gauge(out, "etcd_server_proposals_committed_total", m->proposals_committed,
        "Consensus proposals committed.");
    gauge(out, "etcd_server_proposals_applied_total", m->proposals_applied,
        "Consensus proposals applied.");
    gauge(out, "etcd_server_proposals_pending", m->proposals_pending,
        "Proposals that are not committed yet.");
    counter(out, "etcd_server_proposals_failed_total", m->proposals_failed, "Failed proposals.");
    counter(out, "etcd_server_slow_apply_total", m->slow_applies,
        "Entries whose application took more than 100 ms.");
    gauge(out, "decree_alarm_nospace", m->alarms[STORE_ALARM_NOSPACE],
        "Members with an active NOSPACE alarm.");
    gauge(out, "decree_alarm_corrupt", m->alarms[STORE_ALARM_CORRUPT],
        "Members with an active CORRUPT alarm.");
    counter(out, "decree_hash_checks_total", m->hash_checks,
        "Comparisons between members that this member made as leader.");
    counter(out, "decree_hash_differences_total", m->hash_differences,
        "Comparisons that found a difference.");
    gauge(out, "etcd_server_quota_backend_bytes", m->quota_bytes, "The quota in bytes.");
}

static void keyspace(const struct store_metrics *m, struct strbuf *out)
{
    gauge(out, "etcd_mvcc_db_total_size_in_bytes", m->db_bytes,
        "Bytes of the keyspace, history included.");
    gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes", m->db_bytes,
        "The same: there is nothing to defragment.");
    gauge(out, "etcd_debugging_mvcc_db_total_size_in_bytes", m->db_bytes,
        "The older name of etcd_mvcc_db_total_size_in_bytes.");
    counter(out, "etcd_mvcc_range_total", m->ranges,
        "Ranges and compares that this member has executed.");
    counter(out, "etcd_mvcc_txn_total", m->txns,
        "Txns with more than one operation that this member has executed.");
    counter(out, "etcd_mvcc_put_total", m->puts, "Puts that this member has applied.");
    counter(out, "etcd_mvcc_delete_total", m->deletes, "Deletes that this member has applied.");
    gauge(out, "decree_live_bytes", m->db_live_bytes,
        "Bytes of live keys and leases. The rest of the keyspace is history.");
    gauge(out, "etcd_debugging_mvcc_keys_total", m->keys, "Number of keys.");
    gauge(out, "etcd_debugging_mvcc_current_revision", (uint64_t)m->revision,
        "The current revision.");
    gauge(out, "etcd_debugging_mvcc_compact_revision", (uint64_t)m->compacted_revision,
        "The revision of the last compaction.");
    gauge(out, "etcd_debugging_mvcc_watcher_total", m->watchers, "Number of watchers.");
    gauge(out, "etcd_debugging_mvcc_slow_watcher_total", m->slow_watchers,
        "Watchers that replay from history.");
    gauge(out, "decree_repairing", m->repairing,
        "Whether this member is under repair, after its disk has lost data.");
    gauge(out, "decree_leases", m->leases, "Number of leases.");
}

static void fsyncs(
    const struct store_metrics *m, struct strbuf *out, const char *name, const char *help)
{
    double le = 0.001;

    head(out, name, "histogram", help);
    for (int i = 0; i < FSYNC_BUCKETS; i++, le *= 2) {
        strbuf_printf(out, "%s_bucket{le=\"%g\"} %" PRIu64 "\n", name, le, m->wal.fsync_bucket[i]);
    }
    strbuf_printf(out, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n", name, m->wal.fsyncs);
    strbuf_printf(out, "%s_sum %.9f\n", name, (double)m->wal.fsync_ns / 1e9);
    strbuf_printf(out, "%s_count %" PRIu64 "\n", name, m->wal.fsyncs);
}

static void disk(const struct store_metrics *m, struct strbuf *out)
{
    fsyncs(
        m, out, "etcd_disk_wal_fsync_duration_seconds", "How long the log took to become durable.");
    fsyncs(m, out, "etcd_disk_backend_commit_duration_seconds",
        "The same: the log is what makes the keyspace durable.");
    counter(out, "etcd_disk_wal_write_bytes_total", m->wal.bytes, "Bytes written to the log.");
    gauge(out, "decree_disk_full", m->disk_full, "Whether the disk has no room for the log.");
}

/* The lines of a histogram, without its head. labels: a="b",c="d", or "". Prometheus wants seconds,
 * and cumulative buckets. */
static void histogram_of(
    struct strbuf *out, const char *name, const char *labels, const struct store_histogram *t)
{
    bool any = *labels != '\0';
    const char *comma = any ? "," : "", *open = any ? "{" : "", *close = any ? "}" : "";
    uint64_t below = 0;

    for (int i = 0; i < STORE_HISTOGRAM_BUCKETS; i++) {
        below += t->bucket[i];
        strbuf_printf(out, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, labels, comma,
            (double)t->bounds_us[i] / 1e6, below);
    }
    strbuf_printf(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, t->n);
    strbuf_printf(out, "%s_sum%s%s%s %.6f\n", name, open, labels, close, (double)t->sum_us / 1e6);
    strbuf_printf(out, "%s_count%s%s%s %" PRIu64 "\n", name, open, labels, close, t->n);
}

static void histogram(
    struct strbuf *out, const char *name, const struct store_histogram *t, const char *help)
{
    if (t->bounds_us != NULL) {
        head(out, name, "histogram", help);
        histogram_of(out, name, "", t);
    }
}

static void beats(const struct store_metrics *m, struct strbuf *out)
{
    counter(out, "etcd_server_heartbeat_send_failures_total", m->heartbeats_late,
        "Heartbeats that this leader sent later than two intervals after the last: it is "
        "overloaded.");
    histogram(out, "decree_heartbeat_gap_seconds", &m->heartbeat_gaps,
        "Time between two messages from the leader to this follower.");
    histogram(out, "decree_loop_turn_seconds", &m->loop_iterations,
        "Duration of an iteration of the event loop, without sleep.");
}

/* One of the counters in struct store_peer_metrics, for each member. */
static void per_peer(const struct store_metrics *m, struct strbuf *out, const char *name,
    const char *label, const char *help, size_t offset)
{
    head(out, name, "counter", help);
    for (size_t i = 0; i < m->n_peers; i++) {
        uint64_t value;

        memcpy(&value, (const char *)&m->peers[i] + offset, sizeof(value));
        strbuf_printf(
            out, "%s{%s=\"%" PRIx64 "\"} %" PRIu64 "\n", name, label, m->peers[i].id, value);
    }
}

static void round_trips(const struct store_metrics *m, struct strbuf *out)
{
    static const char name[] = "etcd_network_peer_round_trip_time_seconds";

    head(out, name, "histogram", "Round-trip time to each member, measured once a second.");
    for (size_t i = 0; i < m->n_peers; i++) {
        char labels[32];

        (void)snprintf(labels, sizeof(labels), "To=\"%" PRIx64 "\"", m->peers[i].id);
        if (m->peers[i].round_trips.n != 0) {
            histogram_of(out, name, labels, &m->peers[i].round_trips);
        }
    }
}

static void peers(const struct store_metrics *m, struct strbuf *out)
{
    static const char active[] = "etcd_network_active_peers";

    per_peer(m, out, "etcd_network_peer_sent_bytes_total", "To", "Bytes sent to each member.",
        offsetof(struct store_peer_metrics, sent_bytes));
    per_peer(m, out, "etcd_network_peer_received_bytes_total", "From",
        "Bytes received from each member.", offsetof(struct store_peer_metrics, received_bytes));
    per_peer(m, out, "etcd_network_peer_sent_failures_total", "To",
        "Messages that could not be sent.", offsetof(struct store_peer_metrics, sent_failures));
    round_trips(m, out);
    head(out, active, "gauge", "Connected members.");
    for (size_t i = 0; i < m->n_peers; i++) {
        strbuf_printf(
            out, "%s{Remote=\"%" PRIx64 "\"} %d\n", active, m->peers[i].id, m->peers[i].active);
    }
}

static void relays(const struct store_metrics *m, struct strbuf *out)
{
    static const char up[] = "decree_relay_up", lag[] = "decree_relay_lag_entries";

    gauge(out, "decree_is_relay", m->is_relay, "Whether or not this member is a relay.");
    head(out, up, "gauge", "Whether or not a relay has reported in the last seconds.");
    for (const struct store_peer_metrics *p = m->peers; p < m->peers + m->n_peers; p++) {
        if (p->is_relay) {
            strbuf_printf(
                out, "%s{Remote=\"%" PRIx64 "\"} %d\n", up, p->id, p->active && p->has_vitals);
        }
    }
    head(out, lag, "gauge", "Committed entries that a relay has not applied.");
    for (const struct store_peer_metrics *p = m->peers; p < m->peers + m->n_peers; p++) {
        if (p->is_relay && p->has_vitals) {
            strbuf_printf(
                out, "%s{Remote=\"%" PRIx64 "\"} %" PRIu64 "\n", lag, p->id, p->vitals.lag);
        }
    }
}

static void method_labels(struct strbuf *out, const struct method *m)
{
    strbuf_printf(out, "grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"", m->name,
        m->service,
        method_is_stream(m)             ? "bidi_stream"
            : method_streams_replies(m) ? "server_stream"
                                        : "unary");
}

/* One of the counters in struct method_counters, for each method. */
static void per_method(
    struct metrics *x, struct strbuf *out, const char *name, const char *help, size_t offset)
{
    head(out, name, "counter", help);
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        uint64_t value;

        memcpy(&value, (const char *)&x->calls->methods[i] + offset, sizeof(value));
        strbuf_printf(out, "%s{", name);
        method_labels(out, &methods[i]);
        strbuf_printf(out, "} %" PRIu64 "\n", value);
    }
}

static void handling(struct metrics *x, struct strbuf *out)
{
    static const char name[] = "grpc_server_handling_seconds";

    head(out, name, "histogram", "Time from the start of a call to its end.");
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const struct store_histogram *t = &x->calls->methods[i].handling;
        _cleanup_strbuf_ struct strbuf of = {0};

        /* Hashing a password is slow on purpose, and would raise etcd's alert for slow calls. */
        if (t->n != 0 && methods[i].kind != METHOD_PASSWORD) {
            method_labels(&of, &methods[i]);
            histogram_of(out, name, strbuf_cstr(&of), t);
        }
    }
}

static void calls(struct metrics *x, struct strbuf *out)
{
    per_method(x, out, "grpc_server_started_total", "Calls started.",
        offsetof(struct method_counters, started));
    per_method(x, out, "grpc_server_msg_received_total", "Messages received.",
        offsetof(struct method_counters, received));
    per_method(x, out, "grpc_server_msg_sent_total", "Messages sent.",
        offsetof(struct method_counters, sent));
    counter(out, "etcd_network_client_grpc_received_bytes_total", x->calls->received_bytes,
        "Bytes received from clients.");
    counter(out, "etcd_network_client_grpc_sent_bytes_total", x->calls->sent_bytes,
        "Bytes sent to clients.");
}

static void ends(struct metrics *x, struct strbuf *out)
{
    static const char handled[] = "grpc_server_handled_total";

    head(out, handled, "counter", "Calls that have ended, by their status.");
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        for (size_t code = 0; code < GRPC_CODES; code++) {
            uint64_t n = x->calls->methods[i].handled[code];

            /* Without any series of a failure, a graph of failures is empty instead of 0. */
            if (n != 0 || code == GRPC_OK || code == GRPC_UNAVAILABLE) {
                strbuf_printf(out, "%s{", handled);
                method_labels(out, &methods[i]);
                strbuf_printf(out, ",grpc_code=\"%s\"} %" PRIu64 "\n", grpc_statuses[code].name, n);
            }
        }
    }
}

static void api_server(struct metrics *x, struct strbuf *out)
{
    counter(out, "etcd_server_health_success", x->healthy, "Answers of /health which said true.");
    counter(
        out, "etcd_server_health_failures", x->unhealthy, "Answers of /health which said false.");
    gauge(out, "decree_api_connections", x->env->http.n_conns, "Connections of clients.");
    gauge(out, "decree_api_requests", x->env->http.n_exchanges,
        "Requests under way, streams included.");
    gauge(out, "decree_api_calls", x->env->http.intake.n_calls, "Requests in the store.");
    gauge(out, "decree_api_calls_limit", CALLS_TOTAL,
        "Requests in the store beyond which each connection waits for its share.");
    gauge(out, "decree_api_waiting_bytes", room_held(&x->env->http.room),
        "Bytes of requests and replies in memory.");
    counter(out, "decree_api_refused_connections_total", x->env->http.counters.refused_connections,
        "Connections refused because there were too many.");
    counter(out, "decree_api_refused_requests_total", x->env->http.counters.refused_requests,
        "Requests refused because there were too many, or too many bytes.");
    counter(out, "decree_api_glitches_total", x->env->http.counters.glitches,
        "Resets, empty and broken HTTP/2 frames.");
}

/* ---- the process ---- */

/* Not with opendir: TSan sees neither its open nor libuv's close, and would report a race with the
 * file that had the same descriptor before. */
static uint64_t count_fds(void)
{
    int fd = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    uint64_t n = 0;

    if (dir != NULL) {
        while (readdir(dir) != NULL) {
            n++;
        }
        (void)closedir(dir);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    return n > 3 ? n - 3 : 0; /* ".", ".." and the directory itself */
}

/* The kernel needs up to 3 microseconds to list a descriptor, and strangers may scrape. So many
 * descriptors are counted only from time to time. */
static uint64_t open_fds(struct metrics *x)
{
    enum { FEW = 100, RECOUNT_MS = 10 * 1000 };
    uint64_t conns = x->env->http.n_conns, now_ms = uv_now(x->env->http.loop);

    if (conns <= FEW || now_ms >= x->counted_ms + RECOUNT_MS) {
        uint64_t n = count_fds();

        x->other_fds = n - MIN(n, conns);
        x->counted_ms = now_ms;
    }
    return x->other_fds + conns;
}

/* In seconds since 1970: the current time, minus the time since the process has started. */
static double start_time(void)
{
    struct timespec wall, boot;
    unsigned long long ticks = 0;
    FILE *f = fopen("/proc/self/stat", "re");

    if (f != NULL) {
        /* Field 22. Field 2, the name, may contain spaces and ends with the last parenthesis. */
        if (fscanf(f,
                "%*d (%*[^)]) %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d "
                "%*d %*d %*d %*d %llu",
                &ticks) != 1) {
            ticks = 0;
        }
        (void)fclose(f);
    }
    (void)clock_gettime(CLOCK_REALTIME, &wall);
    (void)clock_gettime(CLOCK_BOOTTIME, &boot);
    return (double)(wall.tv_sec - boot.tv_sec) + (double)(wall.tv_nsec - boot.tv_nsec) / 1e9 +
        (double)ticks / (double)sysconf(_SC_CLK_TCK);
}

static void process(struct metrics *x, struct strbuf *out)
{
    struct rlimit limit = {0};
    uint64_t fds = open_fds(x);
    size_t resident = 0;
    struct timespec cpu = {0};

    (void)uv_resident_set_memory(&resident);
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    gauge(out, "process_resident_memory_bytes", resident, "Resident memory.");
    gauge(out, "process_open_fds", fds, "Open file descriptors.");
    gauge(out, "os_fd_used", fds, "The same.");
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    gauge(out, "process_max_fds", limit.rlim_cur, "The limit of open file descriptors.");
    gauge(out, "os_fd_limit", limit.rlim_cur, "The same.");
    head(out, "process_cpu_seconds_total", "counter", "User and system time.");
    strbuf_printf(
        out, "process_cpu_seconds_total %.3f\n", (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
    head(out, "process_start_time_seconds", "gauge", "Start of the process since 1970.");
    strbuf_printf(out, "process_start_time_seconds %.2f\n", start_time());
}

static void versions(struct metrics *x, struct strbuf *out)
{
    head(out, "etcd_server_version", "gauge", "The etcd version that clients see.");
    strbuf_printf(out, "etcd_server_version{server_version=\"%s\"} 1\n", STORE_ETCD_VERSION);
    head(out, "etcd_cluster_version", "gauge", "The version of etcd's API that all members serve.");
    strbuf_printf(out, "etcd_cluster_version{cluster_version=\"%.*s\"} 1\n",
        (int)(strrchr(STORE_ETCD_VERSION, '.') - STORE_ETCD_VERSION), STORE_ETCD_VERSION);
    head(out, "decree_version", "gauge", "The version of Decree.");
    strbuf_printf(out, "decree_version{version=\"%s\"} 1\n", release_version);
    head(out, "etcd_server_id", "gauge", "This member's id.");
    strbuf_printf(out, "etcd_server_id{server_id=\"%" PRIx64 "\"} 1\n",
        store_header(x->env->store).member_id);
}

static void store_figures(struct metrics *x, struct strbuf *out)
{
    struct store_metrics m;

    memset(&m, 0, sizeof(m));
    store_metrics(x->env->store, &m);
    server(&m, out);
    keyspace(&m, out);
    disk(&m, out);
    beats(&m, out);
    peers(&m, out);
    relays(&m, out);
    versions(x, out);
}

void metrics_write(struct metrics *x, struct strbuf *out)
{
    api_server(x, out);
    process(x, out);
    store_figures(x, out);
    calls(x, out);
    ends(x, out);
    handling(x, out);
}
