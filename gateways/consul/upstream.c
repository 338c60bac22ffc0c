/* A request begins at the member that serves the gateway's own client, which notices dead members.
 * It goes on to the next member if it was not sent, or if a repetition does no harm.
 *
 * A member that hangs keeps its connections, and a blocking query cannot tell that from a quiet
 * store. So when the gateway's own client leaves a member, all reads follow it. */
#include "upstream.h"

#include <inttypes.h>

enum {
    ANSWER_BYTES_MAX = 64 << 20,
    LOOK_MS = 500,
    JITTER_PART = 16 /* a member adds so much to a wait */
};

static bool may_repeat(const struct upstream *u)
{
    return strcmp(u->method, "GET") == 0 ||
        bytes_starts_with(bytes_str(u->target), BYTES_LITERAL("/v1/session/renew/"));
}

/* A client would take this 404 for a missing key. */
static bool lacks_api(const struct v3_http_result *result)
{
    return result->status == 404 && bytes_is(result->body, "404 page not found\n");
}

static void ask_next(struct upstream *u);

static void end_request(struct upstream *u)
{
    u->request = NULL;
    list_del(&u->link);
    free(TAKE_PTR(u->member));
}

static void on_done(void *data, const struct v3_http_result *result)
{
    struct upstream *u = data;
    bool has_failed = (result->error != NULL && !result->too_large) ||
        (result->status == 500 && bytes_is(result->body, "No cluster leader"));

    end_request(u);
    if (u->members.n > 0 &&
        (lacks_api(result) || (has_failed && (!result->sent || may_repeat(u))))) {
        ask_next(u);
    } else {
        upstream_cancel(u);
        u->on_done(u, result);
    }
}

static struct str_list headers_of(const struct upstream *u)
{
    static const char *const passed[] = {
        "X-Consul-Token", "Authorization", "X-Consul-Namespace", "X-Consul-Partition"};
    struct str_list headers = {0};

    for (size_t i = 0; i < ARRAY_SIZE(passed); i++) {
        const char *value = gateway_request_header(u->caller, passed[i]);

        if (value != NULL) {
            LIST_ADD(headers.items, headers.n) = xasprintf("%s: %s", passed[i], value);
        }
    }
    LIST_ADD(headers.items, headers.n) =
        xasprintf("X-Decree-Node: %s", gateway_option_node(u->all->gateway->options));
    LIST_ADD(headers.items, headers.n) = NULL;
    return headers;
}

/* A query that has waited elsewhere gets the rest of its time. The first `wait` of a URL counts. */
static char *url_of(const struct upstream *u)
{
    uint64_t waited_ms = uv_now(u->all->gateway->loop) - u->begin_ms;
    int path_len = (int)strcspn(u->target, "?");

    if (u->wait_ms == 0 || waited_ms < LOOK_MS) {
        return xasprintf("%s%s", u->member, u->target);
    }
    return xasprintf("%s%.*s?wait=%" PRIu64 "ms&%s", u->member, path_len, u->target,
        MAX(u->wait_ms, waited_ms + 1) - waited_ms, u->target + path_len + 1);
}

static void ask_next(struct upstream *u)
{
    const struct tls_files tls = {.ca = u->all->gateway->login->options.tls.ca};
    _cleanup_free_ char *url = NULL;
    _cleanup_str_list_ struct str_list headers = headers_of(u);
    _cleanup_address_ struct address a = {0};

    u->member = (char *)u->members.items[--u->members.n];
    url = url_of(u);
    list_init(&u->link);
    if (may_repeat(u)) {
        list_add_tail(&u->all->reads, &u->link);
    }
    (void)address_parse(u->member, ADDRESS_ENDPOINT, &a, NULL);
    u->request = v3_http_start(u->all->http,
        &(struct v3_http_spec){.url = url,
            .tls = &tls,
            .method = u->method,
            .headers = headers.items,
            .body = u->body.len > 0 ? (const char *)u->body.data : NULL,
            .body_len = u->body.len,
            .body_max = ANSWER_BYTES_MAX,
            .shares_body_max = true,
            .timeout_ms = u->timeout_ms + u->wait_ms + u->wait_ms / JITTER_PART,
            .is_name = !address_is_ip(a.host),
            .never_repeats = !may_repeat(u),
            .on_done = on_done,
            .data = u});
}

