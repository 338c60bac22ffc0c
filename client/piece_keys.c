/* A reader trusts no key for its name: pieces_take finds the place of a value by its digest. */
#include "piece_keys.h"

#include <inttypes.h>

#include "plan_keys.h"
#include "request_limits.h"
#include "site_keys.h"
#include "v3.h"

char *piece_key(const char *group, const struct piece *piece)
{
    if (group == NULL) {
        return xasprintf(SITE_VERSIONS_PIECES "%s", piece_name(piece).text);
    }
    return xasprintf(SITE_GROUPS "%s" SITE_PIECES "%s", group, piece_name(piece).text);
}

char *piece_proposed_key(const char *group, const struct piece *piece)
{
    return xasprintf(
        SITE_GROUPS "%s" SITE_PROPOSED SITE_PROPOSED_PIECE "%s/", group, piece_name(piece).text);
}

static void add_read(json_t *reads, const char *key)
{
    (void)json_array_append_new(
        reads, json_pack("{s:{s:o}}", "request_range", "key", v3_from_bytes(bytes_str(key))));
}

json_t *pieces_request(const struct pieces *p, const char *group, int64_t plan_lease)
{
    json_auto_t *asked = json_object(); /* equal files share a piece */
    json_t *reads = json_array();
    size_t bytes = 0;

    for (const struct piece *piece = p->all; piece < p->all + p->n; piece++) {
        _cleanup_free_ char *key = NULL;

        if (piece->is_in_list || piece->bytes.data != NULL) {
            continue;
        }
        if (bytes >= PIECE_BYTES_MAX || json_array_size(reads) + 2 > TXN_OPS_MAX) {
            break;
        }
        key = piece_key(group, piece);
        if (json_object_get(asked, key) != NULL) {
            continue;
        }
        (void)json_object_set_new(asked, key, json_true());
        add_read(reads, key);
        if (plan_lease != 0) {
            _cleanup_free_ char *start = piece_proposed_key(group, piece);
            _cleanup_free_ char *proposed = xasprintf("%s%" PRId64, start, plan_lease);

            add_read(reads, proposed);
        }
        bytes += piece->bytes.len;
    }
    return json_pack("{s:o}", "success", reads);
}

bool pieces_take_reply(struct pieces *p, const json_t *reply)
{
    bool has_taken = false;

    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *memory = NULL;

            has_taken = pieces_take(p, v3_bytes(kv, "value", &memory)) || has_taken;
        }
    }
    return has_taken;
}
