/* A record is a JSON object. The key alone names node and id, since rights follow the key. Readers
 * ignore unknown names, so that later releases can add some. Encoder and decoder (catalog_decode.c)
 * share one validation, which works on the struct. */
#include "catalog.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>

#include "catalog_rules.h"

static const char *const status_names[] = {"passing", "warning", "critical"};

const char *catalog_status_name(enum catalog_status status)
{
    decree_assert((size_t)status < ARRAY_SIZE(status_names));
    return status_names[status];
}

int catalog_status_parse(const char *name)
{
    return names_find(status_names, ARRAY_SIZE(status_names), name);
}

char *catalog_service_prefix(const char *service)
{
    char *prefix = xasprintf(CATALOG_SERVICES "%s/", service);

    for (char *p = prefix; *p != '\0'; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    return prefix;
}

char *catalog_instance_key(const struct catalog_instance *x)
{
    _cleanup_free_ char *prefix = catalog_service_prefix(x->service);

    return xasprintf("%s%s/%s", prefix, x->node, x->id);
}

/* ---- encoding ---- */

char *catalog_farewell(const char *key)
{
    const char *service = key + strlen(CATALOG_SERVICES);

    return xasprintf("{\"service\":\"%.*s\",\"left\":true,"
                     "\"checks\":[{\"id\":\"left\",\"status\":\"critical\"}]}",
        (int)strcspn(service, "/"), service);
}

static void set_addresses(json_t *record, const struct catalog_address *addresses, size_t n)
{
    json_t *all = n > 0 ? json_array() : NULL;

    for (size_t i = 0; i < n; i++) {
        json_array_append_new(all,
            json_pack("{ss ss* si}", "tag", addresses[i].tag, "address", addresses[i].address,
                "port", addresses[i].port));
    }
    if (all != NULL) {
        json_object_set_new(record, "addresses", all);
    }
}

static void set_meta(json_t *record, const struct catalog_pair *meta, size_t n)
{
    json_t *all = json_object();

    for (size_t i = 0; i < n; i++) {
        json_object_set_new(all, meta[i].key, json_string(meta[i].value ? meta[i].value : ""));
    }
    json_object_set_new(record, "meta", all);
}

static void set_checks(json_t *record, const struct catalog_check *checks, size_t n)
{
    json_t *all = json_array();

    for (size_t i = 0; i < n; i++) {
        const struct catalog_check *c = &checks[i];

        json_array_append_new(all,
            json_pack("{ss ss ss* ss* ss* ss*}", "id", c->id, "status",
                catalog_status_name(c->status), "name", c->name, "type", c->type, "notes", c->notes,
                "output", c->output));
    }
    json_object_set_new(record, "checks", all);
}

int catalog_too_large(size_t n, struct err *reterr)
{
    return err_set(reterr, -EINVAL,
        "the record has %zu bytes, and may have %d: use fewer or shorter tags, meta and checks", n,
        CATALOG_RECORD_BYTES_MAX);
}

static int dump(const json_t *record, bool is_foreign, struct strbuf *out, struct err *reterr)
{
    size_t n = json_dumpb(record, NULL, 0, JSON_COMPACT);

    if (n > CATALOG_RECORD_BYTES_MAX && !is_foreign) {
        return catalog_too_large(n, reterr);
    }
    out->len += json_dumpb(record, (char *)strbuf_reserve(out, n), n, JSON_COMPACT);
    return 0;
}

int catalog_instance_encode(
    const struct catalog_instance *x, struct strbuf *out, struct err *reterr)
{
    bool has_weights = x->weight_passing != 0 || x->weight_warning != 0;
    json_auto_t *record = NULL;
    json_t *tags;

    if (!x->is_foreign && !catalog_instance_is_valid(x, reterr)) {
        return -EINVAL;
    }
    tags = json_array();
    for (size_t i = 0; i < x->n_tags; i++) {
        json_array_append_new(tags, json_string(x->tags[i]));
    }
    record = json_pack("{ss ss* si so s[ii] sb sb}", "service", x->service, "address", x->address,
        "port", x->port, "tags", tags, "weights", has_weights ? x->weight_passing : 1,
        has_weights ? x->weight_warning : 1, "leased", x->is_leased, "tag_override",
        x->tag_override);
    if (x->says_farewell) {
        json_object_set_new(record, "farewell", json_true());
    }
    if (x->is_foreign) { /* the name may have a slash */
        json_object_set_new(record, "node", json_string(x->node));
    }
    set_addresses(record, x->addresses, x->n_addresses);
    set_meta(record, x->meta, x->n_meta);
    set_checks(record, x->checks, x->n_checks);
    return dump(record, x->is_foreign, out, reterr);
}

int catalog_node_encode(const struct catalog_node *x, struct strbuf *out, struct err *reterr)
{
    json_auto_t *record = NULL;

    if (!x->is_foreign && !catalog_node_is_valid(x, reterr)) {
        return -EINVAL;
    }
    record = json_pack("{ss ss*}", "address", x->address, "id", x->id);
    set_meta(record, x->meta, x->n_meta);
    set_checks(record, x->checks, x->n_checks);
    return dump(record, x->is_foreign, out, reterr);
}
