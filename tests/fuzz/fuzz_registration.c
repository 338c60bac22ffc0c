/* Registrations of decree-consul. A body is refused with a status and a text. Or its checks aim
 * only at allowed hosts, and its valid records can be read again. Nothing is contacted. */
#include "fuzz.h"

#include <strings.h>

#include "health_probe.h"
#include "registration.h"

static bool is_own_host(_unused_ const void *data, const char *host)
{
    return strcmp(host, "127.0.0.1") == 0;
}

static void check_targets(const struct registry *r)
{
    const char *id;
    json_t *check;

    json_object_foreach(r->checks, id, check)
    {
        const json_t *service = json_object_get(r->services, v3_text(check, "ServiceID"));
        _cleanup_free_ char *host = health_probe_host(v3_text(check, "url"));

        decree_assert((host == NULL) == (v3_int(check, "ttl_ms") > 0));
        decree_assert(host == NULL || is_own_host(NULL, host) ||
            (strcasecmp(host, v3_text(service, "Address")) == 0 && !v3_bool(check, "shows_body")));
    }
}

static void check_records(const struct registry *r)
{
    static const struct registry_node node = {"n", "127.0.0.1", NULL};
    const char *id;
    json_t *service;

    json_object_foreach(r->services, id, service)
    {
        _cleanup_free_ char *key = registry_key(r, node.name, id);
        _cleanup_strbuf_ struct strbuf record = {0};
        _cleanup_arena_ struct arena arena = {0};
        struct catalog_instance x;

        if (registry_encode(r, &node, id, NULL, NULL, &record, NULL) == 0) {
            int rc =
                catalog_instance_decode(bytes_str(key), strbuf_bytes(&record), &arena, &x, NULL);

            decree_assert(rc == 0 && x.port == v3_int(service, "Port"));
            decree_assert(x.n_checks == json_object_size(r->checks));
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct registration_rules rules = {.is_own_host = is_own_host};

    for (int i = 0; i < 2; i++) {
        _cleanup_registry_ struct registry r = registry_copy(&(struct registry){0});
        _cleanup_err_ struct err e = {0};
        int status = (i == 0 ? registration_add_service : registration_add_check)(
            &r, bytes_make(data, size), &rules, &e);

        decree_assert(status == 0 ? e.text == NULL : status >= 400 && e.text != NULL);
        if (status == 0) {
            check_targets(&r);
            check_records(&r);
        }
    }
    return 0;
}
