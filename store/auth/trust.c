/* The state is three tables of records in struct auth, which saves and loads them. This file gives
 * the records their meaning.
 *
 * A change that only adds keeps the revision of users and rights. A new revision makes each write
 * under way start again, and a thousand hosts may join within seconds. */
#include "trust.h"

#include "auth_internal.h"
#include "codec.h"
#include "host_role.h"

enum {
    FORMAT = 1,
    KEY_FILLER = '*', /* PEM has no such character */
    PREFIX_BYTES_MAX = 1024,
    CA_BYTES_MAX = 64 * 1024, /* beside AUTH_BYTES_MAX: a full state must not stop a rotation */
};

/* ---- encoded forms ---- */

/* With the final NUL, so that a decoded text needs no copy. */
static void enc_text(struct strbuf *out, const char *text)
{
    enc_bytes(out, bytes_make(text, strlen(text) + 1));
    decree_assert(out->data[out->len - 1] == 0); /* dec_text relies on it */
}

static const char *dec_text(struct dec *d)
{
    struct bytes b = dec_bytes(d);

    decree_assert(b.len == 0 || b.data + b.len == d->p);
    d->bad = d->bad || b.len == 0 || b.data[b.len - 1] != 0;
    return d->bad ? "" : (const char *)b.data;
}

void trust_ca_encode(const struct trust_ca *ca, struct strbuf *out)
{
    decree_assert(ca->generation > 0);
    enc_u8(out, FORMAT);
    enc_u64(out, ca->generation);
    enc_text(out, ca->key);
    enc_text(out, ca->roots);
    enc_text(out, ca->chain);
}

struct trust_ca trust_ca_decode(struct bytes b)
{
    struct dec d = dec_make(b);
    uint8_t format = dec_u8(&d);
    struct trust_ca ret = {.generation = dec_u64(&d)};

    ret.key = dec_text(&d);
    ret.roots = dec_text(&d);
    ret.chain = dec_text(&d);
    decree_assert(d.bad || (ret.key < ret.roots && ret.roots < ret.chain));
    return format == FORMAT && dec_done(&d) && ret.generation <= UINT32_MAX
        ? ret
        : (struct trust_ca){.key = "", .roots = "", .chain = ""};
}

void trust_ca_hide_key(uint8_t *encoded, size_t len)
{
    struct trust_ca ca = trust_ca_decode(bytes_make(encoded, len));

    if (ca.key[0] != '\0') {
        memset(encoded + ((const uint8_t *)ca.key - encoded), KEY_FILLER, strlen(ca.key));
    }
}

bool trust_ca_key_is_hidden(const struct trust_ca *ca)
{
    return ca->key[0] == KEY_FILLER;
}

void trust_token_encode(const struct trust_token *t, struct strbuf *out)
{
    decree_assert(t->kind < JOIN_KIND_END && t->n_prefixes <= TRUST_PREFIXES_MAX);
    enc_u8(out, FORMAT);
    strbuf_append_bytes(out, digest_bytes(&t->secret));
    enc_u8(out, (uint8_t)t->kind);
    enc_u64(out, t->end_s);
    enc_text(out, t->user);
    for (size_t i = 0; i < t->n_prefixes; i++) {
        enc_text(out, t->prefixes[i]);
    }
}

/* UTF-8 has no byte 0xff, so the end of a prefix's range is its last byte plus 1. */
static bool is_prefix(const char *text)
{
    decree_assert(text != NULL); /* dec_text yields "" after an error */
    return text[0] != '\0' && strlen(text) <= PREFIX_BYTES_MAX && strchr(text, 0xff) == NULL;
}

