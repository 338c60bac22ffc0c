/* Elements first, then the message around them. */
#include "reply_parts.h"

#include "encode.h"
#include "json_proto.h"
#include "rpc.pb-c.h"

void reply_parts_init(
    struct reply_parts *p, enum store_kind kind, const ProtobufCMessageDescriptor *json)
{
    decree_assert(p->n_gaps == 0 && p->elements.bytes == 0);
    p->kind = kind;
    p->json = json;
}

void reply_parts_deinit(struct reply_parts *p)
{
    segq_deinit(&p->elements);
    free(p->gaps);
    *p = (struct reply_parts){0};
}

/* Makes sure that there are n gaps. New gaps are empty. */
static void reserve(struct reply_parts *p, size_t n)
{
    if (n > p->cap) {
        p->cap = MAX(n, p->cap * 2);
        p->gaps = xreallocarray(p->gaps, p->cap, sizeof(*p->gaps));
    }
    while (p->n_gaps < n) {
        p->gaps[p->n_gaps++] = (struct pbw_gap){0};
    }
}

/* ---- elements ---- */

static unsigned field_of(enum store_kind kind, const struct store_part *part)
{
    if (part->auth != NULL) {
        return ENCODE_AUTH_ITEMS;
    }
    if (kind == STORE_LEASE_TTL || kind == STORE_LEASE_LIST) {
        return kind == STORE_LEASE_TTL ? ENCODE_LEASE_KEYS : ENCODE_LEASES;
    }
    return part->prevs ? ENCODE_PREV_KVS : ENCODE_KVS;
}

/* Translates protobuf, like all replies. The elements are cut out of "name":[…]. */
static void add_json(struct reply_parts *p, const struct store_part *part, const struct pbw *w)
{
    const ProtobufCMessageDescriptor *type = p->json;
    _cleanup_strbuf_ struct strbuf text = {0};
    struct segq list = {0};
    const char *name;

    if (p->kind == STORE_TXN) {
        type = part->prevs ? &etcdserverpb__delete_range_response__descriptor
                           : &etcdserverpb__range_response__descriptor;
    }
    name = protobuf_c_message_descriptor_get_field(type, field_of(p->kind, part))->name;
    json_fields_from_pbw(type, w, &list, &text);
    segq_append(&list, text.data, text.len - strlen("]"));
    segq_consume(&list, strlen(name) + strlen("\"\":["));
    if (p->gaps[part->op].bytes != 0) {
        segq_append_buf(&p->elements, buf_copy(BYTES_LITERAL(",")), 0);
    }
    segq_splice(&p->elements, &list, list.bytes);
    segq_deinit(&list);
}

void reply_parts_add(struct reply_parts *p, const struct store_part *part)
{
    size_t before = p->elements.bytes;
    struct pbw_gap *gap;
    struct pbw w;

    decree_assert(part->op + 1 >= p->n_gaps); /* lists come in order */
    reserve(p, part->op + 1);
    if (part->n == 0) {
        return;
    }
    gap = &p->gaps[part->op];
    decree_assert(gap->bytes == 0 || gap->field == field_of(p->kind, part));
    gap->field = field_of(p->kind, part);
    pbw_init_sharing(&w, encode_part_estimate(part, part->n), p->json != NULL);
    encode_part(&w, p->kind, gap->field, part);
    if (p->json != NULL) {
        add_json(p, part, &w);
        pbw_deinit(&w);
    } else {
        pbw_move(&w, &p->elements);
    }
    gap->bytes += p->elements.bytes - before;
}

/* ---- the message around the elements ---- */

static struct buf *grpc_around(
    struct reply_parts *p, const struct store_reply *reply, size_t *ret_at)
{
    struct pbw w;

    pbw_init(&w, encode_reply_estimate(p->kind, reply));
    pbw_set_gaps(&w, p->gaps, p->n_gaps, false);
    encode_reply(&w, p->kind, reply);
    pbw_grpc_prefix(&w, pbw_size(&w));
    pbw_place_gaps(&w, p->gaps, p->n_gaps);
    return pbw_take(&w, ret_at);
}

static struct buf *json_around(struct reply_parts *p, const struct store_reply *reply)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct pbw w;

    pbw_init(&w, encode_reply_estimate(p->kind, reply));
    pbw_set_gaps(&w, p->gaps, p->n_gaps, true);
    encode_reply(&w, p->kind, reply);
    strbuf_append_char(&text, '{');
    json_fields_from_pbw(p->json, &w, NULL, &text);
    strbuf_append_char(&text, '}');
    pbw_deinit(&w);
    return buf_copy(strbuf_bytes(&text));
}

static void put_together(struct reply_parts *p, struct segq *around, struct segq *out)
{
    size_t done = 0;

    for (size_t i = 0; i < p->n_gaps; i++) {
        const struct pbw_gap *gap = &p->gaps[i];

        if (gap->bytes != 0) {
            segq_move(out, around, gap->at - done);
            done = gap->at;
            segq_splice(out, &p->elements, gap->bytes);
        }
    }
    segq_move(out, around, around->bytes);
    decree_assert(p->elements.bytes == 0);
}

void reply_parts_finish(struct reply_parts *p, const struct store_reply *reply, struct segq *out)
{
    struct store_reply around = *reply;
    struct segq bytes = {0};
    size_t at = 0;
    struct buf *b;

    if (p->kind == STORE_RANGE) {
        reply_parts_add(p, &(struct store_part){.kvs = reply->range.kvs, .n = reply->range.n_kvs});
        around.range.in_parts = true;
        around.range.n_kvs = 0;
    }
    decree_assert(p->n_gaps <= encode_gaps(p->kind, &around));
    reserve(p, encode_gaps(p->kind, &around));
    b = p->json != NULL ? json_around(p, &around) : grpc_around(p, &around, &at);
    segq_append_buf(&bytes, b, at);
    put_together(p, &bytes, out);
    segq_deinit(&bytes);
}
