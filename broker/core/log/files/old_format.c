#include "broker/core/log/files/old_format.h"

#include "common/bytes.h"
#include "protocol/record_batch.h"

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

/* offset int64, length int32 (of what follows), CRC-32 of what follows it, magic int8, ... */
#define LENGTH_AT  8
#define CRC_AT     12
#define MAGIC_AT   16
#define LENGTH_MIN 14 /* format 0 with a null key and a null value */

static bool crc_matches(int fd, int64_t position, uint32_t length, uint32_t expected)
{
    uLong crc = crc32(0, NULL, 0);
    uint8_t bytes[16384];

    while (length > 0) {
        ssize_t got = pread(fd, bytes, length < sizeof bytes ? length : sizeof bytes, position);

        if (got <= 0)
            return false;
        crc = crc32(crc, bytes, (uInt)got);
        position += got;
        length -= (uint32_t)got;
    }
    return crc == expected;
}

bool old_format_is_at(const char *path, int64_t position)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint8_t header[MAGIC_AT + 1];
    bool is_old;

    if (fd < 0)
        return false;
    is_old = pread(fd, header, sizeof header, position) == (ssize_t)sizeof header &&
             header[MAGIC_AT] < RECORD_BATCH_MAGIC && load_be32(header + LENGTH_AT) >= LENGTH_MIN &&
             crc_matches(fd, position + MAGIC_AT, load_be32(header + LENGTH_AT) - (MAGIC_AT - CRC_AT),
                         load_be32(header + CRC_AT));
    close(fd);
    return is_old;
}
