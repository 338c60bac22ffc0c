/* The site has the files and lines. The store adds the secrets and the puts, and its revisions tell
 * the version that has written a value. A key that the user may not read only lacks its age. */
#include "value_rows.h"

#include <inttypes.h>

#include "progress.h"
#include "rpc_batch.h"
#include "scope.h"
#include "site_layers.h"
#include "table.h"

#define OF_SECRETS "--secrets"
#define OF_PUT "decree put"

enum { ROWS_MAX = 50, HOSTS_ASKED_MAX = 100 /* for their own puts */, VALUE_COLUMNS = 30 };

static void add_key(struct tree *keys, const char *top, const char *name, const char *setting)
{
    _cleanup_free_ char *key = xasprintf("%s%s%s", top, name, setting);

    tree_add(keys, (struct tree_entry){.key = bytes_str(key)});
}

static void add_keys_below(struct tree *keys, const struct tree *values, const char *setting)
{
    for (size_t i = 0; i < values->n && keys->n < ROWS_MAX; i++) {
        if (scope_covers(bytes_str(setting), layered_key_parse(values->entries[i].key).setting)) {
            tree_add(keys, (struct tree_entry){.key = values->entries[i].key});
        }
    }
}

static struct tree list_keys(
    const struct live_site *live, const char *setting, const struct host_record *only)
{
    struct tree keys = {0};

    add_keys_below(&keys, &live->site.values, setting);
    add_keys_below(&keys, &live->site.secrets.values, setting);
    add_key(&keys, "", "", setting);
    for (size_t i = 0; i < live->site.n_groups; i++) {
        add_key(&keys, SITE_GROUP_VALUES, live->site.groups[i].name, setting);
    }
    for (size_t i = 0; i < live->fleet.n; i++) {
        const struct host_record *host = live->fleet.hosts[i];

        if (only != NULL ? host == only : live->fleet.n <= HOSTS_ASKED_MAX) {
            add_key(&keys, SITE_HOST_VALUES, host->head.name, setting);
        }
    }
    (void)tree_sort(&keys);
    return keys;
}

/* The hosts of a signed site ignore a put. */
static void take_stored(struct live_site *live, const struct tree *stored, struct tree *ret_changed)
{
    const bool is_signed = live->versions.all->statement[0] != '\0';

    for (size_t i = 0; i < stored->n; i++) {
        struct tree_entry e = stored->entries[i];
        const struct tree_entry *applied = tree_find(&live->site.values, e.key);

        if (applied != NULL && bytes_eq(applied->value, e.value)) {
            e.source = applied->source;
            e.line = applied->line;
        } else if (tree_find(&live->site.secrets.values, e.key) != NULL) {
            e.source = OF_SECRETS;
        } else if (is_signed && site_signs_key(&live->site, e.key)) {
            continue;
        } else {
            e.source = OF_PUT;
        }
        tree_add(ret_changed, e);
    }
}

static int merge_store(
    struct live_site *live, struct rpc *rpc, const struct tree *keys, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch batch = {0};
    _cleanup_tree_ struct tree stored = {0}, changed = {0};
    int r;

    for (size_t i = 0; i < keys->n; i++) {
        const struct bytes key = keys->entries[i].key;

        (void)rpc_batch_add(&batch, "/kv/range", values_range(&keys->entries[i]));
        if (tree_find(&live->site.secrets.values, key) != NULL) {
            tree_add(&changed,
                (struct tree_entry){
                    .key = key, .value = BYTES_LITERAL(SECRET_MASK), .source = OF_SECRETS});
        }
    }
    r = rpc_batch_run(&batch, rpc, reterr);
    for (size_t i = 0; i < batch.n; i++) {
        values_take_pairs(&stored, json_object_get(batch.items[i].reply, "kvs"));
    }
    take_stored(live, &stored, &changed);
    tree_add_all(&live->site.values, &changed);
    return r;
}

