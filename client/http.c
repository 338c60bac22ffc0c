/* libcurl's multi interface on libuv. libcurl says which sockets to watch (on_socket) and when to
 * call it again (on_timer_wanted); libuv tells libcurl which socket is ready.
 *
 * libcurl's functions may not be called inside its own callbacks. These therefore only copy bytes
 * and put requests on the list `ready`; dispatch() calls the requests' owners afterwards, who may
 * start and abort requests there.
 *
 * libcurl has a single limit for lookup and connection. So a request to a name has a first pass
 * with a long limit, which ends when libcurl makes a socket. The second pass finds the name in
 * libcurl's cache.
 *
 * The host's CAs lie in a bundle and in a directory. With both, libcurl parses the whole bundle for
 * each connection. So a pass takes one of them, and a further pass the other, if that is needed. */
#include "http.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host_cas.h"
#include "list.h"
#include "release.h"

enum {
    SHORT_BODY_BYTES = 16 * 1024,
    HOST_CAS_KEPT_S = 600,
    WRITE_IDLE_S = 20, /* of a connection for never_repeats; a member closes it much later */
};

struct v3_http {
    CURLM *multi;
    uv_loop_t *loop;
    uv_timer_t timer;
    struct list requests;
    struct list ready; /* requests with news (bytes, or the end) for their owners */
    size_t body_bytes; /* that all requests hold */
    bool in_timer;     /* inside on_timer */
    bool closing;
};

enum lookup { LOOKUP_NONE, LOOKUP_RUNNING, LOOKUP_FOUND };
enum host_cas { CAS_OTHER, CAS_BUNDLE, CAS_DIRECTORY };

struct v3_http_request {
    struct v3_http *h;
    struct v3_http_spec spec; /* its strings are gone */
    struct list link;
    struct list ready_link; /* linked while it is in `ready` */
    CURL *easy;
    struct curl_slist *headers; /* owned */
    struct curl_slist *route;   /* owned; for connect_to */
    uv_timer_t *patience;       /* owned; for timeout_ms, once there is a connection */
    curl_off_t progress;        /* bytes in both directions */
    enum lookup lookup;
    enum host_cas cas_left; /* to try if the server's certificate is not trusted */
    char *first_error;      /* owned; of the pass with the other CAs, or NULL */
    bool was_sending;
    bool has_reconnected; /* after sending: a later error says nothing about the request */
    struct strbuf in;
    bool done;
    bool too_large;
    CURLcode code;
    char error[CURL_ERROR_SIZE];
};

static void on_handle_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void request_free(struct v3_http_request *r)
{
    list_del(&r->link);
    list_del(&r->ready_link);
    (void)curl_multi_remove_handle(r->h->multi, r->easy);
    curl_easy_cleanup(r->easy);
    curl_slist_free_all(r->headers);
    curl_slist_free_all(r->route);
    r->patience->data = r->patience;
    uv_close((uv_handle_t *)r->patience, on_handle_closed);
    r->h->body_bytes -= r->in.len;
    strbuf_deinit(&r->in);
    free(r->first_error);
    free(r);
}

static void set_ready(struct v3_http_request *r)
{
    if (list_empty(&r->ready_link)) {
        list_add_tail(&r->h->ready, &r->ready_link);
    }
}

static void end(struct v3_http_request *r, CURLcode code)
{
    r->done = true;
    r->code = code;
    set_ready(r);
}

static void start_patience(struct v3_http_request *r);

