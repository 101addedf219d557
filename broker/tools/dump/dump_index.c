/* Dumps offset, time and transaction indexes, producer snapshots and text files. */
#include "broker/tools/dump/dump.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include "common/arena.h"
#include "common/crc32c.h"
#include "msg/producer_snapshot.h"

#include <stdlib.h>
#include <string.h>

enum {
    OFFSET_ENTRY_BYTES = 8,
    TIME_ENTRY_BYTES = 12,
    TXN_ENTRY_BYTES = 34,
    SNAPSHOT_BYTES_MAX = 192 << 20, /* enough for over a million producers */
    SNAPSHOT_PREFIX_BYTES = 6,      /* version, CRC */
    SNAPSHOT_EARLIER_BYTES = 32,    /* after the entries, for each batch before a producer's newest */
};

int64_t base_offset_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return strtoll(slash == NULL ? path : slash + 1, NULL, 10);
}

/* Reads the next entry and advances the byte count *position. Returns false at the end, or after count_max
 * entries. */
static bool next_entry(struct dump *dump, FILE *file, uint8_t *entry, size_t size, int64_t *position)
{
    size_t length;

    if (dump->count_max >= 0 && *position / (int64_t)size >= dump->count_max)
        return false;
    length = fread(entry, 1, size, file);
    if (length > 0 && length < size)
        dump_problem(dump, *position, "%zu trailing bytes, but an entry has %zu", length, size);
    *position += (int64_t)size;
    return length == size;
}

static bool is_zero(const uint8_t *entry, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (entry[i] != 0)
            return false;
    }
    return true;
}

/* The index of an active segment is padded with zeros, so the first all-zero entry ends it. */
bool dump_offset_index(struct dump *dump, FILE *file)
{
    int64_t base = base_offset_of(dump->path);
    int64_t last_offset = -1;
    uint32_t last_file_position = 0;
    uint8_t entry[OFFSET_ENTRY_BYTES];
    int64_t position = 0;
    FILE *log = verify_open_segment(dump);

    while (next_entry(dump, file, entry, sizeof entry, &position) && !is_zero(entry, sizeof entry)) {
        int64_t offset = base + load_be32(entry);
        uint32_t file_position = load_be32(entry + 4);

        if (offset <= last_offset || (last_offset >= 0 && file_position <= last_file_position))
            dump_problem(dump, position - OFFSET_ENTRY_BYTES, "offset %lld at %u follows offset %lld at %u",
                         (long long)offset, file_position, (long long)last_offset, last_file_position);
        verify_index_entry(dump, log, position - OFFSET_ENTRY_BYTES, offset, file_position);
        last_offset = offset;
        last_file_position = file_position;
        if (!dump->problems && dump->cli.json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "offset", offset);
            json_put_number(json, "position", file_position);
            json_line_end(stdout);
        } else if (!dump->problems) {
            printf("offset %lld  position %u\n", (long long)offset, file_position);
        }
    }
    if (log != NULL)
        fclose(log);
    return true;
}

bool dump_time_index(struct dump *dump, FILE *file)
{
    int64_t base = base_offset_of(dump->path);
    int64_t last_timestamp_ms = -1;
    uint8_t entry[TIME_ENTRY_BYTES];
    int64_t position = 0;

    while (next_entry(dump, file, entry, sizeof entry, &position) && !is_zero(entry, sizeof entry)) {
        int64_t timestamp_ms = (int64_t)load_be64(entry);
        int64_t offset = base + load_be32(entry + 8);

        if (timestamp_ms < last_timestamp_ms)
            dump_problem(dump, position - TIME_ENTRY_BYTES, "time %lld follows time %lld",
                         (long long)timestamp_ms, (long long)last_timestamp_ms);
        last_timestamp_ms = timestamp_ms;
        if (!dump->problems && dump->cli.json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "timestamp", timestamp_ms);
            json_put_number(json, "offset", offset);
            json_line_end(stdout);
        } else if (!dump->problems) {
            printf("time %lld  offset %lld\n", (long long)timestamp_ms, (long long)offset);
        }
    }
    return true;
}

