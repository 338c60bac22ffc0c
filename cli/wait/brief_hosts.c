/* A page begins with the names of the records, and the signs of life. A summary counts only if it
 * has the revision of its record. Then come the whole records: of each host without a summary, and
 * of the first host with each new pattern. They are read at the revision of the list, since all
 * hosts change their patterns after an apply. If it is gone, each record is read as it is now. */
#include "brief_hosts.h"

#include "fleet_keys.h"
#include "key_pages.h"
#include "request_limits.h"

struct listed_host {
    const char *name;
    struct host_summary summary;
    bool is_alive, is_read, is_gone;
    struct host_record *record; /* owned */
};

struct page {
    struct listed_host *hosts; /* in the arena */
    size_t n;
    int64_t revision;
    struct arena memory;
};

static void page_deinit(struct page *p)
{
    for (size_t i = 0; i < p->n; i++) {
        (void)host_record_free(p->hosts[i].record);
    }
    arena_deinit(&p->memory);
}

static const json_t *response_at(const json_t *txn, size_t i, const char *kind)
{
    return json_object_get(json_array_get(json_object_get(txn, "responses"), i), kind);
}

/* Only the first page travels as JSON, as in key_pages.c. */
static int send_reads(
    const struct brief_hosts *b, json_t *reads_consume, json_t **ret, struct err *reterr)
{
    int r;

    rpc_prefer_grpc(b->rpc, b->n_pages > 1);
    r = rpc_call(
        b->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "success", reads_consume), ret, reterr);
    rpc_prefer_grpc(b->rpc, false);
    return r;
}

/* ---- the list ---- */

static json_t *list_operation(
    const struct brief_hosts *b, const char *prefix, const char *end, bool keys_only)
{
    _cleanup_free_ char *start = xasprintf("%s%s", prefix, b->last != NULL ? b->last : "");
    json_t *range = v3_keys(bytes_make(start, strlen(start) + (b->last != NULL)), bytes_str(end));

    (void)json_object_update_new(range,
        json_pack("{s:i, s:b, s:b}", "limit", b->n_pages > 1 ? KEY_PAGE_SMALL_KEYS : KEY_PAGE_KEYS,
            "serializable", b->is_serializable, "keys_only", keys_only));
    return json_pack("{s:o}", "request_range", range);
}

/* The page ends where the shorter of both lists is cut. */
static void note_cut(struct brief_hosts *b, const json_t *range, const char *prefix)
{
    const json_t *kvs = json_object_get(range, "kvs");
    _cleanup_free_ char *name = key_behind(json_array_get(kvs, json_array_size(kvs) - 1), prefix);

    if (v3_bool(range, "more") && (b->last == NULL || strcmp(name, b->last) < 0)) {
        free(b->last);
        b->last = TAKE_PTR(name);
    }
}

/* Moves *position on, up to the name. */
static const json_t *find_sign(const json_t *signs, size_t *position, const char *name)
{
    while (*position < json_array_size(signs)) {
        const json_t *kv = json_array_get(signs, *position);
        _cleanup_free_ char *other = key_behind(kv, FLEET_ALIVE);
        const int order = strcmp(other, name);

        if (order > 0) {
            break;
        }
        ++*position;
        if (order == 0) {
            return kv;
        }
    }
    return NULL;
}

static void add_host(struct page *p, const char *name, const json_t *record, const json_t *sign)
{
    const bool is_current = v3_int(sign, "mod_revision") == v3_int(record, "mod_revision");
    _cleanup_free_ char *memory = NULL;
    json_auto_t *json = is_current ? json_of_text(v3_bytes(sign, "value", &memory)) : NULL;

    p->hosts[p->n++] = (struct listed_host){.name = text_keep(&p->memory, name),
        .summary = host_summary_read(&p->memory, json),
        .is_alive = sign != NULL};
}

/* The first host is always the first with its pattern, so its record comes with the list. */
static json_t *list_operations(const struct brief_hosts *b)
{
    json_t *first = list_operation(b, FLEET_HOSTS, FLEET_HOSTS_END, false);

    (void)json_object_set_new(json_object_get(first, "request_range"), "limit", json_integer(1));
    return json_pack("[o, o, o]", list_operation(b, FLEET_HOSTS, FLEET_HOSTS_END, true),
        list_operation(b, FLEET_ALIVE, FLEET_ALIVE_END, false), first);
}

json_t *brief_hosts_request(void)
{
    return json_pack("{s:o}", "success", list_operations(&(struct brief_hosts){0}));
}

void brief_hosts_want(struct read_list *reads)
{
    json_auto_t *operations = list_operations(&(struct brief_hosts){0});

    v3_for_each (operation, operations) {
        read_list_add_range(reads, json_incref(json_object_get(operation, "request_range")));
    }
}

