/* A login cannot fail for a wrong password: it only gives a digest that no ACL names. The digest is
 * "user:" and the SHA-1 of "user:password" in base64, since clients compute it for their ACLs. */
#include "zk_acl.h"

#include <openssl/sha.h>

#include "base64.h"

static bool contains(struct bytes acl, struct zk_grant wanted)
{
    for (struct dec d = dec_make(acl); dec_left(&d) > 0;) {
        struct zk_grant g = zk_get_grant(&d);

        if (g.rights == wanted.rights && bytes_eq(g.id, wanted.id) &&
            bytes_eq(g.scheme, wanted.scheme)) {
            return true;
        }
    }
    return false;
}

static void add_once(struct strbuf *acl, struct zk_grant g)
{
    if (!contains(strbuf_bytes(acl), g)) {
        zk_put_grant(acl, g);
    }
}

enum zk_error zk_acl_log_in(struct strbuf *logins, struct bytes scheme, struct bytes secret)
{
    _cleanup_strbuf_ struct strbuf id = {0};
    uint8_t hash[SHA_DIGEST_LENGTH];

    if (!bytes_is(scheme, "digest") || secret.data == NULL || secret.len > ZK_LOGINS_BYTES_MAX ||
        SHA1(secret.data, secret.len, hash) == NULL) {
        return ZK_AUTH_FAILED;
    }
    strbuf_append_bytes(&id, bytes_cut(&secret, ':'));
    strbuf_append_char(&id, ':');
    base64_encode(&id, bytes_make(hash, sizeof(hash)));
    add_once(logins, (struct zk_grant){0, scheme, strbuf_bytes(&id)});
    return logins->len <= ZK_LOGINS_BYTES_MAX ? ZK_OK : ZK_AUTH_FAILED;
}

static bool is_anyone(struct zk_grant g)
{
    return bytes_is(g.scheme, "world") && bytes_is(g.id, "anyone");
}

static bool is_digest(struct zk_grant g)
{
    (void)bytes_cut(&g.id, ':');
    return bytes_is(g.scheme, "digest") && g.id.len > 0 && memchr(g.id.data, ':', g.id.len) == NULL;
}

bool zk_acl_allows(struct bytes acl, struct bytes logins, int32_t rights)
{
    for (struct dec d = dec_make(acl); dec_left(&d) > 0;) {
        struct zk_grant g = zk_get_grant(&d);

        if ((g.rights & rights) != 0 &&
            (is_anyone(g) || contains(logins, (struct zk_grant){0, g.scheme, g.id}))) {
            return true;
        }
    }
    return false;
}

bool zk_acl_resolve(struct bytes acl, struct bytes logins, struct strbuf *ret)
{
    if (acl.len == 0 || acl.len > ZK_ACL_BYTES_MAX) {
        return false;
    }
    for (struct dec d = dec_make(acl); dec_left(&d) > 0 && ret->len <= ZK_ACL_BYTES_MAX;) {
        struct zk_grant g = zk_get_grant(&d);

        if (is_anyone(g) || is_digest(g)) {
            add_once(ret, g);
        } else if (bytes_is(g.scheme, "auth") && logins.len > 0) {
            for (struct dec each = dec_make(logins); dec_left(&each) > 0;) {
                struct zk_grant login = zk_get_grant(&each);

                login.rights = g.rights;
                add_once(ret, login);
            }
        } else {
            return false;
        }
    }
    return ret->len <= ZK_ACL_BYTES_MAX;
}

void zk_acl_put(struct strbuf *out, struct bytes acl, struct bytes logins)
{
    bool is_admin = zk_acl_allows(acl, logins, ZK_MAY_ADMIN);
    size_t gap = zk_put_gap(out);
    int32_t n = 0;

    for (struct dec d = dec_make(acl); dec_left(&d) > 0; n++) {
        _cleanup_strbuf_ struct strbuf masked = {0};
        struct zk_grant g = zk_get_grant(&d);

        if (!is_admin && is_digest(g)) {
            strbuf_append_bytes(&masked, bytes_cut(&g.id, ':'));
            strbuf_append_str(&masked, ":x");
            g.id = strbuf_bytes(&masked);
        }
        zk_put_grant(out, g);
    }
    zk_fill_gap(out, gap, n);
}