/* A unix socket is left out: a member may trust its users. */
static void add_members(struct str_list *members, const char *text)
{
    _cleanup_str_list_ struct str_list all = str_list_split(text != NULL ? text : "");

    for (size_t i = 0; i < all.n; i++) {
        _cleanup_address_ struct address a = {0};
        _cleanup_free_ char *url = NULL;

        if (address_parse(all.items[i], ADDRESS_ENDPOINT, &a, NULL) < 0 || a.path != NULL) {
            continue;
        }
        url = address_url(&a);
        if (names_find(members->items, members->n, url) < 0) {
            LIST_ADD(members->items, members->n) = NULL;
            memmove(members->items + 1, members->items, (members->n - 1) * sizeof(char *));
            members->items[0] = TAKE_PTR(url);
        }
    }
}

static void ask_first(struct upstream *u)
{
    add_members(&u->members, v3_client_endpoint(u->all->gateway->client));
    add_members(&u->members, u->all->gateway->login->members);
    add_members(&u->members, u->all->gateway->login->endpoints);
    decree_assert(u->members.n > 0); /* the gateway does not start with a unix socket */
    ask_next(u);
}

void upstream_start(struct upstream *u)
{
    u->begin_ms = uv_now(u->all->gateway->loop);
    ask_first(u);
}

void upstream_cancel(struct upstream *u)
{
    if (u->request != NULL) {
        v3_http_abort(u->request);
        end_request(u);
    }
    str_list_deinit(&u->members);
    u->members = (struct str_list){0};
}

static void on_look(uv_timer_t *timer)
{
    struct upstreams *all = container_of(timer, struct upstreams, timer);
    const char *endpoint = v3_client_endpoint(all->gateway->client);
    _cleanup_str_list_ struct str_list now = {0};
    struct list reads = LIST_EMPTY_AT(reads);

    if (strcmp(endpoint, all->endpoint) == 0) {
        return;
    }
    free(all->endpoint);
    all->endpoint = xstrdup(endpoint);
    add_members(&now, endpoint);
    list_splice_tail(&reads, &all->reads);
    list_for_each_safe (it, &reads) {
        struct upstream *u = list_entry(it, struct upstream, link);

        if (now.n > 0 && strcmp(u->member, now.items[0]) != 0) {
            upstream_cancel(u);
            ask_first(u);
        }
    }
    list_splice_tail(&all->reads, &reads);
}

void upstreams_init(struct upstreams *all, const struct gateway *g)
{
    *all = (struct upstreams){.gateway = g,
        .http = v3_http_new(g->loop),
        .endpoint = xstrdup(v3_client_endpoint(g->client))};
    /* A new connection with TLS costs as much as a hundred requests. */
    v3_http_keep_connections(all->http, CALLERS_MAX);
    list_init(&all->reads);
    (void)uv_timer_init(g->loop, &all->timer);
    (void)uv_timer_start(&all->timer, on_look, LOOK_MS, LOOK_MS);
}

void upstreams_deinit(struct upstreams *all)
{
    uv_close((uv_handle_t *)&all->timer, NULL);
    v3_http_free(all->http);
    free(all->endpoint);
}

void upstream_relay(struct gateway_request *r, const struct v3_http_result *result)
{
    static const char *const passed[] = {"Content-Type", "X-Consul-Index", "X-Consul-KnownLeader",
        "X-Consul-LastContact", "X-Consul-Results-Filtered-By-ACLs", "Location", "Allow",
        "WWW-Authenticate", "X-Content-Type-Options", "Content-Security-Policy"};
    _cleanup_strbuf_ struct strbuf headers = {0};

    if (result->too_large) {
        gateway_reply_text(r, 500,
            "The answers under way have more than %d bytes: try again, or ask a member",
            ANSWER_BYTES_MAX);
        return;
    }
    if (lacks_api(result)) {
        gateway_reply_text(
            r, 500, "No member serves Consul's API: start each with --enable-consul");
        return;
    }
    if (result->error != NULL) {
        gateway_reply_text(r, 500, "rpc error making call: no member answers: %s", result->error);
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(passed); i++) {
        const char *value = v3_http_header(result, passed[i]);

        if (value != NULL && strpbrk(value, "\r\n") == NULL) {
            strbuf_printf(&headers, "%s: %s\r\n", passed[i], value);
        }
    }
    gateway_reply(r, (int)result->status, strbuf_cstr(&headers), result->body);
}
