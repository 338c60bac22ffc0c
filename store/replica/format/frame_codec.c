#include "frame_codec.h"

#include "err.h"
#include "wire.h"

enum { ENTRY_HEAD_MIN = 4 /* term, index, type and length have a byte each */ };

void frame_parts_deinit(struct frame_parts *p)
{
    decree_assert(p->n <= p->cap);
    for (size_t i = 0; i < p->n; i++) {
        buf_unref(p->list[i]);
    }
    free(p->list);
    *p = (struct frame_parts){0};
}

static void add_part(struct frame_parts *p, struct buf *b_consume)
{
    decree_assert(b_consume->len > 0);
    p->list = xgrow(p->list, p->n, &p->cap, sizeof(struct buf *));
    p->list[p->n++] = b_consume;
}

uint8_t frame_kind(struct bytes body)
{
    decree_assert(body.data != NULL || body.len == 0);
    return body.len != 0 ? body.data[0] : 0;
}

/* ---- raft's messages ---- */

/* A message up to its entries. */
static void describe_head(struct wire *w, void *object)
{
    struct raft_msg *m = object;

    wire_tag(w, FRAME_RAFT);
    wire_below(w, &m->type, RAFT_MSG_TYPE_END);
    wire_require(w, m->type != 0);
    wire_flags(w, 3, (bool *[]){&m->reject, &m->transfer, &m->repairing});
    wire_u64(w, &m->from);
    wire_u64(w, &m->to);
    wire_varint(w, &m->term);
    wire_varint(w, &m->prev.term);
    wire_varint(w, &m->prev.index);
    wire_varint(w, &m->commit);
    wire_varint(w, &m->index);
    wire_u64(w, &m->context);
    wire_varint(w, &m->hint.term);
    wire_varint(w, &m->hint.index);
    decree_assert(m->type < RAFT_MSG_TYPE_END);
}

static void encode_head(const struct raft_msg *m, struct strbuf *s)
{
    decree_assert(s->len == 0);
    wire_append(describe_head, m, s);
    enc_varint(s, m->n_entries);
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct raft_entry *e = &m->entries[i];

        enc_varint(s, e->id.term);
        enc_varint(s, e->id.index);
        enc_u8(s, (uint8_t)e->type);
        enc_varint(s, e->payload->len);
    }
}

void msg_encode(const struct raft_msg *m, struct frame_parts *out)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(m->type != 0 && m->type < RAFT_MSG_TYPE_END);
    encode_head(m, &s);
    for (size_t i = 0; i < m->n_entries; i++) {
        struct buf *payload = m->entries[i].payload;

        if (payload->len < FRAME_INLINE_MAX) {
            strbuf_append_bytes(&s, buf_bytes(payload));
            continue;
        }
        if (s.len != 0) {
            add_part(out, buf_copy(strbuf_bytes(&s)));
            strbuf_clear(&s);
        }
        add_part(out, buf_ref(payload));
    }
    if (s.len != 0) {
        add_part(out, buf_copy(strbuf_bytes(&s)));
    }
}

/* All heads of entries stand before the payloads. `heads` reads the heads, while d skips them and
 * reads the payloads. */
static void decode_entries(struct dec *d, struct buf *whole, struct msg_decoded *ret)
{
    uint64_t n = dec_varint(d);
    struct dec heads;

    decree_assert(ret->entries == NULL && ret->msg.n_entries == 0);
    if (d->bad || n > dec_left(d) / ENTRY_HEAD_MIN) {
        d->bad = true;
        return;
    }
    heads = *d;
    for (uint64_t i = 0; i < n; i++) {
        (void)dec_varint(d);
        (void)dec_varint(d);
        (void)dec_u8(d);
        (void)dec_varint(d);
    }
    if (d->bad || n == 0) {
        return;
    }
    ret->entries = xcalloc((size_t)n, sizeof(*ret->entries));
    ret->msg.entries = ret->entries;
    for (uint64_t i = 0; i < n; i++) {
        struct raft_entry *e = &ret->entries[i];
        struct bytes payload;
        uint8_t type;
        uint64_t len;

        e->id.term = dec_varint(&heads);
        e->id.index = dec_varint(&heads);
        type = dec_u8(&heads);
        len = dec_varint(&heads);
        if (type > RAFT_ENTRY_CONF || len > dec_left(d)) {
            d->bad = true;
            return;
        }
        e->type = (enum raft_entry_type)type;
        payload = dec_raw(d, (size_t)len);
        e->payload = buf_main_part(whole, payload);
        e->payload = e->payload != NULL ? e->payload : buf_copy(payload);
        ret->msg.n_entries++;
    }
}

