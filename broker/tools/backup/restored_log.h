/* Reads and completes a log that a restore has just written. Main thread only; all functions block. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_LOG_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_LOG_H

#include "broker/core/log/log.h"
#include "protocol/record_batch_builder.h"

struct restored_log {
    struct log *log;      /* borrowed */
    int32_t leader_epoch; /* of everything that is appended */
    int64_t now_ms;
};

/* Any status other than PST_OK ends the reading. The record is valid during the call. */
typedef enum pst_status (*restored_record_reader)(void *arg, const struct record *record);

/* Passes the committed records to `read`, in order. Only the local part of the log is read. */
MUST_CHECK enum pst_status restored_log_read(const struct restored_log *log, restored_record_reader read,
                                             void *arg);

/* The same for the control batches. */
typedef enum pst_status (*restored_batch_reader)(void *arg, const uint8_t *batch,
                                                 const struct record_batch_info *info);
MUST_CHECK enum pst_status restored_log_read_control(const struct restored_log *log,
                                                     restored_batch_reader read, void *arg);
/* As restored_log_read. During each call, *ret_batch describes the record's batch. */
MUST_CHECK enum pst_status restored_log_read_in_batches(const struct restored_log *log,
                                                        restored_record_reader read, void *arg,
                                                        struct record_batch_info *ret_batch);

/* These fail with PST_NOSPACE, PST_NOMEM, PST_IO, or PST_INVALID if the log refuses the batch. */
MUST_CHECK enum pst_status restored_log_append(const struct restored_log *log, struct str key,
                                               struct str value);
MUST_CHECK enum pst_status restored_log_append_copy(const struct restored_log *log,
                                                    const struct record *record,
                                                    const struct header_changes *changes);
MUST_CHECK enum pst_status restored_log_end_txn(const struct restored_log *log,
                                                const struct log_producer *producer, bool commit);
/* For the registry's topic: makes it skip `count` ids. *ret_next_id is the id of the next new schema. */
MUST_CHECK enum pst_status restored_log_skip_schema_ids(const struct restored_log *log, int64_t count,
                                                        int64_t *ret_next_id);

#endif
