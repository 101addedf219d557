#include "tests/fuzz/fuzz.h"

#include "common/crc32c.h"
#include "protocol/record_batch.h"
#include "tests/harness/c/temp_dir.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <unistd.h>

#define SNAPSHOT_CRC_END 6u /* an int16 version, then the CRC of the rest */

/* A target's broker may still run at exit. If OpenSSL cleaned up then, it would lose the error state of the
 * broker's threads, which counts as a leak. */
__attribute__((constructor)) static void keep_openssl_at_exit(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

bool fuzz_next_part(struct wire_reader *reader, struct str *ret)
{
    size_t length;

    if (wire_left(reader) < 2)
        return false;
    length = wire_read_u16(reader);
    if (length > wire_left(reader))
        length = wire_left(reader);
    *ret = str_of_bytes(wire_read_bytes(reader, length), length);
    return true;
}

void fuzz_seal_batches(uint8_t *bytes, size_t length)
{
    uint32_t size;

    while (record_batch_size(bytes, length, &size) == PST_OK && size <= length &&
           size >= RECORD_BATCH_HEADER_BYTES) {
        store_be32(bytes + offsetof(struct record_batch_header, crc),
                   crc32c(0, bytes + RECORD_BATCH_CRC_FROM, size - RECORD_BATCH_CRC_FROM));
        bytes += size;
        length -= size;
    }
}

void fuzz_seal_snapshot(uint8_t *bytes, size_t length)
{
    if (length >= SNAPSHOT_CRC_END)
        store_be32(bytes + SNAPSHOT_CRC_END - sizeof(uint32_t),
                   crc32c(0, bytes + SNAPSHOT_CRC_END, length - SNAPSHOT_CRC_END));
}

char *fuzz_temp_dir(void)
{
    if (getenv("TMPDIR") == NULL && access("/dev/shm", W_OK) == 0)
        setenv("TMPDIR", "/dev/shm", 1);
    return temp_dir_make();
}
