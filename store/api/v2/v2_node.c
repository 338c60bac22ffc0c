/* Pure functions between keys and nodes. Clients of v3 may write any key and any marker, so nothing
 * here trusts the keyspace. */
#include "v2_node.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "codec.h"
#include "digits.h"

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

static void escape(struct strbuf *out, unsigned c)
{
    static const char hex[] = "0123456789abcdef";
    static const char letters[128] = {
        ['"'] = '"', ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};

    if (c < sizeof(letters) && letters[c] != '\0') {
        strbuf_append(out, (char[]){'\\', letters[c]}, 2);
    } else {
        strbuf_append(out,
            (char[]){'\\', 'u', hex[c >> 12], hex[c >> 8 & 15], hex[c >> 4 & 15], hex[c & 15]}, 6);
    }
}

/* For a signed byte, or a vector of them. Bytes beyond ASCII are negative. The quote differs from
 * '&' in a single bit, and so does '<' from '>'. */
#define IS_SPECIAL(c) (((c) < ' ') | (((c) | 4) == '&') | (((c) | 2) == '>') | ((c) == '\\'))

static bool is_plain(uint8_t c)
{
    return !IS_SPECIAL((int8_t)c);
}

/* Tests 8 bytes at each of two places. */
static bool are_plain(const uint8_t *a, const uint8_t *b)
{
    int8_t block __attribute__((vector_size(16)));
    uint64_t halves __attribute__((vector_size(16))) = {get_u64(a), get_u64(b)};

    block = (__typeof__(block))halves;
    halves = (__typeof__(halves))IS_SPECIAL(block);
    return (halves[0] | halves[1]) == 0;
}

/* The number of plain bytes at the start. */
static size_t plain_len(struct bytes text)
{
    size_t n = 0;

    while (n + 16 <= text.len && are_plain(text.data + n, text.data + n + 8)) {
        n += 16;
    }
    if (text.len >= 8 && n + 16 > text.len &&
        are_plain(text.data + MIN(n, text.len - 8), text.data + text.len - 8)) {
        return text.len;
    }
    while (n < text.len && is_plain(text.data[n])) {
        n++;
    }
    return n;
}

void v2_json_string(struct strbuf *out, struct bytes text)
{
    strbuf_append_char(out, '"');
    for (size_t n; text.len != 0; text = bytes_skip(text, n)) {
        const uint8_t *p = text.data;

        n = is_plain(*p) ? plain_len(text) : bytes_utf8_len(text, 0);
        if (n == 0) {
            n = 1;
            escape(out, 0xfffd);
        } else if (*p == 0xe2 && p[1] == 0x80 && (p[2] | 1) == 0xa9) {
            escape(out, 0x2028u + (p[2] & 1u)); /* line ends in JavaScript */
        } else if (*p < 0x80 && !is_plain(*p)) {
            escape(out, *p);
        } else {
            strbuf_append(out, p, n);
        }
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

void v2_json_open(struct strbuf *out, const struct v2_node *n, bool with_value, uint64_t now_ms)
{
    if (n->path.len == 0) {
        strbuf_append_str(out, "{\"dir\":true");
        return;
    }
    strbuf_append_str(out, "{\"key\":");
    v2_json_string(out, n->path);
    if (n->kind == V2_DIR) {
        strbuf_append_str(out, ",\"dir\":true");
    } else if (with_value) {
        strbuf_append_str(out, ",\"value\":");
        v2_json_string(out, n->value);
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

void v2_json_event(struct strbuf *out, const struct v2_event *e, uint64_t now_ms)
{
    static const char *const names[V2_ACTIONS] = {
        "get", "set", "create", "update", "compareAndSwap", "delete", "compareAndDelete", "expire"};

    strbuf_append_str(out, "{\"action\":\"");
    strbuf_append_str(out, names[e->action]);
    strbuf_append_char(out, '"');
    if (e->node.kind != V2_ABSENT) {
        strbuf_append_str(out, ",\"node\":");
        v2_json_open(out, &e->node, !v2_action_deletes(e->action), now_ms);
        v2_json_close(out, &e->node);
    }
    if (e->prev.kind != V2_ABSENT) {
        strbuf_append_str(out, ",\"prevNode\":");
        v2_json_open(out, &e->prev, true, now_ms);
        v2_json_close(out, &e->prev);
    }
    strbuf_append_str(out, "}\n");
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
        v2_json_string(out, cause);
    }
    strbuf_printf(out, ",\"index\":%" PRId64 "}\n", index);
    return errors[error].status;
}