static void begin_pass(struct v3_http_request *r, enum lookup lookup)
{
    uint64_t connect_ms = r->spec.limits_all
        ? r->spec.timeout_ms
        : MIN(r->spec.timeout_ms, (uint64_t)V3_HTTP_CONNECT_MS);

    r->lookup = lookup;
    (void)curl_easy_setopt(r->easy, CURLOPT_CONNECTTIMEOUT_MS,
        lookup == LOOKUP_RUNNING ? (long)V3_HTTP_LOOKUP_MS
                                 : (long)MIN(connect_ms, (uint64_t)INT_MAX));
    if (r->spec.limits_all && lookup == LOOKUP_NONE && r->first_error == NULL) {
        start_patience(r);
    }
    if (curl_multi_add_handle(r->h->multi, r->easy) != CURLM_OK) {
        decree_fatal("libcurl refuses a request");
    }
}

/* Returns false, without a change, if libcurl was built without one of the two. */
static bool trust_host_cas(CURL *e, enum host_cas cas)
{
    char *bundle = NULL, *directory = NULL;

    (void)curl_easy_getinfo(e, CURLINFO_CAINFO, &bundle);
    (void)curl_easy_getinfo(e, CURLINFO_CAPATH, &directory);
    if (bundle == NULL || directory == NULL) {
        return false;
    }
    (void)curl_easy_setopt(e, CURLOPT_CAINFO, cas == CAS_BUNDLE ? host_cas_bundle(bundle) : NULL);
    (void)curl_easy_setopt(e, CURLOPT_CAPATH, cas == CAS_DIRECTORY ? directory : NULL);
    (void)curl_easy_setopt(
        e, CURLOPT_CA_CACHE_TIMEOUT, cas == CAS_BUNDLE ? (long)HOST_CAS_KEPT_S : 0L);
    return true;
}

static void try_other_cas(struct v3_http_request *r, CURLcode result)
{
    (void)curl_multi_remove_handle(r->h->multi, r->easy);
    (void)trust_host_cas(r->easy, r->cas_left);
    r->cas_left = CAS_OTHER;
    r->first_error = result == CURLE_PEER_FAILED_VERIFICATION ? xstrdup(r->error) : NULL;
    begin_pass(r, LOOKUP_NONE);
}

/* A host may lack the bundle. */
static bool is_untrusted(CURLcode result)
{
    return result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE;
}

static void collect_finished(struct v3_http *h)
{
    CURLMsg *msg;
    int left;

    while ((msg = curl_multi_info_read(h->multi, &left)) != NULL) {
        struct v3_http_request *r = NULL;

        if (msg->msg != CURLMSG_DONE) {
            continue;
        }
        (void)curl_easy_getinfo(msg->easy_handle, CURLINFO_PRIVATE, &r);
        if (r->lookup == LOOKUP_FOUND) {
            (void)curl_multi_remove_handle(h->multi, r->easy);
            begin_pass(r, LOOKUP_NONE);
        } else if (is_untrusted(msg->data.result) && r->cas_left != CAS_OTHER) {
            try_other_cas(r, msg->data.result);
        } else if (is_untrusted(msg->data.result) && r->first_error != NULL) {
            (void)snprintf(r->error, sizeof(r->error), "%s", r->first_error);
            end(r, CURLE_PEER_FAILED_VERIFICATION);
        } else {
            end(r, msg->data.result);
        }
    }
}

/* libcurl's and OpenSSL's texts about certificates, and what they mean. */
struct tls_error {
    const char *text, *meaning;
};

static const struct tls_error tls_errors[] = {
    {"alert certificate required",
        "the server accepts only clients with a certificate: give --cert and --key"},
    {"alert certificate expired",
        "the certificate of --cert has expired, or the server's list of revoked certificates"},
    {"alert certificate revoked", "the certificate of --cert is revoked"},
    {"alert unknown ca", "the server does not trust the CA that signed the certificate of --cert"},
    {"alert bad certificate",
        "the server refuses the certificate of --cert, perhaps for the host names in it"},
    {"alert unsupported certificate", "the certificate of --cert is not made for clients"},
    {"wrong version number", "the server has no TLS at this port: write http://"},
    {"self-signed certificate",
        V3_HTTP_OTHER_CA ": name the CA with --cacert"},
    {"unable to get local issuer",
        V3_HTTP_OTHER_CA ": name the CA with --cacert"},
    {"certificate has expired", "the server's certificate has expired"},
    {"certificate is not yet valid",
        "the server's certificate is not valid yet: compare the clocks of both hosts"},
    {"subject name", V3_HTTP_OTHER_NAME},
};

