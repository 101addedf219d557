#include "broker/core/partition/partition_end.h"

#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/truncation.h"
#include "broker/core/partition/partition_internal.h"

#include <stdlib.h>

bool partition_end_of(struct partition *partition, struct partition_end *ret)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return false;
    *ret = (struct partition_end){.offset = log_offsets(log).end,
                                  .reached_offset = log_reached_offset(log),
                                  .is_short = log_is_short(log),
                                  .may_lack_synced = log_may_lack_synced(log),
                                  .awaits_backup = log_awaits_backup(log)};
    partition_unpin_log(partition, pin);
    return true;
}

void partition_note_reached(struct partition *partition, int64_t offset)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return;
    log_note_reached(log, offset);
    partition_unpin_log(partition, pin);
}

void partition_await_backup(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return;
    log_await_backup(log);
    partition_unpin_log(partition, pin);
}

enum pst_status partition_extend(struct partition *partition, const uint8_t *bytes, size_t size_bytes)
{
    struct log_replicated append = {.bytes = bytes,
                                    .size_bytes = size_bytes,
                                    .leader_epoch = INT32_MAX,
                                    .is_internal = partition->internal};
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log == NULL)
        return PST_OFFLINE;
    log_append_replicated(log, &append);
    partition_unpin_log(partition, pin);
    return append_outcome_status(append.outcome);
}

enum pst_status partition_restart(struct partition *partition, int64_t start_offset,
                                  const struct tier_tail *tail)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = tail != NULL ? log_restart_from_tail(log, start_offset, tail)
                          : log_restart_saving(log, start_offset, SET_ASIDE_OBSOLETE);
    partition_unpin_log(partition, pin);
    return status;
}

/* The start has put the open transactions of all other logs in doubt (server/txn_watch.h). */
static enum pst_status doubt_open_txns(struct log *log)
{
    struct log_open_txn *open = NULL;
    size_t count = 0;
    enum pst_status status = log_open_txns(log, &open, &count);

    for (size_t i = 0; i < count; i++)
        log_doubt_txn(log, &open[i], true);
    free(open);
    return status;
}

enum pst_status partition_settle_end(struct partition *partition)
{
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_OFFLINE;
    status = doubt_open_txns(log);
    if (status == PST_OK)
        status = log_settle_end(log);
    partition_unpin_log(partition, pin);
    if (status == PST_OK && partition->env != NULL) /* this broker may have become the leader meanwhile */
        partition_advance_high_watermark(partition);
    return status;
}
