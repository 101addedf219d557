/* Captures a partition's log for a backup. Any thread that may block. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_CAPTURE_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_CAPTURE_H

#include "broker/log/upload/log_capture.h"
#include "broker/partition/partition.h"

/* As log_capture. The result does not pin the log. */
MUST_CHECK enum pst_status partition_capture(struct partition *partition, int64_t from_offset,
                                             struct log_capture *ret);

#endif
