/* To read a key is not yet to use it: `getv "/own/mode" (getv "/mode")` reads /mode even on a host
 * with an override. So a personal render is repeated with old values. A changed key whose old value
 * gives the same files is idle: the host neither needs nor proves it.
 *
 * A key that comes into use has no old value to try, so it is tried with a made-up value. If that
 * gives the same files, the host is blind to the key. It may still depend on the key, as with
 * `exists`, so it needs a canary, but proves nothing. Halving finds both kinds of keys. */
#include "rollout_change.h"

#include "crc32c.h"
#include "splitmix.h"

enum {
    /* Changed keys times all keys, and times the bytes of a render. A search at either limit stops
     * the loop for some 0.3 s. */
    SEARCH_KEYS_MAX = 200 * 1000,
    SEARCH_BYTES_MAX = 32 << 20,
    NAMES_MAX = 4,
};

enum use { USE_NONE, USE_IDLE, USE_BLIND, USE_FULL };

struct row {
    struct input_pair pair;
    enum use use;
};

struct table {
    const struct inputs *wanted;
    const struct rollout_render *render;
    struct row *rows; /* owned; a row for each key of either side */
    size_t n;
    size_t n_bytes; /* of the values and the files */
    bool is_first;  /* there are no old values */
};

int64_t rollout_hash(int64_t a, int64_t b)
{
    return (int64_t)(splitmix_mix(splitmix_mix((uint64_t)a + 1) ^ (uint64_t)b) >> 16);
}

int64_t rollout_key_id(struct bytes key)
{
    return crc32c(0, key.data, key.len);
}

void rollout_change_find(const struct rollout_change *c, const struct inputs *all,
    const struct input *ret[ROLLOUT_KEYS_MAX])
{
    memset(ret, 0, c->n_keys * sizeof(*ret));
    for (size_t i = 0; all != NULL && i < all->n; i++) {
        int64_t id = rollout_key_id(all->list[i].key);

        for (size_t k = 0; k < c->n_keys; k++) {
            ret[k] = c->keys[k].id == id ? &all->list[i] : ret[k];
        }
    }
}

/* Have the files been made with the wanted value already? */
static bool is_in_use(const struct input_pair *p)
{
    return !input_differs(p->before, p->after) && p->before->is_used;
}

static bool is_blind(const struct row *row)
{
    return row->use == USE_BLIND ||
        ((row->use == USE_IDLE || is_in_use(&row->pair)) && row->pair.before->is_blind);
}

/* New values for the used keys, old values for the rest. An unread key goes when it is deleted. */
static struct inputs *gather(const struct table *t, bool makes_up)
{
    struct inputs *all = inputs_new(t->wanted);

    for (size_t i = 0; i < t->n; i++) {
        const struct row *row = &t->rows[i];
        const struct input *from =
            row->use >= USE_BLIND || t->is_first ? row->pair.after : row->pair.before;

        if (from != NULL && (row->use != USE_NONE || row->pair.after != NULL)) {
            struct input input = *from;

            input.is_used = row->use >= USE_BLIND || (row->use == USE_IDLE && from->is_used);
            input.is_blind = is_blind(row);
            if (makes_up && row->use == USE_BLIND) {
                input.value = bytes_str(bytes_is(input.value, "1") ? "0" : "1");
            }
            inputs_add(all, input);
        }
    }
    return all;
}

static void set_use(struct table *t, const size_t *rows, size_t n, enum use use)
{
    for (size_t i = 0; i < n; i++) {
        t->rows[rows[i]].use = use;
    }
}

/* Gives the lesser use to each of these rows for which the files stay the same. */
static void halve(struct table *t, const size_t *rows, size_t n, enum use lesser)
{
    struct inputs *other;
    bool is_same;

    set_use(t, rows, n, lesser);
    other = gather(t, true);
    is_same = t->render->is_same(t->render->data, other);
    (void)inputs_unref(other);
    if (!is_same) {
        set_use(t, rows, n, USE_FULL);
    }
    if (!is_same && n > 1) {
        halve(t, rows, n / 2, lesser);
        halve(t, rows + n / 2, n - n / 2, lesser);
    }
}

