/* Pure functions between keys and nodes. Clients of v3 may write any key and any marker, so nothing
 * here trusts the keyspace. */
#include "v2_node.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "codec.h"
#include "digits.h"
#include "hmap.h"

/* ---- paths ---- */

bool v2_is_path(struct bytes key)
{
    if (key.len < 2 || key.len > V2_PATH_BYTES_MAX || key.data[0] != '/' ||
        key.data[key.len - 1] == '/') {
        return false;
    }
    for (size_t at = 0, n; at < key.len; at += n) {
        n = bytes_utf8_len(key, at);
        if (n == 0) {
            return false;
        }
    }
    key = bytes_skip(key, 1);
    for (size_t depth = 1; key.len != 0; depth++) {
        /* "", "." and ".." */
        if (bytes_starts_with(BYTES_LITERAL(".."), bytes_cut(&key, '/')) || depth > V2_DEPTH_MAX) {
            return false;
        }
    }
    return true;
}

struct bytes v2_parent(struct bytes path)
{
    const uint8_t *slash = path.len != 0 ? memrchr(path.data, '/', path.len) : NULL;

    return bytes_make(path.data, slash != NULL ? (size_t)(slash - path.data) : 0);
}

struct bytes v2_next_parent(struct bytes path, struct bytes parent)
{
    struct bytes rest = bytes_skip(path, parent.len + 1);

    return bytes_make(path.data, parent.len + 1 + bytes_cut(&rest, '/').len);
}

uint64_t v2_hash_path(struct v2_path_hash *h, struct bytes path)
{
    while (h->len < path.len) {
        struct bytes next = v2_next_parent(path, bytes_make(path.data, h->len));

        h->value = hmap_hash_u64(h->value) ^ bytes_hash(bytes_skip(next, h->len + 1));
        h->len = next.len;
    }
    return h->value;
}

bool v2_is_hidden(struct bytes path, size_t from)
{
    return memmem(path.data + from, path.len - from, "/_", 2) != NULL;
}

/* ---- keys and markers ---- */

struct bytes v2_key(struct arena *arena, const char *before, struct bytes path, const char *after)
{
    size_t len = strlen(before) + path.len + strlen(after);
    char *key = arena_alloc(arena, len + 1), *at = stpcpy(key, before);

    (void)stpcpy(path.len != 0 ? mempcpy(at, path.data, path.len) : at, after);
    return bytes_make(key, len);
}

struct bytes v2_due_key(struct arena *arena, uint64_t end_ms, struct bytes path)
{
    char before[sizeof(V2_DUE) + V2_DIGITS];

    (void)snprintf(before, sizeof(before), V2_DUE "%0*" PRIu64, V2_DIGITS, end_ms);
    return v2_key(arena, before, path, "");
}

struct range_request v2_below(struct arena *arena, const char *space, struct bytes path)
{
    return (struct range_request){.key = v2_key(arena, space, path, "/"),
        .range_end = v2_key(arena, space, path, "0") /* the byte after the slash */};
}

struct bytes v2_marker_encode(struct arena *arena, const struct v2_marker *m)
{
    _cleanup_strbuf_ struct strbuf value = {0};

    enc_u8(&value, (uint8_t)m->action);
    enc_u8(&value, m->is_silent);
    enc_varint(&value, (uint64_t)m->created);
    enc_varint(&value, m->end_ms);
    enc_bytes(&value, m->path);
    return arena_copy(arena, strbuf_bytes(&value));
}

struct v2_marker v2_marker_decode(struct bytes value)
{
    struct dec d = dec_make(value.len != 0 ? value : BYTES_LITERAL(""));
    struct v2_marker m;

    m.action = (enum v2_action)dec_u8(&d);
    m.is_silent = dec_u8(&d) != 0;
    m.created = (int64_t)dec_varint(&d);
    m.end_ms = dec_varint(&d);
    m.path = dec_bytes(&d);
    return !d.bad && m.action < V2_ACTIONS ? m : (struct v2_marker){.action = V2_SET};
}

void v2_file_mark(struct v2_node *file, const struct kv *marker)
{
    if (marker != NULL && marker->mod_revision == file->modified) {
        struct v2_marker m = v2_marker_decode(marker->value);

        file->created = m.created != 0 ? m.created : file->modified;
        file->end_ms = m.end_ms;
    }
}

struct v2_node v2_file(const struct kv *key, const struct kv *marker)
{
    struct v2_node n = {0};

    if (key != NULL) {
        n = (struct v2_node){.kind = V2_FILE,
            .path = key->key,
            .value = key->value,
            .shared = key->shared,
            .created = key->mod_revision,
            .modified = key->mod_revision,
            .lease = key->lease};
        v2_file_mark(&n, marker);
    }
    return n;
}

struct v2_node v2_dir(struct bytes path, const struct kv *marker)
{
    struct v2_node n = {.kind = V2_DIR, .path = path};

    if (marker != NULL) {
        n.created = n.modified = marker->create_revision; /* in etcd a new TTL changes neither */
        n.end_ms = v2_marker_decode(marker->value).end_ms;
    }
    return n;
}

/* ---- JSON ---- */

/* The JSON of a text may be six times as long. */
enum {
    ESCAPE_PIECE_BYTES = 16 * 1024,
    /* Of a value no longer than a piece, about so much JSON is made at once, in small pieces. */
    AT_ONCE_JSON_BYTES = 20 * 1024,
    AT_ONCE_PIECE_BYTES = 1024,
};

