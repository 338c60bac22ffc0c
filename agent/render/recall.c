/* An instance with another address, port, tag or meta value counts as a new instance.
 *
 * Saved, it is a packed tree. The first letter of a key says what it holds. */
#include "recall.h"

#include "clock.h"
#include "crc32c.h"
#include "tree_pack.h"

enum { NAMES_MAX = 5 };
enum { SAVED_MEMORY = 'm', SAVED_ACCEPTED = 'a', SAVED_REFUSED = 'r' };

static void forget_service(struct recalled_service *s)
{
    free(s->name);
    catalog_memory_deinit(&s->memory);
}

void recall_deinit(struct recall *r)
{
    for (size_t i = 0; i < r->n; i++) {
        forget_service(&r->services[i]);
    }
    free(r->services);
    catalog_memory_deinit(&r->copy);
    tree_deinit(&r->seen);
    tree_deinit(&r->accepted);
    tree_deinit(&r->refused);
    *r = (struct recall){0};
}

/* ---- a render ---- */

void recall_begin(struct recall *r)
{
    tree_deinit(&r->seen);
    for (size_t i = 0; i < r->n; i++) {
        r->services[i].is_read = false;
    }
    r->is_noting = true;
}

void recall_end(struct recall *r, bool is_whole)
{
    size_t kept = 0;

    r->is_noting = false;
    (void)tree_sort(&r->seen);
    if (!is_whole) {
        return;
    }
    for (size_t i = 0; i < r->n; i++) {
        if (r->services[i].is_read) {
            r->services[kept++] = r->services[i];
        } else {
            forget_service(&r->services[i]);
        }
    }
    r->n = kept;
    for (size_t i = 0; i < r->refused.n; i++) {
        r->refused.entries[i].is_deleted = tree_find(&r->seen, r->refused.entries[i].key) == NULL;
    }
    (void)tree_sort(&r->refused);
}

static struct recalled_service *service_of(struct recall *r, struct bytes name)
{
    for (size_t i = 0; i < r->n; i++) {
        if (bytes_is(name, r->services[i].name)) {
            return &r->services[i];
        }
    }
    LIST_ADD(r->services, r->n) =
        (struct recalled_service){.name = xstrndup((const char *)name.data, name.len)};
    return &r->services[r->n - 1];
}

const struct catalog_memory *recall_service(struct recall *r, struct bytes name,
    const struct catalog_view *view, struct catalog_minimum minimum)
{
    struct recalled_service *s = service_of(r, name);
    struct catalog_memory *m = &s->memory;

    if (r->is_noting) {
        s->is_read = true;
    } else {
        catalog_memory_deinit(&r->copy);
        r->copy = catalog_memory_copy(m);
        m = &r->copy;
    }
    catalog_memory_update(m, view, minimum, clock_wall_ms());
    m->n_needed = r->is_noting ? m->n_needed : 0; /* a search begins without new instances */
    return m;
}

static uint32_t add_text(uint32_t digest, const char *text)
{
    return crc32c(digest, text, strlen(text) + 1);
}

bool recall_admits(struct recall *r, const struct catalog_instance *x)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    uint32_t digest =
        add_text(x->port + ((uint32_t)x->weight_passing << 16), catalog_instance_address(x));

    for (size_t i = 0; i < x->n_tags; i++) {
        digest = add_text(digest, x->tags[i]);
    }
    for (size_t i = 0; i < x->n_meta; i++) {
        digest = add_text(add_text(digest, x->meta[i].key), x->meta[i].value);
    }
    strbuf_printf(&key, "%s/%s/%s%c%08x", x->service, x->node, x->id, '\0', digest);
    if (r->is_noting) {
        tree_add(&r->seen, (struct tree_entry){.key = strbuf_bytes(&key)});
    }
    return tree_find(&r->refused, strbuf_bytes(&key)) == NULL;
}

/* ---- afterwards ---- */