/* Finds the idle keys, or the blind keys. Returns false if that would take too long. */
static bool search(struct table *t, enum use lesser)
{
    _cleanup_free_ size_t *rows = NULL;
    size_t n = 0;

    for (size_t i = 0; i < t->n; i++) {
        const struct input_pair *p = &t->rows[i].pair;
        bool differs = input_differs(p->before, p->after);

        if (t->rows[i].use == USE_FULL && input_of(p)->kind == INPUT_SHARED &&
            (lesser == USE_IDLE ? differs : p->before == NULL || (!differs && !is_in_use(p)))) {
            LIST_ADD(rows, n) = i;
        }
    }
    if (n > 1 && (n * t->n > SEARCH_KEYS_MAX || n * t->n_bytes > SEARCH_BYTES_MAX)) {
        return false;
    }
    if (n > 0) {
        halve(t, rows, n, lesser);
    }
    return true;
}

static void sum_up(const struct table *t, struct rollout_change *c)
{
    _cleanup_strbuf_ struct strbuf names = {0};

    for (size_t i = 0; i < t->n; i++) {
        const struct input_pair *p = &t->rows[i].pair;
        const struct input *input = input_of(p);
        struct rollout_key key;

        if (input->kind != INPUT_SHARED || t->rows[i].use < USE_BLIND) {
            /* The trace has the name of an idle key. Without a mark it would pass for absent. */
            c->stamp ^=
                t->rows[i].use == USE_IDLE ? rollout_hash(rollout_key_id(input->key), 0) : 0;
            continue;
        }
        key.id = rollout_key_id(input->key);
        key.mod_revision = p->after != NULL ? input->mod_revision : -input->mod_revision;
        key.is_blind = is_blind(&t->rows[i]);
        c->stamp ^= p->after != NULL
            ? rollout_hash(key.id, key.is_blind ? -key.mod_revision : key.mod_revision)
            : 0;
        if (is_in_use(p)) {
            continue;
        }
        c->extras = input->is_extra ? t->wanted->extras : c->extras;
        if (c->n_keys <= NAMES_MAX) {
            strbuf_append_str(&names, c->n_keys > 0 ? ", " : "");
            strbuf_append_bytes(&names, c->n_keys < NAMES_MAX ? input->key : BYTES_LITERAL("..."));
        }
        if (c->n_keys < ROLLOUT_KEYS_MAX) {
            c->keys[c->n_keys++] = key;
        } else {
            c->has_more = true;
        }
    }
    c->names = rollout_text_of(strbuf_bytes(&names));
}

struct inputs *rollout_change_describe(const struct inputs *kept, const struct inputs *wanted,
    const struct rollout_render *render, struct rollout_change *ret)
{
    struct table t = {
        .wanted = wanted, .render = render, .n_bytes = render->n_bytes, .is_first = kept == NULL};
    bool may_hide_keys = !render->is_list;
    struct inputs *next;

    for (struct input_pair p = {0}; inputs_next(kept, wanted, &p);) {
        bool is_shared = input_of(&p)->kind == INPUT_SHARED;
        bool is_read = is_shared && render->reads(render->data, input_of(&p)->key);

        LIST_ADD(t.rows, t.n) = (struct row){p, is_read || !is_shared ? USE_FULL : USE_NONE};
        t.n_bytes += input_of(&p)->value.len;
        may_hide_keys = may_hide_keys || !is_shared || input_of(&p)->is_extra;
    }
    *ret = (struct rollout_change){.version = wanted->version,
        .definition = wanted->definition,
        .stamp = rollout_hash(wanted->definition, render->trace),
        .has_new_templates = kept == NULL || kept->definition != wanted->definition,
        .is_personal = render->is_personal};
    if (render->is_personal && may_hide_keys) {
        ret->is_vague = kept != NULL && !search(&t, USE_IDLE);
        (void)search(&t, USE_BLIND); /* or each new host of a large service would need a turn */
    }
    sum_up(&t, ret);
    next = gather(&t, false);
    next->stamp = ret->stamp;
    free(t.rows);
    return next;
}
