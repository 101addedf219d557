/* The small files of a data directory, with arbitrary content. Content that parses must be unchanged after
 * it is written and read again.
 *
 * Input: one byte that selects the file, then its content. */
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/summary_file.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/temp_dir.h"

#include <stdlib.h>

#define SNAPSHOT_BYTES_MAX (16u << 20)

static const char *dir;

static void check_checkpoint(struct str text)
{
    struct offset_checkpoint *checkpoint;
    struct offset_checkpoint *again;
    const char *reason;

    if (offset_checkpoint_parse(text, &checkpoint, &reason) != PST_OK) {
        BUG_ON(reason == NULL);
        return;
    }
    BUG_ON(offset_checkpoint_save(checkpoint, &posix_files, dir, "checkpoint") != PST_OK);
    BUG_ON(offset_checkpoint_load(dir, "checkpoint", &again, &reason) != PST_OK);
    BUG_ON(offset_checkpoint_count(again) != offset_checkpoint_count(checkpoint));
    for (unsigned i = 0; i < offset_checkpoint_count(again); i++) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(again, i);

        BUG_ON(!str_equal(entry.topic, offset_checkpoint_entry(checkpoint, i).topic));
        BUG_ON(entry.offset != offset_checkpoint_entry(checkpoint, i).offset);
    }
    offset_checkpoint_free(again);
    offset_checkpoint_free(checkpoint);
}

static void check_epochs(struct str text)
{
    struct epoch_cache *cache = epoch_cache_new();
    struct epoch_cache *again = epoch_cache_new();
    const char *reason;

    BUG_ON(cache == NULL || again == NULL);
    if (epoch_cache_parse(cache, text, &reason) == PST_OK) {
        BUG_ON(epoch_cache_save(cache, &posix_files, dir) != PST_OK);
        BUG_ON(epoch_cache_load(again, dir, &reason) != PST_OK);
        BUG_ON(epoch_cache_count(again) != epoch_cache_count(cache));
        BUG_ON(epoch_cache_latest(again) != epoch_cache_latest(cache));
    }
    epoch_cache_free(cache);
    epoch_cache_free(again);
}

static void check_partition_metadata(struct str text)
{
    struct uuid id;
    struct uuid again;
    const char *reason;

    if (partition_metadata_parse(text, &id, &reason) != PST_OK)
        return;
    BUG_ON(partition_metadata_save(&posix_files, dir, &id) != PST_OK);
    BUG_ON(partition_metadata_load(dir, &again, &reason) != PST_OK || !uuid_equal(&id, &again));
}

static void check_meta_properties(struct str text)
{
    struct meta_properties properties;
    struct meta_properties again;
    const char *reason;

    if (meta_properties_parse(text, &properties, &reason) != PST_OK)
        return;
    if (properties.cluster_id[0] == '\0' || properties.node_id == NO_NODE_ID) /* possible only in version 0 */
        return;
    BUG_ON(meta_properties_save(&posix_files, dir, &properties) != PST_OK);
    BUG_ON(meta_properties_load(dir, &again, &reason) != PST_OK);
    BUG_ON(strcmp(again.cluster_id, properties.cluster_id) != 0 || again.node_id != properties.node_id);
}

static void check_snapshot(struct str bytes)
{
    struct producer_state *state = producer_state_new(INT64_MAX);
    uint8_t *sealed = malloc(bytes.length + 1);
    struct buf once;
    struct buf twice;

    BUG_ON(state == NULL || sealed == NULL);
    memcpy(sealed, bytes.at, bytes.length);
    fuzz_seal_snapshot(sealed, bytes.length);
    buf_init(&once, SNAPSHOT_BYTES_MAX);
    buf_init(&twice, SNAPSHOT_BYTES_MAX);
    if (producer_snapshot_decode(state, str_of_bytes(sealed, bytes.length), 0) == PST_OK) {
        BUG_ON(producer_snapshot_encode(state, &once) != PST_OK);
        BUG_ON(producer_snapshot_decode(state, buf_view(&once), 0) != PST_OK);
        BUG_ON(producer_snapshot_encode(state, &twice) != PST_OK);
        BUG_ON(once.length != twice.length);
    }
    buf_free(&once);
    buf_free(&twice);
    free(sealed);
    producer_state_free(state);
}

static void check_txn_index(struct str bytes)
{
    const char *path = path_in(dir, "00000000000000000000.txnindex");
    struct txn_index_found found = {0};
    struct txn_index *index;

    file_put(path, bytes.at, bytes.length);
    if (txn_index_open(&posix_files, path, &index) != PST_OK)
        return;
    BUG_ON(txn_index_find(index, 0, INT64_MAX, &found) != PST_OK);
    free(found.txns);
    txn_index_close(index);
}

static void check_set_aside_name(struct str text)
{
    char *name = str_dup(text);
    enum set_aside_kind kind;
    int64_t time_ms;

    BUG_ON(name == NULL);
    if (set_aside_parse_name(name, &kind, &time_ms))
        BUG_ON(kind < 0 || kind >= SET_ASIDE_KIND_COUNT || strstr(name, "-stray") == NULL);
    free(name);
}

/* Adds the last line, whose CRC the fuzzer would not find. */
static void check_manifest(struct str text)
{
    struct manifest manifest, again;
    struct buf sealed, encoded;

    buf_init(&sealed, SNAPSHOT_BYTES_MAX);
    buf_append_str(&sealed, text);
    buf_printf(&sealed, "%u\n", (unsigned)crc32c(0, text.at, text.length));
    if (manifest_parse(buf_view(&sealed), &manifest) == PST_OK) {
        manifest_encode(&manifest, &encoded);
        BUG_ON(manifest_parse(buf_view(&encoded), &again) != PST_OK || again.count != manifest.count);
        BUG_ON(memcmp(again.entries, manifest.entries, again.count * sizeof *again.entries) != 0);
        free(again.entries);
        free(manifest.entries);
        buf_free(&encoded);
    }
    buf_free(&sealed);
}

/* Likewise gives each entry its CRC. */
static void check_summaries(struct str text)
{
    struct summary_entry entry;
    struct buf sealed, encoded;
    struct str rest;

    buf_init(&sealed, SNAPSHOT_BYTES_MAX);
    buf_init(&encoded, SNAPSHOT_BYTES_MAX);
    for (size_t at = 0; at + SUMMARY_ENTRY_BYTES <= text.length; at += SUMMARY_ENTRY_BYTES) {
        char crc[4];

        store_be32(crc, crc32c(0, text.at + at, SUMMARY_ENTRY_BYTES - sizeof crc));
        buf_append_str(&sealed, str_of_bytes(text.at + at, SUMMARY_ENTRY_BYTES - sizeof crc));
        buf_append_str(&sealed, str_of_bytes(crc, sizeof crc));
    }
    for (rest = buf_view(&sealed); summary_entry_next(&rest, &entry) == SUMMARY_READ;)
        summary_entry_encode(&entry, &encoded);
    for (rest = buf_view(&encoded); rest.length > 0;)
        BUG_ON(summary_entry_next(&rest, &entry) != SUMMARY_READ);
    buf_free(&encoded);
    buf_free(&sealed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(struct str) = {
        check_checkpoint, check_epochs,    check_partition_metadata, check_meta_properties,
        check_snapshot,   check_txn_index, check_set_aside_name,     check_manifest};

    if (dir == NULL)
        dir = fuzz_temp_dir();
    if (size > 0)
        checks[data[0] % (sizeof checks / sizeof checks[0])](str_of_bytes(data + 1, size - 1));
    check_summaries(str_of_bytes(data, size));
    return 0;
}
