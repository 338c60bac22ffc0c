/* A message is a zero byte, four bytes of length, and protobuf. protobuf-c's descriptors drive both
 * directions, so there is no code for single messages. protobuf-c's own decoder would recurse
 * without a limit, and would make a second tree. Unknown fields of a newer etcd are left out. */
#include "grpc_message.h"

#include <byteswap.h>
#include <errno.h>

#include "base64.h"
#include "codec.h"
#include "v3.h"

enum { PREFIX_BYTES = 5, DEPTH_MAX = 32 /* a nested transaction takes two levels */ };
enum { WIRE_VARINT = 0, WIRE_64 = 1, WIRE_BYTES = 2, WIRE_32 = 5 };

static unsigned wire_of(const ProtobufCFieldDescriptor *f)
{
    return f->type == PROTOBUF_C_TYPE_MESSAGE || f->type == PROTOBUF_C_TYPE_BYTES ||
            f->type == PROTOBUF_C_TYPE_STRING
        ? WIRE_BYTES
        : WIRE_VARINT;
}

/* ---- requests ---- */

static uint64_t number_of(const ProtobufCFieldDescriptor *f, const json_t *value)
{
    const char *text = json_string_value(value);
    const ProtobufCEnumValue *named;

    if (text == NULL) {
        return json_is_true(value) ? 1 : (uint64_t)json_integer_value(value);
    }
    if (f->type != PROTOBUF_C_TYPE_ENUM) {
        return strtoull(text, NULL, 10); /* a negative number wraps, as on the wire */
    }
    named = protobuf_c_enum_descriptor_get_value_by_name(f->descriptor, text);
    decree_assert(named != NULL);
    return (uint64_t)named->value;
}

static void write_fields(
    const ProtobufCMessageDescriptor *type, json_t *object, struct strbuf *out);

static void write_value(const ProtobufCFieldDescriptor *f, json_t *value, struct strbuf *out)
{
    struct bytes text = bytes_make(json_string_value(value), json_string_length(value));
    _cleanup_strbuf_ struct strbuf inner = {0};

    enc_varint(out, f->id << 3 | wire_of(f));
    if (wire_of(f) == WIRE_VARINT) {
        enc_varint(out, number_of(f, value));
        return;
    }
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        write_fields(f->descriptor, value, &inner);
    } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
        (void)base64_decode(&inner, text);
    }
    enc_bytes(out, f->type == PROTOBUF_C_TYPE_STRING ? text : strbuf_bytes(&inner));
}

/* etcd takes an empty range_end that is on the wire for "all keys from here on". */
static bool is_left_out(const ProtobufCFieldDescriptor *f, const json_t *value)
{
    if (json_is_string(value) && json_string_length(value) == 0) {
        return strcmp(f->name, "range_end") == 0;
    }
    return json_is_null(value);
}

static void write_fields(const ProtobufCMessageDescriptor *type, json_t *object, struct strbuf *out)
{
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field_by_name(type, name);

        decree_assert(f != NULL);
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            v3_for_each (item, value) {
                write_value(f, item, out);
            }
        } else if (!is_left_out(f, value)) {
            write_value(f, value, out);
        }
    }
}

void grpc_message_write(const ProtobufCMessageDescriptor *type, json_t *object, struct strbuf *out)
{
    size_t begin = out->len;

    enc_u8(out, 0);
    enc_u32(out, 0);
    write_fields(type, object, out);
    put_u32(out->data + begin + 1, bswap_32((uint32_t)(out->len - begin - PREFIX_BYTES)));
}

/* ---- replies ---- */

static json_t *read_fields(const ProtobufCMessageDescriptor *type, struct bytes b, unsigned depth);

static json_t *read_enum(const ProtobufCEnumDescriptor *type, int number)
{
    const ProtobufCEnumValue *named = protobuf_c_enum_descriptor_get_value(type, number);

    return named != NULL ? json_string(named->name) : json_integer(number);
}

/* Returns NULL for a malformed message, and for a string that is not UTF-8. */
static json_t *read_value(const ProtobufCFieldDescriptor *f, struct dec *d, unsigned depth)
{
    struct bytes text;

    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return read_fields(f->descriptor, dec_bytes(d), depth + 1);
    case PROTOBUF_C_TYPE_BYTES:
        return v3_from_bytes(dec_bytes(d));
    case PROTOBUF_C_TYPE_STRING:
        text = dec_bytes(d);
        return json_stringn(text.len > 0 ? (const char *)text.data : "", text.len);
    case PROTOBUF_C_TYPE_INT64:
        return v3_from_int((int64_t)dec_varint(d));
    case PROTOBUF_C_TYPE_UINT64:
        return v3_from_uint(dec_varint(d));
    case PROTOBUF_C_TYPE_BOOL:
        return json_boolean(dec_varint(d) != 0);
    case PROTOBUF_C_TYPE_ENUM:
        return read_enum(f->descriptor, (int)dec_varint(d));
    default:
        return json_integer((uint32_t)dec_varint(d));
    }
}

static bool add_value(json_t *object, const ProtobufCFieldDescriptor *f, json_t *value_consume)
{
    if (f->label != PROTOBUF_C_LABEL_REPEATED) {
        return json_object_set_new_nocheck(object, f->name, value_consume) == 0;
    }
    if (json_object_get(object, f->name) == NULL) {
        (void)json_object_set_new_nocheck(object, f->name, json_array());
    }
    return json_array_append_new(json_object_get(object, f->name), value_consume) == 0;
}

static void skip_value(struct dec *d, uint64_t wire)
{
    if (wire == WIRE_VARINT) {
        (void)dec_varint(d);
    } else if (wire == WIRE_BYTES) {
        (void)dec_bytes(d);
    } else if (wire == WIRE_64 || wire == WIRE_32) {
        (void)dec_raw(d, wire == WIRE_64 ? 8 : 4);
    } else {
        d->bad = true;
    }
}

static json_t *read_fields(const ProtobufCMessageDescriptor *type, struct bytes b, unsigned depth)
{
    json_auto_t *object = json_object();
    struct dec d = dec_make(b);

    d.bad = depth > DEPTH_MAX;
    while (!d.bad && dec_left(&d) > 0) {
        uint64_t tag = dec_varint(&d);
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field(type, (uint32_t)tag >> 3);

        if (f == NULL) {
            skip_value(&d, tag & 7);
        } else if ((tag & 7) != wire_of(f) || !add_value(object, f, read_value(f, &d, depth))) {
            return NULL;
        }
    }
    return d.bad ? NULL : json_incref(object);
}

int grpc_message_read(
    const ProtobufCMessageDescriptor *type, struct bytes *in, size_t bytes_max, json_t **ret)
{
    size_t len;

    if (in->len < PREFIX_BYTES) {
        return -EAGAIN;
    }
    len = bswap_32(get_u32(in->data + 1));
    if (in->data[0] != 0) { /* the client has offered no compression */
        return -EBADMSG;
    }
    if (len > bytes_max) {
        return -EMSGSIZE;
    }
    if (len > in->len - PREFIX_BYTES) {
        return -EAGAIN;
    }
    *ret = read_fields(type, bytes_make(in->data + PREFIX_BYTES, len), 1);
    *in = bytes_skip(*in, PREFIX_BYTES + len);
    return *ret != NULL ? 0 : -EBADMSG;
}
