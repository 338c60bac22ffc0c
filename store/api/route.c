/* gRPC and the JSON gateway are calls (rpc.c). Everything else is a page (pages.c), errors
 * included. */
#include "route.h"

#include "api_impl.h"
#include "pages.h"
#include "rpc.h"
#include "v2.h"

static struct bytes without_prefix(struct bytes b, const char *prefix)
{
    size_t n = strlen(prefix);

    return bytes_starts_with(b, bytes_str(prefix)) ? bytes_skip(b, n) : (struct bytes){0};
}

struct bytes route_json_path(struct bytes path)
{
    /* the second for clients of etcd 3.3 */
    static const char *const bases[] = {"/v3", "/v3beta"};

    /* Clients append "/v3/…" to the URL, also if it ends with a slash. */
    if (path.len > 1 && path.data[0] == '/' && path.data[1] == '/') {
        path = bytes_make(path.data + 1, path.len - 1);
    }

    for (size_t i = 0; i < ARRAY_SIZE(bases); i++) {
        struct bytes rest = without_prefix(path, bases[i]);

        if (rest.len != 0 && rest.data[0] == '/') {
            return rest;
        }
    }
    return (struct bytes){0};
}

/* "host:port" -> "host", "[::1]:2379" -> "::1" */
static struct bytes host_name(struct bytes host)
{
    if (host.len != 0 && host.data[0] == '[') {
        const uint8_t *end = memchr(host.data, ']', host.len);

        return end != NULL ? bytes_make(host.data + 1, (size_t)(end - host.data - 1))
                           : (struct bytes){0};
    }
    return bytes_cut(&host, ':');
}

static bool is_address(struct bytes name)
{
    _cleanup_free_ char *text = name.len != 0 ? xstrndup((const char *)name.data, name.len) : NULL;

    return text != NULL && address_is_ip(text);
}

/* "https://host:port" -> "host:port". Empty if it is no such URL, or plain where TLS is needed. */
static struct bytes site_of(struct bytes url, bool needs_tls)
{
    struct bytes site = without_prefix(url, "https://");

    return site.len != 0 || needs_tls ? site : without_prefix(url, "http://");
}

static bool host_is_ours(struct bytes host, const struct api_options *o)
{
    struct bytes name = host_name(host);

    if (is_address(name) || bytes_is(name, "localhost")) {
        return true;
    }
    for (size_t i = 0; i < o->n_host_whitelist; i++) {
        if (bytes_is(BYTES_LITERAL("*"), o->host_whitelist[i]) ||
            bytes_is(name, o->host_whitelist[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < o->n_client_urls; i++) {
        struct bytes ours = site_of(bytes_str(o->client_urls[i]), false);

        if (name.len != 0 && bytes_eq(name, host_name(ours))) {
            return true;
        }
    }
    return false;
}

/* A browser sends JSON to another site only if the site allows it. Without Origin and
 * Sec-Fetch-Site nothing else tells a page of another site, which could use the browser's
 * certificate. */
static bool may_be_foreign_form(const struct exchange *ex)
{
    return ex->conn->tls != NULL && ex->verb == VERB_POST && ex->origin.len == 0 &&
        ex->fetch_site.len == 0 &&
        !bytes_starts_with(ex->content_type, BYTES_LITERAL("application/json"));
}

int route_browser_check(const struct exchange *ex)
{
    struct bytes site;

    if (!ex->is_browser) {
        return 0;
    }
    site = site_of(ex->origin, ex->conn->tls != NULL); /* a proxy may add TLS to a plain port */
    if (ex->fetch_site.len != 0 && !bytes_is(ex->fetch_site, "same-origin") &&
        !bytes_is(ex->fetch_site, "none")) {
        return 403;
    }
    if ((ex->origin.len != 0 && (site.len == 0 || !bytes_eq(site, ex->host))) ||
        may_be_foreign_form(ex)) {
        return 403;
    }
    return host_is_ours(ex->host, &ex->api->options) ? 0 : 421;
}

const struct service *route(const struct exchange *ex)
{
    struct bytes json_path = route_json_path(ex->path);

    if (ex->conn->part == API_PAGES) {
        return &page_service;
    }
    if (ex->is_grpc && ex->verb == VERB_POST) {
        return &rpc_service;
    }
    if (route_browser_check(ex) != 0) {
        return &page_service;
    }
    if (!ex->is_websocket &&
        (ex->api->v2 != NULL ? v2_has_path(ex->path) : bytes_is(ex->path, LOG_LEVEL_PATH))) {
        return &v2_service;
    }
    if ((ex->verb == VERB_POST || ex->is_websocket) &&
        (method_by_json_path(json_path) != NULL || method_absent(json_path) != NULL)) {
        return &rpc_service;
    }
    return &page_service;
}
