#include "frame_codec.h"

#include "codec.h"
#include "entry_codec.h"
#include "err.h"

enum { ENTRY_HEAD_MIN = 4 /* term, index, type and length have a byte each */ };

void frame_parts_deinit(struct frame_parts *p)
{
    for (size_t i = 0; i < p->n; i++) {
        buf_unref(p->list[i]);
    }
    free(p->list);
    *p = (struct frame_parts){0};
}

static void add_part(struct frame_parts *p, struct buf *b_consume)
{
    p->list = xgrow(p->list, p->n, &p->cap, sizeof(struct buf *));
    p->list[p->n++] = b_consume;
}

uint8_t frame_kind(struct bytes body)
{
    return body.len != 0 ? body.data[0] : 0;
}

static struct buf *to_buf(const struct strbuf *s)
{
    return buf_copy(strbuf_bytes(s));
}

static void open_body(struct dec *d, struct bytes body, enum frame_kind kind)
{
    *d = dec_make(body);
    if (dec_u8(d) != (uint8_t)kind) {
        d->bad = true;
    }
}

/* ---- raft's messages ---- */

enum msg_flag { MSG_REJECT = 1, MSG_TRANSFER = 2, MSG_REPAIRING = 4, MSG_FLAGS_END = 8 };

static void encode_head(const struct raft_msg *m, struct strbuf *s)
{
    decree_assert(m->type > 0 && m->type < RAFT_MSG_TYPE_END);
    enc_u8(s, FRAME_RAFT);
    enc_u8(s, (uint8_t)m->type);
    enc_u8(s,
        (uint8_t)((m->reject ? MSG_REJECT : 0) | (m->transfer ? MSG_TRANSFER : 0) |
            (m->repairing ? MSG_REPAIRING : 0)));
    enc_u64(s, m->from);
    enc_u64(s, m->to);
    enc_varint(s, m->term);
    enc_varint(s, m->prev.term);
    enc_varint(s, m->prev.index);
    enc_varint(s, m->commit);
    enc_varint(s, m->index);
    enc_u64(s, m->context);
    enc_varint(s, m->hint.term);
    enc_varint(s, m->hint.index);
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
            add_part(out, to_buf(&s));
            strbuf_clear(&s);
        }
        add_part(out, buf_ref(payload));
    }
    if (s.len != 0) {
        add_part(out, to_buf(&s));
    }
}

static void decode_head(struct dec *d, struct raft_msg *m)
{
    uint8_t type = dec_u8(d);
    uint8_t flags = dec_u8(d);

    decree_assert(m->type == 0); /* and it stays 0 after an error */
    if (type == 0 || type >= RAFT_MSG_TYPE_END || flags >= MSG_FLAGS_END) {
        d->bad = true;
        return;
    }
    m->type = (enum raft_msg_type)type;
    m->reject = (flags & MSG_REJECT) != 0;
    m->transfer = (flags & MSG_TRANSFER) != 0;
    m->repairing = (flags & MSG_REPAIRING) != 0;
    m->from = dec_u64(d);
    m->to = dec_u64(d);
    m->term = dec_varint(d);
    m->prev.term = dec_varint(d);
    m->prev.index = dec_varint(d);
    m->commit = dec_varint(d);
    m->index = dec_varint(d);
    m->context = dec_u64(d);
    m->hint.term = dec_varint(d);
    m->hint.index = dec_varint(d);
}

/* All heads of entries stand before the payloads. `heads` reads the heads, while d skips them and
 * reads the payloads. */
static void decode_entries(struct dec *d, struct msg_decoded *ret)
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
        e->payload = buf_copy(dec_raw(d, (size_t)len));
        ret->msg.n_entries++;
    }
}

int msg_decode(struct bytes body, struct msg_decoded *ret)
{
    struct dec d;

    *ret = (struct msg_decoded){0};
    open_body(&d, body, FRAME_RAFT);
    decode_head(&d, &ret->msg);
    decode_entries(&d, ret);
    decree_assert(ret->entries != NULL || ret->msg.n_entries == 0);
    return dec_done(&d) ? 0 : DECREE_EBAD_REQUEST;
}

