/* A value is read as Go's encoding/json reads it for CoreDNS: names match in any case, unknown
 * names and null are ignored, and a field of a wrong type breaks the record. */
#include "skydns_records.h"

#include <errno.h>
#include <jansson.h>
#include <strings.h>

enum { PRIORITY_DEFAULT = 10, WEIGHT_DEFAULT = 100, TTL_DEFAULT_S = 300, NO_PORT = -1 };

enum field { HOST, TEXT, GROUP, PORT, PRIORITY, WEIGHT, TTL, STRIP, MAIL, FIELD_END };
static const char *const field_names[FIELD_END] = {
    "host", "text", "group", "port", "priority", "weight", "ttl", "targetstrip", "mail"};

/* A record before its bytes are copied. */
struct draft {
    json_t *json; /* owned */
    const json_t *fields[FIELD_END];
    struct dns_name name, alias;
    struct strbuf text;
};

static void draft_deinit(struct draft *d)
{
    json_decref(d->json);
    strbuf_deinit(&d->text);
}

static struct bytes text_of(const struct draft *d, enum field f)
{
    return bytes_make(json_string_value(d->fields[f]), json_string_length(d->fields[f]));
}

static json_int_t number_of(const struct draft *d, enum field f, json_int_t fallback)
{
    return json_integer_value(d->fields[f]) != 0 ? json_integer_value(d->fields[f]) : fallback;
}

/* Returns what the value should be, or NULL if it is right. */
static const char *wanted_type(enum field f, const json_t *value)
{
    if (f <= GROUP) {
        return json_is_string(value) ? NULL : "a text in quotes";
    }
    if (f == MAIL) {
        return json_is_boolean(value) ? NULL : "true or false";
    }
    if (f == TTL && json_integer_value(value) < 0) {
        return "0 or more";
    }
    return json_is_integer(value) ? NULL : "a whole number without quotes";
}

static int read_fields(struct draft *d, struct bytes value, struct err *reterr)
{
    const char *name;
    json_t *field;

    if (value.len > SKYDNS_VALUE_BYTES_MAX) {
        return err_set(reterr, -EINVAL, "it may have %d bytes", SKYDNS_VALUE_BYTES_MAX);
    }
    d->json = json_loadb((const char *)value.data, value.len, 0, NULL);
    if (!json_is_object(d->json)) {
        return err_set(reterr, -EINVAL, "it must be JSON, as {\"host\": \"10.0.0.1\"}");
    }
    json_object_foreach(d->json, name, field)
    {
        for (enum field f = 0; f < FIELD_END; f++) {
            if (strcasecmp(name, field_names[f]) != 0 || json_is_null(field)) {
                continue;
            }
            if (wanted_type(f, field) != NULL) {
                return err_set(reterr, -EINVAL, "%s must be %s", name, wanted_type(f, field));
            }
            d->fields[f] = field;
        }
    }
    return 0;
}

static bool read_path(struct draft *d, struct skydns_record *r)
{
    struct bytes rest = r->path;

    if (rest.len == 0 || rest.data[rest.len - 1] == '/' || memchr(rest.data, 0, rest.len) != NULL) {
        return false;
    }
    for (r->name = DNS_ROOT; rest.len > 0; r->name = dns_name_bytes(&d->name), r->depth++) {
        if (!dns_name_join(bytes_cut(&rest, '/'), r->name, &d->name)) {
            return false;
        }
    }
    return true;
}

static int read_record(
    struct draft *d, struct bytes value, struct skydns_record *r, struct err *reterr)
{
    struct bytes host;

