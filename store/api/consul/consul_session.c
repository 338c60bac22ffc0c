/* The record never changes: a renewal is a keep-alive of the lease, and writes nothing.
 *
 *     u8 format | name | node | ttl | user | lock delay | deletes | lease | checks */
#include "consul_session.h"

#include "catalog.h"
#include "codec.h"

enum { FORMAT = 1 };

struct bytes consul_session_encode(const struct consul_session *s, struct arena *arena)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    enc_u8(&out, FORMAT);
    enc_bytes(&out, bytes_str(s->name));
    enc_bytes(&out, bytes_str(s->node));
    enc_bytes(&out, bytes_str(s->ttl));
    enc_bytes(&out, bytes_str(s->user));
    enc_varint(&out, s->lock_delay_ns);
    enc_u8(&out, s->deletes);
    enc_u64(&out, (uint64_t)s->lease);
    enc_u8(&out, (uint8_t)s->n_checks);
    for (size_t i = 0; i < s->n_checks; i++) {
        enc_bytes(&out, bytes_str(s->checks[i].id));
        enc_bytes(&out, bytes_str(s->checks[i].key));
        enc_u8(&out, s->checks[i].is_of_service);
    }
    return arena_copy(arena, strbuf_bytes(&out));
}

static const char *dec_text(struct dec *d, struct arena *arena)
{
    return (const char *)arena_copy(arena, dec_bytes(d)).data;
}

bool consul_session_decode(const struct kv *kv, struct arena *arena, struct consul_session *ret)
{
    struct dec d = dec_make(kv != NULL ? kv->value : (struct bytes){0});
    struct bytes id;

    if (kv == NULL || dec_u8(&d) != FORMAT) {
        return false;
    }
    id = bytes_skip(kv->key, strlen(CONSUL_KEYS));
    (void)bytes_cut(&id, '/');
    ret->id = (const char *)arena_copy(arena, id).data;
    ret->revision = kv->create_revision;
    ret->name = dec_text(&d, arena);
    ret->node = dec_text(&d, arena);
    ret->ttl = dec_text(&d, arena);
    ret->user = dec_text(&d, arena);
    ret->lock_delay_ns = dec_varint(&d);
    ret->deletes = dec_u8(&d) != 0;
    ret->lease = (int64_t)dec_u64(&d);
    ret->n_checks = MIN((size_t)dec_u8(&d), ARRAY_SIZE(ret->checks));
    for (size_t i = 0; i < ret->n_checks; i++) {
        ret->checks[i].id = dec_text(&d, arena);
        ret->checks[i].key = dec_text(&d, arena);
        ret->checks[i].is_of_service = dec_u8(&d) != 0;
    }
    return dec_done(&d) && id.len == CONSUL_ID_LEN && strlen(ret->id) == id.len;
}

static void write_checks(struct consul_out *o, const struct consul_session *s)
{
    bool has_service_checks = false;

    consul_out_open(o, "NodeChecks", '[');
    for (size_t i = 0; i < s->n_checks; i++) {
        if (s->checks[i].is_of_service) {
            has_service_checks = true;
        } else {
            consul_out_text(o, NULL, s->checks[i].id);
        }
    }
    consul_out_close(o, ']');
    if (!has_service_checks) {
        consul_out_literal(o, "ServiceChecks", "null");
        return;
    }
    consul_out_open(o, "ServiceChecks", '[');
    for (size_t i = 0; i < s->n_checks; i++) {
        if (s->checks[i].is_of_service) {
            consul_out_open(o, NULL, '{');
            consul_out_text(o, "ID", s->checks[i].id);
            consul_out_close(o, '}');
        }
    }
    consul_out_close(o, ']');
}

void consul_session_write(struct consul_out *o, const struct consul_session *s)
{
    consul_out_open(o, NULL, '{');
    consul_out_text(o, "ID", s->id);
    consul_out_text(o, "Name", s->name);
    consul_out_text(o, "Node", s->node);
    consul_out_number(o, "LockDelay", s->lock_delay_ns);
    consul_out_text(o, "Behavior", s->deletes ? "delete" : "release");
    consul_out_text(o, "TTL", s->ttl);
    write_checks(o, s);
    consul_out_indexes(o, s->revision, s->revision);
    consul_out_close(o, '}');
}

/* ---- health ---- */

static int status_among(const struct catalog_check *checks, size_t n, const char *id)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(checks[i].id, id) == 0) {
            return (int)checks[i].status;
        }
    }
    return -1;
}

int consul_session_check_status(struct consul_request *r, const struct consul_session_check *c)
{
    struct catalog_instance instance;
    struct catalog_node node;
    const struct kv *kv;

    if (c->key[0] == '\0') {
        return CATALOG_PASSING;
    }
    kv = consul_peek(r, "", bytes_str(c->key));
    if (strcmp(c->id, CONSUL_SERF_CHECK) == 0) {
        return kv != NULL ? CATALOG_PASSING : CATALOG_CRITICAL;
    }
    if (kv != NULL && catalog_node_decode(kv->key, kv->value, &r->scratch, &node, NULL) == 0) {
        return status_among(node.checks, node.n_checks, c->id);
    }
    if (kv != NULL &&
        catalog_instance_decode(kv->key, kv->value, &r->scratch, &instance, NULL) == 0) {
        return status_among(instance.checks, instance.n_checks, c->id);
    }
    return -1;
}

bool consul_session_is_due(struct consul_request *r, const struct consul_session *s)
{
    for (size_t i = 0; i < s->n_checks; i++) {
        int status = consul_session_check_status(r, &s->checks[i]);

        if (status < 0 || status == CATALOG_CRITICAL) {
            return true;
        }
    }
    return s->lease != 0 && consul_peek(r, CONSUL_BEATS, bytes_str(s->id)) == NULL;
}
