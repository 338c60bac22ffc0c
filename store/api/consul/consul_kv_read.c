/* GET /v1/kv. A list reads three ranges at one revision: it keeps the two kinds of side keys, which
 * are few, and merges them into the keys as these pass by. */
#include "consul_endpoints.h"
#include "consul_entry.h"
#include "consul_wait.h"

struct sides {
    struct kv *list; /* their keys are without the side's prefix */
    size_t n, at;
};

struct listing {
    struct range_request range;
    bool may_read_all;
    struct sides metas, locks;
    struct bytes separator, last_name;
    size_t n_listed;
};

/* ---- a single key ---- */

static void on_key(struct consul_request *r)
{
    struct consul_entry e = consul_entry_peek(r, consul_key(r, "/", r->rest));

    /* An existing key proves that nothing has happened to it since: the wait needs no history. */
    if (e.mod <= consul_wait_index(r) &&
        consul_wait(r, &(struct range_request){.key = e.key}, 1, e.mod != 0 ? r->revision : 0)) {
        return;
    }
    r->reply.index = e.mod != 0 ? e.mod : consul_wait_reply_index(r);
    if (e.mod != 0 && consul_param(r, "raw") != NULL) {
        r->reply.content_type = "application/octet-stream"; /* a browser must not run it */
        strbuf_append_bytes(&r->out.text, e.value);
    } else if (e.mod != 0) {
        consul_out_open(&r->out, NULL, '[');
        consul_entry_write(&r->out, NULL, &e);
        consul_out_close(&r->out, ']');
    }
    consul_reply(r, e.mod != 0 ? 200 : 404);
}

/* ---- lists ---- */

static void keep_side(struct consul_request *r, const struct kv *kv)
{
    struct listing *x = r->state;
    bool is_meta = bytes_starts_with(kv->key, BYTES_LITERAL(CONSUL_META));
    struct sides *s = is_meta ? &x->metas : &x->locks;
    struct bytes key = bytes_skip(kv->key, strlen(is_meta ? CONSUL_META : CONSUL_LOCK));

    s->list = consul_list_grow(r, s->list, s->n, sizeof(*kv));
    s->list[s->n++] = (struct kv){.key = arena_copy(&r->scratch, key),
        .value = arena_copy(&r->scratch, kv->value),
        .mod_revision = kv->mod_revision};
}

static const struct kv *side_of(struct sides *s, struct bytes key)
{
    while (s->at < s->n && bytes_cmp(s->list[s->at].key, key) < 0) {
        s->at++;
    }
    return s->at < s->n && bytes_eq(s->list[s->at].key, key) ? &s->list[s->at] : NULL;
}

static bool is_visible(struct consul_request *r, struct bytes key)
{
    const struct listing *x = r->state;

    return key.len > 1 && (x->may_read_all || consul_may(&r->caller, AUTH_READ, key));
}

static void list_entry_of(struct consul_request *r, const struct kv *kv)
{
    struct listing *x = r->state;

    if (is_visible(r, kv->key)) {
        struct consul_entry e =
            consul_entry_of(kv, side_of(&x->metas, kv->key), side_of(&x->locks, kv->key));

        consul_entry_write(&r->out, NULL, &e);
        x->n_listed++;
    }
}

static void list_name_of(struct consul_request *r, const struct kv *kv)
{
    struct listing *x = r->state;
    struct bytes name = bytes_skip(kv->key, 1);
    size_t cut = x->separator.len != 0 ? bytes_find(name, x->separator, r->rest.len) : name.len;

    if (!is_visible(r, kv->key)) {
        return;
    }
    if (cut < name.len) {
        name.len = cut + x->separator.len;
        if (bytes_eq(name, x->last_name)) {
            return;
        }
        x->last_name = arena_copy(&r->scratch, name);
    }
    consul_out_bytes(&r->out, NULL, name);
    x->n_listed++;
}

static void on_listed(struct consul_request *r)
{
    const struct listing *x = r->state;

    r->reply.index = consul_wait_reply_index(r);
    if (x->n_listed != 0 || (x->range.keys_only && r->rest.len == 0)) {
        consul_out_close(&r->out, ']');
        consul_reply(r, 200);
    } else {
        consul_error(r, 404, "%s", "");
    }
}

static void scan_keys(struct consul_request *r)
{
    const struct listing *x = r->state;

    consul_out_open(&r->out, NULL, '[');
    consul_scan(r, x->range, x->range.keys_only ? list_name_of : list_entry_of, on_listed);
}

static void scan_locks(struct consul_request *r)
{
    consul_scan(r, consul_below(r, CONSUL_LOCK "/", r->rest), keep_side, scan_keys);
}

static void list(struct consul_request *r)
{
    struct listing *x = consul_state_new(r, sizeof(*x));
    const char *separator = consul_param(r, "separator");

    x->range = consul_below(r, "/", r->rest);
    x->range.keys_only = consul_param(r, "keys") != NULL;
    x->separator = bytes_str(separator != NULL ? separator : "");
    x->may_read_all = consul_may_all(&r->caller, AUTH_READ, x->range);
    if (!consul_may_some(&r->caller, AUTH_READ, x->range)) {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
    } else if (consul_wait(r, &x->range, 1, 0)) {
        return;
    } else if (x->range.keys_only) {
        scan_keys(r);
    } else {
        consul_scan(r, consul_below(r, CONSUL_META "/", r->rest), keep_side, scan_locks);
    }
}

void consul_kv_get(struct consul_request *r)
{
    if (consul_param(r, "keys") != NULL || consul_param(r, "recurse") != NULL) {
        list(r);
    } else if (r->rest.len == 0) {
        consul_error(r, 400, "Missing key name");
    } else if (!consul_may(&r->caller, AUTH_READ, consul_key(r, "/", r->rest))) {
        consul_deny(r, DECREE_EPERMISSION_DENIED);
    } else {
        consul_look(r, on_key);
    }
}