bool trust_token_decode(struct bytes b, struct trust_token *ret)
{
    struct dec d = dec_make(b);
    uint8_t format = dec_u8(&d);
    struct bytes secret = dec_raw(&d, DIGEST_BYTES);
    uint8_t kind = dec_u8(&d);

    if (d.bad || format != FORMAT || kind >= JOIN_KIND_END) {
        return false;
    }
    *ret = (struct trust_token){.kind = (enum join_kind)kind, .end_s = dec_u64(&d)};
    decree_assert(secret.len == DIGEST_BYTES);
    memcpy(ret->secret.data, secret.data, DIGEST_BYTES);
    ret->user = dec_text(&d);
    while (!d.bad && dec_left(&d) > 0 && ret->n_prefixes < TRUST_PREFIXES_MAX) {
        ret->prefixes[ret->n_prefixes] = dec_text(&d);
        d.bad = !is_prefix(ret->prefixes[ret->n_prefixes++]);
    }
    return dec_done(&d) && (kind == JOIN_USER ? join_name_is_valid(ret->user) : ret->user[0] == 0);
}

/* ---- questions ---- */

struct trust_ca trust_ca(const struct auth *a)
{
    decree_assert(a->tables[AUTH_CA].records != NULL || a->tables[AUTH_CA].n == 0);
    return trust_ca_decode(auth_record(a, AUTH_CA, ""));
}

/* The time of the comparison tells only about a digest, not about the secret. */
bool trust_token_find(const struct auth *a, const struct digest *secret, struct trust_token *ret)
{
    decree_assert(secret != &ret->secret); /* else the comparison would always hold */
    return trust_token_decode(auth_record(a, AUTH_TOKENS, digest_id(secret).text), ret) &&
        digest_eq(&ret->secret, secret);
}

bool trust_invites_relay(const struct auth_change *c)
{
    struct trust_token t;

    return c->action == AUTH_TOKEN_ADD && trust_token_decode(c->secret, &t) && t.kind == JOIN_RELAY;
}

enum trust_standing trust_standing(const struct auth *a, const char *name, const struct digest *key)
{
    struct bytes known = auth_record(a, AUTH_KEYS, name);

    decree_assert(key != NULL);
    return known.len == 0                    ? TRUST_UNKNOWN
        : bytes_eq(known, digest_bytes(key)) ? TRUST_REGISTERED
                                             : TRUST_OTHER_KEY;
}

/* ---- changes ---- */

/* Makes a user with the role of the same name. Root may exist already. */
static void add_user_with_role(struct auth *a, const char *name)
{
    int err;

    (void)auth_user_add(a, name, "");
    (void)auth_role_add(a, name);
    err = auth_user_grant(a, name, name);
    decree_assert(err == 0);
}

static void delete_records(struct auth *a, enum auth_table table, const char *prefix)
{
    size_t n;
    const struct auth_record *records = auth_records(a, table, &n);

    decree_assert(table != AUTH_CA); /* a CA is replaced, never deleted */
    while (n-- > 0) {                /* a deletion moves only later records */
        _cleanup_free_ char *name = xstrdup(records[n].name);

        if (strncmp(name, prefix, strlen(prefix)) == 0) {
            auth_record_set(a, table, name, (struct bytes){0});
        }
    }
}

static int set_ca(struct auth *a, const struct auth_change *c)
{
    uint64_t present = trust_ca(a).generation, next = trust_ca_decode(c->secret).generation;

    decree_assert(c->action == AUTH_CA_SET);
    if (next == 0 || c->secret.len > CA_BYTES_MAX ||
        (c->name[0] != '\0' && join_member_id(c->name) == 0)) {
        return DECREE_EBAD_REQUEST;
    }
    if (present != 0 && next != present + 1) {
        return DECREE_EAUTH_OLD_REVISION;
    }
    auth_record_set(a, AUTH_CA, "", c->secret);
    add_user_with_role(a, AUTH_ROOT);
    delete_records(a, AUTH_TOKENS, "");
    if (present == 0) {
        delete_records(a, AUTH_KEYS, JOIN_MEMBER_PREFIX); /* from a backup: the ids are gone */
    }
    if (c->name[0] != '\0') {
        auth_record_set(a, AUTH_KEYS, c->name, (struct bytes){0});
        auth_forget_secret(a);
    }
    a->revision++;
    decree_assert(auth_is_root(a, AUTH_ROOT)); /* so nothing fails after the changes */
    return auth_enable(a);
}

