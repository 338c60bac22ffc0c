/* Unknown fields are ignored. A known field that Decree cannot honour is refused: a check that
 * nobody runs would send traffic to a dead instance. */
#include "registration.h"

#include <strings.h>

#include "health_probe.h"
#include "registration_fields.h"

/* As in Consul. */
enum { INTERVAL_MIN_MS = 1000, TIMEOUT_DEFAULT_MS = 10000, DEREGISTER_MIN_MS = 60000 };

#define TOKEN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* ---- checks ---- */

static bool is_token(const char *text)
{
    return text[0] != '\0' && text[strspn(text, TOKEN_CHARACTERS)] == '\0';
}

static json_t *read_headers(struct fields f)
{
    json_t *headers = fields_get(f, "Header", JSON_OBJECT), *lines = json_array(), *values;
    const char *name;

    json_object_foreach(headers, name, values)
    {
        bool is_valid = is_token(name) && json_is_array(values);

        v3_for_each (value, values) {
            is_valid = is_valid && json_is_string(value) &&
                strpbrk(json_string_value(value), "\r\n") == NULL &&
                json_array_size(lines) < CATALOG_LIST_MAX && strlen(name) < CATALOG_NAME_BYTES_MAX;
            if (is_valid) {
                (void)json_array_append_new(
                    lines, json_sprintf("%s: %s", name, json_string_value(value)));
            }
        }
        if (!is_valid) {
            (void)fields_fail(f, 400, "Invalid check: Header needs names with lists of lines");
        }
    }
    return lines;
}

/* The fields of an HTTP, TCP or gRPC check. */
static json_t *read_probe(
    struct fields f, const char *url, const json_t *service, const struct registration_rules *rules)
{
    _cleanup_free_ char *host = health_probe_host(url);
    const char *method = fields_text(f, "Method", "GET");
    const char *server_name = fields_text(f, "TLSServerName", NULL);
    json_int_t timeout_ms = fields_duration_ms(f, "Timeout");
    json_int_t interval_ms = fields_duration_ms(f, "Interval");
    int failures = fields_number(f, "FailuresBeforeCritical");
    int warnings = fields_number(f, "FailuresBeforeWarning");
    bool is_own = host != NULL && (rules->allows_any_host || rules->is_own_host(rules->data, host));

    if (interval_ms == 0) {
        (void)fields_fail(
            f, 400, "Invalid check: Interval must be > 0 for HTTP, TCP or gRPC checks");
    } else if (host == NULL) {
        (void)fields_fail(
            f, 400, "Invalid check: HTTP needs a URL, and TCP and GRPC need HOST:PORT");
    } else if (!is_token(method) || (server_name != NULL && !is_token(server_name))) {
        (void)fields_fail(f, 400, "Invalid check: Method and TLSServerName must be single words");
    } else if (warnings > failures) {
        (void)fields_fail(f, 400,
            "Invalid check: FailuresBeforeWarning can't be higher than FailuresBeforeCritical");
    } else if (!is_own && strcasecmp(host, v3_text(service, "Address")) != 0) {
        (void)fields_fail(f, 400,
            "Invalid check: %s is neither this host nor the address of the service; start "
            "decree-consul with --check-any-host yes to allow it",
            host);
    }
    return json_pack("{s:s, s:s, s:s*, s:s*, s:o, s:b, s:b, s:I, s:I, s:i, s:i, s:i, s:b}", "url",
        url, "method", method, "body", fields_text(f, "Body", NULL), "server_name", server_name,
        "headers", read_headers(f), "skips_verify",
        fields_get(f, "TLSSkipVerify", JSON_TRUE) != NULL, "shows_body", is_own, "interval_ms",
        MAX(interval_ms, INTERVAL_MIN_MS), "timeout_ms",
        timeout_ms != 0 ? timeout_ms : TIMEOUT_DEFAULT_MS, "successes",
        fields_number(f, "SuccessBeforePassing"), "failures", failures, "warnings", warnings,
        "follows_no_redirect", fields_get(f, "DisableRedirects", JSON_TRUE) != NULL);
}

/* Of "HOST:PORT" or ":PORT", with or without "/SERVICE". */
static char *tcp_url_of(const char *target)
{
    return xasprintf(
        "tcp://%s%.*s", target[0] == ':' ? "localhost" : "", (int)strcspn(target, "/"), target);
}

