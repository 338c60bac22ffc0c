/* The table of paths, and the parameters that all of them share. What Decree lacks is refused with
 * 501, never ignored: a dropped filter would send traffic to the wrong place. A function that
 * returns false has sent an error. */
#include "consul_route.h"

#include "consul_endpoints.h"
#include "consul_wait.h"
#include "path_clean.h"
#include "url_text.h"

enum { PARAMS_MAX = 64 };

static const struct endpoint {
    const char *path; /* with a slash at its end, a name follows */
    consul_step get, put, del;
    const char *name; /* for the error if the name is missing; NULL: it may be empty */
    bool is_public;
} endpoints[] = {
    {"kv/", .get = consul_kv_get, .put = consul_kv_put, .del = consul_kv_delete},
    {"txn", .put = consul_kv_txn},
    {"session/create", .put = consul_session_create},
    {"session/renew/", .put = consul_session_renew, .name = "session"},
    {"session/destroy/", .put = consul_session_destroy, .name = "session"},
    {"session/info/", .get = consul_session_info, .name = "session"},
    {"session/list", .get = consul_session_list},
    {"session/node/", .get = consul_session_list, .name = "node name"},
    {"health/service/", .get = consul_health_service, .name = "service name"},
    {"health/checks/", .get = consul_health_checks, .name = "service name"},
    {"health/node/", .get = consul_health_node, .name = "node name"},
    {"health/state/", .get = consul_health_state, .name = "check state"},
    {"catalog/services", .get = consul_catalog_services},
    {"catalog/service/", .get = consul_catalog_service, .name = "service name"},
    {"catalog/nodes", .get = consul_catalog_nodes},
    {"catalog/node/", .get = consul_catalog_node, .name = "node name"},
    {"catalog/datacenters", .get = consul_datacenters, .is_public = true},
    {"status/leader", .get = consul_status_leader, .is_public = true},
    {"status/peers", .get = consul_status_peers, .is_public = true},
    {"agent/self", .get = consul_agent_self},
    {"agent/members", .get = consul_agent_members},
    {"decree/may-register/", .get = consul_may_register},
};

#define ON_HOSTS "services and checks on a member: ask decree-consul on the service's host"

/* The first prefix that matches counts. */
static const struct {
    const char *prefix, *what;
} left_out[] = {
    {"acl", "ACL API: use `decree user`, `decree role` and `decree consul-token`"},
    {"agent/service", ON_HOSTS},
    {"agent/check", ON_HOSTS},
    {"agent/maintenance", ON_HOSTS},
    {"agent/health", ON_HOSTS},
    {"agent/metrics", "metrics: read /metrics of a member, or of decree-consul's --listen-metrics"},
    {"agent/connect", "service mesh"},
    {"agent/", "control of agents: use `decree member` and `decree status`"},
    {"catalog/register", "external services: use `decree announce`"},
    {"catalog/deregister", "external services: use `decree hosts forget`"},
    {"catalog/node-services", "catalog/node-services: use catalog/node"},
    {"catalog/connect", "service mesh"},
    {"health/connect", "service mesh"},
    {"connect", "service mesh"},
    {"discovery-chain", "service mesh"},
    {"config", "configuration entries"},
    {"coordinate", "network coordinates"},
    {"event", "events"},
    {"internal", "UI"},
    {"namespace", "namespaces"},
    {"partition", "partitions"},
    {"operator", "operator API: use `decree member`"},
    {"peering", "peering"},
    {"query", "prepared queries"},
    {"snapshot", "snapshots: use `decree snapshot`"},
};

static bool unescape(struct consul_request *r, struct bytes text, bool is_query, const char **ret)
{
    struct bytes plain;

    if (!url_unescape(text, is_query, &r->arena, &plain) ||
        memchr(plain.data, 0, plain.len) != NULL) {
        consul_error(r, 400, "Invalid URL: it has a wrong %% escape or a NUL");
        return false;
    }
    *ret = (const char *)plain.data;
    return true;
}

static bool read_params(struct consul_request *r, struct bytes query)
{
    struct consul_param params[PARAMS_MAX];
    size_t n = 0;

    for (; query.len != 0; n++) {
        struct bytes value = bytes_cut(&query, '&'), name = bytes_cut(&value, '=');

        if (n == PARAMS_MAX) {
            consul_error(r, 400, "Invalid URL: it has more than %d parameters", PARAMS_MAX);
            return false;
        }
        if (!unescape(r, name, true, &params[n].name) ||
            !unescape(r, value, true, &params[n].value)) {
            return false;
        }
    }
    if (n != 0) {
        r->params =
            memcpy(arena_calloc(&r->arena, n, sizeof(*params)), params, n * sizeof(*params));
        r->n_params = n;
    }
    return true;
}

