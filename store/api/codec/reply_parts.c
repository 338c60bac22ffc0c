/* Elements first, then the message around them. */
#include "reply_parts.h"

#include "encode.h"
#include "json_proto.h"
#include "rpc.pb-c.h"

enum { COPY_BYTES_MAX = 1024 /* of a list; a copy is cheaper than a segment */ };

void reply_parts_init(
    struct reply_parts *p, enum store_kind kind, const ProtobufCMessageDescriptor *json)
{
    decree_assert(p->n_gaps == 0 && p->held == 0);
    p->kind = kind;
    p->json = json;
}

void reply_parts_deinit(struct reply_parts *p)
{
    while (p->n_gaps > 0) {
        segq_deinit(&p->lists[--p->n_gaps]);
    }
    free(p->lists);
    free(p->gaps);
    *p = (struct reply_parts){0};
}

/* Makes sure that there are n gaps. New gaps are empty. */
static void reserve(struct reply_parts *p, size_t n)
{
    if (n >= p->cap) {
        p->cap = MAX(n + 1, p->cap * 2);
        p->gaps = xreallocarray(p->gaps, p->cap, sizeof(*p->gaps));
        p->lists = xreallocarray(p->lists, p->cap, sizeof(*p->lists));
    }
    while (p->n_gaps < n) {
        p->lists[p->n_gaps] = (struct segq){0};
        p->gaps[p->n_gaps++] = (struct pbw_gap){0};
    }
}

/* ---- elements ---- */

static unsigned field_of(enum store_kind kind, const struct store_part *part)
{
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
        segq_append_buf(&p->lists[part->op], buf_copy(BYTES_LITERAL(",")), 0);
    }
    segq_splice(&p->lists[part->op], &list, list.bytes);
    segq_deinit(&list);
}

void reply_parts_add(struct reply_parts *p, const struct store_part *part)
{
    struct pbw_gap *gap;
    struct segq *list;
    struct pbw w;

    decree_assert(part->op + 1 >= p->n_gaps); /* lists come in order */
    reserve(p, part->op + 1);
    if (part->n == 0) {
        return;
    }
    gap = &p->gaps[part->op];
    list = &p->lists[part->op];
    decree_assert(gap->bytes == 0 || gap->field == field_of(p->kind, part));
    gap->field = field_of(p->kind, part);
    p->held -= list->held;
    pbw_init_sharing(&w, encode_part_estimate(part, part->n), p->json != NULL);
    encode_part(&w, p->kind, gap->field, part);
    if (p->json != NULL) {
        add_json(p, part, &w);
        pbw_deinit(&w);
    } else {
        pbw_move(&w, list);
    }
    gap->bytes = list->bytes;
    p->held += list->held;
}

/* ---- the message around the elements ---- */

/* Encodes the reply with its gaps, and sets their places. */
static void encode_around(struct reply_parts *p, const struct store_reply *reply, struct segq *out)
{
    size_t n = encode_gaps(p->kind, reply), at = 0;
    struct buf *b;
    struct pbw w;

    decree_assert(p->n_gaps <= n);
    reserve(p, n);
    pbw_init(&w, encode_reply_estimate(p->kind, reply));
    pbw_set_gaps(&w, p->gaps, n, p->json != NULL);
    encode_reply(&w, p->kind, reply);
    if (p->json != NULL) {
        _cleanup_strbuf_ struct strbuf text = {0};

        strbuf_append_char(&text, '{');
        json_fields_from_pbw(p->json, &w, NULL, &text);
        strbuf_append_char(&text, '}');
        pbw_deinit(&w);
        b = buf_copy(strbuf_bytes(&text));
    } else {
        pbw_grpc_prefix(&w, pbw_size(&w));
        pbw_place_gaps(&w, p->gaps, n);
        b = pbw_take(&w, &at);
    }
    segq_append_buf(out, b, at);
}

/* Appends the reply with its lists, and forgets these lists. */
static void put_together(struct reply_parts *p, const struct store_reply *reply, struct segq *out)
{
    struct segq around = {0};
    size_t done = 0;

    encode_around(p, reply, &around);
    for (size_t i = 0; i < p->n_gaps; i++) {
        struct segq *list = &p->lists[i];

        p->held -= list->held;
        if (list->bytes != 0) {
            segq_move(out, &around, p->gaps[i].at - done);
            done = p->gaps[i].at;
        }
        if (list->bytes <= COPY_BYTES_MAX) {
            segq_move(out, list, list->bytes);
        } else {
            segq_splice(out, list, list->bytes);
        }
        segq_deinit(list);
    }
    segq_move(out, &around, around.bytes);
    segq_deinit(&around);
    p->n_gaps = 0;
}

void reply_parts_finish(struct reply_parts *p, const struct store_reply *reply, struct segq *out)
{
    struct store_reply around = *reply;

    if (p->kind == STORE_RANGE) {
        reply_parts_add(p, &(struct store_part){.kvs = reply->range.kvs, .n = reply->range.n_kvs});
        around.range.in_parts = true;
        around.range.n_kvs = 0;
    }
    put_together(p, &around, out);
    decree_assert(p->held == 0);
}