static const struct tls_error *tls_error_of(const struct v3_http_request *r)
{
    for (size_t i = 0; i < ARRAY_SIZE(tls_errors); i++) {
        if (strstr(r->error, tls_errors[i].text) != NULL) {
            return &tls_errors[i];
        }
    }
    return NULL;
}

/* The tunnel lets TLS begin before it has reached the server. */
static bool is_closed_by_tunnel(const struct v3_http_request *r)
{
    if (r->code == CURLE_SSL_CONNECT_ERROR) {
        return tls_error_of(r) == NULL && strstr(r->error, "alert") == NULL;
    }
    return r->code == CURLE_PROXY;
}

static const char *error_of(const struct v3_http_request *r, bool sent)
{
    long os_errno = 0;

    (void)curl_easy_getinfo(r->easy, CURLINFO_OS_ERRNO, &os_errno);
    if (r->spec.proxy != NULL && is_closed_by_tunnel(r)) {
        return "its port does not answer the SSH host";
    }
    if (r->spec.proxy != NULL && r->code == CURLE_COULDNT_CONNECT) {
        return "ssh is not connected";
    }
    if (r->code == CURLE_COULDNT_CONNECT) {
        /* libcurl's own text names "localhost port 80" also for a unix socket. */
        return os_errno != 0 ? strerror((int)os_errno) : "cannot connect";
    }
    if (r->code == CURLE_OPERATION_TIMEDOUT && r->lookup == LOOKUP_RUNNING && !sent) {
        return "no name server answers in time: look at /etc/resolv.conf";
    }
    if (r->code == CURLE_OPERATION_TIMEDOUT) {
        return sent ? V3_HTTP_LATE : "cannot connect in time";
    }
    if (r->code == CURLE_PARTIAL_FILE || r->code == CURLE_ABORTED_BY_CALLBACK) {
        return V3_HTTP_CLOSED;
    }
    return r->error[0] != '\0' ? r->error : curl_easy_strerror(r->code);
}

static struct v3_http_result result_of(const struct v3_http_request *r)
{
    struct v3_http_result result = {.body = strbuf_bytes(&r->in), .too_large = r->too_large};
    const struct tls_error *tls_error = r->code != CURLE_OK ? tls_error_of(r) : NULL;
    long bytes_sent = 0;

    (void)curl_easy_getinfo(r->easy, CURLINFO_RESPONSE_CODE, &result.status);
    (void)curl_easy_getinfo(r->easy, CURLINFO_REQUEST_SIZE, &bytes_sent);
    result.answered = result.status != 0 || tls_error != NULL;
    /* A client of TLS 1.3 may send the request before the server refuses the certificate. */
    result.sent = (bytes_sent > 0 || (r->spec.never_repeats && r->was_sending)) &&
        (tls_error == NULL || r->has_reconnected);
    result.library_error = r->code != CURLE_OK ? error_of(r, result.sent) : NULL;
    result.error = tls_error != NULL ? tls_error->meaning : result.library_error;
    result.is_unreachable = r->code == CURLE_COULDNT_CONNECT;
    result.is_untrusted = is_untrusted(r->code);
    /* The SETTINGS of a server with only HTTP/2 look like HTTP/0.9. */
    result.is_other_protocol = r->code == CURLE_UNSUPPORTED_PROTOCOL;
    result.request = r;
    return result;
}

