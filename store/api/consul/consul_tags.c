/* Nothing tells the cache of a deleted key. It begins anew when it is full. */
#include "consul_tags.h"

#include "catalog.h"

enum { CACHE_BYTES_MAX = 16 << 20 }; /* about 100,000 instances */

struct cached {
    struct hmap_node node;
    struct bytes key;
    int64_t mod_revision;
    struct consul_tags tags;
};

static struct cached *find_or_add(struct consul_tag_cache *cache, struct bytes key)
{
    const uint64_t hash = bytes_hash(key);
    struct cached *c;

    for (struct hmap_node *n = hmap_first(&cache->by_key, hash); n != NULL; n = hmap_next_same(n)) {
        c = container_of(n, struct cached, node);
        if (bytes_eq(c->key, key)) {
            return c;
        }
    }
    c = arena_calloc(&cache->memory, 1, sizeof(*c));
    c->key = arena_copy(&cache->memory, key);
    hmap_insert(&cache->by_key, &c->node, hash);
    return c;
}

static void decode(struct consul_tag_cache *cache, const struct kv *kv, struct consul_tags *tags)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_strbuf_ struct strbuf texts = {0};
    struct catalog_instance x;

    if (catalog_instance_decode(kv->key, kv->value, &memory, &x, NULL) < 0 || x.has_left) {
        *tags = (struct consul_tags){0};
        return;
    }
    strbuf_append(&texts, x.service, strlen(x.service) + 1);
    for (size_t i = 0; i < x.n_tags; i++) {
        strbuf_append(&texts, x.tags[i], strlen(x.tags[i]) + 1);
    }
    /* Most changes concern only the checks, and then take no new memory. */
    if (!bytes_eq(tags->texts, strbuf_bytes(&texts))) {
        tags->texts = arena_copy(&cache->memory, strbuf_bytes(&texts));
    }
    tags->is_leased = x.is_leased;
}

struct consul_tags consul_tags_of(struct consul_tag_cache *cache, const struct kv *instance)
{
    struct cached *c;

    if (cache->memory.used > CACHE_BYTES_MAX) {
        consul_tag_cache_deinit(cache);
    }
    c = find_or_add(cache, instance->key);
    if (c->mod_revision != instance->mod_revision) {
        c->mod_revision = instance->mod_revision;
        decode(cache, instance, &c->tags);
    }
    return c->tags;
}

void consul_tag_cache_deinit(struct consul_tag_cache *cache)
{
    hmap_deinit(&cache->by_key);
    arena_deinit(&cache->memory);
    *cache = (struct consul_tag_cache){0};
}
