/* Encrypts a message for the holder of a key. It does not prove who has sent it. */
#ifndef DECREE_BASE_SEAL_H
#define DECREE_BASE_SEAL_H

#include "buf.h"

enum { SEAL_KEY_BYTES = 32 };

struct seal_keys {
    uint8_t secret[SEAL_KEY_BYTES], public_key[SEAL_KEY_BYTES];
};

/* All return false after a failure, and then append nothing. */
bool seal_keys_make(struct seal_keys *ret);
/* Any bytes are a secret key. */
bool seal_keys_from(const uint8_t secret[SEAL_KEY_BYTES], struct seal_keys *ret);
bool seal_close(struct bytes public_key, struct bytes message, struct strbuf *ret_sealed);
bool seal_open(const struct seal_keys *keys, struct bytes sealed, struct strbuf *ret_message);

#endif
