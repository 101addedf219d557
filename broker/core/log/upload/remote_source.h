/* The hook through which a partition reads the offsets below its local start.
 *
 * No function waits for the store. They return PST_AGAIN while a listing or a download is under way. Threads:
 * any, but the searches by time may wait for a disk. */
#ifndef PENSTOCK_BROKER_CORE_LOG_UPLOAD_REMOTE_SOURCE_H
#define PENSTOCK_BROKER_CORE_LOG_UPLOAD_REMOTE_SOURCE_H

#include "broker/core/log/files/tier_object.h"
#include "common/buf.h"
#include "common/os/workers.h"
#include "common/uuid.h"

struct log_fetch;
struct partition;
struct remote_log;

/* The remote part of a log, at the time of a read. */
struct remote_range {
    struct remote_log *log;
    struct uuid topic_id;
    int32_t partition;
    int64_t start;
    int64_t end; /* the local start */
};

struct timed_record {
    int64_t offset;
    int64_t timestamp_ms;
    int32_t leader_epoch;
};

/* The owner embeds it, and keeps it and the partition alive until done() has begun. */
struct tail_request {
    /* in */
    struct partition *partition;
    int64_t next_offset; /* the offset after the object's last one */
    int32_t last_epoch;  /* the leader epoch of that last offset */
    /* Runs on a thread of the tier, where it may wait for a disk. After tier_stop it runs on the caller's,
     * with PST_CLOSED. It may free the request. */
    void (*done)(struct tail_request *request);
    /* out */
    enum pst_status status; /* PST_NOT_FOUND: there is no such object; failures are logged */
    struct tier_object object;
    struct buf tail; /* the encoded tail; the owner frees it, whatever the status */
    /* private */
    struct worker_job job;
};

struct remote_source {
    /* Reads as log_fetch does. Returns PST_EOF if the local log continues at fetch->offset. */
    enum pst_status (*fetch)(const struct remote_range *range, struct log_fetch *fetch);
    /* Raises *offset to the first batch that reaches oldest_ms, or to the end of the range. */
    enum pst_status (*skip_expired)(const struct remote_range *range, int64_t oldest_ms, int64_t *offset);
    /* Both return PST_NOT_FOUND if no record is as late as the given time. */
    enum pst_status (*find_time)(const struct remote_range *range, int64_t timestamp_ms,
                                 struct timed_record *ret);
    enum pst_status (*find_max_time)(const struct remote_range *range, int64_t least_ms,
                                     struct timed_record *ret);
    enum pst_status (*find_object)(struct remote_log *remote, int64_t offset, struct tier_object *ret);
    /* Downloads what a follower needs to continue its log after an object. */
    void (*fetch_tail)(struct tail_request *request);
    void (*release)(struct remote_log *remote);
};

#endif