int msg_decode(struct bytes body, struct buf *whole, struct msg_decoded *ret)
{
    struct wire w = {.reads = true, .d = dec_make(body)};

    *ret = (struct msg_decoded){0};
    describe_head(&w, &ret->msg);
    decode_entries(&w.d, whole, ret);
    decree_assert(ret->entries != NULL || ret->msg.n_entries == 0);
    return dec_done(&w.d) ? 0 : DECREE_EBAD_REQUEST;
}

void msg_decoded_deinit(struct msg_decoded *m)
{
    decree_assert(m->entries != NULL || m->msg.n_entries == 0);
    for (size_t i = 0; i < m->msg.n_entries; i++) {
        buf_unref(m->entries[i].payload);
    }
    free(m->entries);
    *m = (struct msg_decoded){0};
}

/* ---- forwarded calls ---- */

/* The kinds of calls that a follower may forward. A frame contains the index in this list. */
static const enum store_kind call_kinds[] = {STORE_LEASE_KEEPALIVE, STORE_LEASE_TTL,
    STORE_MEMBER_ADD, STORE_MEMBER_REMOVE, STORE_MEMBER_UPDATE, STORE_MEMBER_PROMOTE};

/* Ends a call, if it has a user: members of the release before read calls without a user. */
static void describe_requester(struct wire *w, struct requester *by)
{
    decree_assert(!w->reads || by->user == NULL);
    if (by->user != NULL || dec_left(&w->d) != 0) {
        wire_text(w, &by->user, SIZE_MAX);
        wire_varint(w, &by->auth_revision);
        if (by->is_checked || dec_left(&w->d) != 0) {
            wire_bool(w, &by->is_checked);
            wire_require(w, by->is_checked);
        }
    }
}

static void describe_call(struct wire *w, void *object)
{
    struct forwarded_call *f = object;
    struct store_call *c = &f->call;
    unsigned kind = 0;

    while (!w->reads && call_kinds[kind] != c->kind) {
        kind++;
        decree_assert(kind < ARRAY_SIZE(call_kinds));
    }
    wire_tag(w, FRAME_CALL);
    wire_varint(w, &f->term);
    wire_u64(w, &f->sequence);
    wire_below(w, &kind, ARRAY_SIZE(call_kinds));
    c->kind = call_kinds[kind];
    if (c->kind == STORE_LEASE_KEEPALIVE) {
        wire_u64(w, (uint64_t *)&c->lease_id.id);
    } else if (c->kind == STORE_LEASE_TTL) {
        wire_u64(w, (uint64_t *)&c->lease_ttl.id);
        wire_bool(w, &c->lease_ttl.keys);
    } else {
        wire_u64(w, &c->member.id);
        wire_flags(w, 2, (bool *[]){&c->member.learner, &c->member.relay});
        members_describe_urls(w, &c->member.peer_urls, &c->member.n_peer_urls);
    }
    describe_requester(w, &c->by);
}

struct buf *call_encode(const struct store_call *c, uint64_t term, uint64_t sequence)
{
    decree_assert(term != 0);
    return wire_encode(describe_call, &(struct forwarded_call){term, sequence, *c});
}

int call_decode(struct bytes body, struct arena *arena, struct forwarded_call *ret)
{
    decree_assert(arena != NULL);
    return wire_decode(describe_call, body, arena, ret, sizeof(*ret));
}

static void describe_answer(struct wire *w, void *object)
{
    struct forwarded_answer *a = object;
    uint32_t code = htole32((uint32_t)-a->status);

    wire_tag(w, FRAME_ANSWER);
    wire_varint(w, &a->term);
    wire_u64(w, &a->sequence);
    if (w->reads) {
        code = dec_u32(&w->d);
        wire_require(w, code < DECREE_E_END_);
        a->status = w->d.bad ? DECREE_EBAD_REQUEST : -(int32_t)code;
    } else {
        wire_put(w, &code, sizeof(code));
    }
    wire_int(w, &a->revision);
    wire_bytes(w, &a->reply);
    decree_assert(a->status <= 0);
}

struct buf *answer_encode(const struct forwarded_answer *a)
{
    decree_assert(a->status <= 0);
    return wire_encode(describe_answer, a);
}

int answer_decode(struct bytes body, struct forwarded_answer *ret)
{
    decree_assert(body.data != NULL || body.len == 0);
    return wire_decode(describe_answer, body, NULL, ret, sizeof(*ret));
}

static void describe_lease_reply(struct wire *w, void *object)
{
    struct lease_reply *r = object;

    wire_u64(w, (uint64_t *)&r->id);
    wire_u64(w, (uint64_t *)&r->ttl);
    wire_u64(w, (uint64_t *)&r->granted);
    (void)wire_list(w, &r->keys, &r->n_keys, SIZE_MAX, sizeof(*r->keys));
    decree_assert(r->keys != NULL || r->n_keys == 0);
    for (size_t i = 0; i < r->n_keys; i++) {
        wire_bytes(w, &r->keys[i]);
    }
}