static json_t *read_grpc(struct fields f, const char *target)
{
    const char *slash = strchr(target, '/');

    return json_pack("{s:s, s:b}", "grpc_service", slash != NULL ? slash + 1 : "", "grpc_uses_tls",
        fields_get(f, "GRPCUseTLS", JSON_TRUE) != NULL);
}

/* id and name are defaults. service is NULL for a check of the node. */
static void add_check(struct registry *r, struct fields f, const char *id, const char *name,
    const json_t *service, const struct registration_rules *rules)
{
    static const char *const left_out[] = {"Args", "Script", "ScriptArgs", "DockerContainerID",
        "H2PING", "UDP", "OSService", "AliasNode", "AliasService", "TCPUseTLS", NULL};
    const char *http = fields_text(f, "HTTP", NULL), *tcp = fields_text(f, "TCP", NULL);
    const char *grpc = fields_text(f, "GRPC", NULL), *status = fields_text(f, "Status", "critical");
    const char *type = http != NULL ? "http" : tcp != NULL ? "tcp" : grpc != NULL ? "grpc" : "ttl";
    json_int_t ttl_ms = fields_duration_ms(f, "TTL");
    json_int_t deregister_ms = fields_duration_ms(f, "DeregisterCriticalServiceAfter");
    _cleanup_free_ char *tcp_url =
        tcp != NULL || grpc != NULL ? tcp_url_of(tcp != NULL ? tcp : grpc) : NULL;
    json_t *check = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:I}", "Name",
        fields_text(f, "Name", name), "Notes", fields_text(f, "Notes", ""), "ServiceID",
        v3_text(service, "ID"), "Type", type, "Status", status, "ttl_ms", ttl_ms, "deregister_ms",
        deregister_ms != 0 ? MAX(deregister_ms, DEREGISTER_MIN_MS) : 0);

    id = fields_text(f, "CheckID", id);
    fields_refuse(f, left_out, "use a plain HTTP, TCP, gRPC or TTL check");
    if (catalog_status_parse(status) < 0) {
        (void)fields_fail(f, 400, "Status for checks must 'passing', 'warning', 'critical'");
    } else if (strcmp(id, "serfHealth") == 0) {
        (void)fields_fail(f, 400, "Invalid check: the id serfHealth is reserved");
    } else if ((http != NULL) + (tcp != NULL) + (grpc != NULL) + (ttl_ms != 0) != 1) {
        (void)fields_fail(f, 400, "Invalid check: it needs exactly one of TTL, HTTP, TCP and GRPC");
    } else if (ttl_ms == 0) {
        (void)json_object_update_new(
            check, read_probe(f, http != NULL ? http : tcp_url, service, rules));
    }
    if (grpc != NULL) {
        (void)json_object_update_new(check, read_grpc(f, grpc));
    }
    (void)json_object_set_new(r->checks, id, check);
    if (json_object_size(r->checks) > REGISTRY_CHECKS_MAX) {
        (void)fields_fail(f, 400, "A host takes %d checks: deregister some", REGISTRY_CHECKS_MAX);
    }
}

int registration_add_check(struct registry *r, struct bytes body,
    const struct registration_rules *rules, struct err *reterr)
{
    json_auto_t *json = fields_parse(body, REGISTRATION_BYTES_MAX, reterr);
    const struct fields f = {json, reterr};
    const char *name = fields_text(f, "Name", NULL), *owner = fields_text(f, "ServiceID", "");
    const json_t *service = json_object_get(r->services, owner);

    if (name == NULL) {
        return fields_fail(f, 400, "Missing check name");
    }
    if (owner[0] != '\0' && service == NULL) {
        return fields_fail(f, 500, "ServiceID \"%s\" does not exist", owner);
    }
    add_check(r, f, fields_text(f, "ID", name), name, service, rules);
    return reterr->code;
}

int registration_read_update(
    struct bytes body, enum catalog_status *ret_status, char **ret_output, struct err *reterr)
{
    json_auto_t *json = fields_parse(body, REGISTRATION_BYTES_MAX, reterr);
    const struct fields f = {json, reterr};
    const char *status = fields_text(f, "Status", "");

    if (catalog_status_parse(status) < 0) {
        return fields_fail(f, 400, "Invalid check status: '%s'", status);
    }
    *ret_status = (enum catalog_status)catalog_status_parse(status);
    *ret_output = xstrdup(fields_text(f, "Output", ""));
    return reterr->code;
}

