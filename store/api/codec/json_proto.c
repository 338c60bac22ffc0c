/* JSON to protobuf with jansson, and protobuf's wire format to JSON without a tree in between. */
#include "json_proto.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>

#include <jansson.h>

#include "api_limits.h"
#include "base64.h"
#include "codec.h"
#include "digits.h"
#include "json_scan.h"

/* ---- JSON to protobuf ---- */

struct reader {
    struct arena *arena;
    struct err *err;
    unsigned fields;
    unsigned fields_max;
    struct strbuf values; /* long values, from json_shorten */
};

static int bad(struct reader *r, const ProtobufCFieldDescriptor *f, const char *what)
{
    return err_set(r->err, DECREE_EBAD_REQUEST, "field %s: %s", f->name, what);
}

static int message_in(struct reader *r, const ProtobufCMessageDescriptor *type, json_t *object,
    ProtobufCMessage **ret);

/* True if camel is the camelCase form of name. */
static bool camel_equals(const char *name, const char *camel)
{
    while (*name != '\0' && *camel != '\0') {
        char c = *name++;

        if (c == '_' && *name >= 'a' && *name <= 'z') {
            c = (char)(*name++ - 'a' + 'A');
        }
        if (c != *camel++) {
            return false;
        }
    }
    return *name == *camel;
}

static const ProtobufCFieldDescriptor *find_field(
    const ProtobufCMessageDescriptor *type, const char *key)
{
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(type, key);

    for (unsigned i = 0; f == NULL && i < type->n_fields; i++) {
        if (camel_equals(type->fields[i].name, key)) {
            f = &type->fields[i];
        }
    }
    return f;
}

static int bytes_in(
    struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, ProtobufCBinaryData *ret)
{
    const char *text = json_string_value(value);
    _cleanup_strbuf_ struct strbuf out = {0};
    struct bytes copy;

    if (text == NULL) {
        return bad(r, f, "base64 in a string is expected");
    }
    copy = json_reference(text, json_string_length(value), &r->values);
    if (copy.data == NULL) {
        if (base64_decode(&out, bytes_make(text, json_string_length(value))) < 0) {
            return bad(r, f, "illegal base64 data");
        }
        copy = strbuf_bytes(&out);
    }
    copy = arena_copy(r->arena, copy);
    if (copy.data == NULL) {
        return DECREE_ETOO_LARGE;
    }
    *ret = (ProtobufCBinaryData){.len = copy.len, .data = (uint8_t *)(uintptr_t)copy.data};
    return 0;
}

static int string_in(struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, char **ret)
{
    struct bytes copy;

    if (!json_is_string(value)) {
        return bad(r, f, "a string is expected");
    }
    copy = arena_copy(r->arena, bytes_make(json_string_value(value), json_string_length(value)));
    if (copy.data == NULL) {
        return DECREE_ETOO_LARGE;
    }
    *ret = (char *)(uintptr_t)copy.data;
    return 0;
}

static bool is_integer_text(const char *s)
{
    s += *s == '-';
    return *s >= '0' && *s <= '9';
}

static int int_in(struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, uint64_t *ret)
{
    bool is_signed = f->type == PROTOBUF_C_TYPE_INT64;
    const char *text = json_string_value(value);
    char *end;

    if (json_is_integer(value) && (is_signed || json_integer_value(value) >= 0)) {
        *ret = (uint64_t)json_integer_value(value);
        return 0;
    }
    if (text == NULL || !is_integer_text(text) || (!is_signed && *text == '-')) {
        return bad(r, f, is_signed ? "expected an integer" : "expected an integer >= 0");
    }
    errno = 0;
    *ret = is_signed ? (uint64_t)strtoll(text, &end, 10) : strtoull(text, &end, 10);
    return *end == '\0' && errno == 0 ? 0 : bad(r, f, "the integer does not fit into 64 bits");
}

