/* The store process: options, node, API server, and the loop which runs both. It stops in reverse
 * order: first the API server, which still sends the replies to requests under way, then the node,
 * after its last write has reached the disk. */
#include "store_main.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

#include "addresses.h"
#include "api.h"
#include "before_sleep.h"
#include "file.h"
#include "founding_guard.h"
#include "heap.h"
#include "kept_sockets.h"
#include "listen_urls.h"
#include "log.h"
#include "node.h"
#include "notify.h"
#include "privileges.h"
#include "replica.h"
#include "secure.h"
#include "shared_options.h"
#include "store_tls.h"
#include "trust.h"

enum { EXIT_FAILED = 1, EXIT_REFUSED = 2 };

/* A joining member serves clients only when a majority has answered. `systemctl start` waits so
 * long for this, and must then let the boot or an installation go on. */
enum { READY_WAIT_MS = 5000 };

enum { QUOTA_BYTES_SMALL = 64 * 1024 };
/* Clients of etcd 2 count on so many events, however old they are. */
enum { V2_HISTORY_EVENTS = 1000 };

struct store_process {
    const struct options *o;
    struct addresses addresses;
    uv_loop_t loop;
    uv_signal_t terminate, interrupt;
    struct before_sleep before_sleep;
    struct node *node;
    struct api *api;       /* NULL before it is open and after it has stopped */
    struct store_tls tls;  /* the API server and the node borrow it */
    struct secure *secure; /* owned; NULL: the cluster has no CA of its own */
    struct notifier notifier;
    uint64_t ready_by_ms; /* in the loop's time; 0: systemd has been told */
    bool serves, stopping;
    bool refused; /* the cluster has removed or refused this member, or a late step of the start
                     failed */
};

/* ---- the order of a loop iteration ---- */

/* Runs before the loop sleeps. The callbacks of this iteration have given the node all new
 * requests, messages from other members, finished log writes and ticks. */
static bool before_sleep(void *data)
{
    struct store_process *p = data;
    bool api_has_more;

    log_catch_up();
    /* First the replica. Everything in this iteration becomes a single batch, with a single write
     * of the log and a single message to each member. */
    node_turn(p->node);
    /* Then the API server. The replies of this turn leave at once, in a single write for each
     * connection, and requests which waited for room go to the store. */
    api_has_more = p->api != NULL && api_flush(p->api);
    /* They need another turn: the loop looks for new input without waiting, and comes back. */
    return api_has_more || node_turn_is_due(p->node);
}

/* ---- the status for systemd ---- */

static char *describe(void *data)
{
    struct store_process *p = data;
    struct store *s = node_store(p->node);
    const char *state = !p->serves ? "waits for the cluster's data"
        : !store_has_leader(s)     ? "waits for a majority"
        : replica_leads_now(s)     ? "leader"
                                   : "follower";

    if (p->ready_by_ms != 0 && uv_now(&p->loop) >= p->ready_by_ms) {
        p->ready_by_ms = 0;
        notify_ready();
    }
    return xasprintf("%s; members: %zu", state, replica_members(s)->n);
}

/* ---- stopping ---- */

static void on_node_stopped(void *data)
{
    struct store_process *p = data;

    p->node = NULL;
    before_sleep_close(&p->before_sleep);
    uv_close((uv_handle_t *)&p->terminate, NULL);
    uv_close((uv_handle_t *)&p->interrupt, NULL);
}

static void on_api_stopped(void *data)
{
    struct store_process *p = data;

    p->api = NULL;
    node_stop(p->node, on_node_stopped, p);
}

static void process_stop(struct store_process *p)
{
    if (!p->stopping) {
        p->stopping = true;
        notifier_stop(&p->notifier);
        store_tls_unwatch(&p->tls);
        if (p->secure != NULL) {
            secure_stop(p->secure);
        }
        api_stop(p->api, on_api_stopped, p);
    }
}

static void on_signal(uv_signal_t *handle, int signal_number)
{
    struct store_process *p = handle->data;

    if (p->stopping) {
        return;
    }
    log_info("stopping on %s", signal_number == SIGINT ? "Ctrl-C" : "SIGTERM");
    process_stop(p);
}

/* Called by node_turn. Stopping begins with the API server, so the node's turn is over before
 * node_stop runs. */
static void on_ended(void *data, const char *why)
{
    struct store_process *p = data;

    log_error("stopping for good: %s", why);
    p->refused = true;
    process_stop(p);
    notify_status(why);
}

/* ---- starting ---- */

