/* A request begins at the member that serves the gateway's own client, which notices dead members.
 * It goes on to the next member if it was not sent, or if a repetition does no harm. */
#include "upstream.h"

enum { ANSWER_BYTES_MAX = 64 << 20 };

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

static void on_done(void *data, const struct v3_http_result *result)
{
    struct upstream *u = data;
    bool has_failed = (result->error != NULL && !result->too_large) ||
        (result->status == 500 && bytes_is(result->body, "No cluster leader"));

    u->request = NULL;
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
        xasprintf("X-Decree-Node: %s", gateway_option_node(u->gateway->options));
    LIST_ADD(headers.items, headers.n) = NULL;
    return headers;
}

static void ask_next(struct upstream *u)
{
    const struct tls_files tls = {.ca = u->gateway->login->options.tls.ca};
    _cleanup_free_ const char *member = u->members.items[--u->members.n];
    _cleanup_free_ char *url = xasprintf("%s%s", member, u->target);
    _cleanup_str_list_ struct str_list headers = headers_of(u);
    _cleanup_address_ struct address a = {0};

    (void)address_parse(member, ADDRESS_ENDPOINT, &a, NULL);
    u->request = v3_http_start(u->http,
        &(struct v3_http_spec){.url = url,
            .tls = &tls,
            .method = u->method,
            .headers = headers.items,
            .body = u->body.len > 0 ? (const char *)u->body.data : NULL,
            .body_len = u->body.len,
            .body_max = ANSWER_BYTES_MAX,
            .shares_body_max = true,
            .timeout_ms = u->timeout_ms,
            .is_name = !address_is_ip(a.host),
            .once = !may_repeat(u),
            .closes = !may_repeat(u),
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

void upstream_start(struct upstream *u)
{
    add_members(&u->members, v3_client_endpoint(u->gateway->client));
    add_members(&u->members, u->gateway->login->members);
    add_members(&u->members, u->gateway->login->endpoints);
    decree_assert(u->members.n > 0); /* the gateway does not start with a unix socket */
    ask_next(u);
}

void upstream_cancel(struct upstream *u)
{
    if (u->request != NULL) {
        v3_http_abort(TAKE_PTR(u->request));
    }
    str_list_deinit(&u->members);
    u->members = (struct str_list){0};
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
