#include "broker/core/partition/partition_log.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lookup/lookup.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/repair/lost_start.h"
#include "broker/core/log/retention.h"
#include "broker/core/log/upload/remote_source.h"
#include "broker/core/partition/partition_internal.h"
#include "common/minmax.h"
#include "protocol/offset_times.h"
#include "protocol/replica_log.h"

/* ---- the log's state ---- */

bool partition_summarize_log(struct partition *partition, struct log_summary *ret)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return false;
    *ret = (struct log_summary){.offsets = log_offsets(log),
                                .size_bytes = log_size_bytes(log),
                                .dir = log_dir_of(log),
                                .is_offline = log_is_offline(log) || log_is_short(log),
                                .is_mapped = log_is_mapped(log)};
    partition_unpin_log(partition, pin);
    return true;
}

int64_t partition_deleted_bytes(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    int64_t bytes;

    if (log == NULL)
        return 0;
    bytes = log_deleted_bytes(log);
    partition_unpin_log(partition, pin);
    return bytes;
}

bool partition_log_config(struct partition *partition, struct log_config *ret)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return false;
    *ret = log_config_of(log);
    partition_unpin_log(partition, pin);
    return true;
}

int32_t partition_latest_epoch(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    int32_t epoch;

    if (log == NULL)
        return -1;
    epoch = log_latest_epoch(log);
    partition_unpin_log(partition, pin);
    return epoch;
}

int32_t partition_epoch_at(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    int32_t epoch;

    if (log == NULL)
        return -1;
    epoch = log_epoch_at(log, offset);
    partition_unpin_log(partition, pin);
    return epoch;
}

/* The name of an object has its time, so this needs no download. */
static int64_t newest_remote_time(struct partition *partition, const struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    struct tier_object last;

    if (partition->remote == NULL || offsets.start == offsets.local_start ||
        partition->remote_source->find_object(partition->remote, offsets.local_start - 1, &last) != PST_OK)
        return -1;
    return last.max_timestamp_ms;
}

int64_t partition_newest_time(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    int64_t newest_ms;

    if (log == NULL)
        return -1;
    newest_ms = log_newest_time(log);
    if (newest_ms < 0)
        newest_ms = newest_remote_time(partition, log);
    partition_unpin_log(partition, pin);
    return newest_ms;
}

int64_t partition_oldest_time(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    int64_t time_ms;

    if (log == NULL)
        return -1;
    time_ms = log_oldest_time(log);
    partition_unpin_log(partition, pin);
    return time_ms;
}

bool partition_hold_log(struct partition *partition, struct log_hold *ret)
{
    const struct log *log = partition_pin_log(partition, &ret->pin);

    if (log == NULL)
        return false;
    ret->path = log_path(log);
    ret->dir = log_dir_of(log);
    ret->offsets = log_offsets(log);
    return true;
}

void partition_release_log(struct partition *partition, const struct log_hold *hold)
{
    partition_unpin_log(partition, hold->pin);
}

void partition_enter_reserve(struct partition *partition)
{
    struct log_summary log;

    reserve_enter(partition_summarize_log(partition, &log) ? log_dir_reserve(log.dir) : NULL,
                  RESERVE_FOR_PREPARATION);
}

/* ---- offsets and leader epochs ---- */

bool partition_ends_at(struct partition *partition, enum partition_view view, int64_t offset)
{
    struct log_offsets offsets;

    return partition_offsets(partition, &offsets) && partition_view_end(&offsets, view) == offset;
}

bool partition_offsets(struct partition *partition, struct log_offsets *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return false;
    *ret = log_offsets(log);
    partition_unpin_log(partition, pin);
    return true;
}

enum pst_status partition_leader_offsets(struct partition *partition, struct log_offsets *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool is_certain;

    if (log == NULL)
        return PST_OFFLINE;
    is_certain = partition_certain_offsets(partition, log, ret);
    partition_unpin_log(partition, pin);
    return is_certain ? PST_OK : PST_AGAIN;
}

bool partition_epoch_end(struct partition *partition, int32_t epoch, int32_t current_epoch,
                         int32_t *ret_epoch, int64_t *ret_end_offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return false;
    log_epoch_end(log, epoch, current_epoch, ret_epoch, ret_end_offset);
    partition_unpin_log(partition, pin);
    return true;
}

void partition_skip_lost_start(struct partition *partition, int64_t limit)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    (void)log_skip_lost_start(log, limit);
    partition_unpin_log(partition, pin);
}