static int enum_in(struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, int *ret)
{
    if (json_is_string(value)) {
        const ProtobufCEnumValue *v =
            protobuf_c_enum_descriptor_get_value_by_name(f->descriptor, json_string_value(value));

        if (v == NULL) {
            return bad(r, f, "unknown name");
        }
        *ret = v->value;
        return 0;
    }
    if (!json_is_integer(value) || json_integer_value(value) > INT_MAX ||
        json_integer_value(value) < INT_MIN) {
        return bad(r, f, "a name or a number is expected");
    }
    *ret = (int)json_integer_value(value);
    return 0;
}

static int value_in(struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, void *slot)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return int_in(r, f, value, slot);
    case PROTOBUF_C_TYPE_ENUM:
        return enum_in(r, f, value, slot);
    case PROTOBUF_C_TYPE_BYTES:
        return bytes_in(r, f, value, slot);
    case PROTOBUF_C_TYPE_STRING:
        return string_in(r, f, value, slot);
    case PROTOBUF_C_TYPE_MESSAGE:
        return message_in(r, f->descriptor, value, slot);
    case PROTOBUF_C_TYPE_BOOL:
        if (!json_is_boolean(value)) {
            return bad(r, f, "true or false is expected");
        }
        *(protobuf_c_boolean *)slot = json_is_true(value);
        return 0;
    default:
        decree_assert(false && "a type that our .proto files do not use");
        return DECREE_EBAD_REQUEST;
    }
}

static size_t slot_size(const ProtobufCFieldDescriptor *f)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_ENUM:
        return sizeof(int);
    case PROTOBUF_C_TYPE_BOOL:
        return sizeof(protobuf_c_boolean);
    default:
        return sizeof(uint64_t); /* 64-bit integers and pointers */
    }
}

static int list_in(struct reader *r, const ProtobufCFieldDescriptor *f, json_t *list, uint8_t *base)
{
    size_t n = json_array_size(list), size = slot_size(f);
    uint8_t *slots;

    if (!json_is_array(list)) {
        return bad(r, f, "a list is expected");
    }
    if (n == 0) {
        return 0;
    }
    r->fields += (unsigned)MIN(n, (size_t)r->fields_max);
    if (r->fields > r->fields_max) {
        return DECREE_ETOO_MANY_OPS;
    }
    slots = arena_calloc(r->arena, n, size);
    if (slots == NULL) {
        return DECREE_ETOO_LARGE;
    }
    for (size_t i = 0; i < n; i++) {
        int ret = value_in(r, f, json_array_get(list, i), slots + i * size);

        if (ret < 0) {
            return ret;
        }
    }
    memcpy(base + f->quantifier_offset, &n, sizeof(n));
    memcpy(base + f->offset, &slots, sizeof(slots));
    return 0;
}

static int field_in(
    struct reader *r, const ProtobufCFieldDescriptor *f, json_t *value, uint8_t *base)
{
    int ret;

    if (++r->fields > r->fields_max) {
        return DECREE_ETOO_MANY_OPS;
    }
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        return list_in(r, f, value, base);
    }
    ret = value_in(r, f, value, base + f->offset);
    if (ret == 0 && (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        uint32_t which = f->id;

        memcpy(base + f->quantifier_offset, &which, sizeof(which));
    }
    return ret;
}

/* A second member of the same oneof would overwrite the first with a value of another type. */
static bool oneof_is_taken(const ProtobufCFieldDescriptor *f, const uint8_t *base)
{
    uint32_t which;

    if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0) {
        return false;
    }
    memcpy(&which, base + f->quantifier_offset, sizeof(which));
    return which != 0;
}