bool recall_accept(struct recall *r)
{
    bool has_lost = false;

    for (size_t i = 0; i < r->accepted.n && !has_lost; i++) {
        has_lost = tree_find(&r->seen, r->accepted.entries[i].key) == NULL;
    }
    tree_deinit(&r->accepted);
    for (size_t i = 0; i < r->seen.n; i++) {
        if (tree_find(&r->refused, r->seen.entries[i].key) == NULL) {
            tree_add(&r->accepted, r->seen.entries[i]);
        }
    }
    return has_lost && r->refused.n > 0;
}

char *recall_describe(const struct recall *r)
{
    struct strbuf text = {0};

    for (const struct recalled_service *s = r->services; s < r->services + r->n; s++) {
        if (s->memory.outcome == CATALOG_REMEMBERED || s->memory.outcome == CATALOG_KEPT) {
            strbuf_printf(&text,
                "%shealthy instances of %s: %zu, and min_instances needs %zu, so the files keep "
                "its last good list of %zu",
                text.len > 0 ? "; " : "", s->name, s->memory.n_healthy, s->memory.n_needed,
                s->memory.n_list);
        }
    }
    for (size_t i = 0; i < MIN(r->refused.n, (size_t)NAMES_MAX); i++) {
        strbuf_printf(&text, "%s%s%s",
            i > 0              ? ", "
                : text.len > 0 ? "; "
                               : "",
            i == 0 ? "the check fails with these instances, so they are left out: " : "",
            (const char *)r->refused.entries[i].key.data);
    }
    strbuf_append_str(&text, r->refused.n > NAMES_MAX ? " and more" : "");
    strbuf_append_str(&text,
        r->refused.n > 0   ? ". Correct or end them"
            : text.len > 0 ? ". Bring the instances back, or lower min_instances"
                           : "");
    return text.len > 0 ? strbuf_take_cstr(&text) : NULL;
}

/* ---- bytes ---- */

static void add_saved(struct tree *all, char letter, struct bytes key, struct bytes value)
{
    _cleanup_strbuf_ struct strbuf whole = {0};

    strbuf_append_char(&whole, letter);
    strbuf_append_bytes(&whole, key);
    tree_add(all, (struct tree_entry){.key = strbuf_bytes(&whole), .value = value});
}

void recall_encode(const struct recall *r, struct strbuf *out)
{
    _cleanup_tree_ struct tree all = {0};

    for (size_t i = 0; i < r->n; i++) {
        _cleanup_strbuf_ struct strbuf line = {0};

        catalog_memory_save(&r->services[i].memory, &line);
        add_saved(&all, SAVED_MEMORY, bytes_str(r->services[i].name), strbuf_bytes(&line));
    }
    for (size_t i = 0; i < r->accepted.n; i++) {
        add_saved(&all, SAVED_ACCEPTED, r->accepted.entries[i].key, (struct bytes){0});
    }
    for (size_t i = 0; i < r->refused.n; i++) {
        add_saved(&all, SAVED_REFUSED, r->refused.entries[i].key, (struct bytes){0});
    }
    tree_pack(&all, out);
}

void recall_decode(struct recall *r, struct bytes saved)
{
    _cleanup_tree_ struct tree all = {0};

    (void)tree_unpack(&all, saved);
    for (const struct tree_entry *e = all.entries; e < all.entries + all.n; e++) {
        const struct bytes key = bytes_skip(e->key, MIN(e->key.len, (size_t)1));

        if (e->key.data[0] == SAVED_MEMORY && strlen((const char *)key.data) == key.len) {
            (void)catalog_memory_restore(&service_of(r, key)->memory, e->value);
        } else if (e->key.data[0] == SAVED_ACCEPTED || e->key.data[0] == SAVED_REFUSED) {
            tree_add(e->key.data[0] == SAVED_ACCEPTED ? &r->accepted : &r->refused,
                (struct tree_entry){.key = key});
        }
    }
}