bool partition_describe_log(struct partition *partition, struct replica_log *ret)
{
    struct epoch_entry epochs[REPLICA_LOG_EPOCHS];
    struct log_offsets offsets;
    unsigned pin;
    struct log *log = partition_is_stalled(partition) ? NULL : partition_pin_log(partition, &pin);

    if (log == NULL)
        return false;
    offsets = log_offsets(log);
    ret->first_offset = max_i64(offsets.start, log_lost_start_end(log));
    ret->end_offset = offsets.end;
    ret->high_watermark = offsets.high_watermark;
    ret->is_damaged = (atomic_load(&partition->faults) & (PARTITION_DAMAGED | PARTITION_HAS_GAPS)) != 0;
    ret->epoch_count = log_last_epochs(log, epochs, REPLICA_LOG_EPOCHS);
    partition_unpin_log(partition, pin);
    for (unsigned i = 0; i < ret->epoch_count; i++)
        ret->epochs[i] = (struct replica_epoch){epochs[i].epoch, epochs[i].start_offset};
    return true;
}

static const struct listed_offset no_offset = {.offset = -1, .timestamp_ms = -1, .leader_epoch = -1};

static struct listed_offset offset_with_epoch(struct log *log, int64_t offset, int32_t current_epoch)
{
    return (struct listed_offset){.offset = offset,
                                  .timestamp_ms = -1,
                                  .leader_epoch = offset < log_offsets(log).end ? log_epoch_at(log, offset)
                                                                                : current_epoch};
}

/* All below the local start is in the store, even before the partition has been listed. */
static struct listed_offset list_tiered_offset(struct log *log, int64_t timestamp, int32_t current_epoch)
{
    struct log_offsets offsets = log_offsets(log);
    int64_t known_end = log_tiered_end(log);
    int64_t end = max_i64(known_end, offsets.local_start);

    if (timestamp == TIME_LATEST_TIERED)
        return end > offsets.start ? offset_with_epoch(log, end - 1, current_epoch) : no_offset;
    return known_end >= 0 && offsets.end > 0 ? offset_with_epoch(log, end, current_epoch) : no_offset;
}

static enum pst_status list_log_offset(struct partition *partition, struct log *log, int64_t timestamp,
                                       enum partition_view view, struct listed_offset *ret)
{
    int32_t current_epoch = partition_leader_epoch(partition);
    struct log_offsets offsets;
    /* A new leader learns only from its followers how far the previous leader's high watermark had advanced.
     * Until then "latest" could move backwards. */
    bool is_end_certain = partition_certain_offsets(partition, log, &offsets) || view == VIEW_END;
    int64_t end_offset = partition_view_end(&offsets, view);
    enum pst_status status;

    switch (timestamp) {
    case TIME_LATEST:
        *ret =
            (struct listed_offset){.offset = end_offset, .timestamp_ms = -1, .leader_epoch = current_epoch};
        return is_end_certain ? PST_OK : PST_AGAIN;
    case TIME_EARLIEST_LOCAL:
        *ret = offset_with_epoch(log, offsets.local_start, current_epoch);
        return PST_OK;
    case TIME_EARLIEST:
        *ret = (struct listed_offset){.offset = offsets.start,
                                      .timestamp_ms = -1,
                                      .leader_epoch =
                                          offsets.start < offsets.end ? log_start_epoch(log) : current_epoch};
        return PST_OK;
    case TIME_LATEST_TIERED:
    case TIME_EARLIEST_PENDING:
        *ret = list_tiered_offset(log, timestamp, current_epoch);
        return PST_OK;
    default:
        status = partition_search_time(partition, log, timestamp, end_offset, ret);
        if (status != PST_NOT_FOUND)
            return status;
        *ret = no_offset;
        return is_end_certain ? PST_OK : PST_AGAIN;
    }
}

enum pst_status partition_list_offset(struct partition *partition, int64_t timestamp,
                                      enum partition_view view, struct listed_offset *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = list_log_offset(partition, log, timestamp, view, ret);
    partition_unpin_log(partition, pin);
    return status;
}

enum pst_status partition_find_time(struct partition *partition, int64_t timestamp_ms, int64_t end_offset,
                                    struct listed_offset *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = partition_search_time(partition, log, max_i64(timestamp_ms, -1), end_offset, ret);
    partition_unpin_log(partition, pin);
    return status;
}

/* ---- records by key or header ---- */

enum pst_status partition_lookup(struct partition *partition, struct log_lookup *lookup)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_lookup(log, lookup);
    partition_unpin_log(partition, pin);
    return status;
}

bool partition_index_step(struct partition *partition, struct str fields)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool has_more;

    if (log == NULL)
        return false;
    has_more = log_index_step(log, fields);
    partition_unpin_log(partition, pin);
    return has_more;
}

