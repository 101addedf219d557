#include "broker/partition/partition_log.h"

#include "broker/log/damage.h"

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

bool partition_summarize_log(struct partition *partition, struct log_summary *ret)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return false;
    *ret = (struct log_summary){.offsets = log_offsets(log),
                                .size_bytes = log_size_bytes(log),
                                .dir = log_dir_of(log),
                                .is_offline = log_is_offline(log),
                                .is_mapped = log_is_mapped(log)};
    partition_unpin_log(partition, pin);
    return true;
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

enum pst_status partition_find_time(struct partition *partition, int64_t timestamp_ms, int64_t end_offset,
                                    int64_t *ret_offset)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;
    int64_t found_ms;
    int32_t epoch;

    if (log == NULL)
        return PST_OFFLINE;
    status = log_find_time(log, timestamp_ms, end_offset, ret_offset, &found_ms, &epoch);
    partition_unpin_log(partition, pin);
    return status;
}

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

enum pst_status partition_producers(struct partition *partition, struct log_producer **ret,
                                    unsigned *ret_count)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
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