void lease_reply_encode(const struct lease_reply *r, struct strbuf *out)
{
    decree_assert(r->keys != NULL || r->n_keys == 0);
    wire_append(describe_lease_reply, r, out);
}

int lease_reply_decode(struct bytes b, struct arena *arena, struct lease_reply *ret)
{
    decree_assert(arena != NULL);
    return wire_decode(describe_lease_reply, b, arena, ret, sizeof(*ret));
}

/* ---- questions about a position in the log ---- */

struct buf *place_encode(enum frame_kind kind, struct raft_entry_id at, uint64_t hash)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(kind == FRAME_HASH_ASK || kind == FRAME_HASH_ANSWER);
    enc_u8(&s, (uint8_t)kind);
    enc_varint(&s, at.term);
    enc_varint(&s, at.index);
    enc_u64(&s, hash);
    return buf_copy(strbuf_bytes(&s));
}

int place_decode(
    struct bytes body, enum frame_kind kind, struct raft_entry_id *ret, uint64_t *ret_hash)
{
    struct dec d = dec_make(body);

    decree_assert(kind == FRAME_HASH_ASK || kind == FRAME_HASH_ANSWER);
    d.bad = dec_u8(&d) != kind;
    ret->term = dec_varint(&d);
    ret->index = dec_varint(&d);
    *ret_hash = dec_u64(&d);
    return dec_done(&d) && ret->term != 0 && ret->index != 0 ? 0 : DECREE_EBAD_REQUEST;
}

/* ---- a member's report about itself ---- */

static void describe_vitals(struct wire *w, void *object)
{
    struct store_vitals *v = object;

    decree_assert(w->n == 0 && !w->d.bad); /* a frame begins here */
    wire_tag(w, FRAME_VITALS);
    wire_varint(w, &v->commit);
    wire_varint(w, &v->lag);
    wire_varint(w, &v->db_bytes);
    wire_varint(w, &v->quota_bytes);
    wire_varint(w, &v->disk_bytes);
    wire_varint(w, &v->disk_free_bytes);
    wire_bool(w, &v->repairing);
    wire_bool(w, &v->disk_full);
    if (!w->reads || dec_left(&w->d) > 0) {
        uint64_t unused[2] = {}; /* two reserved places, after which new figures belong */

        wire_varint(w, &unused[0]);
        wire_varint(w, &unused[1]);
    }
    w->d.p = w->d.end; /* skips the figures of a newer version */
}

struct buf *vitals_encode(const struct store_vitals *v)
{
    decree_assert(v != NULL);
    return wire_encode(describe_vitals, v);
}

int vitals_decode(struct bytes body, struct store_vitals *ret)
{
    decree_assert(body.data != NULL || body.len == 0);
    return wire_decode(describe_vitals, body, NULL, ret, sizeof(*ret));
}

/* ---- snapshot streams ---- */

static void describe_begin(struct wire *w, void *object)
{
    struct snap_begin *b = object;

    decree_assert(w->n == 0 && !w->d.bad); /* a frame begins here */
    wire_tag(w, FRAME_SNAP_BEGIN);
    wire_varint(w, &b->term);
    wire_varint(w, &b->id.term);
    wire_varint(w, &b->id.index);
    wire_bytes(w, &b->header);
}

struct buf *snap_begin_encode(const struct snap_begin *b)
{
    return wire_encode(describe_begin, b);
}

int snap_begin_decode(struct bytes body, struct snap_begin *ret)
{
    decree_assert(body.data != NULL || body.len == 0);
    return wire_decode(describe_begin, body, NULL, ret, sizeof(*ret));
}

static void describe_end(struct wire *w, void *pieces)
{
    decree_assert(w->n == 0 && !w->d.bad); /* a frame begins here */
    wire_tag(w, FRAME_SNAP_END);
    wire_varint(w, pieces);
}

struct buf *snap_end_encode(uint64_t pieces)
{
    return wire_encode(describe_end, &pieces);
}

int snap_end_decode(struct bytes body, uint64_t *ret_pieces)
{
    decree_assert(body.data != NULL || body.len == 0);
    return wire_decode(describe_end, body, NULL, ret_pieces, sizeof(*ret_pieces));
}

static void describe_status(struct wire *w, void *object)
{
    struct snap_status *st = object;

    decree_assert(w->n == 0 && !w->d.bad); /* a frame begins here */
    wire_tag(w, FRAME_SNAP_STATUS);
    wire_bool(w, &st->ok);
    wire_bytes(w, &st->text);
}

struct buf *snap_status_encode(const struct snap_status *st)
{
    decree_assert(st->text.data != NULL || st->text.len == 0);
    return wire_encode(describe_status, st);
}

int snap_status_decode(struct bytes body, struct snap_status *ret)
{
    decree_assert(body.data != NULL || body.len == 0);
    return wire_decode(describe_status, body, NULL, ret, sizeof(*ret));
}