const char *v3_http_header(const struct v3_http_result *result, const char *name)
{
    struct curl_header *header;

    return curl_easy_header(result->request->easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK
        ? header->value
        : NULL;
}

static void finish(struct v3_http_request *r)
{
    struct v3_http_result result = result_of(r);
    curl_socket_t fd = CURL_SOCKET_BAD;

    if (r->spec.on_connected != NULL && r->code == CURLE_OK) {
        (void)uv_timer_stop(r->patience);
        (void)curl_easy_getinfo(r->easy, CURLINFO_ACTIVESOCKET, &fd);
        r->spec.on_connected(r->spec.data, fd);
        return;
    }
    r->spec.on_done(r->spec.data, &result);
    request_free(r);
}

/* Gives on_data the bytes; false when it has aborted the request, which is gone then. */
static bool hand_out(struct v3_http_request *r)
{
    size_t used = r->spec.on_data(r->spec.data, strbuf_bytes(&r->in));

    if (used == SIZE_MAX) {
        return false;
    }
    decree_assert(used <= r->in.len);
    memmove(r->in.data, r->in.data + used, r->in.len - used);
    r->in.len -= used;
    r->h->body_bytes -= used;
    return true;
}

static void dispatch(struct v3_http *h)
{
    collect_finished(h);
    while (!list_empty(&h->ready)) {
        struct v3_http_request *r = list_entry(h->ready.next, struct v3_http_request, ready_link);

        list_del(&r->ready_link);
        if (r->spec.on_data != NULL && r->in.len > 0 && !hand_out(r)) {
            continue;
        }
        if (r->done) {
            finish(r);
        }
    }
}

static void action(struct v3_http *h, curl_socket_t fd, int events)
{
    int running;

    (void)curl_multi_socket_action(h->multi, fd, events, &running);
    dispatch(h);
}

static void on_timer(uv_timer_t *timer)
{
    struct v3_http *h = timer->data;

    h->in_timer = true;
    action(h, CURL_SOCKET_TIMEOUT, 0);
    h->in_timer = false;
}

/* One socket of libcurl's that libuv watches. */
struct watched {
    uv_poll_t poll;
    struct v3_http *h;
    curl_socket_t fd;
    int events; /* that libcurl waits for */
};

static void on_poll(uv_poll_t *poll, int status, int events)
{
    struct watched *w = poll->data;
    int flags = 0;

    /* libuv does not tell which error a socket has, and stops watching it. So libcurl must use the
     * socket until it meets the error. It can then name the cause, such as a reset. */
    if (status < 0) {
        events = w->events;
        (void)uv_poll_start(poll, events, on_poll);
    }
    flags |= (events & UV_READABLE) != 0 ? CURL_CSELECT_IN : 0;
    flags |= (events & UV_WRITABLE) != 0 ? CURL_CSELECT_OUT : 0;
    action(w->h, w->fd, flags);
}

static int on_timer_wanted(CURLM *multi _unused_, long timeout_ms, void *data)
{
    struct v3_http *h = data;

    if (timeout_ms < 0 || h->closing) {
        return uv_timer_stop(&h->timer);
    }
    /* When a timer callback starts a timer of 0 ms, libuv 1.44 runs it before it looks at sockets.
     * A server without pauses would keep the loop there for ever. */
    return uv_timer_start(
        &h->timer, on_timer, h->in_timer && timeout_ms == 0 ? 1 : (uint64_t)timeout_ms, 0);
}

static struct watched *watch_socket(struct v3_http *h, curl_socket_t fd)
{
    struct watched *w = xcalloc(1, sizeof(*w));

    w->h = h;
    w->fd = fd;
    if (uv_poll_init_socket(h->loop, &w->poll, fd) < 0) {
        free(w);
        return NULL;
    }
    w->poll.data = w;
    (void)curl_multi_assign(h->multi, fd, w);
    return w;
}

static int on_socket(CURL *easy _unused_, curl_socket_t fd, int what, void *data, void *socket_data)
{
    struct v3_http *h = data;
    struct watched *w = socket_data;
    int events = 0;

    if (what == CURL_POLL_REMOVE) {
        if (w != NULL) {
            (void)curl_multi_assign(h->multi, fd, NULL);
            uv_close((uv_handle_t *)&w->poll, on_handle_closed);
        }
        return 0;
    }
    if (w == NULL && (w = watch_socket(h, fd)) == NULL) {
        return -1;
    }
    events |= (what & CURL_POLL_IN) != 0 ? UV_READABLE : 0;
    events |= (what & CURL_POLL_OUT) != 0 ? UV_WRITABLE : 0;
    w->events = events;
    return uv_poll_start(&w->poll, events, on_poll);
}

static size_t on_body(char *bytes, size_t size, size_t n, void *data)
{
    struct v3_http_request *r = data;
    bool shares = r->spec.shares_body_max && r->in.len + size * n > SHORT_BODY_BYTES;
    long status = 0;

    if ((shares ? r->h->body_bytes : r->in.len) + size * n > r->spec.body_max) {
        r->too_large = true;
        if (shares) { /* at once, or the other answers of this turn would fail too */
            r->h->body_bytes -= r->in.len;
            strbuf_deinit(&r->in);
        }
        return 0; /* ends the transfer */
    }
    (void)curl_easy_getinfo(r->easy, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200) {
        r->spec.on_data = NULL; /* an error is no stream */
    }
    if (r->spec.on_data != NULL) {
        (void)uv_timer_stop(r->patience);
    }
    strbuf_append(&r->in, bytes, size * n);
    r->h->body_bytes += size * n;
    set_ready(r);
    return size * n;
}

/* Keep-alive probes find a dead host while the connection is silent, this option while data is on
 * its way. */
static int on_socket_made(void *data, curl_socket_t fd, curlsocktype purpose _unused_)
{
    struct v3_http_request *r = data;
    unsigned ms = r->spec.limits_all ? 0 : V3_HTTP_DEAD_PEER_MS;

    r->has_reconnected = r->spec.never_repeats && r->was_sending;
    if (r->lookup != LOOKUP_NONE) {
        r->lookup = LOOKUP_FOUND;
        return CURL_SOCKOPT_ERROR;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
    (void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* a command must not inherit the login */
    return CURL_SOCKOPT_OK;
}

/* The kernel goes on sending the bytes of a closed socket, so an abandoned request could arrive
 * many seconds later. A reset drops them. The last words of TLS and HTTP/2 need none. */
static int close_socket(void *data _unused_, curl_socket_t fd)
{
    enum { LAST_WORDS_BYTES_MAX = 100 };
    const struct linger reset = {.l_onoff = 1, .l_linger = 0};
    int unconfirmed = 0;

    if (ioctl(fd, SIOCOUTQ, &unconfirmed) == 0 && unconfirmed > LAST_WORDS_BYTES_MAX) {
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    }
    return close(fd);
}

struct v3_http *v3_http_new(uv_loop_t *loop)
{
    struct v3_http *h = xcalloc(1, sizeof(*h));

    h->loop = loop;
    list_init(&h->requests);
    list_init(&h->ready);
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK ||
        (h->multi = curl_multi_init()) == NULL) {
        decree_fatal("libcurl cannot be initialised");
    }
    (void)uv_timer_init(loop, &h->timer);
    h->timer.data = h;
    (void)curl_multi_setopt(h->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
    (void)curl_multi_setopt(h->multi, CURLMOPT_SOCKETDATA, h);
    (void)curl_multi_setopt(h->multi, CURLMOPT_TIMERFUNCTION, on_timer_wanted);
    (void)curl_multi_setopt(h->multi, CURLMOPT_TIMERDATA, h);
    return h;
}

void v3_http_keep_connections(struct v3_http *h, unsigned n)
{
    (void)curl_multi_setopt(h->multi, CURLMOPT_MAXCONNECTS, (long)n);
}

struct v3_http *v3_http_free(struct v3_http *h)
{
    if (h == NULL) {
        return NULL;
    }
    h->closing = true;
    list_for_each_safe (it, &h->requests) {
        request_free(list_entry(it, struct v3_http_request, link));
    }
    (void)curl_multi_cleanup(h->multi);
    curl_global_cleanup();
    uv_close((uv_handle_t *)&h->timer, on_handle_closed);
    return NULL;
}

/* libcurl keeps the CAs of a file for a day, but an agent has to notice a new file. The CAs of the
 * host are many, and hardly ever change. */
static void set_tls(CURL *e, const struct tls_files *tls)
{
    if (tls->ca_text != NULL && tls->ca_text[0] == '\0') {
        (void)curl_easy_setopt(e, CURLOPT_SSL_VERIFYPEER, 0L);
        (void)curl_easy_setopt(e, CURLOPT_SSL_VERIFYHOST, 0L);
    } else if (tls->ca_text != NULL) {
        struct curl_blob text = {(char *)tls->ca_text, strlen(tls->ca_text), CURL_BLOB_COPY};

        (void)curl_easy_setopt(e, CURLOPT_CAINFO_BLOB, &text);
    }
    if (tls->ca != NULL || tls->ca_text != NULL) {
        (void)curl_easy_setopt(e, CURLOPT_CAINFO, tls->ca);
        (void)curl_easy_setopt(e, CURLOPT_CAPATH, NULL);
        (void)curl_easy_setopt(e, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    }
    if (tls->cert != NULL) {
        (void)curl_easy_setopt(e, CURLOPT_SSLCERT, tls->cert);
        (void)curl_easy_setopt(e, CURLOPT_SSLKEY, tls->key);
    }
}

static void set_options(struct v3_http_request *r)
{
    const struct v3_http_spec *spec = &r->spec;
    CURL *e = r->easy;

    /* These calls fail only for options unknown to this libcurl; the build requires 7.88. */
    (void)curl_easy_setopt(e, CURLOPT_PRIVATE, r);
    (void)curl_easy_setopt(e, CURLOPT_URL, spec->url);
    (void)curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    /* http_proxy in the environment must not redirect the store. */
    (void)curl_easy_setopt(e, CURLOPT_PROXY, "");
    if (spec->proxy != NULL) {
        _cleanup_free_ char *proxy = xasprintf("socks5h://localhost%s", spec->proxy);

        (void)curl_easy_setopt(e, CURLOPT_PROXY, proxy);
        (void)curl_easy_setopt(e, CURLOPT_NOPROXY, ""); /* NO_PROXY must not bypass it */
        if (address_is_tls(spec->url)) { /* see cli/ssh/connect_client.c */
            (void)curl_easy_setopt(e, CURLOPT_PROXYUSERNAME, "tls");
        }
    }
    set_tls(e, spec->tls);
    if (spec->ca_dir == NULL && spec->tls->ca == NULL && spec->tls->ca_text == NULL) {
        /* A bare connection has its own multi handle, which has no bundle in its cache. */
        bool is_bare = spec->on_connected != NULL;

        if (trust_host_cas(e, is_bare ? CAS_DIRECTORY : CAS_BUNDLE)) {
            r->cas_left = is_bare ? CAS_BUNDLE : CAS_DIRECTORY;
        }
    } else if (spec->ca_dir != NULL) {
        (void)curl_easy_setopt(e, CURLOPT_CAINFO, spec->tls->ca);
        (void)curl_easy_setopt(e, CURLOPT_CAPATH, spec->ca_dir);
    }
    if (spec->connect_to != NULL) {
        _cleanup_free_ char *route = xasprintf("::%s", spec->connect_to);

        r->route = curl_slist_append(NULL, route);
        (void)curl_easy_setopt(e, CURLOPT_CONNECT_TO, r->route);
    }
    (void)curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    /* Else the end of a request waits for the thread of its name lookup. */
    (void)curl_easy_setopt(e, CURLOPT_QUICK_EXIT, 1L);
    if (spec->unix_socket != NULL) {
        (void)curl_easy_setopt(e, CURLOPT_UNIX_SOCKET_PATH, spec->unix_socket);
    } else {
        (void)curl_easy_setopt(e, CURLOPT_TCP_KEEPALIVE, 1L);
        (void)curl_easy_setopt(e, CURLOPT_TCP_KEEPIDLE, V3_HTTP_DEAD_PEER_MS / 2000L);
        (void)curl_easy_setopt(e, CURLOPT_TCP_KEEPINTVL, 1L);
    }
    (void)curl_easy_setopt(e, CURLOPT_SOCKOPTFUNCTION, on_socket_made);
    (void)curl_easy_setopt(e, CURLOPT_SOCKOPTDATA, r);
    (void)curl_easy_setopt(e, CURLOPT_ERRORBUFFER, r->error);
}

static void on_patience_over(uv_timer_t *timer)
{
    struct v3_http_request *r = timer->data;

    end(r, CURLE_OPERATION_TIMEDOUT);
    dispatch(r->h);
}

static void start_patience(struct v3_http_request *r)
{
    (void)uv_timer_start(r->patience, on_patience_over, r->spec.timeout_ms, 0);
}

static int on_sending(
    void *data, char *ip _unused_, char *own_ip _unused_, int port _unused_, int own_port _unused_)
{
    struct v3_http_request *r = data;

    if (r->spec.never_repeats && r->was_sending) {
        return CURL_PREREQFUNC_ABORT;
    }
    r->was_sending = true;
    if (!r->spec.limits_all) {
        start_patience(r);
    }
    return CURL_PREREQFUNC_OK;
}

static int on_progress(void *data, curl_off_t down_total _unused_, curl_off_t down,
    curl_off_t up_total _unused_, curl_off_t up)
{
    struct v3_http_request *r = data;

    if (down + up != r->progress && uv_is_active((uv_handle_t *)r->patience)) {
        r->progress = down + up;
        start_patience(r);
    }
    return 0;
}

static void set_request(struct v3_http_request *r)
{
    const struct v3_http_spec *spec = &r->spec;
    CURL *e = r->easy;

    if (spec->body != NULL) {
        bool is_json = spec->body_len == 0;

        r->headers =
            curl_slist_append(NULL, is_json ? "Content-Type: application/json" : "Content-Type:");
        (void)curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE,
            (curl_off_t)(is_json ? strlen(spec->body) : spec->body_len));
        (void)curl_easy_setopt(e, CURLOPT_COPYPOSTFIELDS, spec->body);
    }
    for (size_t i = 0; spec->headers != NULL && spec->headers[i] != NULL; i++) {
        r->headers = curl_slist_append(r->headers, spec->headers[i]);
    }
    /* Without this libcurl waits for "100 Continue" before it sends a larger body. */
    r->headers = curl_slist_append(r->headers, "Expect:");
    if (spec->token != NULL) {
        _cleanup_free_ char *header = xasprintf("Authorization: %s", spec->token);

        r->headers = curl_slist_append(r->headers, header);
    }
    (void)curl_easy_setopt(e, CURLOPT_FRESH_CONNECT, spec->once ? 1L : 0L);
    if (spec->never_repeats) {
        (void)curl_easy_setopt(e, CURLOPT_MAXAGE_CONN, (long)WRITE_IDLE_S);
    }
    (void)curl_easy_setopt(e, CURLOPT_FORBID_REUSE, spec->closes ? 1L : 0L);
    /* A resumed session would hide a new certificate. */
    (void)curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, spec->closes ? 0L : 1L);
    (void)curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, spec->method);
    if (spec->method != NULL && strcmp(spec->method, "HEAD") == 0) {
        (void)curl_easy_setopt(e, CURLOPT_NOBODY, 1L);
    }
    (void)curl_easy_setopt(e, CURLOPT_PATH_AS_IS, 1L);
    (void)curl_easy_setopt(e, CURLOPT_HTTPHEADER, r->headers);
    (void)curl_easy_setopt(e, CURLOPT_USERAGENT, release_user_agent);
    (void)curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_body);
    (void)curl_easy_setopt(e, CURLOPT_WRITEDATA, r);
    (void)curl_easy_setopt(e, CURLOPT_CLOSESOCKETFUNCTION, close_socket);
    (void)curl_easy_setopt(e, CURLOPT_PREREQFUNCTION, on_sending);
    (void)curl_easy_setopt(e, CURLOPT_PREREQDATA, r);
    (void)curl_easy_setopt(e, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)curl_easy_setopt(e, CURLOPT_XFERINFODATA, r);
    (void)curl_easy_setopt(e, CURLOPT_NOPROGRESS, spec->limits_silence ? 0L : 1L);
}

