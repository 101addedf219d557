/* The journal of a data directory. Each part of the input begins in a new block, and the two files get the
 * parts in turn. A part whose length field fits gets its CRC. Each round that parses must be written the same
 * way again, and after a replay the journal is gone and the segment has not shrunk. */
#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/journal_format.h"
#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/ticket_file.h"
#include "common/buf.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include <stdlib.h>
#include <sys/stat.h>

#define FILE_BYTES_MAX (1 << 20)
#define SEGMENT_TEXT   "the synced bytes"

static void add_part(struct buf *file, struct str part)
{
    size_t size_bytes = journal_round_bytes(part.length), length;
    uint8_t *at = buf_reserve(file, size_bytes);

    if (at == NULL)
        return;
    memset(at, 0, size_bytes);
    memcpy(at, part.at, part.length);
    length = load_be32(at + 12);
    if (length >= 8 && length <= size_bytes)
        store_be32(at + 4, crc32c(0, at + 8, length - 8));
    file->length += size_bytes;
}

static void check_rounds(struct str file)
{
    static uint8_t again[FILE_BYTES_MAX];
    struct journal_round round;

    for (size_t end = 0; journal_next_round(file, &end, &round);) {
        uint8_t *at = again + JOURNAL_HEADER_BYTES;
        struct str ranges = round.ranges;

        BUG_ON(round.position % JOURNAL_BLOCK_BYTES != 0 || end <= round.position || end > file.length);
        if (round.version != JOURNAL_VERSION)
            continue;
        for (struct journal_range range; journal_next_range(&ranges, &range);) {
            BUG_ON(range.position + (int64_t)range.bytes.length > INT32_MAX);
            journal_range_put(at, &range.ticket, range.position, range.bytes.length);
            at = mempcpy(at + JOURNAL_RANGE_BYTES, range.bytes.at, range.bytes.length);
        }
        journal_round_put(again, &round);
        BUG_ON(ranges.length > 0 || memcmp(again, file.at + round.position, (size_t)(at - again)) != 0);
    }
}

static void check_replay(const struct buf files[JOURNAL_FILE_COUNT])
{
    static const char *dir;
    struct journal_findings found;
    char path[PATH_BYTES], *text;
    enum pst_status status;
    struct stat info;

    if (dir == NULL) {
        dir = fuzz_temp_dir();
        BUG_ON(mkdir(path_in(dir, "t-0"), 0755) != 0);
        file_put(ticket_path_to(path, path_in(dir, "t-0"), &(struct ticket_name){.base_offset = 0}), "", 0);
    }
    file_put(path_in(dir, "t-0/00000000000000000000.log"), SEGMENT_TEXT, sizeof SEGMENT_TEXT);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        file_put(journal_path_to(path, dir, i), buf_view(&files[i]).at, files[i].length);
    status = journal_replay_path(dir, 0, &found, &text);
    BUG_ON(status != PST_OK && status != PST_UNSUPPORTED);
    BUG_ON(path_exists(path) == (status == PST_OK));
    BUG_ON(stat(path_in(dir, "t-0/00000000000000000000.log"), &info) != 0 ||
           info.st_size < (off_t)sizeof SEGMENT_TEXT);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf files[JOURNAL_FILE_COUNT];
    struct wire_reader reader = wire_reader_of(data, size);
    struct str part;

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        buf_init(&files[i], FILE_BYTES_MAX);
    for (unsigned i = 0; fuzz_next_part(&reader, &part); i++)
        add_part(&files[i % JOURNAL_FILE_COUNT], part);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        check_rounds(buf_view(&files[i]));
    check_replay(files);
    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        buf_free(&files[i]);
    return 0;
}
