/* CRC-32C (Castagnoli, RFC 3720 appendix B.4), with the processor's instruction if it has one. */
#ifndef DECREE_BASE_CRC32C_H
#define DECREE_BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Continues the checksum `crc` with p[0..n); 0 begins a new checksum. crc32c(0, "123456789", 9) is
 * 0xe3069283. */
uint32_t crc32c(uint32_t crc, const void *p, size_t n);
/* The checksum of two pieces in a row, from the checksums of each. */
uint32_t crc32c_combine(uint32_t first, uint32_t second, size_t second_len);

#endif