bool dump_txn_index(struct dump *dump, FILE *file)
{
    uint8_t entry[TXN_ENTRY_BYTES];
    int64_t position = 0;

    while (next_entry(dump, file, entry, sizeof entry, &position)) {
        int64_t first_offset = (int64_t)load_be64(entry + 10);
        int64_t last_offset = (int64_t)load_be64(entry + 18);

        if (load_be16(entry) != 0 || first_offset > last_offset)
            dump_problem(dump, position - TXN_ENTRY_BYTES, "version %u, offsets %lld to %lld",
                         load_be16(entry), (long long)first_offset, (long long)last_offset);
        if (!dump->problems && dump->cli.json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "producerId", (int64_t)load_be64(entry + 2));
            json_put_number(json, "firstOffset", first_offset);
            json_put_number(json, "lastOffset", last_offset);
            json_put_number(json, "lastStableOffset", (int64_t)load_be64(entry + 26));
            json_line_end(stdout);
        } else if (!dump->problems) {
            printf("aborted by producer %lld  offsets %lld-%lld  last stable offset %lld\n",
                   (long long)load_be64(entry + 2), (long long)first_offset, (long long)last_offset,
                   (long long)load_be64(entry + 26));
        }
    }
    return true;
}

static void print_producers(struct dump *dump, const struct producer_snapshot *snapshot)
{
    for (int32_t i = 0; i < snapshot->producer_entries_count && !dump->problems; i++) {
        const struct producer_snapshot_producer_entry *entry = &snapshot->producer_entries[i];

        if (dump->count_max >= 0 && i >= dump->count_max)
            return;
        if (dump->cli.json) {
            struct buf *json = json_line_begin();

            json_put_number(json, "producerId", entry->producer_id);
            json_put_number(json, "epoch", entry->epoch);
            json_put_number(json, "lastSequence", entry->last_sequence);
            json_put_number(json, "lastOffset", entry->last_offset);
            json_put_number(json, "offsetDelta", entry->offset_delta);
            json_put_number(json, "timestamp", entry->timestamp);
            json_put_number(json, "coordinatorEpoch", entry->coordinator_epoch);
            json_put_number(json, "currentTxnFirstOffset", entry->current_txn_first_offset);
            json_line_end(stdout);
            continue;
        }
        printf("producer %lld  epoch %d  last sequence %d  last offset %lld  offset delta %d  time %lld  "
               "coordinator epoch %d  transaction from %lld\n",
               (long long)entry->producer_id, entry->epoch, entry->last_sequence,
               (long long)entry->last_offset, entry->offset_delta, (long long)entry->timestamp,
               entry->coordinator_epoch, (long long)entry->current_txn_first_offset);
    }
}

static void check_snapshot(struct dump *dump, const uint8_t *bytes, size_t length, struct arena *arena)
{
    struct producer_snapshot snapshot;
    struct wire_reader reader;

    if (length < SNAPSHOT_PREFIX_BYTES || load_be16(bytes) != 1) {
        dump_problem(dump, 0, "not a producer snapshot of version 1");
        return;
    }
    if (load_be32(bytes + 2) != crc32c(0, bytes + SNAPSHOT_PREFIX_BYTES, length - SNAPSHOT_PREFIX_BYTES))
        dump_problem(dump, 2, "the CRC does not match");
    reader = wire_reader_of(bytes + 2, length - 2);
    if (message_decode(&producer_snapshot_schema, 1, &reader, arena, &snapshot) != PST_OK ||
        wire_left(&reader) % SNAPSHOT_EARLIER_BYTES != 0)
        dump_problem(dump, SNAPSHOT_PREFIX_BYTES, "malformed entries");
    else
        print_producers(dump, &snapshot);
}

bool dump_producer_snapshot(struct dump *dump, FILE *file)
{
    uint8_t *bytes = malloc(SNAPSHOT_BYTES_MAX);
    struct arena *arena = arena_new(2 * (size_t)SNAPSHOT_BYTES_MAX);
    bool has_memory = bytes != NULL && arena != NULL;

    if (has_memory)
        check_snapshot(dump, bytes, fread(bytes, 1, SNAPSHOT_BYTES_MAX, file), arena);
    else
        cli_error(&dump->cli, "out of memory");
    arena_free(arena);
    free(bytes);
    return has_memory;
}

bool dump_text(struct dump *dump, FILE *file)
{
    char line[4096];

    if (dump->verify)
        return verify_text(dump, file);
    while (fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        if (dump->problems)
            continue;
        if (dump->cli.json) {
            json_put_text(json_line_begin(), "line", str_of(line));
            json_line_end(stdout);
        } else {
            cli_printf(stdout, "%s\n", line);
        }
    }
    return true;
}