static void take_record(struct brief_hosts *b, struct listed_host *host, const json_t *range)
{
    const json_t *kv = json_array_get(json_object_get(range, "kvs"), 0);
    _cleanup_free_ char *memory = NULL;

    host->record = host_models_parse(&b->models, host->name, v3_bytes(kv, "value", &memory));
    host->is_read = true;
    host->is_gone = kv == NULL;
}

static int read_list(struct brief_hosts *b, struct page *p, struct err *reterr)
{
    json_auto_t *reply = b->n_pages == 1 ? json_incref(b->first_reply) : NULL;
    const int r = reply == NULL ? send_reads(b, list_operations(b), &reply, reterr) : 0;
    const json_t *records = response_at(reply, 0, "response_range");
    const json_t *signs = response_at(reply, 1, "response_range");
    _cleanup_free_ char *previous = TAKE_PTR(b->last);
    size_t position = 0;

    note_cut(b, records, FLEET_HOSTS);
    note_cut(b, signs, FLEET_ALIVE);
    b->is_done = b->last == NULL || (previous != NULL && strcmp(b->last, previous) <= 0);
    p->revision = v3_revision(reply);
    b->revision = b->n_pages == 1 ? p->revision : b->revision;
    p->hosts = arena_calloc(
        &p->memory, json_array_size(json_object_get(records, "kvs")) + 1, sizeof(*p->hosts));
    v3_for_each (kv, json_object_get(records, "kvs")) {
        _cleanup_free_ char *name = key_behind(kv, FLEET_HOSTS);

        if (b->is_done || strcmp(name, b->last) <= 0) {
            add_host(p, name, kv, find_sign(json_object_get(signs, "kvs"), &position, name));
        }
    }
    if (p->n > 0) {
        take_record(b, &p->hosts[0], response_at(reply, 2, "response_range"));
    }
    return r;
}

/* ---- whole records ---- */

static int read_records(struct brief_hosts *b, struct listed_host *const *hosts, size_t n,
    int64_t revision, struct err *reterr)
{
    json_auto_t *reply = NULL;
    json_t *reads = json_array();
    int r;

    for (size_t i = 0; i < n; i++) {
        _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", hosts[i]->name);

        (void)json_array_append_new(reads,
            json_pack("{s:{s:o, s:b, s:o}}", "request_range", "key", v3_from_bytes(bytes_str(key)),
                "serializable", b->is_serializable, "revision", v3_from_int(revision)));
    }
    r = send_reads(b, reads, &reply, reterr);
    for (size_t i = 0; i < n && r == 0; i++) {
        take_record(b, hosts[i], response_at(reply, i, "response_range"));
    }
    return r;
}

/* seeks_models: hosts with the same pattern wait for the first of them. */
static int read_missing(
    struct brief_hosts *b, struct page *p, bool seeks_models, struct err *reterr)
{
    const int64_t revision = seeks_models ? p->revision : 0;
    struct listed_host *missing[TXN_OPS_MAX];
    json_auto_t *asked = json_object();
    size_t n = 0;
    int r = 0;

    for (struct listed_host *h = p->hosts; h < p->hosts + p->n && r == 0; h++) {
        if (h->is_read) {
            continue;
        }
        h->record = host_models_expand(&b->models, h->name, &h->summary);
        h->is_read = h->record != NULL;
        if (h->is_read || json_object_get(asked, h->summary.pattern) != NULL) {
            continue;
        }
        if (seeks_models && h->summary.pattern[0] != '\0') {
            (void)json_object_set_new(asked, h->summary.pattern, json_true());
        }
        missing[n++] = h;
        if (n == ARRAY_SIZE(missing)) {
            r = read_records(b, missing, n, revision, reterr);
            n = 0;
        }
    }
    return n > 0 ? read_records(b, missing, n, revision, reterr) : r;
}

int brief_hosts_next(struct brief_hosts *b, struct err *reterr)
{
    _cleanup_(page_deinit) struct page p = {0};
    _cleanup_err_ struct err e = {0};
    int r;

    b->n_pages++;
    r = read_list(b, &p, reterr);
    if (r != 0) {
        return r;
    }
    r = read_missing(b, &p, true, &e);
    if (r != 0 && r != V3_REFUSED) { /* the store refuses a compacted revision */
        return err_copy(reterr, &e);
    }
    r = read_missing(b, &p, false, reterr);
    for (struct listed_host *h = p.hosts; h < p.hosts + p.n && r == 0; h++) {
        if (h->record != NULL) {
            h->record->is_alive = h->is_alive;
        }
        if (!h->is_gone) {
            b->on_host(b->data, h->name, TAKE_PTR(h->record));
        }
    }
    return r;
}

void brief_hosts_deinit(struct brief_hosts *b)
{
    free(b->last);
    host_models_deinit(&b->models);
}
