/* A key index with arbitrary content. Whatever it holds, an entry that is appended can be found afterwards,
 * unless the append has cut off a damaged run instead.
 *
 * Input: the file. The CRC of its first header is corrected. */
#include "broker/core/log/files/key_index.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define FIELDS_HASH 1u
#define HEADER_CRC  40u /* its position */
#define NEW_HASH    0x12345678u

static char *dir;

static void remove_index_dir(void)
{
    temp_dir_remove(dir);
}

static void write_index_file(const char *path, const uint8_t *data, size_t size)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    uint8_t crc[4];

    BUG_ON(fd < 0 || write(fd, data, size) != (ssize_t)size);
    if (size >= HEADER_CRC + sizeof crc) {
        store_be32(crc, crc32c(0, data, HEADER_CRC));
        BUG_ON(pwrite(fd, crc, sizeof crc, HEADER_CRC) != sizeof crc);
    }
    close(fd);
}

/* Returns the end of what the runs cover. */
static uint32_t search_all_runs(const struct key_index *index, struct buf *positions)
{
    size_t count;
    const struct key_run *runs = key_index_runs(index, &count);

    for (size_t i = 0; i < count; i++) {
        enum pst_status status = key_index_find(index, &runs[i], NEW_HASH, positions);

        BUG_ON(status != PST_OK && status != PST_CORRUPT);
    }
    return count == 0 ? 0 : runs[count - 1].to;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf positions, entries;
    struct key_index index;
    struct key_entry entry = {.hash = NEW_HASH};

    if (dir == NULL) {
        dir = fuzz_temp_dir();
        atexit(remove_index_dir);
    }
    buf_init(&positions, KEY_RUN_BYTES_MAX);
    buf_init(&entries, KEY_RUN_BYTES_MAX);
    BUG_ON(!key_index_open(&index, &posix_files, dir, 0, FIELDS_HASH));
    write_index_file(index.path, data, size);
    key_index_close(&index);

    BUG_ON(!key_index_open(&index, &posix_files, dir, 0, FIELDS_HASH));
    entry.position = search_all_runs(&index, &positions);
    buf_append(&entries, &entry, sizeof entry);
    if (entry.position < UINT32_MAX) {
        const struct key_run run = {
            .from = entry.position, .last_position = entry.position, .to = entry.position + 1};

        BUG_ON(key_index_append(&index, run, &entries) != PST_OK);
    }
    key_index_close(&index);

    BUG_ON(!key_index_open(&index, &posix_files, dir, 0, FIELDS_HASH));
    BUG_ON(search_all_runs(&index, &positions) > entry.position && positions.length == 0);
    key_index_close(&index);
    buf_free(&positions);
    buf_free(&entries);
    return 0;
}