static void add_agent(struct auth *a, const char *name, const struct trust_token *t)
{
    uint64_t revision = auth_revision(a);

    decree_assert(t->kind == JOIN_AGENT);
    add_user_with_role(a, name);
    host_role_fill(a, name, t);
    a->revision = revision;
}

static bool is_for(const struct trust_token *t, const char *name)
{
    const size_t n = strlen(JOIN_HOST_PREFIX);

    decree_assert(t->kind < JOIN_KIND_END);
    return join_kind_has_store(t->kind) ? join_member_id(name) != 0
        : t->kind == JOIN_USER
        ? strcmp(name, t->user) == 0
        : strncmp(name, JOIN_HOST_PREFIX, n) == 0 && join_name_is_valid(name + n);
}

bool trust_is_taken(const struct auth *a, const char *name)
{
    decree_assert(name != NULL);
    return auth_record(a, AUTH_KEYS, name).len != 0 || auth_find_user(a, name) != NULL ||
        auth_find_role(a, name) != NULL;
}

static int register_key(struct auth *a, const struct auth_change *c)
{
    struct trust_token t = {.kind = JOIN_MEMBER};

    decree_assert(c->action == AUTH_REGISTER);
    if (c->hash[0] != '\0' && !trust_token_decode(auth_record(a, AUTH_TOKENS, c->hash), &t)) {
        return DECREE_EJOIN_TOKEN;
    }
    if (c->secret.len != DIGEST_BYTES || !is_for(&t, c->name)) {
        return DECREE_EBAD_REQUEST;
    }
    if (t.kind == JOIN_USER) {
        if (auth_find_user(a, c->name) == NULL) {
            return DECREE_EUSER_NOT_FOUND;
        }
        auth_record_set(a, AUTH_TOKENS, c->hash, (struct bytes){0});
        a->revision++;
    } else if (trust_is_taken(a, c->name)) {
        return bytes_eq(auth_record(a, AUTH_KEYS, c->name), c->secret) ? 0 : DECREE_EUSER_EXISTS;
    } else if (t.kind == JOIN_AGENT) {
        add_agent(a, c->name, &t);
    }
    auth_record_set(a, AUTH_KEYS, c->name, c->secret);
    return 0;
}

static int add_token(struct auth *a, struct bytes encoded)
{
    struct trust_token t;

    decree_assert(trust_ca(a).generation != 0);
    if (!trust_token_decode(encoded, &t)) {
        return DECREE_EBAD_REQUEST;
    }
    if (t.kind == JOIN_USER && auth_find_user(a, t.user) == NULL) {
        return DECREE_EUSER_NOT_FOUND;
    }
    auth_record_set(a, AUTH_TOKENS, digest_id(&t.secret).text, encoded);
    return 0;
}

int trust_apply(struct auth *a, const struct auth_change *c)
{
    decree_assert(c->name != NULL && c->hash != NULL);
    if (c->action == AUTH_CA_SET) {
        return set_ca(a, c);
    }
    if (trust_ca(a).generation == 0) {
        return DECREE_ENO_CA;
    }
    if (c->action == AUTH_REGISTER) {
        return register_key(a, c);
    }
    if (c->action == AUTH_TOKEN_ADD) {
        return add_token(a, c->secret);
    }
    decree_assert(c->action == AUTH_TOKEN_DELETE);
    if (auth_record(a, AUTH_TOKENS, c->name).len == 0) {
        return DECREE_EJOIN_TOKEN;
    }
    auth_record_set(a, AUTH_TOKENS, c->name, (struct bytes){0});
    return 0;
}
