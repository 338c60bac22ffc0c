/* Rights are checked when an entry is applied, so a new rule must not change the effect of an entry
 * that version 0.1.0 applies too. For entries the rules begin with the role OPEN_ROLE, which an
 * entry of format 2 adds. Reads and watches never enter the log, and need no such gate. */
#include "catalog_rights.h"

#include "catalog_keys.h"
#include "consul_keys.h"
#include "joining.h"
#include "trust.h"

#define OPEN_ROLE "_catalog"

static bool is_announce_prefix(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(CATALOG_ANNOUNCE));
}

bool catalog_is_opened_by(const struct auth_change *c)
{
    struct trust_token token;

    if (c->action == AUTH_TOKEN_ADD && trust_token_decode(c->secret, &token)) {
        for (size_t i = 0; i < token.n_prefixes; i++) {
            if (is_announce_prefix(bytes_str(token.prefixes[i]))) {
                return true;
            }
        }
    }
    return c->action == AUTH_ROLE_GRANT && is_announce_prefix(c->key);
}

void catalog_open(struct auth *a)
{
    (void)auth_apply(a, &(struct auth_change){.action = AUTH_ROLE_ADD, .role = OPEN_ROLE});
}

static bool is_open(const struct auth *a)
{
    return auth_find_role(a, OPEN_ROLE) != NULL;
}

bool catalog_host_may_read(
    const struct auth *a, const char *user, const struct span *keys, bool is_entry)
{
    const struct auth_user *u;

    if (user == NULL || !bytes_starts_with(keys->start, BYTES_LITERAL(CATALOG_KEYS)) ||
        span_goes_on_to(keys, BYTES_LITERAL(CATALOG_KEYS_END)) || (is_entry && !is_open(a))) {
        return false;
    }
    u = auth_find_user(a, user);
    for (size_t i = 0; u != NULL && i < u->n_roles; i++) {
        if (bytes_starts_with(bytes_str(u->roles[i]), BYTES_LITERAL(JOIN_HOST_PREFIX))) {
            return true;
        }
    }
    return false;
}

/* The key of the first permission from `key` on, or nothing. */
static struct bytes permission_from(const struct auth_role *role, struct bytes key)
{
    bool found;
    size_t i = auth_permission_find(role, key, (struct bytes){0}, &found);

    return i < role->n_permissions ? role->permissions[i].key : (struct bytes){0};
}

/* An empty name asks for any service. */
static bool may_announce(const struct auth *a, const char *user, struct bytes service)
{
    const struct auth_user *u = auth_find_user(a, user);
    _cleanup_strbuf_ struct strbuf named = {0};

    strbuf_append_str(&named, CATALOG_ANNOUNCE);
    strbuf_append_bytes(&named, service);
    strbuf_append_char(&named, '/');
    for (size_t i = 0; u != NULL && i < u->n_roles; i++) {
        const struct auth_role *role = auth_find_role(a, u->roles[i]);
        struct bytes first = {0};

        if (role != NULL) {
            first = permission_from(role, BYTES_LITERAL(CATALOG_ANNOUNCE));
        }
        if (role != NULL && is_announce_prefix(first) &&
            (service.len == 0 || bytes_is(first, CATALOG_ANNOUNCE) ||
                bytes_eq(permission_from(role, strbuf_bytes(&named)), strbuf_bytes(&named)))) {
            return true;
        }
    }
    return false;
}

bool catalog_host_may_write(const struct auth *a, const char *user, const struct span *keys)
{
    struct bytes key = keys->start, node = catalog_key_node(key), service = {0};
    _cleanup_strbuf_ struct strbuf end = {0};
    _cleanup_free_ char *role = NULL;

    if (user == NULL || node.len == 0 || memchr(node.data, 0, node.len) != NULL || !is_open(a)) {
        return false;
    }
    strbuf_append(&end, key.data, (size_t)(node.data - key.data) + node.len);
    if (bytes_starts_with(key, BYTES_LITERAL(CATALOG_SERVICES))) {
        struct bytes rest = bytes_skip(key, strlen(CATALOG_SERVICES));

        service = bytes_cut(&rest, '/');
        if (service.len == 0 || end.len == key.len) {
            return false; /* without its slash, the range of web1 would include web1-b */
        }
    }
    strbuf_append_char(&end, service.len != 0 ? '0' : '\0');
    role = xasprintf(JOIN_HOST_PREFIX "%.*s", (int)node.len, (const char *)node.data);
    return !span_goes_on_to(keys, strbuf_bytes(&end)) && auth_has_role(a, user, role) &&
        may_announce(a, user, service);
}

bool consul_side_key_is_put(const struct txn_op *op)
{
    const struct txn_request *t = op->kind == OP_TXN ? op->txn : NULL;

    for (size_t i = 0; t != NULL && i < t->n_success + t->n_failure; i++) {
        if (consul_side_key_is_put(
                i < t->n_success ? &t->success[i] : &t->failure[i - t->n_success])) {
            return true;
        }
    }
    return op->kind == OP_PUT && bytes_starts_with(op->put.key, BYTES_LITERAL(CONSUL_KEYS));
}
