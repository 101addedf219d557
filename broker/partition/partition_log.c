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