void msg_decoded_deinit(struct msg_decoded *m)
{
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

struct buf *call_encode(const struct store_call *c, uint64_t term, uint64_t sequence)
{
    _cleanup_strbuf_ struct strbuf s = {0};
    uint8_t kind = 0;

    decree_assert(term != 0);
    while (call_kinds[kind] != c->kind) {
        kind++;
        decree_assert(kind < ARRAY_SIZE(call_kinds));
    }
    enc_u8(&s, FRAME_CALL);
    enc_varint(&s, term);
    enc_u64(&s, sequence);
    enc_u8(&s, kind);
    if (c->kind == STORE_LEASE_KEEPALIVE) {
        enc_u64(&s, (uint64_t)c->lease_id.id);
    } else if (c->kind == STORE_LEASE_TTL) {
        enc_u64(&s, (uint64_t)c->lease_ttl.id);
        enc_u8(&s, c->lease_ttl.keys);
    } else {
        enc_u64(&s, c->member.id);
        enc_u8(&s, c->member.learner);
        members_encode_urls(c->member.peer_urls, c->member.n_peer_urls, &s);
    }
    if (c->by.user !=
        NULL) { /* while authentication is off, members of the release before read it */
        enc_bytes(&s, bytes_str(c->by.user));
        enc_varint(&s, c->by.auth_revision);
        if (c->by.is_checked) {
            enc_u8(&s, 1);
        }
    }
    return to_buf(&s);
}

static const char *decode_user(struct dec *d, struct arena *arena)
{
    struct bytes copy = arena_copy(arena, dec_bytes(d)); /* with a NUL behind it */

    d->bad = d->bad || copy.data == NULL || strlen((const char *)copy.data) != copy.len;
    return (const char *)copy.data;
}

int call_decode(struct bytes body, struct arena *arena, struct forwarded_call *ret)
{
    struct store_call *c = &ret->call;
    uint8_t kind;
    struct dec d;

    decree_assert(body.data != NULL || body.len == 0);
    *ret = (struct forwarded_call){0};
    open_body(&d, body, FRAME_CALL);
    ret->term = dec_varint(&d);
    ret->sequence = dec_u64(&d);
    kind = dec_u8(&d);
    if (kind >= ARRAY_SIZE(call_kinds)) {
        return DECREE_EBAD_REQUEST;
    }
    c->kind = call_kinds[kind];
    if (c->kind == STORE_LEASE_KEEPALIVE) {
        c->lease_id.id = (int64_t)dec_u64(&d);
    } else if (c->kind == STORE_LEASE_TTL) {
        c->lease_ttl.id = (int64_t)dec_u64(&d);
        c->lease_ttl.keys = dec_u8(&d) != 0;
    } else {
        c->member.id = dec_u64(&d);
        c->member.learner = dec_u8(&d) != 0;
        c->member.peer_urls = members_decode_urls(&d, arena, &c->member.n_peer_urls);
    }
    if (dec_left(&d) != 0) {
        c->by.user = decode_user(&d, arena);
        c->by.auth_revision = dec_varint(&d);
        if (dec_left(&d) != 0) {
            c->by.is_checked = dec_u8(&d) == 1;
            d.bad = d.bad || !c->by.is_checked;
        }
    }
    return dec_done(&d) ? 0 : DECREE_EBAD_REQUEST;
}

struct buf *answer_encode(const struct forwarded_answer *a)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(a->status <= 0);
    enc_u8(&s, FRAME_ANSWER);
    enc_varint(&s, a->term);
    enc_u64(&s, a->sequence);
    enc_u32(&s, (uint32_t)-a->status);
    enc_varint(&s, (uint64_t)a->revision);
    enc_bytes(&s, a->reply);
    return to_buf(&s);
}

int answer_decode(struct bytes body, struct forwarded_answer *ret)
{
    uint32_t code;
    struct dec d;

    open_body(&d, body, FRAME_ANSWER);
    ret->term = dec_varint(&d);
    ret->sequence = dec_u64(&d);
    code = dec_u32(&d);
    ret->status = code < DECREE_E_END_ ? -(int32_t)code : DECREE_EBAD_REQUEST;
    ret->revision = (int64_t)dec_varint(&d);
    ret->reply = dec_bytes(&d);
    decree_assert(ret->status <= 0);
    return dec_done(&d) && code < DECREE_E_END_ ? 0 : DECREE_EBAD_REQUEST;
}

void lease_reply_encode(const struct lease_reply *r, struct strbuf *out)
{
    decree_assert(r->keys != NULL || r->n_keys == 0);
    enc_u64(out, (uint64_t)r->id);
    enc_u64(out, (uint64_t)r->ttl);
    enc_u64(out, (uint64_t)r->granted);
    enc_varint(out, r->n_keys);
    for (size_t i = 0; i < r->n_keys; i++) {
        enc_bytes(out, r->keys[i]);
    }
}

