/* A printed row shows the file and line in place of the key's prefix for a group or a host. In a
 * stored row, the file follows on a line of its own:
 *
 *     change   web/values.yaml:2  /web/keepalive  "65" -> "75"
 *
 *     change   /_group/web/web/keepalive  "65" -> "75"
 *         from web/values.yaml:2 */
#include "value_origins.h"

#include "changes.h"
#include "escape.h"
#include "progress.h"
#include "site_layers.h"

/* Only so many values are searched for overrides, since each search visits all hosts. */
enum { SEARCHES_MAX = 100 };

/* An entry of the site, and the hosts on which it wins. */
struct override {
    const struct tree_entry *e;
    json_t *hosts;
};

struct overrides {
    struct override *all;
    size_t n, n_users; /* n_users counts the hosts using the changed value */
};

static void overrides_deinit(struct overrides *x)
{
    for (size_t i = 0; i < x->n; i++) {
        json_decref(x->all[i].hosts);
    }
    free(x->all);
}

static void add_host(struct overrides *x, const struct tree_entry *winner, const char *host)
{
    size_t i = 0;

    while (i < x->n && x->all[i].e != winner) {
        i++;
    }
    if (i == x->n) {
        LIST_ADD(x->all, x->n) = (struct override){winner, json_array()};
    }
    (void)json_array_append_new(x->all[i].hosts, text_json(host));
}

static struct overrides find_overrides(const struct changeset *c, const struct tree_entry *e)
{
    const struct layered_key k = layered_key_parse(e->key);
    _cleanup_free_ char *group =
        k.group.len > 0 ? xstrndup((const char *)k.group.data, k.group.len) : NULL;
    struct overrides x = {0};

    snapshot_for_each_host (h, c->store) {
        const bool is_in_layer = k.host.len == 0 && (group == NULL || texts_have(h->groups, group));
        const struct tree_entry *winner;

        if (!is_in_layer || !site_layers_is_read(&c->site, h->groups, k.setting)) {
            continue;
        }
        winner = site_layers_winner(&c->site, h->host, h->groups, k.setting);
        if (winner == e || winner == NULL) {
            x.n_users++;
        } else {
            add_host(&x, winner, h->host);
        }
    }
    return x;
}

static void append_place(const struct tree_entry *e, struct strbuf *out)
{
    text_escape(out, bytes_str(e->source));
    strbuf_printf(out, ":%u", e->line);
}

static bool may_quote(
    const struct changeset *c, const struct tree_entry *changed, const struct tree_entry *e)
{
    const struct bytes marks = bytes_make(c->marks.data, c->marks.len);

    if (secret_is_marked(marks, changed->key) || secret_is_marked(marks, e->key)) {
        return false;
    }
    return e == tree_find(&c->site.values, e->key) && e->value.len <= DIFF_SHORT_VALUE_BYTES &&
        !secret_has_private_key(e->value);
}

static void add_overrides(
    const struct changeset *c, const struct tree_entry *e, json_t *json, struct strbuf *out)
{
    enum { LINES_MAX = 5 };
    _cleanup_(overrides_deinit) struct overrides x = find_overrides(c, e);
    json_auto_t *rows = json_array();

    for (size_t i = 0; i < x.n; i++) {
        const struct override *o = &x.all[i];
        _cleanup_free_ char *hosts = names_brief(o->hosts);

        (void)json_array_append_new(rows,
            json_pack("{s:o, s:i, s:O}", "file", text_json(o->e->source), "line", (int)o->e->line,
                "hosts", o->hosts));
        if (i >= LINES_MAX) {
            continue;
        }
        strbuf_append_str(out, x.n_users == 0 && i == 0 ? "    No host uses this: " : "    ");
        append_place(o->e, out);
        strbuf_append_str(out, " overrides it");
        if (may_quote(c, e, o->e)) {
            strbuf_append_str(out, " with \"");
            text_escape(out, o->e->value);
            strbuf_append_char(out, '"');
        }
        strbuf_printf(out, " on %s\n", hosts);
    }
    if (x.n > 0) {
        (void)json_object_set(json, "overrides", rows);
    }
}

static void append_with_file(
    struct key_change k, struct bytes row, const struct tree_entry *e, struct strbuf *out)
{
    _cleanup_free_ char *key = text_escaped(k.key);
    const size_t start = bytes_find(row, bytes_str(key), 0);

    strbuf_append(out, row.data, start);
    if (k.after != NULL) {
        append_place(e, out);
    } else {
        text_escape(out, bytes_str(e->source));
    }
    strbuf_append_str(out, "  ");
    text_escape(out, layered_key_parse(k.key).setting);
    strbuf_append_bytes(out, bytes_skip(row, start + strlen(key)));
}

void value_origins_add(struct value_origins *o, struct key_change k, struct bytes row, json_t *json,
    struct strbuf *out)
{
    const struct site *site = k.after != NULL ? &o->c->site : &o->c->store->last;
    const struct tree_entry *e = tree_find(&site->values, k.key);

    if (e == NULL || e->source == NULL) {
        strbuf_append_bytes(out, row);
        return;
    }
    field_set_text(json, "file", e->source);
    field_set_count(json, "line", k.after != NULL ? e->line : 0);
    if (o->form == ROWS_PRINTED) {
        append_with_file(k, row, e, out);
    } else {
        strbuf_append_bytes(out, row);
    }
    if (o->form == ROWS_STORED && k.before != NULL && k.after != NULL) {
        strbuf_append_str(out, "    from ");
        append_place(e, out);
        strbuf_append_char(out, '\n');
    }
    if (k.after != NULL && o->c->store->head->number > 0 && o->n_searches++ < SEARCHES_MAX) {
        add_overrides(o->c, e, json, out);
    }
}
