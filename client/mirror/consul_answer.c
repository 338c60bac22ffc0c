/* Consul's answers as entries of a mirror. The checks of a node go into the records of its
 * instances, and each node counts as alive: so a single answer decides the health of a service.
 * The records are foreign (catalog.h): a template gets what Consul has. */
#include <errno.h>

#include "base64.h"
#include "catalog.h"
#include "consul_impl.h"
#include "log.h"

json_t *consul_parse(struct bytes body)
{
    /* Flags have 64 bits without a sign, and the output of a check has any bytes. */
    return json_loadb(
        (const char *)body.data, body.len, JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL);
}

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static uint16_t number_of(const json_t *object, const char *name)
{
    double n = json_number_value(json_object_get(object, name));

    return n >= 0 && n <= UINT16_MAX ? (uint16_t)n : 0;
}

static void put(struct mirror_entries *to, char *key_consume, struct bytes value)
{
    mirror_entries_put(to, mirror_entry_new(bytes_str(key_consume), value, 0));
    free(key_consume);
}

static int add_key(const struct query *q, const json_t *item, struct mirror_entries *to)
{
    const json_t *pair = json_object_get(item, "KV") != NULL ? json_object_get(item, "KV") : item;
    const char *key = text_of(pair, "Key");
    _cleanup_strbuf_ struct strbuf value = {0};

    if (key[0] == '\0') {
        return -EBADMSG;
    }
    if (q->is_single ? strcmp(key, q->prefix + 1) == 0
                     : bytes_starts_with(bytes_str(key), bytes_str(q->prefix + 1))) {
        if (base64_decode(&value, bytes_str(text_of(pair, "Value"))) < 0) {
            return -EBADMSG;
        }
        put(to, xasprintf("/%s", key), strbuf_bytes(&value));
    }
    return 0;
}

static struct catalog_pair *meta_of(const json_t *object, struct arena *a, size_t *ret_n)
{
    json_t *meta = json_object_get(object, "Meta");
    struct catalog_pair *pairs = arena_calloc(a, json_object_size(meta) + 1, sizeof(*pairs));

    for (void *it = json_object_iter(meta); it != NULL; it = json_object_iter_next(meta, it)) {
        const char *key = json_object_iter_key(it);

        pairs[(*ret_n)++] = (struct catalog_pair){key, text_of(meta, key)};
    }
    return pairs;
}

static int add_node(const json_t *node_or_instance, struct mirror_entries *to)
{
    const json_t *inner = json_object_get(node_or_instance, "Node");
    const json_t *item = json_is_object(inner) ? inner : node_or_instance;
    _cleanup_arena_ struct arena a = {0};
    _cleanup_strbuf_ struct strbuf record = {0};
    struct catalog_node x = {.name = text_of(item, "Node"),
        .address = text_of(item, "Address"),
        .id = text_of(item, "ID"),
        .is_foreign = true};

    x.meta = meta_of(item, &a, &x.n_meta);
    if (x.name[0] == '\0' || catalog_node_encode(&x, &record, NULL) < 0) {
        return -EBADMSG;
    }
    put(to, xasprintf(CATALOG_NODES "%s", x.name), strbuf_bytes(&record));
    put(to, xasprintf(CATALOG_ALIVE "%s", x.name), BYTES_LITERAL(""));
    return 0;
}

/* A long output would make each record large. */
static const char *beginning_of(const json_t *check, const char *name, struct arena *a)
{
    enum { BYTES_MAX = 1024 };
    struct bytes text = bytes_str(text_of(check, name));
    size_t len = MIN(text.len, (size_t)BYTES_MAX);

    while (len < text.len && bytes_utf8_len(text, len) == 0) {
        len++;
    }
    return (const char *)arena_copy(a, bytes_make(text.data, len)).data;
}

static struct catalog_check *checks_of(const json_t *list, struct arena *a, size_t *ret_n)
{
    struct catalog_check *checks = arena_calloc(a, json_array_size(list) + 1, sizeof(*checks));

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *check = json_array_get(list, i);
        int status = catalog_status_parse(text_of(check, "Status"));