/* Each client connection needs a descriptor: raise the limit to the system's maximum. */
static void raise_file_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static struct node_options node_options_of(struct store_process *p, const char *data_dir)
{
    const struct options *o = p->o;
    struct addresses *a = &p->addresses;
    size_t n_peers = option_list(o, OPT_LISTEN_PEER_URLS)->n;
    struct node_options options = {
        .name = option_string(o, OPT_NAME),
        .data_dir = data_dir,
        .initial_cluster = o->values[OPT_INITIAL_CLUSTER],
        .initial_cluster_token = o->values[OPT_INITIAL_CLUSTER_TOKEN],
        .initial_cluster_existing = founding_is_forbidden(o),
        .force_new_cluster = option_flag(o, OPT_FORCE_NEW_CLUSTER),
        .initial_advertise_peer_urls = a->peer_urls.items,
        .n_initial_advertise_peer_urls = a->peer_urls.n,
        .routed_peer_url = a->routed_peer_url,
        .peer_sockets = &a->sockets[a->n_sockets - n_peers],
        .n_peer_sockets = n_peers,
        .peer_tls = &p->tls.peers,
        .advertise_client_urls = a->client_urls.items,
        .n_advertise_client_urls = a->client_urls.n,
        .heartbeat_ms = (unsigned)option_number(o, OPT_HEARTBEAT_INTERVAL),
        .election_ms = (unsigned)option_number(o, OPT_ELECTION_TIMEOUT),
        .snapshot_count = option_number(o, OPT_SNAPSHOT_COUNT),
        .snapshot_by_size = option_number(o, OPT_SNAPSHOT_COUNT) == 0,
        .quota_bytes = option_number(o, OPT_QUOTA_BACKEND_BYTES),
        .journal_bytes = option_number(o, OPT_JOURNAL_BYTES),
        .is_history_stated = option_string(o, OPT_AUTO_COMPACTION_RETENTION)[0] != '\0',
        .ended = on_ended,
        .ended_data = p,
    };

    (void)option_retention(o, &options.history_ms, &options.history_revisions, NULL);
    if (option_flag(o, OPT_ENABLE_V2) && !option_is_set(o, OPT_AUTO_COMPACTION_RETENTION)) {
        options.history_revisions_min = V2_HISTORY_EVENTS;
    }
    return options;
}

/* The same command line gives etcd another directory: its clients would find their keys gone. */
static int check_no_etcd_beside(const struct options *o, const char *data_dir, struct err *reterr)
{
    _cleanup_free_ char *etcds = xasprintf("%s.etcd", option_string(o, OPT_NAME));

    if (option_is_set(o, OPT_DATA_DIR) || access(data_dir, F_OK) == 0 ||
        !file_exists(etcds, "member")) {
        return 0;
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "%s holds data of etcd, and Decree would start empty beside it. To move the keys, start "
        "etcd, start decreed with --data-dir %s and other ports, and run: decree import "
        "--from-etcd http://ETCD:2379",
        etcds, data_dir);
}

/* Such a member asks the other founders if its data is missing. */
static bool has_other_founders(const struct options *o)
{
    return strchr(option_string(o, OPT_INITIAL_CLUSTER), ',') != nullptr;
}

static int check_node(struct store_process *p, const char *data_dir, struct err *reterr)
{
    struct node_options options = node_options_of(p, data_dir);
    int rc = check_no_etcd_beside(p->o, data_dir, reterr);

    if (options.quota_bytes != 0 && options.quota_bytes < QUOTA_BYTES_SMALL) {
        log_warn("%s is only %" PRIu64 " bytes: write a unit, as in 8G",
            option_origin(p->o, OPT_QUOTA_BACKEND_BYTES), options.quota_bytes);
    }
    if (option_flag(p->o, OPT_SECURE)) { /* secure_new finds the other members */
        options.initial_cluster = NULL;
        options.initial_cluster_existing = false;
    } else if (rc == 0 && founding_is_noted(p->o) && !has_other_founders(p->o)) {
        rc = founding_check_data(p->o, data_dir, reterr);
    }
    return rc < 0 ? rc : node_check(&options, reterr);
}

static int open_tls(void *data, struct err *reterr)
{
    struct store_process *p = data;

    return store_tls_open(&p->tls, p->o, reterr);
}

static int open_node(struct store_process *p, const char *data_dir, struct err *reterr)
{
    struct node_options options = node_options_of(p, data_dir);

    if (p->secure != NULL && secure_initial_cluster(p->secure) != NULL) {
        options.initial_cluster = secure_initial_cluster(p->secure);
        options.initial_cluster_existing = true;
    }
    return node_open(&p->loop, &options, &p->node, reterr);
}

static int listen_on(
    struct store_process *p, struct bound_socket *s, enum api_part part, struct err *reterr)
{
    kept_sockets_add(s);
    return api_listen(p->api, s, part, reterr);
}

