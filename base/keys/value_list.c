/* Deployers read bundles, so a secret appears only as PBKDF2 (RFC 8018) of SHA-256(key, NUL,
 * value). All salts come from a single random salt of the site, so equal values give equal lists.
 */
#include "value_list.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "cert.h"
#include "scope.h"
#include "secret_keys.h"

enum { ROUNDS = 1000 };

struct digest value_list_prehash(struct bytes key, struct bytes value)
{
    _cleanup_strbuf_ struct strbuf both = {0};

    strbuf_append_bytes(&both, key);
    strbuf_append_char(&both, '\0');
    strbuf_append_bytes(&both, value);
    return cert_digest(strbuf_bytes(&both));
}

struct digest value_list_salt(struct bytes site_salt, struct bytes name)
{
    struct digest salt;

    if (HMAC(EVP_sha256(), site_salt.data, (int)site_salt.len, name.data, name.len, salt.data,
            NULL) == NULL) {
        decree_fatal("libcrypto cannot compute an HMAC");
    }
    return salt;
}

struct secret_entry value_list_secret(const struct digest *salt, struct digest prehash)
{
    struct secret_entry e = {.kind = VALUE_LIST_SECRET};

    memcpy(e.salt, salt->data, sizeof(e.salt));
    if (PKCS5_PBKDF2_HMAC((const char *)prehash.data, DIGEST_BYTES, e.salt, sizeof(e.salt), ROUNDS,
            EVP_sha256(), sizeof(e.hash), e.hash) != 1) {
        decree_fatal("libcrypto cannot compute PBKDF2");
    }
    return e;
}

bool value_list_has_secret(struct bytes entry, struct digest prehash)
{
    struct secret_entry expected;
    struct digest salt = {0};

    if (entry.len != sizeof(expected)) {
        return false;
    }
    memcpy(salt.data, entry.data + 1, sizeof(expected.salt));
    expected = value_list_secret(&salt, prehash);
    return bytes_eq(entry, bytes_make(&expected, sizeof(expected)));
}

unsigned value_list_bucket(struct bytes host)
{
    return cert_digest(host).data[0];
}

/* ---- keys without a signature ---- */

/* Templates see "/certs/../port" as "/port". */
static bool may_be_free(struct bytes setting)
{
    if (bytes_starts_with(setting, BYTES_LITERAL(SITE_DERIVED "/"))) {
        return false;
    }
    while (setting.len > 0) {
        if (bytes_is(bytes_cut(&setting, '/'), "..")) {
            return false;
        }
    }
    return true;
}

bool value_list_is_unsigned(struct bytes scopes, struct bytes key)
{
    const struct bytes setting = layered_key_parse(key).setting;

    while (scopes.len > 0) {
        const struct bytes scope = bytes_cut(&scopes, '\n');

        if (scope.len > 0 && scope_covers(scope, setting)) {
            return may_be_free(setting);
        }
    }
    return false;
}

static bool has_only(struct bytes text, const char *signs)
{
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (!isalnum(c) && (c == '\0' || strchr(signs, c) == NULL)) {
            return false;
        }
    }
    return true;
}

bool value_list_is_plain(struct bytes key, struct bytes value)
{
    const struct bytes setting = layered_key_parse(key).setting;

    return has_only(setting, "._:-[]/") && has_only(value, "._:-[]") && may_be_free(setting);
}
