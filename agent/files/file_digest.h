/* The digest of a file is its length and its CRC-32C. It tells edits and values apart, and nobody
 * gains anything by a collision: whoever can choose the bytes of a file can choose the file. */
#ifndef DECREE_AGENT_FILE_DIGEST_H
#define DECREE_AGENT_FILE_DIGEST_H

#include "bytes.h"
#include "crc32c.h"

/* No file is long enough for these digests. */
#define DIGEST_OF_NO_FILE UINT64_MAX
#define DIGEST_LINK (UINT64_C(1) << 62)

static inline uint64_t digest_make(size_t len, uint32_t crc)
{
    return (uint64_t)len << 32 | crc;
}

static inline uint64_t digest_of(struct bytes b)
{
    return digest_make(b.len, crc32c(0, b.data, b.len));
}

static inline uint64_t digest_of_link(struct bytes target)
{
    return digest_of(target) | DIGEST_LINK;
}

static inline bool digest_is_of_regular_file(uint64_t digest)
{
    return (digest & DIGEST_LINK) == 0;
}

#endif