/* A piece ends in front of the first byte of a character, or behind its last. */
static size_t append_piece(struct strbuf *out, struct bytes rest, size_t about)
{
    size_t n = MIN(rest.len, about);

    for (size_t i = 0; i < 3 && n < rest.len && (rest.data[n] & 0xc0) == 0x80; i++) {
        n++;
    }
    json_text_append(out, bytes_make(rest.data, n));
    return n;
}

static size_t code_escapes(struct strbuf *out, struct bytes rest)
{
    return append_piece(out, rest, ESCAPE_PIECE_BYTES);
}

static void append_value(struct segq *before, struct strbuf *out, const struct v2_node *n)
{
    struct bytes rest = n->value;
    size_t end = out->len + AT_ONCE_JSON_BYTES;

    strbuf_append_char(out, '"');
    if (rest.len <= ESCAPE_PIECE_BYTES) {
        while (rest.len > 0 && out->len < end) {
            rest = bytes_skip(rest, append_piece(out, rest, AT_ONCE_PIECE_BYTES));
        }
    } else if (rest.len < SHARED_VALUE_BYTES && json_text_plain_len(rest) == rest.len) {
        strbuf_append_bytes(out, rest);
        rest.len = 0;
    }
    if (rest.len > 0) {
        bool is_shared = n->shared != NULL && rest.len == n->value.len;
        _cleanup_buf_ struct buf *value = is_shared ? buf_ref(n->shared) : buf_copy(rest);

        segq_append_in_text(before, out, value, code_escapes, SEGQ_LEN_UNKNOWN);
    }
    strbuf_append_char(out, '"');
}

/* Go leaves out a field that is 0. */
static void append_number(struct strbuf *out, struct bytes field, int64_t number)
{
    struct digits room;

    if (number > 0) {
        strbuf_append_bytes(out, field);
        strbuf_append_bytes(out, digits_of(&room, (uint64_t)number, 10));
    }
}

void v2_json_comma(struct strbuf *out)
{
    if (out->data[out->len - 1] != '[' && out->data[out->len - 1] != '{') {
        strbuf_append_char(out, ',');
    }
}

void v2_json_time(struct strbuf *out, uint64_t wall_ms)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm = {0};
    char text[64];

    (void)gmtime_r(&seconds, &tm);
    strbuf_append(out, text, strftime(text, sizeof(text), "\"%Y-%m-%dT%H:%M:%S", &tm));
    strbuf_printf(out, ".%03uZ\"", (unsigned)(wall_ms % 1000));
}

void v2_json_open(struct segq *before, struct strbuf *out, const struct v2_node *n, bool with_value,
    uint64_t now_ms)
{
    if (n->path.len == 0) {
        strbuf_append_str(out, "{\"dir\":true");
        return;
    }
    strbuf_append_str(out, "{\"key\":");
    json_text_string(out, n->path);
    if (n->kind == V2_DIR) {
        strbuf_append_str(out, ",\"dir\":true");
    } else if (with_value) {
        strbuf_append_str(out, ",\"value\":");
        append_value(before, out, n);
    }
    if (n->end_ms != 0) {
        strbuf_append_str(out, ",\"expiration\":");
        v2_json_time(out, n->end_ms);
    }
    if (n->end_ms > now_ms) {
        strbuf_printf(out, ",\"ttl\":%" PRIu64, (n->end_ms - now_ms - 1) / 1000 + 1);
    }
}

void v2_json_close(struct strbuf *out, const struct v2_node *n)
{
    append_number(out, BYTES_LITERAL(",\"modifiedIndex\":"), n->modified);
    append_number(out, BYTES_LITERAL(",\"createdIndex\":"), n->created);
    strbuf_append_char(out, '}');
}

void v2_json_event(struct segq *to, const struct v2_event *e, uint64_t now_ms)
{
    static const char *const names[V2_ACTIONS] = {
        "get", "set", "create", "update", "compareAndSwap", "delete", "compareAndDelete", "expire"};
    _cleanup_strbuf_ struct strbuf text = {0};
    struct strbuf *out = &text;

    (void)strbuf_reserve(out, 512); /* enough for most events */
    strbuf_append_str(out, "{\"action\":\"");
    strbuf_append_str(out, names[e->action]);
    strbuf_append_char(out, '"');
    if (e->node.kind != V2_ABSENT) {
        strbuf_append_str(out, ",\"node\":");
        v2_json_open(to, out, &e->node, !v2_action_deletes(e->action), now_ms);
        v2_json_close(out, &e->node);
    }
    if (e->prev.kind != V2_ABSENT) {
        strbuf_append_str(out, ",\"prevNode\":");
        v2_json_open(to, out, &e->prev, true, now_ms);
        v2_json_close(out, &e->prev);
    }
    strbuf_append_str(out, "}\n");
    segq_append_buf(to, buf_copy(strbuf_bytes(out)), 0);
}

int v2_json_error(struct strbuf *out, enum v2_error error, struct bytes cause, int64_t index)
{
    static const struct {
        int code, status;
        const char *message;
    } errors[] = {
#define X(name, code, status, message) [V2_##name] = {code, status, message},
        V2_ERRORS(X)
#undef X
    };

    decree_assert(error != V2_OK);
    strbuf_printf(
        out, "{\"errorCode\":%d,\"message\":\"%s\"", errors[error].code, errors[error].message);
    if (cause.len != 0) {
        strbuf_append_str(out, ",\"cause\":");
        json_text_string(out, cause);
    }
    strbuf_printf(out, ",\"index\":%" PRId64 "}\n", index);
    return errors[error].status;
}
