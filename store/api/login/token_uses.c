/* A bounded cache in memory, by the end of each token's signature. If the cache is full, the
 * token with the oldest use leaves. That token stays valid until the time that it names itself,
 * and on each connection that uses it (login.c). */
#include "token_uses.h"

#include <string.h>

#include "api_limits.h"

enum {
    USES_MAX = 2 * CONNECTIONS_MAX, /* 2 MB */
    SIGNATURE_DIGITS = 32,          /* 128 bits tell all tokens apart */
};

struct token_use {
    struct hmap_node node;
    struct list link;
    uint64_t last_s;
    uint8_t signature[SIGNATURE_DIGITS];
};

static struct bytes signature_of(struct bytes token)
{
    decree_assert(token.len >= SIGNATURE_DIGITS);
    return bytes_skip(token, token.len - SIGNATURE_DIGITS);
}

static struct token_use *find(const struct token_uses *t, struct bytes signature)
{
    for (struct hmap_node *n = hmap_first(&t->by_signature, bytes_hash(signature)); n != NULL;
        n = hmap_next_same(n)) {
        struct token_use *use = container_of(n, struct token_use, node);

        if (memcmp(use->signature, signature.data, SIGNATURE_DIGITS) == 0) {
            return use;
        }
    }
    return NULL;
}

void token_uses_init(struct token_uses *t)
{
    t->by_signature = (struct hmap){0};
    list_init(&t->by_age);
}

void token_uses_deinit(struct token_uses *t)
{
    list_for_each_safe (it, &t->by_age) {
        free(list_entry(it, struct token_use, link));
    }
    hmap_deinit(&t->by_signature);
}

void token_uses_note(struct token_uses *t, struct bytes token, uint64_t now_s)
{
    struct bytes signature = signature_of(token);
    struct token_use *use = find(t, signature);

    if (use == NULL && t->by_signature.count == USES_MAX) {
        use = list_entry(t->by_age.next, struct token_use, link);
    }
    if (use == NULL) {
        use = xcalloc(1, sizeof(*use));
    } else {
        hmap_remove(&t->by_signature, &use->node);
        list_del(&use->link);
    }
    use->last_s = now_s;
    memcpy(use->signature, signature.data, SIGNATURE_DIGITS);
    hmap_insert(&t->by_signature, &use->node, bytes_hash(signature));
    list_add_tail(&t->by_age, &use->link);
}

uint64_t token_uses_last_s(const struct token_uses *t, struct bytes token)
{
    const struct token_use *use = find(t, signature_of(token));

    return use != NULL ? use->last_s : 0;
}