static int serve_clients(struct store_process *p, struct err *reterr)
{
    _cleanup_free_ char *data_dir = option_data_dir(p->o);
    struct addresses *a = &p->addresses;
    const struct str_list *clients = option_list(p->o, OPT_LISTEN_CLIENT_URLS);
    size_t n_metrics = option_list(p->o, OPT_LISTEN_METRICS_URLS)->n;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < clients->n + n_metrics; i++) {
        enum api_part part = i >= clients->n                            ? API_PAGES
            : listen_urls_have_both_schemes(clients, clients->items[i]) ? API_ALL_SCHEMES
                                                                        : API_ALL;

        rc = a->sockets[i].fd >= 0 ? listen_on(p, &a->sockets[i], part, reterr) : 0;
    }
    rc = rc == 0 && a->agent.fd >= 0 ? listen_on(p, &a->agent, API_ALL, reterr) : rc;
    if (rc == 0) {
        log_info("ready name=%s clients=%s peers=%s data=%s", option_string(p->o, OPT_NAME),
            option_string(p->o, OPT_LISTEN_CLIENT_URLS), option_string(p->o, OPT_LISTEN_PEER_URLS),
            data_dir);
        p->serves = true;
        p->ready_by_ms = 0;
        notify_ready();
    }
    return rc;
}

static void on_secured(void *data)
{
    _cleanup_err_ struct err e = {0};

    if (serve_clients(data, &e) < 0) {
        on_ended(data, e.text);
    }
}

/* These certificates need the data directory, or the member's id. */
static int make_certificates(struct store_process *p, struct err *reterr)
{
    struct store *store = node_store(p->node);

    if (p->secure != NULL) {
        return secure_start(p->secure, &p->loop, store, on_secured, p, reterr);
    }
    return trust_ca(store_auth(store)).generation == 0
        ? store_tls_open_auto(&p->tls, p->o, reterr)
        : err_set(reterr, DECREE_EINVALID_CONFIG, "this cluster has a CA of its own: add --secure");
}

/* People give etcd huge numbers for "no limit", so a number above the ceiling stops no start. */
static size_t limit_of(const struct options *o, enum option_id id, size_t ceiling)
{
    if (option_number(o, id) <= ceiling) {
        return (size_t)option_number(o, id);
    }
    log_warn("%s: %s is above the ceiling of %s, so the limit is %zu", option_origin(o, id),
        option_string(o, id), option_name(id), ceiling);
    return ceiling;
}

static void list_shared(const void *options, struct strbuf *out)
{
    shared_options_list(options, out);
}

static int open_api(
    struct store_process *p, const struct options *o, struct addresses *a, struct err *reterr)
{
    struct api_options options = {
        .leaderless_ms = 3 * (unsigned)option_number(o, OPT_ELECTION_TIMEOUT),
        .progress_interval_ms = (unsigned)option_number(o, OPT_WATCH_PROGRESS_NOTIFY_INTERVAL),
        .password_bytes_min = (size_t)option_number(o, OPT_PASSWORD_MIN_LENGTH),
        .bcrypt_cost = (unsigned)option_number(o, OPT_BCRYPT_COST),
        .journal = node_journal(p->node),
        .enable_v2 = option_flag(o, OPT_ENABLE_V2),
        .consul_datacenter =
            option_flag(o, OPT_ENABLE_CONSUL) ? option_string(o, OPT_CONSUL_DATACENTER) : NULL,
        .host_whitelist = option_list(o, OPT_HOST_WHITELIST)->items,
        .n_host_whitelist = option_list(o, OPT_HOST_WHITELIST)->n,
        .client_urls = option_list(o, OPT_ADVERTISE_CLIENT_URLS)->items,
        .n_client_urls = option_list(o, OPT_ADVERTISE_CLIENT_URLS)->n,
        .txn_ops_max = limit_of(o, OPT_MAX_TXN_OPS, TXN_OPS_CEILING),
        .request_bytes_max = limit_of(o, OPT_MAX_REQUEST_BYTES, REQUEST_BYTES_CEILING),
        .ignores_common_names = p->secure == NULL && !option_flag(o, OPT_CLIENT_CERT_AUTH),
        .has_fixed_ttl = strncmp(option_string(o, OPT_AUTH_TOKEN), "jwt", 3) == 0,
        .has_own_ca = p->secure != NULL,
        .cert_ttl_s = option_number(o, OPT_CERT_TTL) / 1000,
        .list_shared = list_shared,
        .list_shared_data = o,
    };
    int rc = addresses_open_inside(o, a, reterr);