/* json_check has limited the depth. */
static int message_in(struct reader *r, const ProtobufCMessageDescriptor *type, json_t *object,
    ProtobufCMessage **ret)
{
    ProtobufCMessage *m;
    const char *key;
    json_t *value;

    if (!json_is_object(object)) {
        return err_set(r->err, DECREE_EBAD_REQUEST, "%s: an object is expected", type->short_name);
    }
    m = arena_alloc(r->arena, type->sizeof_message);
    if (m == NULL) {
        return DECREE_ETOO_LARGE;
    }
    type->message_init(m);
    json_object_foreach(object, key, value)
    {
        const ProtobufCFieldDescriptor *f = find_field(type, key);
        int result;

        if (f == NULL || json_is_null(value)) {
            continue;
        }
        if (oneof_is_taken(f, (uint8_t *)m)) {
            return bad(r, f, "another member of the same choice is set");
        }
        result = field_in(r, f, value, (uint8_t *)m);
        if (result < 0) {
            return result;
        }
    }
    *ret = m;
    return 0;
}

static int parse(struct bytes text, size_t flags, struct reader *r,
    const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret)
{
    json_error_t error = {0};
    json_t *root = json_is_blank(text)
        ? json_object()
        : json_loadb((const char *)text.data, text.len,
              JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | flags, &error);
    int result;

    if (root == NULL) {
        return err_set(r->err, DECREE_EBAD_REQUEST, "%s (line %d column %d)", error.text,
            error.line, error.column);
    }
    if (json_is_null(root)) { /* null means absent, as for fields */
        json_decref(root);
        root = json_object();
    }
    result = message_in(r, type, root, ret);
    json_decref(root);
    return result;
}

int json_to_proto(const ProtobufCMessageDescriptor *type, struct bytes text, unsigned scale,
    struct arena *arena, ProtobufCMessage **ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf rest = {0};
    struct reader r = {.arena = arena, .err = reterr, .fields_max = scale * PROTO_FIELDS_MAX};
    int result = MIN(json_check(text, scale * JSON_VALUES_MAX, reterr), 0);

    if (result == 0 && text.len <= SMALL_MESSAGE_BYTES_MAX) {
        result = parse(text, 0, &r, type, ret);
    } else if (result == 0) {
        result = json_shorten(text, scale, &rest, &r.values, reterr);
        if (result == 0) {
            result = parse(strbuf_bytes(&rest), JSON_ALLOW_NUL, &r, type, ret);
        }
        strbuf_deinit(&r.values);
    }
    if (result < 0 && reterr != NULL && reterr->text == NULL) {
        err_set(reterr, result, "%s", err_text(result));
    }
    return result;
}

/* ---- protobuf to JSON ---- */

void json_quote(struct strbuf *out, struct bytes text)
{
    uint8_t *to = strbuf_reserve(out, 6 * text.len + 2);

    *to++ = '"';
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        if (c == '"' || c == '\\' || c == '\n') {
            *to++ = '\\';
            *to++ = c == '\n' ? 'n' : c;
        } else if (c < 0x20 || c == 0x7f) {
            to = mempcpy(to, "\\u00", 4);
            *to++ = (uint8_t)('0' + (c >> 4));
            *to++ = (uint8_t) "0123456789abcdef"[c & 15];
        } else {
            *to++ = c;
        }
    }
    *to++ = '"';
    out->len = (size_t)(to - out->data);
}

