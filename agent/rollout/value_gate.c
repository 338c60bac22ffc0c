/* A service gets each key as its list has it, whatever the store says. Only these keys come from
 * the store:
 *
 *     the catalog, and unsigned keys     as they are
 *     live keys                          if they are plain words, or are deleted
 *     secrets, and the host's own list   if they match their digests
 *
 * A live key with any other value keeps its last plain value, so a backend does not vanish. */
#include "value_gate.h"

#include "cert.h"
#include "scope.h"
#include "signed_values.h"
#include "tree_pack.h"

void gated_deinit(struct gated *g)
{
    (void)inputs_unref(g->values);
    tree_deinit(&g->ignored);
    tree_deinit(&g->missing);
}

static bool covers(const struct service_scopes *list, struct bytes key)
{
    return scopes_cover(list->scopes, list->n, key);
}

static bool is_live(const struct service *s, struct bytes key)
{
    return covers(&s->live, service_setting_of(s, key));
}

static bool is_free(const struct service *s, const struct input *stored)
{
    if (covers(&s->parts.catalog, stored->key) ||
        value_list_is_unsigned(s->signed_values->unsigned_scopes, stored->key)) {
        return true;
    }
    return is_live(s, stored->key) && value_list_is_plain(stored->key, stored->value);
}

/* ---- the lists ---- */

/* NULL unless the store has the signed list. */
static const struct input *find_host_list(
    const struct signed_values *v, const struct inputs *stored)
{
    for (size_t i = 0; i < stored->n && v->host_list != NULL; i++) {
        if (bytes_is(stored->list[i].key, v->host_list)) {
            const struct digest digest = cert_digest(stored->list[i].value);

            return digest_eq(&digest, &v->host_digest) ? &stored->list[i] : NULL;
        }
    }
    return NULL;
}

static void add_entry(const struct service *s, const struct tree_entry *e, struct inputs *ret)
{
    if (e->value.len > 0 && covers(&s->parts.values, e->key)) {
        inputs_add(ret, (struct input){.key = e->key, .value = e->value});
    }
}

/* The entries of all lists that the service can see; the caller's. */
static struct inputs *list_entries(const struct service *s, const struct input *host_list)
{
    const struct tree *of_groups = &s->signed_values->entries;
    _cleanup_tree_ struct tree of_host = {0};
    struct inputs *all = inputs_new(NULL);

    if (host_list != NULL) {
        (void)tree_unpack(&of_host, host_list->value);
    }
    for (size_t i = 0; i < of_host.n; i++) {
        if (tree_find(of_groups, of_host.entries[i].key) == NULL) {
            add_entry(s, &of_host.entries[i], all);
        }
    }
    for (size_t i = 0; i < of_groups->n; i++) {
        add_entry(s, &of_groups->entries[i], all);
    }
    inputs_sort(all);
    return all;
}

/* ---- keys ---- */

/* Either side may be NULL. */
static bool is_allowed(
    const struct service *s, const struct input *listed, const struct input *stored)
{
    if (stored == NULL) {
        return listed == NULL || is_live(s, listed->key);
    }
    if (is_free(s, stored)) {
        return true;
    }
    return listed != NULL &&
        signed_values_match(s->signed_values,
            &(struct tree_entry){.key = listed->key, .value = listed->value}, stored->value);
}

static int compare_with_input(const void *key, const void *input)
{
    return bytes_cmp(*(const struct bytes *)key, ((const struct input *)input)->key);
}

/* The files may be older than the first signature, so their value must pass the gate too. */
static const struct input *find_last_live(const struct service *s, struct bytes key)
{
    const struct taken_values *from = &s->signed_values->taken;
    const struct inputs *taken =
        from->find != NULL && is_live(s, key) ? from->find(from->data, s) : NULL;
    const struct input *last;

    if (taken == NULL || taken->n == 0) {
        return NULL;
    }
    last = bsearch(&key, taken->list, taken->n, sizeof(*taken->list), compare_with_input);
    return last != NULL && is_free(s, last) ? last : NULL;
}

static void overrule(const struct service *s, const struct input_pair *p, struct gated *g)
{
    const struct input *listed = p->before;
    const struct tree_entry e = {
        .key = input_of(p)->key, .revision = p->after != NULL ? p->after->mod_revision : 0};
    const struct input *last = find_last_live(s, e.key);

    if (last != NULL) {
        inputs_add(g->values,
            (struct input){
                .key = e.key, .value = last->value, .mod_revision = MAX(e.revision, INT64_C(1))});
    } else if (listed != NULL && listed->value.data[0] == VALUE_LIST_TEXT) {
        inputs_add(g->values,
            (struct input){.key = e.key,
                .value = bytes_skip(listed->value, 1),
                .mod_revision = MAX(e.revision, INT64_C(1))});
    } else if (listed != NULL && !is_live(s, e.key)) {
        tree_add(&g->missing, e);
        return;
    }
    tree_add(&g->ignored, e);
}

struct gated value_gate_pass(const struct service *s, const struct inputs *stored)
{
    const struct input *host_list = find_host_list(s->signed_values, stored);
    _cleanup_inputs_ struct inputs *listed = list_entries(s, host_list);
    struct gated g = {.values = inputs_new(stored),
        .lacks_list = s->signed_values->host_list != NULL && host_list == NULL};

    for (struct input_pair p = {0}; inputs_next(listed, stored, &p);) {
        const bool is_host_list = host_list != NULL && p.after == host_list;

        if (!is_host_list && !is_allowed(s, p.before, p.after)) {
            overrule(s, &p, &g);
        } else if (p.after != NULL) {
            inputs_add(g.values, *p.after);
        }
    }
    return g;
}

/* ---- services without a list ---- */

static struct signed_values *list_kept(const struct inputs *kept)
{
    struct signed_values *v = signed_values_new();

    v->is_kept = true;
    v->is_unusable = kept == NULL;
    for (size_t i = 0; kept != NULL && i < kept->n; i++) {
        _cleanup_strbuf_ struct strbuf entry = {0};

        strbuf_append_char(&entry, VALUE_LIST_TEXT);
        strbuf_append_bytes(&entry, kept->list[i].value);
        tree_add(&v->entries,
            (struct tree_entry){.key = kept->list[i].key, .value = strbuf_bytes(&entry)});
    }
    return v;
}

void value_gate_follow_pin(const struct service *s, bool is_pinned, const struct inputs *kept)
{
    struct service *own = service_ref(s);

    if (is_pinned && s->signed_values == NULL) {
        own->signed_values = list_kept(kept);
    } else if (!is_pinned && s->signed_values != NULL && s->signed_values->is_kept) {
        own->signed_values = signed_values_unref(own->signed_values);
    }
    (void)service_free(own);
}
