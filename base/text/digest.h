/* A SHA-256 value. It stands for a public key, or for the secret of a token. cert.h computes it. */
#ifndef DECREE_BASE_DIGEST_H
#define DECREE_BASE_DIGEST_H

#include "bytes.h"

enum { DIGEST_BYTES = 32 };

struct digest {
    uint8_t data[DIGEST_BYTES];
};

static inline struct bytes digest_bytes(const struct digest *d)
{
    return bytes_make(d->data, sizeof(d->data));
}

static inline bool digest_eq(const struct digest *a, const struct digest *b)
{
    return bytes_eq(digest_bytes(a), digest_bytes(b));
}

/* Names a digest in lists and logs: its first bytes, in hex digits. */
struct digest_id {
    char text[17];
};

static inline struct digest_id digest_id(const struct digest *d)
{
    struct digest_id ret = {""};

    for (size_t i = 0; i < sizeof(ret.text) - 1; i++) {
        ret.text[i] = "0123456789abcdef"[d->data[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    }
    return ret;
}

#endif
