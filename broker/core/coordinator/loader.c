#include "broker/core/coordinator/loader.h"

#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_log.h"

#define LOAD_BYTES (4u << 20) /* per read; a larger batch is still read whole */

/* Markers are replayed too. */
static enum pst_status replay_shard_batch(struct shard *shard, struct batch_reader *reader)
{
    enum pst_status status;

    while ((status = batch_reader_record(reader)) == PST_OK) {
        status = shard_replay(shard, &reader->batch, &reader->record);
        if (status != PST_OK)
            return status;
        reader->offset = reader->record.offset + 1;
    }
    return status == PST_EOF ? PST_OK : status;
}

static enum pst_status replay_shard_slice(struct shard *shard, struct batch_reader *reader)
{
    int64_t before = reader->offset;
    enum pst_status status = batch_reader_open(reader, LOAD_BYTES);

    while (status == PST_OK && (status = batch_reader_next(reader)) == PST_OK)
        status = replay_shard_batch(shard, reader);
    if (status != PST_EOF)
        return status;
    if (reader->offset == before) /* compaction has removed the rest */
        reader->offset = reader->end_offset;
    return PST_OK;
}

enum pst_status shard_load(struct shard *shard, struct partition *partition, const _Atomic bool *stop)
{
    /* In a cluster, the load is retried after a wrong CRC, and succeeds after the repair. */
    struct batch_reader reader = BATCH_READER(.partition = partition, .view = VIEW_END, .may_block = true,
                                              .accepts_bad_crc = true, .claim.granted_bytes = SIZE_MAX);
    enum pst_status status = PST_OK;
    struct log_offsets offsets;

    if (!partition_offsets(partition, &offsets))
        return PST_OFFLINE;
    reader.offset = offsets.start;
    reader.end_offset = offsets.end;
    while (reader.offset < offsets.end && status == PST_OK)
        status = atomic_load_explicit(stop, memory_order_relaxed) ? PST_CLOSED
                                                                  : replay_shard_slice(shard, &reader);
    batch_reader_free(&reader);
    shard->end_offset = offsets.end;
    if (status == PST_OK)
        shard_loaded(shard);
    return status;
}
