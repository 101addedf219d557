#include "broker/core/replication/partition_repair.h"

#include "broker/core/partition/partition.h"

int64_t partition_next_damaged(struct partition *partition, int64_t after)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    int64_t offset;

    if (log == NULL)
        return -1;
    offset = log_next_damaged(log, after);
    partition_unpin_log(partition, pin);
    return offset;
}

static enum pst_status run_pinned_step(struct partition *partition, struct log_repair *repair,
                                       enum pst_status (*step)(struct log *, struct log_repair *))
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_EOF;
    status = step(log, repair);
    partition_unpin_log(partition, pin);
    return status;
}

static enum pst_status fail_repaired_log(struct log *log, struct log_repair *repair)
{
    (void)repair;
    log_repair_fail(log);
    return PST_IO;
}

static enum pst_status replace_from_source(struct partition *partition, struct log_repair *repair,
                                           const struct repair_source *source, struct log_gap *ret)
{
    struct log_damage damage;
    enum pst_status status = log_repair_check(repair, true, &damage);

    if (status != PST_CORRUPT)
        return status == PST_OK ? PST_EOF : status;
    log_repair_use_backup(repair);
    status = run_pinned_step(partition, repair, log_repair_prepare);
    if (status == PST_OK)
        status = log_repair_find_gap(repair, ret);
    if (status == PST_OK && ret->first < ret->end) {
        status = source->supply(source->arg, repair);
        if (status == PST_OK && !log_repair_is_same_state(repair))
            status = PST_INVALID;
        log_repair_skip(repair, ret->end); /* compaction may have removed the last offsets */
    }
    if (status == PST_OK)
        status = log_repair_finish(repair);
    return status == PST_OK ? run_pinned_step(partition, repair, log_repair_commit) : status;
}

enum pst_status partition_repair(struct partition *partition, int64_t offset,
                                 const struct repair_source *source, struct log_gap *ret)
{
    struct log_repair *repair = NULL;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    if (log == NULL)
        return PST_EOF;
    status = log_repair_open(log, offset, source->stop, &repair);
    partition_unpin_log(partition, pin);
    if (status == PST_NOT_FOUND)
        return PST_EOF;
    if (status == PST_OK)
        status = replace_from_source(partition, repair, source, ret);
    if (status == PST_IO)
        status = run_pinned_step(partition, repair, fail_repaired_log);
    log_repair_free(repair);
    return status;
}
