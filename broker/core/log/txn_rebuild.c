#include "broker/core/log/txn_rebuild.h"

#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

#include <errno.h>

#define REBUILD_BUFFER_BYTES (256u << 10)

struct txn_replay {
    struct producer_state *producers;
    struct segment_reader reader;
    int64_t from_offset; /* the producer state covers everything below */
};

/* `txns` receives the aborted transactions, unless it is NULL. */
static enum pst_status replay_txn_batch(struct txn_replay *replay, const struct record_batch_info *info,
                                        const uint8_t *bytes, struct txn_index *txns)
{
    struct aborted_txn aborted;
    bool is_aborted = false;
    enum pst_status status;

    if (info->last_offset < replay->from_offset)
        return PST_OK;
    status = producer_state_replay(replay->producers, info, bytes, &aborted, &is_aborted);
    return status == PST_OK && is_aborted && txns != NULL ? txn_index_append(txns, &aborted) : status;
}

static enum pst_status replay_txn_segment(struct txn_replay *replay, const struct segment *segment,
                                          struct txn_index *txns)
{
    struct record_batch_info info;
    const uint8_t *bytes;
    enum pst_status status;

    segment_reader_start(&replay->reader, segment, 0, segment->size_bytes);
    do {
        status = segment_reader_next(&replay->reader, &info, &bytes);
        if (status == PST_OK)
            status = replay_txn_batch(replay, &info, bytes, txns);
    } while (status == PST_OK);
    return status == PST_EOF ? PST_OK : status == PST_CORRUPT ? PST_INVALID : status;
}

/* Restores the producers at `base_offset` from the newest snapshot and the segments after it. */
static enum pst_status replay_up_to(struct log *log, struct txn_replay *replay, int64_t base_offset)
{
    int64_t offset;
    struct segment *first = log_hold_segment(log, 0, &offset);
    enum pst_status status =
        producer_snapshot_load(replay->producers, log->env.files, log->path, first->base_offset, base_offset,
                               clock_wall_ms(log->env.clock), &replay->from_offset);

    offset = max_i64(replay->from_offset, first->base_offset);
    segment_unref(first);
    while (status == PST_OK && offset < min_i64(base_offset, log->end_offset)) {
        struct segment *earlier = log_hold_segment(log, offset, &offset);

        status = replay_txn_segment(replay, earlier, NULL);
        segment_unref(earlier);
    }
    return status;
}

enum pst_status log_replay_producers(struct log *log, int64_t base_offset, struct producer_state *producers)
{
    struct txn_replay replay = {.producers = producers};
    enum pst_status status;

    segment_reader_init(&replay.reader, REBUILD_BUFFER_BYTES);
    status = replay_up_to(log, &replay, base_offset);
    segment_reader_free(&replay.reader);
    return status;
}

static enum pst_status fill_txn_index(struct log *log, const struct segment *segment, struct txn_index *txns)
{
    struct txn_replay replay = {.producers =
                                    producer_state_new(log_config_of(log).producer_id_expiration_ms)};
    enum pst_status status = replay.producers == NULL ? PST_NOMEM : PST_OK;

    segment_reader_init(&replay.reader, REBUILD_BUFFER_BYTES);
    if (status == PST_OK)
        status = replay_up_to(log, &replay, segment->base_offset);
    if (status == PST_OK)
        status = replay_txn_segment(&replay, segment, txns);
    if (status == PST_OK)
        status = txn_index_flush(txns);
    segment_reader_free(&replay.reader);
    producer_state_free(replay.producers);
    return status;
}

enum pst_status log_rebuild_txn_index(struct log *log, struct segment *segment)
{
    const struct file_ops *files = log->env.files;
    char path[PATH_BYTES], temporary[PATH_BYTES];
    struct txn_index *txns;
    enum pst_status status;

    segment_path_to(path, log->path, segment->base_offset, ".txnindex");
    files->unlink(path_printf(temporary, "%s.tmp", path));
    status = txn_index_new(files, temporary, &txns);
    if (status != PST_OK)
        return status;
    txn_index_close(atomic_exchange(&segment->txns, txns));
    status = fill_txn_index(log, segment, txns);
    if (status != PST_OK)
        return status;
    if ((txn_index_count(segment->txns) > 0 ? files->rename(temporary, path) : files->unlink(path)) != 0 &&
        errno != ENOENT)
        return pst_status_of_errno(errno);
    status = txn_index_renamed(segment->txns, path);
    return status == PST_OK ? file_sync_dir(files, log->path) : status;
}