/* If libcurl offered HTTP/2 itself, it would also speak it. Without a common protocol a server
 * would end the handshake, so HTTP/1.1 is offered too. */
static CURLcode offer_http2(CURL *easy _unused_, void *context, void *data _unused_)
{
    static const unsigned char offered[] = "\x02h2\x08http/1.1";

    return SSL_CTX_set_alpn_protos(context, offered, sizeof(offered) - 1) == 0
        ? CURLE_OK
        : CURLE_OUT_OF_MEMORY;
}

struct v3_http_request *v3_http_start(struct v3_http *h, const struct v3_http_spec *spec)
{
    struct v3_http_request *r = xcalloc(1, sizeof(*r));

    decree_assert(!h->closing && spec->timeout_ms > 0);
    r->h = h;
    r->spec = *spec;
    list_init(&r->ready_link);
    list_add_tail(&h->requests, &r->link);
    r->easy = curl_easy_init();
    if (r->easy == NULL) {
        decree_fatal("out of memory in libcurl");
    }
    set_options(r);
    if (spec->on_connected != NULL) {
        (void)curl_easy_setopt(r->easy, CURLOPT_CONNECT_ONLY, 1L);
        (void)curl_easy_setopt(r->easy, CURLOPT_SSL_ENABLE_ALPN, 0L);
        (void)curl_easy_setopt(r->easy, CURLOPT_SSL_CTX_FUNCTION, offer_http2);
    } else {
        set_request(r);
    }
    r->patience = xcalloc(1, sizeof(*r->patience));
    (void)uv_timer_init(h->loop, r->patience);
    r->patience->data = r;
    begin_pass(r, spec->is_name && spec->proxy == NULL ? LOOKUP_RUNNING : LOOKUP_NONE);
    return r;
}

static size_t count_or_fail(
    struct v3_http_request *r, CURLcode code, size_t n, struct v3_http_result *ret_failure)
{
    if (code != CURLE_OK && code != CURLE_AGAIN) {
        r->code = code;
        *ret_failure = result_of(r);
    }
    return code == CURLE_OK ? n : 0;
}

size_t v3_http_send(struct v3_http_request *r, struct bytes b, struct v3_http_result *ret_failure)
{
    size_t n = 0;
    CURLcode code = curl_easy_send(r->easy, b.data, b.len, &n);

    return count_or_fail(r, code, n, ret_failure);
}

size_t v3_http_receive(
    struct v3_http_request *r, void *to, size_t room, struct v3_http_result *ret_failure)
{
    size_t n = 0;
    CURLcode code = curl_easy_recv(r->easy, to, room, &n);

    return count_or_fail(r, code == CURLE_OK && n == 0 ? CURLE_PARTIAL_FILE : code, n, ret_failure);
}

void v3_http_abort(struct v3_http_request *r)
{
    request_free(r);
}