/* ---- services ---- */

static json_t *read_weights(struct fields service)
{
    const struct fields f = {fields_get(service, "Weights", JSON_OBJECT), service.error};
    int passing = f.object != NULL ? fields_number(f, "Passing") : 1;

    if (passing == 0) {
        (void)fields_fail(f, 400, "Invalid Weights: Passing must be greater than 0");
    }
    return json_pack("{s:i, s:i}", "Passing", passing, "Warning",
        f.object != NULL ? fields_number(f, "Warning") : 1);
}

static void add_addresses(json_t *service, struct fields f)
{
    json_t *given = fields_get(f, "TaggedAddresses", JSON_OBJECT), *value;
    json_auto_t *all = json_object();
    const char *tag;

    json_object_foreach(given, tag, value)
    {
        const struct fields one = {value, f.error};

        if (!json_is_object(value)) {
            (void)fields_fail(f, 400, "Invalid TaggedAddresses: each needs Address and Port");
        }
        (void)json_object_set_new(all, tag,
            json_pack("{s:s, s:i}", "Address", fields_text(one, "Address", ""), "Port",
                fields_number(one, "Port")));
    }
    if (json_object_size(all) > 0) {
        (void)json_object_set(service, "TaggedAddresses", all);
    }
}

static void add_service_checks(struct registry *r, struct fields f, const json_t *service,
    const struct registration_rules *rules)
{
    _cleanup_free_ char *name = xasprintf("Service '%s' check", v3_text(service, "Service"));
    json_t *single = fields_get(f, "Check", JSON_OBJECT);
    json_auto_t *all = fields_are_empty(single) ? json_array() : json_pack("[O]", single);

    (void)json_array_extend(all, fields_get(f, "Checks", JSON_ARRAY));
    for (size_t i = 0, n = json_array_size(all); i < n && f.error->code == 0; i++) {
        const struct fields check = {json_array_get(all, i), f.error};
        _cleanup_free_ char *id = n > 1 ? xasprintf("service:%s:%zu", v3_text(service, "ID"), i + 1)
                                        : xasprintf("service:%s", v3_text(service, "ID"));

        if (!fields_are_empty(check.object)) {
            add_check(r, check, id, name, service, rules);
        }
    }
}

int registration_add_service(struct registry *r, struct bytes body,
    const struct registration_rules *rules, struct err *reterr)
{
    static const char *const left_out[] = {
        "Kind", "Proxy", "Connect", "SocketPath", "Namespace", "Partition", NULL};
    json_auto_t *json = fields_parse(body, REGISTRATION_BYTES_MAX, reterr);
    const struct fields f = {json, reterr};
    const char *name = fields_text(f, "Name", NULL), *id = fields_text(f, "ID", name);
    const char *address = fields_text(f, "Address", "");
    json_t *service;

    if (name == NULL) {
        return fields_fail(f, 400, "Missing service name");
    }
    if (MAX(strlen(name), strlen(id)) > CATALOG_NAME_BYTES_MAX) {
        return fields_fail(f, 400, "Name and ID may have %d bytes", CATALOG_NAME_BYTES_MAX);
    }
    if (address[0] != '\0' && !catalog_address_is_valid(address)) {
        return fields_fail(f, 400, "Invalid service address");
    }
    fields_refuse(f, left_out, "register a plain service with an address and a port");
    service = json_pack("{s:s, s:s, s:o, s:o, s:i, s:s, s:o, s:b}", "ID", id, "Service", name,
        "Tags", fields_texts(f, "Tags", JSON_ARRAY), "Meta", fields_texts(f, "Meta", JSON_OBJECT),
        "Port", fields_number(f, "Port"), "Address", address, "Weights", read_weights(f),
        "EnableTagOverride", fields_get(f, "EnableTagOverride", JSON_TRUE) != NULL);
    add_addresses(service, f);
    (void)json_object_set_new(r->services, id, service);
    if (json_object_size(r->services) > REGISTRY_SERVICES_MAX) {
        return fields_fail(
            f, 400, "A host takes %d services: deregister some", REGISTRY_SERVICES_MAX);
    }
    if (rules->replaces_checks) {
        registry_remove_checks(r, id);
    }
    add_service_checks(r, f, service, rules);
    return reterr->code;
}