/* ---- deletion and damage ---- */

enum pst_status partition_flush(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_flush(log);
    partition_unpin_log(partition, pin);
    return status;
}

/* A deletion that has waited for a move finds the old log, which can store no start any more. */
enum pst_status partition_raise_start(struct partition *partition, int64_t offset, int64_t *ret_start)
{
    enum pst_status status;
    bool has_moved;

    do {
        unsigned pin;
        struct log *log = partition_pin_log(partition, &pin);

        if (log == NULL)
            return PST_OFFLINE;
        status = log_holds_history(log) ? PST_AGAIN : partition->internal ? log_flush(log) : PST_OK;
        if (status == PST_OK)
            status = log_raise_start(log, offset, ret_start);
        has_moved = status == PST_OFFLINE && log_is_paused(log) && !log_is_offline(log);
        partition_unpin_log(partition, pin);
        if (has_moved)
            partition_await_resume(partition);
    } while (has_moved);
    partition_notify(partition); /* a start that could not be stored has risen too */
    return status;
}

void partition_keep_from(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool has_moved;

    if (log == NULL)
        return;
    has_moved = offset != log_kept_from(log);
    log_keep_from(log, offset);
    partition_unpin_log(partition, pin);
    if (has_moved && partition->env != NULL) /* the followers' next responses name the offset */
        partition_notify(partition);
}

void partition_confirm_floor(struct partition *partition, int64_t stored_start, int64_t asked_us)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    log_confirm_floor(log, stored_start, asked_us);
    partition_unpin_log(partition, pin);
}

bool partition_starts_below_floor(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool is_below;

    if (log == NULL)
        return false;
    is_below = log_offsets(log).local_start < log_limit_floor(log);
    partition_unpin_log(partition, pin);
    return is_below;
}

int64_t partition_kept_from(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t offset;

    if (log == NULL)
        return 0;
    offset = log_kept_from(log);
    partition_unpin_log(partition, pin);
    return offset;
}

int64_t partition_kept_bytes(struct partition *partition, int64_t *ret_end_offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t bytes;

    *ret_end_offset = 0;
    if (log == NULL)
        return 0;
    bytes = log_kept_bytes(log, ret_end_offset);
    partition_unpin_log(partition, pin);
    return bytes;
}

bool partition_report_damage(struct partition *partition, int64_t offset, bool is_certain)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    bool is_checked;

    if (log == NULL)
        return false;
    is_checked = log_report_damage(log, offset, is_certain);
    partition_unpin_log(partition, pin);
    return is_checked;
}

/* ---- producers ---- */

bool partition_txn_of(struct partition *partition, int64_t producer_id, int16_t producer_epoch,
                      uint32_t *ret_guard, enum log_txn_state *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return false;
    if (ret_guard != NULL)
        *ret_guard = log_txn_guard(log, producer_id);
    *ret = log_txn_of(log, producer_id, producer_epoch);
    partition_unpin_log(partition, pin);
    return true;
}

int64_t partition_txn_floor(struct partition *partition, int64_t producer_id, int16_t producer_epoch)
{
    struct log_offsets offsets;
    enum log_txn_state state;

    /* In this order, a transaction that opens meanwhile begins at or above the offset. */
    if (partition_leader_offsets(partition, &offsets) != PST_OK ||
        !partition_txn_of(partition, producer_id, producer_epoch, NULL, &state))
        return -1;
    return state == LOG_TXN_NONE ? offsets.high_watermark : -1;
}

enum pst_status partition_open_txns(struct partition *partition, struct log_open_txn **ret, size_t *ret_count)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_open_txns(log, ret, ret_count);
    partition_unpin_log(partition, pin);
    return status;
}

bool partition_doubt_txn(struct partition *partition, const struct log_open_txn *txn, bool is_in_doubt)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    bool is_open;

    if (log == NULL)
        return false;
    is_open = log_doubt_txn(log, txn, is_in_doubt);
    partition_unpin_log(partition, pin);
    return is_open;
}

bool partition_has_keys(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    bool has_keys;

    if (log == NULL)
        return false;
    has_keys = log_has_keys(log);
    partition_unpin_log(partition, pin);
    return has_keys;
}

enum pst_status partition_producers(struct partition *partition, struct log_producer **ret,
                                    unsigned *ret_count)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_producers(log, ret, ret_count);
    partition_unpin_log(partition, pin);
    return status;
}

void partition_await_retry(struct partition *partition, const struct log_append *append)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    log_await(log, append);
    partition_unpin_log(partition, pin);
}