static bool params_are_supported(struct consul_request *r)
{
    static const char *const filters[] = {"filter", "node-meta"};
    static const char *const spaces[] = {"ns", "partition", "peer"};

    for (size_t i = 0; i < r->n_params; i++) {
        const char *name = r->params[i].name, *value = r->params[i].value;

        if (value[0] == '\0') {
            continue;
        }
        if (names_find(filters, ARRAY_SIZE(filters), name) >= 0 ||
            (names_find(spaces, ARRAY_SIZE(spaces), name) >= 0 && strcmp(value, "default") != 0)) {
            consul_error(r, 501, "Decree does not support Consul's parameter ?%s", name);
            return false;
        }
        if (strcmp(name, "dc") == 0 && strcmp(value, r->consul->datacenter) != 0) {
            consul_error(r, 500, "No path to datacenter");
            return false;
        }
    }
    return true;
}

static bool read_options(struct consul_request *r)
{
    const char *error = consul_wait_parse(r);
    bool is_stale = consul_param(r, "stale") != NULL;

    if (is_stale && consul_param(r, "consistent") != NULL) {
        error = "Cannot specify ?stale with ?consistent, conflicting semantics.";
    }
    if (error != NULL) {
        consul_error(r, 400, "%s", error);
        return false;
    }
    r->is_stale = is_stale && (strcmp(r->verb, "GET") == 0 || r->handler == consul_kv_txn);
    r->out.is_pretty = consul_param(r, "pretty") != NULL;
    return true;
}

static void append_escaped(struct strbuf *out, struct bytes text, const char *reserved)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        strbuf_printf(out, c > ' ' && c < 0x7f && strchr(reserved, c) == NULL ? "%c" : "%%%02X", c);
    }
}

/* Redirects to the clean path, as Go's server does. */
static bool path_is_clean(struct consul_request *r, const char *path, struct bytes query)
{
    _cleanup_strbuf_ struct strbuf clean = {0}, location = {0};
    bool lacks_slash = strcmp(path, CONSUL_PATH "kv") == 0;

    if (!lacks_slash && strstr(path, "//") == NULL && strstr(path, "/.") == NULL) {
        return true;
    }
    path_clean(&clean, bytes_str(path));
    if (lacks_slash || (path[strlen(path) - 1] == '/' && clean.len > 1)) {
        strbuf_append_char(&clean, '/');
    }
    if (bytes_is(strbuf_bytes(&clean), path)) {
        return true;
    }
    append_escaped(&location, strbuf_bytes(&clean), "%?#\\\"<>");
    strbuf_append(&location, "?", query.len != 0);
    append_escaped(&location, query, "");
    r->reply.location = (const char *)arena_copy(&r->arena, strbuf_bytes(&location)).data;
    consul_error(r, 301, "Moved Permanently");
    return false;
}

static bool take_endpoint(struct consul_request *r, const struct endpoint *e)
{
    r->is_public = e->is_public;
    r->handler = strcmp(r->verb, "GET") == 0 ? e->get
        : strcmp(r->verb, "PUT") == 0        ? e->put
        : strcmp(r->verb, "DELETE") == 0     ? e->del
                                             : NULL;
    if (r->handler == NULL) {
        r->reply.allow = e->del != NULL ? "GET,PUT,DELETE" : e->get != NULL ? "GET" : "PUT";
        consul_error(r, 405, "method %s not allowed", r->verb);
        return false;
    }
    if (e->name != NULL && r->rest.len == 0) {
        consul_error(r, 400, "Missing %s", e->name);
        return false;
    }
    return true;
}

static bool find_endpoint(struct consul_request *r, struct bytes path)
{
    for (size_t i = 0; i < ARRAY_SIZE(endpoints); i++) {
        struct bytes known = bytes_str(endpoints[i].path);

        if (known.data[known.len - 1] == '/' ? bytes_starts_with(path, known)
                                             : bytes_eq(path, known)) {
            r->rest = bytes_skip(path, known.len);
            return take_endpoint(r, &endpoints[i]);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(left_out); i++) {
        if (bytes_starts_with(path, bytes_str(left_out[i].prefix))) {
            consul_error(r, 501, "Decree does not support Consul's %s", left_out[i].what);
            return false;
        }
    }
    consul_error(r, 404, "Invalid URL path: not a recognized HTTP API endpoint");
    return false;
}

void consul_request_start(struct consul_request *r, struct bytes path, struct bytes query)
{
    const char *plain;

    decree_assert(bytes_starts_with(path, BYTES_LITERAL(CONSUL_PATH)));
    if (unescape(r, path, false, &plain) && path_is_clean(r, plain, query) &&
        find_endpoint(r, bytes_str(plain + strlen(CONSUL_PATH))) && read_params(r, query) &&
        params_are_supported(r) && read_options(r)) {
        r->owner->again(r);
    }
}

void consul_request_deinit(struct consul_request *r)
{
    consul_attempt_end(r);
    consul_wait_end(r);
    r->wait = NULL;
    r->n_params = 0;
    arena_deinit(&r->scratch);
    arena_deinit(&r->arena);
}
