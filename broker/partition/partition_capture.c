#include "broker/partition/partition_capture.h"

enum pst_status partition_capture(struct partition *partition, int64_t from_offset, struct log_capture *ret)
{
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);
    enum pst_status status;

    *ret = (struct log_capture){0};
    if (log == NULL)
        return PST_OFFLINE;
    status = log_capture(log, from_offset, ret);
    partition_unpin_log(partition, pin);
    return status;
}
