/* The first value of a field counts, and the body comes before the query. Fields are checked in
 * etcd's order, so a request with several mistakes gets the same error. */
#include "v2_form.h"

#include <ctype.h>

#define FIELDS(X)                                                                                  \
    X(PREV_INDEX, "prevIndex")                                                                     \
    X(WAIT_INDEX, "waitIndex")                                                                     \
    X(RECURSIVE, "recursive")                                                                      \
    X(SORTED, "sorted")                                                                            \
    X(WAIT, "wait")                                                                                \
    X(DIR, "dir")                                                                                  \
    X(QUORUM, "quorum")                                                                            \
    X(STREAM, "stream")                                                                            \
    X(PREV_VALUE, "prevValue")                                                                     \
    X(NO_VALUE, "noValueOnSuccess")                                                                \
    X(TTL, "ttl") X(PREV_EXIST, "prevExist") X(REFRESH, "refresh") X(VALUE, "value")

enum field {
#define X(id, name) FIELD_##id,
    FIELDS(X)
#undef X
        FIELD_END
};

static const struct {
    struct bytes name;
    const char *invalid;
} fields[] = {
#define X(id, name) {BYTES_INIT(name), "invalid value for \"" name "\""},
    FIELDS(X)
#undef X
};

struct reader {
    struct arena *arena;
    struct bytes values[FIELD_END]; /* data is NULL for an absent field */
    enum v2_error error;            /* the first */
    const char *cause;
};

static void need(struct reader *x, bool holds, enum v2_error error, const char *cause)
{
    if (!holds && x->error == V2_OK) {
        x->error = error;
        x->cause = cause;
    }
}

static void read_fields(struct reader *x, struct bytes text)
{
    for (size_t n = 0; text.len != 0 && x->error == V2_OK; n++) {
        struct bytes value = bytes_cut(&text, '&'), name = bytes_cut(&value, '=');

        need(x, n < V2_FIELDS_MAX, V2_INVALID_FORM, "too many fields");
        need(x,
            url_unescape(name, true, x->arena, &name) &&
                url_unescape(value, true, x->arena, &value),
            V2_INVALID_FORM, "invalid URL escape");
        for (size_t i = 0; i < FIELD_END; i++) {
            if (x->values[i].data == NULL && bytes_eq(name, fields[i].name)) {
                x->values[i] = value;
            }
        }
    }
}

/* Removes empty names, "." and "..". No path leaves the root. */
static struct bytes read_path(struct reader *x, struct bytes text)
{
    uint8_t *out = arena_alloc(x->arena, text.len + 1);
    size_t n = 0;

    need(x, url_unescape(text, false, x->arena, &text), V2_INVALID_FORM, "invalid URL escape");
    while (text.len != 0) {
        struct bytes name = bytes_cut(&text, '/');

        if (bytes_eq(name, BYTES_LITERAL(".."))) {
            n = v2_parent(bytes_make(out, n)).len;
        } else if (name.len != 0 && !bytes_eq(name, BYTES_LITERAL("."))) {
            out[n++] = '/';
            memcpy(out + n, name.data, name.len);
            n += name.len;
        }
    }
    need(x, n == 0 || v2_is_path(bytes_make(out, n)), V2_INVALID_FIELD, V2_PATH_RULE);
    return bytes_make(out, n);
}

static uint64_t read_number(struct reader *x, enum field id, enum v2_error error)
{
    uint64_t n = 0;

    need(x, x->values[id].data == NULL || url_number(x->values[id], &n), error, fields[id].invalid);
    return n;
}

static bool read_word(struct reader *x, enum field id)
{
    static const char *const words[] = {
        "false", "true", "False", "True", "FALSE", "TRUE", "f", "t", "F", "T", "0", "1"};

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (bytes_eq(x->values[id], bytes_str(words[i]))) {
            return i % 2 == 1;
        }
    }
    need(x, false, V2_INVALID_FIELD,
        id == FIELD_PREV_EXIST    ? "invalid value for prevExist"
            : id == FIELD_REFRESH ? "invalid value for refresh"
                                  : fields[id].invalid);
    return false;
}

static bool read_flag(struct reader *x, enum field id)
{
    return x->values[id].data != NULL && read_word(x, id);
}

enum v2_error v2_form_read(const struct v2_form_text *text, struct arena *arena,
    struct v2_form *ret, const char **ret_cause)
{
    struct reader x = {.arena = arena};

    read_fields(&x, text->body);
    read_fields(&x, text->query);
    ret->path = read_path(&x, text->path);
    ret->value = x.values[FIELD_VALUE];
    ret->prev_index = read_number(&x, FIELD_PREV_INDEX, V2_INDEX_NAN);
    ret->wait_index = read_number(&x, FIELD_WAIT_INDEX, V2_INDEX_NAN);
    ret->recursive = read_flag(&x, FIELD_RECURSIVE);
    (void)read_flag(&x, FIELD_SORTED); /* lists are always sorted */
    ret->wait = read_flag(&x, FIELD_WAIT);
    ret->dir = read_flag(&x, FIELD_DIR);
    ret->quorum = read_flag(&x, FIELD_QUORUM);
    ret->stream = read_flag(&x, FIELD_STREAM);
    need(&x, !ret->wait || text->is_get, V2_INVALID_FIELD,
        "\"wait\" can only be used with GET requests");
    ret->prev_value = x.values[FIELD_PREV_VALUE];
    need(&x, ret->prev_value.data == NULL || ret->prev_value.len != 0, V2_PREV_VALUE_REQUIRED,
        "\"prevValue\" cannot be empty");
    ret->no_value = read_flag(&x, FIELD_NO_VALUE);
    ret->has_ttl = x.values[FIELD_TTL].len != 0;
    ret->ttl_s = ret->has_ttl ? read_number(&x, FIELD_TTL, V2_TTL_NAN) : 0;
    need(&x, ret->ttl_s <= V2_TTL_MAX_S, V2_TTL_NAN, fields[FIELD_TTL].invalid);
    ret->has_prev_exist = x.values[FIELD_PREV_EXIST].data != NULL;
    ret->prev_exist = read_flag(&x, FIELD_PREV_EXIST);
    ret->refresh = read_flag(&x, FIELD_REFRESH);
    need(&x, !ret->refresh || ret->value.len == 0, V2_REFRESH_VALUE,
        "A value was provided on a refresh");
    need(&x, !ret->refresh || ret->has_ttl, V2_REFRESH_TTL, "No TTL value set");
    *ret_cause = x.cause;
    return x.error;
}
