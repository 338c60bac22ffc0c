/* Definitions never change in place, so a pointer tells whether a copy has changed them. */
#include "registry.h"

struct registry registry_copy(const struct registry *r)
{
    return (struct registry){r->services != NULL ? json_copy(r->services) : json_object(),
        r->checks != NULL ? json_copy(r->checks) : json_object()};
}

void registry_deinit(struct registry *r)
{
    json_decref(r->services);
    json_decref(r->checks);
}

static bool is_of(const json_t *check, const char *owner)
{
    return strcmp(v3_text(check, "ServiceID"), owner) == 0;
}

void registry_remove_checks(struct registry *r, const char *owner)
{
    const char *id;
    json_t *check;
    void *next;

    json_object_foreach_safe(r->checks, next, id, check)
    {
        if (is_of(check, owner) && strcmp(v3_text(check, "Type"), "maintenance") != 0) {
            (void)json_object_del(r->checks, id);
        }
    }
}

void registry_remove_service(struct registry *r, const char *id)
{
    if (json_object_del(r->services, id) == 0) {
        registry_remove_checks(r, id);
        registry_set_maintenance(r, id, NULL);
    }
}

void registry_set_maintenance(struct registry *r, const char *owner, const char *reason)
{
    bool is_node = owner[0] == '\0';
    _cleanup_free_ char *id =
        is_node ? xstrdup("_node_maintenance") : xasprintf("_service_maintenance:%s", owner);

    if (reason == NULL) {
        (void)json_object_del(r->checks, id);
        return;
    }
    (void)json_object_set_new(r->checks, id,
        json_pack("{s:s, s:s, s:s, s:s}", "Name",
            is_node ? "Node Maintenance Mode" : "Service Maintenance Mode", "Notes", reason,
            "ServiceID", owner, "Type", "maintenance"));
}

static void add_changed(json_t *owners, const struct registry *a, const struct registry *b)
{
    const char *id;
    json_t *definition;

    json_object_foreach(a->services, id, definition)
    {
        if (json_object_get(b->services, id) != definition) {
            (void)json_object_set_new(owners, id, json_null());
        }
    }
    json_object_foreach(a->checks, id, definition)
    {
        if (json_object_get(b->checks, id) != definition) {
            (void)json_object_set_new(owners, v3_text(definition, "ServiceID"), json_null());
        }
    }
}

json_t *registry_changed_owners(const struct registry *a, const struct registry *b)
{
    json_t *owners = json_object();

    add_changed(owners, a, b);
    add_changed(owners, b, a);
    return owners;
}

/* ---- records ---- */

char *registry_key(const struct registry *r, const char *node, const char *owner)
{
    const json_t *service = json_object_get(r->services, owner);
    const struct catalog_instance x = {
        .service = v3_text(service, "Service"), .node = node, .id = owner};

    if (owner[0] == '\0') {
        return xasprintf(CATALOG_NODES "%s", node);
    }
    return service != NULL ? catalog_instance_key(&x) : NULL;
}

/* x has the node, the id and the checks. */
static int encode_service(
    const json_t *service, struct catalog_instance x, struct strbuf *out, struct err *reterr)
{
    const json_t *weights = json_object_get(service, "Weights");
    _cleanup_free_ const char **tags = NULL;
    _cleanup_free_ struct catalog_pair *meta = NULL;
    _cleanup_free_ struct catalog_address *addresses = NULL;
    const char *key;
    json_t *value;

    v3_for_each (tag, json_object_get(service, "Tags")) {
        LIST_ADD(tags, x.n_tags) = json_string_value(tag);
    }
    json_object_foreach(json_object_get(service, "Meta"), key, value)
    {
        LIST_ADD(meta, x.n_meta) = (struct catalog_pair){key, json_string_value(value)};
    }
    json_object_foreach(json_object_get(service, "TaggedAddresses"), key, value)
    {
        LIST_ADD(addresses, x.n_addresses) = (struct catalog_address){
            key, v3_text(value, "Address"), (uint16_t)v3_int(value, "Port")};
    }
    x.addresses = addresses;
    x.service = v3_text(service, "Service");
    x.address = v3_text(service, "Address");
    x.port = (uint16_t)v3_int(service, "Port");
    x.weight_passing = (uint16_t)v3_int(weights, "Passing");
    x.weight_warning = (uint16_t)v3_int(weights, "Warning");
    x.tag_override = v3_bool(service, "EnableTagOverride");
    x.tags = tags;
    x.meta = meta;
    return catalog_instance_encode(&x, out, reterr);
}

int registry_encode(const struct registry *r, const struct registry_node *node, const char *owner,
    registry_health health, const void *data, struct strbuf *out, struct err *reterr)
{
    _cleanup_free_ struct catalog_check *checks = NULL;
    const char *id;
    json_t *definition;
    size_t n = 0;

    json_object_foreach(r->checks, id, definition)
    {
        if (is_of(definition, owner)) {
            LIST_ADD(checks, n) =
                (struct catalog_check){id, v3_text(definition, "Name"), v3_text(definition, "Type"),
                    v3_text(definition, "Notes"), .status = CATALOG_CRITICAL};
        }
    }
    for (size_t i = 0; health != NULL && i < n; i++) {
        health(data, &checks[i]);
    }
    if (owner[0] == '\0') {
        const struct catalog_node x = {
            node->name, node->address, node->id, .checks = checks, .n_checks = n};

        return catalog_node_encode(&x, out, reterr);
    }
    return encode_service(json_object_get(r->services, owner),
        (struct catalog_instance){.node = node->name, .id = owner, .checks = checks, .n_checks = n},
        out, reterr);
}