        checks[(*ret_n)++] = (struct catalog_check){.id = text_of(check, "CheckID"),
            .name = text_of(check, "Name"),
            .type = text_of(check, "Type"),
            .notes = beginning_of(check, "Notes", a),
            .output = beginning_of(check, "Output", a),
            .status = status >= 0 ? (enum catalog_status)status : CATALOG_CRITICAL};
    }
    return checks;
}

static struct catalog_address *addresses_of(const json_t *service, struct arena *a, size_t *ret_n)
{
    json_t *all = json_object_get(service, "TaggedAddresses"), *one;
    struct catalog_address *addresses =
        arena_calloc(a, json_object_size(all) + 1, sizeof(*addresses));
    const char *tag;

    json_object_foreach(all, tag, one)
    {
        addresses[(*ret_n)++] =
            (struct catalog_address){tag, text_of(one, "Address"), number_of(one, "Port")};
    }
    return addresses;
}

static int add_instance(const struct query *q, const json_t *item, struct mirror_entries *to)
{
    const json_t *service = json_object_get(item, "Service");
    const json_t *tags = json_object_get(service, "Tags");
    _cleanup_arena_ struct arena a = {0};
    _cleanup_strbuf_ struct strbuf record = {0};
    const char **texts = arena_calloc(&a, json_array_size(tags) + 1, sizeof(*texts));
    struct catalog_instance x = {.service = text_of(service, "Service"),
        .node = text_of(json_object_get(item, "Node"), "Node"),
        .id = text_of(service, "ID"),
        .address = text_of(service, "Address"),
        .port = number_of(service, "Port"),
        .weight_passing = number_of(json_object_get(service, "Weights"), "Passing"),
        .weight_warning = number_of(json_object_get(service, "Weights"), "Warning"),
        .tags = texts,
        .is_foreign = true};
    _cleanup_free_ char *key = catalog_instance_key(&x);

    if (!bytes_starts_with(bytes_str(key), bytes_str(q->prefix))) {
        return -EBADMSG;
    }
    for (; json_is_string(json_array_get(tags, x.n_tags)); x.n_tags++) {
        texts[x.n_tags] = json_string_value(json_array_get(tags, x.n_tags));
    }
    x.meta = meta_of(service, &a, &x.n_meta);
    x.checks = checks_of(json_object_get(item, "Checks"), &a, &x.n_checks);
    x.addresses = addresses_of(service, &a, &x.n_addresses);
    if (catalog_instance_encode(&x, &record, NULL) < 0) {
        return -EBADMSG;
    }
    put(to, TAKE_PTR(key), strbuf_bytes(&record));
    return 0;
}

static int add_names(json_t *answer, struct mirror_entries *to)
{
    for (void *it = json_object_iter(answer); it != NULL; it = json_object_iter_next(answer, it)) {
        const char *name = json_object_iter_key(it);

        if (name[0] != '\0' && name[0] != '.' && strchr(name, '/') == NULL) {
            put(to, catalog_service_prefix(name), BYTES_LITERAL(""));
        } else {
            log_warn(
                "left out a service of Consul: its name has a slash, or begins with a dot name=%s",
                name);
        }
    }
    return json_is_object(answer) ? 0 : -EBADMSG;
}

int consul_decode(const struct query *q, json_t *answer, struct mirror_entries *ret)
{
    int rc = json_is_array(answer) || json_is_null(answer) ? 0 : -EBADMSG;

    if (q->kind == QUERY_NAMES) {
        return add_names(answer, ret);
    }
    for (size_t i = 0; i < json_array_size(answer) && rc == 0; i++) {
        const json_t *item = json_array_get(answer, i);

        rc = q->kind == QUERY_KEYS   ? add_key(q, item, ret)
            : q->kind == QUERY_NODES ? add_node(item, ret)
                                     : add_instance(q, item, ret);
    }
    if (rc < 0) {
        mirror_entries_clear(ret);
    }
    return rc;
}
