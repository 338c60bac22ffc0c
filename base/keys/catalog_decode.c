/* Reads the records that catalog_record.c writes. A field of a wrong type is noted, and reading
 * goes on with an empty value; the rules then judge the whole struct. */
#include "catalog_rules.h"

#include <errno.h>
#include <jansson.h>

struct reader {
    struct arena *arena;
    const char *bad; /* the name of a field with a wrong type or range */
    bool is_foreign;
};

/* An item too many is enough for the validation. */
static size_t items_to_read(const struct reader *r, size_t n)
{
    return r->is_foreign ? n : MIN(n, (size_t)CATALOG_LIST_MAX + 1);
}

static const char *copy(struct reader *r, struct bytes text)
{
    return text.len != 0 ? (const char *)arena_copy(r->arena, text).data : "";
}

static json_t *field(struct reader *r, const json_t *object, const char *name, json_type type)
{
    json_t *value = json_object_get(object, name);

    if (value != NULL && json_typeof(value) != type) {
        r->bad = name;
        return NULL;
    }
    return value;
}

static const char *text_of(struct reader *r, const json_t *value, const char *name)
{
    if (value != NULL && !json_is_string(value)) {
        r->bad = name;
    }
    return copy(r, bytes_make(json_string_value(value), json_string_length(value)));
}

static const char *text_field(struct reader *r, const json_t *object, const char *name)
{
    return text_of(r, json_object_get(object, name), name);
}

static uint16_t number_of(struct reader *r, const json_t *value, const char *name, uint16_t absent)
{
    json_int_t n = json_integer_value(value);

    if (value != NULL && (!json_is_integer(value) || n < 0 || n > UINT16_MAX)) {
        r->bad = name;
    }
    return value != NULL ? (uint16_t)n : absent;
}

static const char *const *read_tags(struct reader *r, const json_t *record, size_t *ret_n)
{
    const json_t *all = field(r, record, "tags", JSON_ARRAY);
    const char **tags;

    *ret_n = items_to_read(r, json_array_size(all));
    tags = arena_calloc(r->arena, *ret_n + 1, sizeof(*tags));
    for (size_t i = 0; i < *ret_n; i++) {
        tags[i] = text_of(r, json_array_get(all, i), "tags");
    }
    return tags;
}

static const struct catalog_pair *read_meta(struct reader *r, const json_t *record, size_t *ret_n)
{
    json_t *all = field(r, record, "meta", JSON_OBJECT);
    struct catalog_pair *meta;
    void *at = json_object_iter(all);

    *ret_n = items_to_read(r, json_object_size(all));
    meta = arena_calloc(r->arena, *ret_n + 1, sizeof(*meta));
    for (size_t i = 0; i < *ret_n; i++, at = json_object_iter_next(all, at)) {
        meta[i].key = copy(r, bytes_str(json_object_iter_key(at)));
        meta[i].value = text_of(r, json_object_iter_value(at), "meta");
    }
    return meta;
}

static const struct catalog_check *read_checks(
    struct reader *r, const json_t *record, size_t *ret_n)
{
    const json_t *all = field(r, record, "checks", JSON_ARRAY);
    struct catalog_check *checks;

    *ret_n = items_to_read(r, json_array_size(all));
    checks = arena_calloc(r->arena, *ret_n + 1, sizeof(*checks));
    for (size_t i = 0; i < *ret_n; i++) {
        const json_t *c = json_array_get(all, i);
        int status = catalog_status_parse(text_field(r, c, "status"));

        checks[i].id = text_field(r, c, "id");
        checks[i].name = text_field(r, c, "name");
        checks[i].type = text_field(r, c, "type");
        checks[i].notes = text_field(r, c, "notes");
        checks[i].output = text_field(r, c, "output");
        checks[i].status = status >= 0 ? (enum catalog_status)status : CATALOG_CRITICAL;
    }
    return checks;
}

static const struct catalog_address *read_addresses(
    struct reader *r, const json_t *record, size_t *ret_n)
{
    const json_t *all = field(r, record, "addresses", JSON_ARRAY);
    struct catalog_address *addresses;

    *ret_n = items_to_read(r, json_array_size(all));
    addresses = *ret_n > 0 ? arena_calloc(r->arena, *ret_n, sizeof(*addresses)) : NULL;
    for (size_t i = 0; i < *ret_n; i++) {
        const json_t *a = json_array_get(all, i);

        addresses[i] = (struct catalog_address){text_field(r, a, "tag"),
            text_field(r, a, "address"), number_of(r, json_object_get(a, "port"), "port", 0)};
    }
    return addresses;
}

