/* CRC-32C (Castagnoli, reflected 0x82F63B78), used by record batches, producer snapshots and the metadata
 * log. The fastest implementation for this CPU is chosen at startup. Any thread. */
#ifndef PENSTOCK_COMMON_CRC32C_H
#define PENSTOCK_COMMON_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Returns `crc` updated with the bytes. Start with 0. */
uint32_t crc32c(uint32_t crc, const void *bytes, size_t length);
/* Returns the CRC of two adjacent ranges from their own CRCs. */
uint32_t crc32c_combine(uint32_t first, uint32_t second, size_t second_length);

struct crc32c_variant {
    const char *name;
    uint32_t (*run)(uint32_t crc, const void *bytes, size_t length);
};
/* Returns every implementation that this CPU can run: the table first, the one in use last. Only tests
 * call this. */
const struct crc32c_variant *crc32c_variants(unsigned *ret_count);

#endif
