#include "readset.h"

#include <sys/stat.h>

void readset_clear(struct readset *s)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&s->keys)) != NULL) {
        free(n);
    }
    while ((n = hmap_pop(&s->prefixes)) != NULL) {
        free(n);
    }
    s->n_prefix_lens = 0;
    s->trace = 0;
    s->branches = 0;
    service_scopes_clear(&s->wanted);
    strbuf_clear(&s->paths);
    s->paths_state = 0;
    s->is_personal = false;
}

void readset_deinit(struct readset *s)
{
    readset_clear(s);
    hmap_deinit(&s->keys);
    hmap_deinit(&s->prefixes);
    free(s->prefix_lens);
    strbuf_deinit(&s->paths);
    *s = (struct readset){0};
}

bool readset_add_key(struct readset *s, struct bytes key)
{
    uint64_t hash = bytes_hash(key);

    if (hmap_first(&s->keys, hash) == NULL) {
        hmap_insert(&s->keys, xcalloc(1, sizeof(struct hmap_node)), hash);
        return true;
    }
    return false;
}

static bool is_below_prefix(const struct readset *s, struct bytes key)
{
    for (size_t i = 0; i < s->n_prefix_lens; i++) {
        const size_t len = s->prefix_lens[i];

        if (len <= key.len &&
            hmap_first(&s->prefixes, bytes_hash(bytes_make(key.data, len))) != NULL) {
            return true;
        }
    }
    return false;
}

bool readset_add_prefix(struct readset *s, struct bytes prefix)
{
    size_t i = 0;

    if (is_below_prefix(s, prefix)) {
        return false;
    }
    hmap_insert(&s->prefixes, xcalloc(1, sizeof(struct hmap_node)), bytes_hash(prefix));
    while (i < s->n_prefix_lens && s->prefix_lens[i] != prefix.len) {
        i++;
    }
    if (i == s->n_prefix_lens) {
        LIST_ADD(s->prefix_lens, s->n_prefix_lens) = prefix.len;
    }
    return true;
}

bool readset_has(const struct readset *s, struct bytes key)
{
    return hmap_first(&s->keys, bytes_hash(key)) != NULL || is_below_prefix(s, key);
}

static uint64_t state_of(const char *path)
{
    struct stat st = {0};
    int rc = stat(path, &st);
    const int64_t facts[] = {
        rc, (int64_t)st.st_ino, st.st_size, st.st_ctim.tv_sec, st.st_ctim.tv_nsec};

    return bytes_hash(bytes_make(facts, sizeof(facts)));
}

void readset_add_path(struct readset *s, const char *path)
{
    strbuf_append(&s->paths, path, strlen(path) + 1);
    s->paths_state += state_of(path);
}

bool readset_paths_differ(const struct readset *s)
{
    uint64_t state = 0;

    for (struct bytes rest = strbuf_bytes(&s->paths); rest.len > 0;) {
        state += state_of((const char *)bytes_cut(&rest, '\0').data);
    }
    return state != s->paths_state;
}
