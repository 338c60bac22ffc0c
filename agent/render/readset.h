/* The keys that a render has read: only their changes make the service dirty again. Keys and
 * prefixes are kept as 64-bit hashes. Two keys with the same hash cost a needless render, once in
 * ages.
 */
#ifndef DECREE_AGENT_READSET_H
#define DECREE_AGENT_READSET_H

#include "buf.h"
#include "hmap.h"
#include "service.h"

struct readset {
    struct hmap keys;        /* owned nodes without keys; their hashes count */
    struct hmap prefixes;    /* the same */
    size_t *prefix_lens;     /* owned; their different lengths */
    size_t n_prefix_lens;
    int64_t trace; /* both as in struct rollout_render */
    bool is_personal;
    struct service_scopes wanted; /* by files with finds_keys, beyond the fixed scopes */
    struct strbuf paths;          /* of the files that templates have read, each with its NUL */
    uint64_t paths_state;
    bool wants_branches; /* given */
    uint64_t branches;   /* a digest of the ways that the templates have taken */
    struct bytes marks; /* of secrets; given, and borrowed for the next render */
    /* Given; as in struct template_env. May be NULL. */
    void (*on_derived)(void *data, struct bytes input, struct bytes output);
    /* Given; gets each key and prefix of the store that a render asks for. May be NULL. */
    void (*on_read)(void *data, struct bytes key, bool is_prefix);
    void *data;
};

void readset_deinit(struct readset *s);
/* Forgets everything and keeps the room. */
void readset_clear(struct readset *s);
/* Both return whether this is news. */
bool readset_add_key(struct readset *s, struct bytes key);
bool readset_add_prefix(struct readset *s, struct bytes prefix);
bool readset_has(const struct readset *s, struct bytes key);
/* Call it before the file is read. */
void readset_add_path(struct readset *s, const char *path);
bool readset_paths_differ(const struct readset *s);

#endif