int lease_reply_decode(struct bytes b, struct arena *arena, struct lease_reply *ret)
{
    struct dec d = dec_make(b);
    uint64_t n;

    decree_assert(b.data != NULL || b.len == 0);
    *ret = (struct lease_reply){.id = (int64_t)dec_u64(&d)};
    ret->ttl = (int64_t)dec_u64(&d);
    ret->granted = (int64_t)dec_u64(&d);
    n = dec_varint(&d);
    ret->keys = n <= dec_left(&d) ? arena_calloc(arena, (size_t)n + 1, sizeof(*ret->keys)) : NULL;
    if (ret->keys == NULL) {
        return DECREE_EBAD_REQUEST;
    }
    for (; ret->n_keys < n; ret->n_keys++) {
        ret->keys[ret->n_keys] = dec_bytes(&d);
    }
    return dec_done(&d) ? 0 : DECREE_EBAD_REQUEST;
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
    return to_buf(&s);
}

int place_decode(
    struct bytes body, enum frame_kind kind, struct raft_entry_id *ret, uint64_t *ret_hash)
{
    struct dec d;

    decree_assert(kind == FRAME_HASH_ASK || kind == FRAME_HASH_ANSWER);
    open_body(&d, body, kind);
    ret->term = dec_varint(&d);
    ret->index = dec_varint(&d);
    *ret_hash = dec_u64(&d);
    return dec_done(&d) && ret->term != 0 && ret->index != 0 ? 0 : DECREE_EBAD_REQUEST;
}

/* ---- a member's report about itself ---- */

struct buf *vitals_encode(const struct store_vitals *v)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(v != NULL);
    enc_u8(&s, FRAME_VITALS);
    enc_varint(&s, v->commit);
    enc_varint(&s, v->lag);
    enc_varint(&s, v->db_bytes);
    enc_varint(&s, v->quota_bytes);
    enc_varint(&s, v->disk_bytes);
    enc_varint(&s, v->disk_free_bytes);
    enc_u8(&s, v->repairing);
    enc_u8(&s, v->disk_full);
    return to_buf(&s);
}

int vitals_decode(struct bytes body, struct store_vitals *ret)
{
    struct dec d;

    decree_assert(body.data != NULL || body.len == 0);
    open_body(&d, body, FRAME_VITALS);
    ret->commit = dec_varint(&d);
    ret->lag = dec_varint(&d);
    ret->db_bytes = dec_varint(&d);
    ret->quota_bytes = dec_varint(&d);
    ret->disk_bytes = dec_varint(&d);
    ret->disk_free_bytes = dec_varint(&d);
    ret->repairing = dec_u8(&d) != 0;
    ret->disk_full = dec_u8(&d) != 0;
    return d.bad ? DECREE_EBAD_REQUEST : 0;
}

/* ---- snapshot streams ---- */

struct buf *snap_begin_encode(const struct snap_begin *b)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(b->header.data != NULL || b->header.len == 0);
    enc_u8(&s, FRAME_SNAP_BEGIN);
    enc_varint(&s, b->term);
    enc_varint(&s, b->id.term);
    enc_varint(&s, b->id.index);
    enc_bytes(&s, b->header);
    return to_buf(&s);
}

int snap_begin_decode(struct bytes body, struct snap_begin *ret)
{
    struct dec d;

    open_body(&d, body, FRAME_SNAP_BEGIN);
    ret->term = dec_varint(&d);
    ret->id.term = dec_varint(&d);
    ret->id.index = dec_varint(&d);
    ret->header = dec_bytes(&d);
    decree_assert(ret->header.len <= body.len);
    return dec_done(&d) ? 0 : DECREE_EBAD_REQUEST;
}

struct buf *snap_end_encode(uint64_t pieces)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    enc_u8(&s, FRAME_SNAP_END);
    enc_varint(&s, pieces);
    return to_buf(&s);
}

int snap_end_decode(struct bytes body, uint64_t *ret_pieces)
{
    struct dec d;

    open_body(&d, body, FRAME_SNAP_END);
    *ret_pieces = dec_varint(&d);
    return dec_done(&d) ? 0 : DECREE_EBAD_REQUEST;
}

struct buf *snap_status_encode(const struct snap_status *st)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(st->text.data != NULL || st->text.len == 0);
    enc_u8(&s, FRAME_SNAP_STATUS);
    enc_u8(&s, st->ok);
    enc_bytes(&s, st->text);
    return to_buf(&s);
}

int snap_status_decode(struct bytes body, struct snap_status *ret)
{
    struct dec d;
    uint8_t ok;

    open_body(&d, body, FRAME_SNAP_STATUS);
    ok = dec_u8(&d);
    ret->ok = ok == 1;
    ret->text = dec_bytes(&d);
    decree_assert(ret->text.len <= body.len);
    return dec_done(&d) && ok <= 1 ? 0 : DECREE_EBAD_REQUEST;
}
