/* A sorted array, with its bytes in an arena. Two arrays are compared in a single pass.
 *
 * Encoded: a CRC-32C of the rest, the format, five numbers, then the keys up to the end. */
#include "inputs.h"

#include "codec.h"
#include "crc32c.h"

enum { FORMAT = 1, CRC_BYTES = 4 };

struct inputs *inputs_new(const struct inputs *like)
{
    struct inputs *all = xcalloc(1, sizeof(*all));

    if (like != NULL) {
        all->version = like->version;
        all->definition = like->definition;
        all->stamp = like->stamp;
        all->extras = like->extras;
    }
    return inputs_ref(all);
}

void inputs_add(struct inputs *all, struct input input)
{
    input.key = arena_copy(&all->arena, input.key);
    input.value = arena_copy(&all->arena, input.value);
    LIST_ADD(all->list, all->n) = input;
}

static int by_key(const void *a, const void *b)
{
    return bytes_cmp(((const struct input *)a)->key, ((const struct input *)b)->key);
}

void inputs_sort(struct inputs *all)
{
    for (size_t i = 1; i < all->n; i++) {
        if (by_key(&all->list[i - 1], &all->list[i]) > 0) {
            qsort(all->list, all->n, sizeof(*all->list), by_key);
            return;
        }
    }
}

struct inputs *inputs_ref(struct inputs *all)
{
    if (all != NULL) {
        all->n_refs++;
    }
    return all;
}

struct inputs *inputs_unref(struct inputs *all)
{
    if (all != NULL && --all->n_refs == 0) {
        arena_deinit(&all->arena);
        free(all->list);
        free(all);
    }
    return NULL;
}

void inputs_replace(struct inputs **slot, struct inputs *all_consume)
{
    (void)inputs_unref(*slot);
    *slot = all_consume;
}

/* ---- two sides ---- */

bool inputs_next(const struct inputs *before, const struct inputs *after, struct input_pair *pair)
{
    const struct input *a =
        before != NULL && pair->next_before < before->n ? &before->list[pair->next_before] : NULL;
    const struct input *b = pair->next_after < after->n ? &after->list[pair->next_after] : NULL;
    int order = a != NULL && b != NULL ? by_key(a, b) : 0;

    pair->before = order <= 0 ? a : NULL;
    pair->after = order >= 0 ? b : NULL;
    pair->next_before += pair->before != NULL;
    pair->next_after += pair->after != NULL;
    return a != NULL || b != NULL;
}

bool input_differs(const struct input *a, const struct input *b)
{
    return a == NULL || b == NULL ? a != b : !bytes_eq(a->value, b->value);
}

unsigned inputs_differ(const struct inputs *before, const struct inputs *after)
{
    unsigned kinds = 0;

    for (struct input_pair p = {0}; inputs_next(before, after, &p);) {
        kinds |= input_differs(p.before, p.after) ? input_of(&p)->kind : 0;
    }
    return kinds;
}

static bool has_shared_put(
    const struct inputs *before, const struct inputs *after, int64_t revision)
{
    for (struct input_pair p = {0}; inputs_next(before, after, &p);) {
        if (p.after != NULL && p.after->kind == INPUT_SHARED && p.after->mod_revision == revision &&
            input_differs(p.before, p.after)) {
            return true;
        }
    }
    return false;
}

bool inputs_are_tied(const struct inputs *before, const struct inputs *after)
{
    for (struct input_pair p = {0}; inputs_next(before, after, &p);) {
        if (p.after != NULL && p.after->kind == INPUT_OWN && input_differs(p.before, p.after) &&
            has_shared_put(before, after, p.after->mod_revision)) {
            return true;
        }
    }
    return false;
}

struct inputs *inputs_blend(const struct inputs *chosen, unsigned kinds, const struct inputs *rest)
{
    struct inputs *all = inputs_new((kinds & INPUT_SHARED) != 0 ? chosen : rest);

    for (struct input_pair p = {0}; inputs_next(rest, chosen, &p);) {
        const struct input *input = (input_of(&p)->kind & kinds) != 0 ? p.after : p.before;

        if (input != NULL) {
            inputs_add(all, *input);
        }
    }
    return all;
}

struct inputs *inputs_prune(const struct inputs *kept, const struct inputs *newest)
{
    struct inputs *all = inputs_new(kept);

    for (struct input_pair p = {0}; inputs_next(kept, newest, &p);) {
        if (p.before != NULL && (p.after != NULL || p.before->kind != INPUT_LIVE)) {
            inputs_add(all, *p.before);
        }
    }
    return all;
}

/* ---- on disk ---- */

void inputs_encode(const struct inputs *all, struct strbuf *out)
{
    const int64_t numbers[] = {all->version.revision, all->version.newest, all->version.n_keys,
        all->definition, all->stamp};

    decree_assert(out->len == 0);
    enc_u32(out, 0);
    enc_u8(out, FORMAT);
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        enc_varint(out, (uint64_t)numbers[i]);
    }
    for (size_t i = 0; i < all->n; i++) {
        enc_bytes(out, all->list[i].key);
        enc_bytes(out, all->list[i].value);
        enc_varint(out, (uint64_t)all->list[i].mod_revision);
        enc_u8(out, all->list[i].is_used);
        enc_u8(out, all->list[i].is_blind);
    }
    put_u32(out->data, crc32c(0, out->data + CRC_BYTES, out->len - CRC_BYTES));
}

static int64_t dec_number(struct dec *d)
{
    return (int64_t)(dec_varint(d) & INT64_MAX);
}

struct inputs *inputs_decode(struct bytes bytes)
{
    _cleanup_inputs_ struct inputs *all = inputs_new(NULL);
    struct dec d = dec_make(bytes);
    uint32_t crc = dec_u32(&d);

    if (d.bad || crc != crc32c(0, d.p, dec_left(&d)) || dec_u8(&d) != FORMAT) {
        return NULL;
    }
    all->version.revision = dec_number(&d);
    all->version.newest = dec_number(&d);
    all->version.n_keys = dec_number(&d);
    all->definition = dec_number(&d);
    all->stamp = dec_number(&d);
    while (!d.bad && dec_left(&d) > 0) {
        struct input input = {.key = dec_bytes(&d), .kind = INPUT_SHARED};

        input.value = dec_bytes(&d);
        input.mod_revision = dec_number(&d);
        input.is_used = dec_u8(&d) != 0;
        input.is_blind = dec_u8(&d) != 0;
        if (d.bad || (all->n > 0 && by_key(&all->list[all->n - 1], &input) >= 0)) {
            return NULL;
        }
        inputs_add(all, input);
    }
    return d.bad ? NULL : TAKE_PTR(all);
}