    rc = rc == 0 ? make_certificates(p, reterr) : rc;
    options.tls = p->tls.clients;
    options.agent_socket = a->agent.path;
    (void)option_token_ttl(o, &options.token_ttl_s, NULL);
    if (options.has_fixed_ttl) {
        log_warn(
            "%s: only ttl has an effect. Logins work, but Decree signs tokens with its own key: "
            "they are no JWTs, and JWTs of other issuers are refused",
            option_origin(o, OPT_AUTH_TOKEN));
    }
    heap_start_returning();
    p->api = api_new(&p->loop, node_store(p->node), &options);
    store_tls_watch(&p->tls, &p->loop, p->api, p->node);
    return rc == 0 && p->secure == NULL ? serve_clients(p, reterr) : rc;
}

/* The start failed half-way: closes everything again, for which the loop has to run. */
static void undo_start(struct store_process *p)
{
    if (p->api != NULL) {
        process_stop(p);
    } else if (p->node != NULL) {
        node_stop(p->node, on_node_stopped, p);
    } else {
        uv_close((uv_handle_t *)&p->terminate, NULL);
        uv_close((uv_handle_t *)&p->interrupt, NULL);
    }
}

static int start(
    struct store_process *p, const struct options *o, int checked_fd, struct err *reterr)
{
    _cleanup_free_ char *data_dir = option_data_dir(o);
    _cleanup_close_ int note_fd = founding_note_open(o);
    int rc = kept_sockets_receive(o, reterr);

    if (rc == 0) {
        rc = addresses_open(o, &p->addresses, reterr);
    }
    if (rc == 0) {
        rc = check_node(p, data_dir, reterr);
    }
    /* After the sockets, since only root may bind ports below 1024. The user of the store opens the
     * certificates, since it must be able to read changed files later. */
    if (rc == 0) {
        rc = privileges_drop(o->values[OPT_USER], data_dir, open_tls, p, reterr);
    }
    if (rc == 0 && option_flag(o, OPT_SECURE)) {
        rc = secure_new(o, &p->addresses, &p->tls, &p->secure, reterr);
    }
    /* Until here a signal ends the process at once, also while it tries to join. */
    (void)uv_signal_start(&p->terminate, on_signal, SIGTERM);
    (void)uv_signal_start(&p->interrupt, on_signal, SIGINT);
    /* open_node may found a cluster, which cannot be taken back: everything that may fail because
     * of an option comes before it. */
    if (rc == 0 && checked_fd >= 0) {
        (void)eventfd_write(checked_fd, 1);
    }
    if (rc == 0) {
        notify_status("reads its data");
        rc = open_node(p, data_dir, reterr);
    }
    if (rc == 0) {
        founding_note_write(note_fd);
        before_sleep_start(&p->before_sleep, &p->loop, before_sleep, p);
        uv_update_time(&p->loop);
        p->ready_by_ms = uv_now(&p->loop) + READY_WAIT_MS;
        notifier_start(&p->notifier, &p->loop, describe, p);
        rc = open_api(p, o, &p->addresses, reterr);
    }
    return rc;
}

/* Root can use the same path in a shell, so the plain error misleads. */
static const char *sandbox_hint(int rc)
{
    return rc == -EROFS && getenv(UNIT_VARIABLE) != NULL
        ? ". For a directory outside " DATA_DIR_DEFAULT
          ", create it for the user decree, and add ReadWritePaths=DIRECTORY with systemctl edit "
          "decreed"
        : "";
}

int store_main(const struct options *o, int checked_fd)
{
    struct store_process p = {.o = o};
    _cleanup_err_ struct err e = {0};
    int rc;

    /* Passwords, handshakes, large requests and certificates each use a thread or two. Lookups of
     * names may hang in half of all threads. */
    (void)setenv("UV_THREADPOOL_SIZE", "12", 0);
    raise_file_limit();
    if (uv_loop_init(&p.loop) != 0) {
        log_error("cannot make an event loop");
        return EXIT_FAILED;
    }
    (void)uv_signal_init(&p.loop, &p.terminate);
    (void)uv_signal_init(&p.loop, &p.interrupt);
    p.terminate.data = p.interrupt.data = &p;
    rc = start(&p, o, checked_fd, &e);
    if (rc < 0) {
        log_error("cannot start: %s%s", e.text != NULL ? e.text : err_text(rc), sandbox_hint(rc));
        undo_start(&p);
    }
    (void)uv_run(&p.loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&p.loop);
    secure_free(p.secure);
    store_tls_deinit(&p.tls);
    addresses_close(&p.addresses);
    if (rc < 0) {
        kept_sockets_release();
        return notify_failure(rc, e.text != NULL ? e.text : err_text(rc), EXIT_REFUSED);
    }
    return p.refused ? EXIT_REFUSED : 0;
}