/* The caller's. */
static json_t *list_hosts(
    const struct live_site *live, const struct tree_entry *e, const struct host_record *only)
{
    const struct bytes setting = layered_key_parse(e->key).setting;
    json_t *names = json_array();

    for (size_t i = 0; i < live->fleet.n; i++) {
        const struct host_head *h = &live->fleet.hosts[i]->head;

        if (only != NULL && h != &only->head) {
            continue;
        }
        if (site_layers_is_read(&live->site, h->groups, setting) &&
            site_layers_winner(&live->site, h->name, h->groups, setting) == e) {
            (void)json_array_append_new(names, text_json(h->name));
        }
    }
    return names;
}

static void add_age(const struct versions *all, int64_t revision, json_t *row)
{
    const struct version_record *v = all->all;

    if (revision == 0) {
        (void)json_object_set_new(row, "since", json_string("-"));
        return;
    }
    while (v + 1 < all->all + all->n && v->revision > revision) {
        v++;
    }
    field_set_count(row, "version", v->revision == revision ? v->number : 0);
    (void)json_object_set_new(row, "since",
        json_sprintf("%sversion %" PRId64,
            v->revision == revision      ? ""
                : v->revision > revision ? "before "
                                         : "after ",
            v->number));
}

static json_t *describe(const struct live_site *live, const struct tree_entry *e, json_t *hosts)
{
    const bool is_secret = secret_is_marked(strbuf_bytes(&live->marks), e->key) ||
        secret_is_marked(strbuf_bytes(&live->site.marks), e->key) ||
        secret_has_private_key(e->value);
    const struct layered_key k = layered_key_parse(e->key);
    _cleanup_free_ char *key = text_escaped(e->key), *setting = text_escaped(k.setting);
    _cleanup_free_ char *value = text_escaped(is_secret ? BYTES_LITERAL(SECRET_MASK) : e->value);
    _cleanup_free_ char *from =
        e->line != 0 ? xasprintf("%s:%u", e->source, e->line) : xasprintf("%s %s", e->source, key);
    json_t *row = json_pack("{s:s, s:s, s:s, s:o, s:O}", "key", key, "setting", setting, "value",
        value, "from", text_json(from), "hosts", hosts);

    field_set_text(row, "file", e->line != 0 ? e->source : NULL);
    field_set_count(row, "line", e->line);
    add_age(&live->versions, e->revision, row);
    return row;
}

int value_rows_read(struct live_site *live, struct rpc *rpc, const char *setting,
    const struct host_record *only, json_t *ret, struct err *reterr)
{
    _cleanup_tree_ struct tree keys = list_keys(live, setting, only);
    const int r = merge_store(live, rpc, &keys, reterr);

    for (size_t i = 0; i < keys.n && r == 0; i++) {
        const struct tree_entry *e = tree_find(&live->site.values, keys.entries[i].key);
        json_auto_t *hosts = e != NULL ? list_hosts(live, e, only) : NULL;

        if (e != NULL && (only == NULL || json_array_size(hosts) > 0)) {
            (void)json_array_append_new(ret, describe(live, e, hosts));
        }
    }
    return r;
}

void value_rows_print(const json_t *rows, const char *setting)
{
    _cleanup_table_ struct table *t = NULL;
    bool has_keys = false;

    v3_for_each (row, rows) {
        has_keys = has_keys || strcmp(v3_text(row, "setting"), setting) != 0;
    }
    t = table_new(has_keys ? "KEY|VALUE|FROM|SINCE|HOSTS" : "VALUE|FROM|SINCE|HOSTS");
    v3_for_each (row, rows) {
        _cleanup_free_ char *hosts = names_brief(json_object_get(row, "hosts"));

        if (has_keys) {
            table_addf(t, "%s", v3_text(row, "setting"));
        }
        table_add(t, bytes_str(v3_text(row, "value")), VALUE_COLUMNS);
        table_addf(t, "%s", v3_text(row, "from"));
        table_addf(t, "%s", v3_text(row, "since"));
        table_addf(t, "%s", hosts[0] != '\0' ? hosts : "no host");
    }
    table_print(t, stdout);
    if (json_array_size(rows) >= ROWS_MAX) {
        (void)puts("There may be more values; name a longer path.");
    }
}