static void scalar_out(const ProtobufCFieldDescriptor *f, uint64_t v, struct strbuf *out)
{
    bool is_negative = f->type == PROTOBUF_C_TYPE_INT64 && (int64_t)v < 0;
    const ProtobufCEnumValue *name;
    struct digits room;

    switch (f->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        strbuf_append_str(out, is_negative ? "\"-" : "\"");
        strbuf_append_bytes(out, digits_of(&room, is_negative ? -v : v, 10));
        strbuf_append_char(out, '"');
        break;
    case PROTOBUF_C_TYPE_UINT32:
        strbuf_printf(out, "%" PRIu32, (uint32_t)v);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        strbuf_append_str(out, v != 0 ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_ENUM:
        name = protobuf_c_enum_descriptor_get_value(f->descriptor, (int)v);
        if (name != NULL) {
            strbuf_printf(out, "\"%s\"", name->name);
        } else {
            strbuf_printf(out, "%d", (int)v);
        }
        break;
    default:
        decree_assert(false && "a type that our encoders do not write");
    }
}

struct writer {
    const struct pbw *marks; /* NULL: the message has none */
    struct segq *before;
    struct strbuf *out;
};

static void fields_out(
    const ProtobufCMessageDescriptor *type, struct bytes wire, const struct writer *w);

static size_t code_base64(struct strbuf *out, struct bytes rest)
{
    enum { PIECE_BYTES = 3 * 16 * 1024 }; /* only the last piece has padding */

    rest.len = MIN(rest.len, (size_t)PIECE_BYTES);
    base64_encode(out, rest);
    return rest.len;
}

static void shared_out(struct buf *value, const struct writer *w)
{
    strbuf_append_char(w->out, '"');
    segq_append_in_text(w->before, w->out, value, code_base64, ((size_t)value->len + 2) / 3 * 4);
    strbuf_append_char(w->out, '"');
}

static void bytes_out(const ProtobufCFieldDescriptor *f, struct bytes b, const struct writer *w)
{
    struct strbuf *out = w->out;

    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        strbuf_append_char(out, '{');
        fields_out(f->descriptor, b, w);
        strbuf_append_char(out, '}');
        break;
    case PROTOBUF_C_TYPE_STRING:
        json_quote(out, b);
        break;
    default:
        strbuf_append_char(out, '"');
        base64_encode(out, b);
        strbuf_append_char(out, '"');
    }
}

static void fields_out(
    const ProtobufCMessageDescriptor *type, struct bytes wire, const struct writer *w)
{
    struct strbuf *out = w->out;
    const ProtobufCFieldDescriptor *list = NULL; /* the list with an open bracket, or NULL */
    struct dec d = dec_make(wire);
    bool any = false;

    /* Values as base64, and names: a text of megabytes is not copied while it grows. */
    (void)strbuf_reserve(out, wire.len + wire.len / 3 + 128);
    while (dec_left(&d) != 0) {
        uint64_t tag = dec_varint(&d);
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(type, (unsigned)(tag >> 3));

        decree_assert(f != NULL && (w->marks != NULL || (tag & 7) < PBW_VALUE_MARK));
        if (list != NULL && f != list) {
            strbuf_append_char(out, ']');
        }
        if (any) {
            strbuf_append_char(out, ',');
        }
        if (f != list) {
            strbuf_append_char(out, '"');
            strbuf_append_str(out, f->name);
            strbuf_append(out, "\":", 2);
            if (f->label == PROTOBUF_C_LABEL_REPEATED) {
                strbuf_append_char(out, '[');
            }
        }
        list = f->label == PROTOBUF_C_LABEL_REPEATED ? f : NULL;
        if ((tag & 7) == PBW_MARK) {
            w->marks->gaps[dec_varint(&d)].at = out->len;
        } else if ((tag & 7) == PBW_VALUE_MARK) {
            shared_out(w->marks->values[dec_varint(&d)].buf, w);
        } else if ((tag & 7) == 2) {
            bytes_out(f, dec_bytes(&d), w);
        } else {
            scalar_out(f, dec_varint(&d), out);
        }
        any = true;
    }
    if (list != NULL) {
        strbuf_append_char(out, ']');
    }
    decree_assert(!d.bad);
}

void json_fields_from_pbw(const ProtobufCMessageDescriptor *type, const struct pbw *w,
    struct segq *before, struct strbuf *out)
{
    fields_out(type, pbw_view(w), &(struct writer){w, before, out});
}

void json_from_proto(const ProtobufCMessageDescriptor *type, struct bytes wire, struct strbuf *out)
{
    strbuf_append_char(out, '{');
    fields_out(type, wire, &(struct writer){.out = out});
    strbuf_append_char(out, '}');
}
