/* A reader of the versions could try to guess a secret from its digest, and PBKDF2 (RFC 8018) makes
 * each guess slower. Only root and deployers may read the versions. The cost for an apply is small,
 * since it hashes only the changed secrets. */
#include "secret_digest.h"

#include <openssl/evp.h>

#include "macros.h"

enum { SALT_DIGITS = 8, ROUNDS = 1000 };

struct secret_digest secret_digest_make(
    struct bytes value, struct bytes earlier, struct digest new_salt)
{
    struct secret_digest ret = {""};
    struct digest hash = {0};

    if (earlier.len == sizeof(ret.text) - 1) {
        memcpy(ret.text, earlier.data, SALT_DIGITS);
    } else {
        memcpy(ret.text, digest_id(&new_salt).text, SALT_DIGITS);
    }
    if (PKCS5_PBKDF2_HMAC(value.len > 0 ? (const char *)value.data : "", (int)value.len,
            (const uint8_t *)ret.text, SALT_DIGITS, ROUNDS, EVP_sha256(), sizeof(hash.data),
            hash.data) != 1) {
        return (struct secret_digest){""}; /* an empty digest means that the value is unknown */
    }
    memcpy(ret.text + SALT_DIGITS, digest_id(&hash).text, sizeof(ret.text) - SALT_DIGITS);
    return ret;
}

bool secret_digest_matches(struct bytes digest, struct bytes value)
{
    return digest.len > 0 &&
        bytes_is(digest, secret_digest_make(value, digest, (struct digest){0}).text);
}