/* Removes the prefix from *key. */
static int load(const struct reader *r, struct bytes *key, const char *prefix, struct bytes value,
    json_t **ret, struct err *reterr)
{
    if (!bytes_starts_with(*key, bytes_str(prefix)) || memchr(key->data, 0, key->len) != NULL) {
        return err_set(reterr, -EINVAL, "the key is not a name below %s", prefix);
    }
    if (value.len > CATALOG_RECORD_BYTES_MAX && !r->is_foreign) {
        return catalog_too_large(value.len, reterr);
    }
    *key = bytes_skip(*key, strlen(prefix));
    *ret = json_loadb((const char *)value.data, value.len, 0, NULL);
    return json_is_object(*ret) ? 0 : err_set(reterr, -EINVAL, "the value is not a JSON object");
}

static int bad_field(const struct reader *r, struct err *reterr)
{
    return err_set(reterr, -EINVAL, "the field \"%s\" has a wrong type or range", r->bad);
}

int catalog_instance_read(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_instance *ret, struct err *reterr)
{
    struct reader r = {.arena = arena, .is_foreign = ret->is_foreign};
    _cleanup_free_ char *prefix = NULL;
    json_auto_t *record = NULL;
    struct bytes rest = key;
    const json_t *weights;

    if (load(&r, &rest, CATALOG_SERVICES, value, &record, reterr) < 0) {
        return -EINVAL;
    }
    (void)bytes_cut(&rest, '/');
    if (r.is_foreign) {
        ret->node = text_field(&r, record, "node");
        rest = bytes_skip(rest, MIN(strlen(ret->node) + 1, rest.len));
    } else {
        ret->node = copy(&r, bytes_cut(&rest, '/'));
    }
    ret->id = copy(&r, rest);
    ret->service = text_field(&r, record, "service");
    ret->address = text_field(&r, record, "address");
    ret->port = number_of(&r, json_object_get(record, "port"), "port", 0);
    weights = field(&r, record, "weights", JSON_ARRAY);
    ret->weight_passing = number_of(&r, json_array_get(weights, 0), "weights", 1);
    ret->weight_warning = number_of(&r, json_array_get(weights, 1), "weights", 1);
    ret->is_leased = json_is_true(json_object_get(record, "leased"));
    ret->tag_override = json_is_true(json_object_get(record, "tag_override"));
    ret->says_farewell = json_is_true(json_object_get(record, "farewell"));
    ret->has_left = json_is_true(json_object_get(record, "left"));
    ret->addresses = read_addresses(&r, record, &ret->n_addresses);
    ret->tags = read_tags(&r, record, &ret->n_tags);
    ret->meta = read_meta(&r, record, &ret->n_meta);
    ret->checks = read_checks(&r, record, &ret->n_checks);
    if (r.bad != NULL) {
        return bad_field(&r, reterr);
    }
    prefix = catalog_service_prefix(ret->service);
    if (!bytes_starts_with(key, bytes_str(prefix))) {
        return err_set(reterr, -EINVAL, "the field \"service\" differs from the name in the key");
    }
    return r.is_foreign || catalog_instance_is_valid(ret, reterr) ? 0 : -EINVAL;
}

int catalog_node_read(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_node *ret, struct err *reterr)
{
    struct reader r = {.arena = arena, .is_foreign = ret->is_foreign};
    json_auto_t *record = NULL;

    if (load(&r, &key, CATALOG_NODES, value, &record, reterr) < 0) {
        return -EINVAL;
    }
    ret->name = copy(&r, key);
    ret->address = text_field(&r, record, "address");
    ret->id = text_field(&r, record, "id");
    ret->meta = read_meta(&r, record, &ret->n_meta);
    ret->checks = read_checks(&r, record, &ret->n_checks);
    if (r.bad != NULL) {
        return bad_field(&r, reterr);
    }
    return r.is_foreign || catalog_node_is_valid(ret, reterr) ? 0 : -EINVAL;
}

int catalog_instance_decode(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_instance *ret, struct err *reterr)
{
    *ret = (struct catalog_instance){0};
    return catalog_instance_read(key, value, arena, ret, reterr);
}

int catalog_node_decode(struct bytes key, struct bytes value, struct arena *arena,
    struct catalog_node *ret, struct err *reterr)
{
    *ret = (struct catalog_node){0};
    return catalog_node_read(key, value, arena, ret, reterr);
}