    if (!read_path(d, r)) {
        return err_set(reterr, -EINVAL, "its key needs parts of 1 to 63 bytes, and 253 at most");
    }
    if (read_fields(d, value, reterr) < 0) {
        return -EINVAL;
    }
    host = text_of(d, HOST);
    if (host.len > 0) {
        r->address = dns_address_parse((const char *)host.data);
        if (r->address.len == 0 && !dns_name_parse(host, &d->alias)) {
            return err_set(reterr, -EINVAL, "host must be an IP address or a name, without a port");
        }
    }
    for (struct bytes rest = text_of(d, TEXT); rest.len > 0;) {
        uint8_t len = (uint8_t)MIN(rest.len, (size_t)UINT8_MAX);

        strbuf_append(&d->text, &len, 1);
        strbuf_append(&d->text, rest.data, len);
        rest = bytes_skip(rest, len);
    }
    r->alias = dns_name_bytes(&d->alias);
    r->text = strbuf_bytes(&d->text);
    r->group = text_of(d, GROUP);
    r->is_mail = json_is_true(d->fields[MAIL]);
    r->has_srv = number_of(d, PORT, 0) != NO_PORT;
    r->port = (uint16_t)number_of(d, PORT, 0);
    r->priority = (uint16_t)number_of(d, PRIORITY, PRIORITY_DEFAULT);
    r->weight = (uint32_t)MAX(MIN(number_of(d, WEIGHT, WEIGHT_DEFAULT), INT32_MAX), 1);
    r->ttl = (uint32_t)MIN(number_of(d, TTL, TTL_DEFAULT_S), INT32_MAX);
    r->strip = (uint8_t)MAX(MIN(number_of(d, STRIP, 0), UINT8_MAX), 0);
    return 0;
}

static struct skydns_record *record_new(struct bytes path, struct bytes value, struct err *reterr)
{
    _cleanup_(draft_deinit) struct draft d = {0};
    struct skydns_record head = {.path = path, .value_hash = bytes_hash(value)}, *r;
    struct bytes *parts[] = {&head.path, &head.name, &head.alias, &head.text, &head.group};
    size_t len = 0;

    head.is_broken = read_record(&d, value, &head, reterr) < 0;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        len += parts[i]->len;
    }
    r = xmalloc(sizeof(*r) + len);
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        len -= parts[i]->len;
        parts[i]->data =
            parts[i]->len > 0 ? memcpy(r->memory + len, parts[i]->data, parts[i]->len) : NULL;
    }
    memcpy(r, &head, offsetof(struct skydns_record, memory));
    return r;
}

/* ---- all records ---- */

size_t skydns_records_seek(const struct skydns_records *all, struct bytes path)
{
    size_t low = 0, high = all->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (bytes_cmp(all->at[middle]->path, path) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct skydns_record *skydns_records_get(const struct skydns_records *all, struct bytes path)
{
    size_t i = skydns_records_seek(all, path);

    return i < all->n && bytes_eq(all->at[i]->path, path) ? all->at[i] : NULL;
}

void skydns_records_delete(struct skydns_records *all, struct bytes path)
{
    size_t i = skydns_records_seek(all, path);

    if (i < all->n && bytes_eq(all->at[i]->path, path)) {
        all->n_broken -= all->at[i]->is_broken;
        free(all->at[i]);
        memmove(all->at + i, all->at + i + 1, (--all->n - i) * sizeof(struct skydns_record *));
    }
}

struct skydns_record *skydns_records_put(
    struct skydns_records *all, struct bytes path, struct bytes value, struct err *reterr)
{
    struct skydns_record *old = skydns_records_get(all, path);
    size_t i = skydns_records_seek(all, path);

    if (old == NULL) {
        all->at = xgrow(all->at, all->n, &all->cap, sizeof(struct skydns_record *));
        memmove(all->at + i + 1, all->at + i, (all->n++ - i) * sizeof(struct skydns_record *));
    } else if (old->value_hash == bytes_hash(value)) {
        return old;
    } else {
        all->n_broken -= old->is_broken;
        free(old);
    }
    all->at[i] = record_new(path, value, reterr);
    all->n_broken += all->at[i]->is_broken;
    return all->at[i];
}

void skydns_records_deinit(struct skydns_records *all)
{
    for (size_t i = 0; i < all->n; i++) {
        free(all->at[i]);
    }
    free(all->at);
}
