/* Chooses the records of a share partition that a member gets, and the batches that hold them.
 * Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_ACQUIRE_H
#define PENSTOCK_BROKER_CORE_SHARE_ACQUIRE_H

#include "broker/core/share/share_partition.h"

#include "msg/share_fetch.h"
#include "protocol/error_codes.h"

struct acquisition_limits {
    uint64_t owner;
    struct str user;            /* whose turn and quota pay for the work; null: the last user */
    struct quota_client *quota; /* NULL: there is none */
    int64_t records_max;
    int64_t overshoot_max; /* so many more records are acquired if that finishes a batch */
    int64_t bytes_max;
    int64_t copied_bytes; /* those that the response has already */
    bool is_first;        /* the response has no records yet, so a batch may exceed bytes_max */
    struct arena *arena;  /* for the ranges and the copies */
};

struct acquired {
    struct log_slice slice; /* from the batch of the first acquired offset to that of the last; a reference */
    struct str copies;      /* instead of a slice: batches, or parts of batches, in the arena */
    struct share_fetch_response_acquired_records *ranges;
    int32_t range_count;
    int64_t record_count;
    bool is_last_delivery; /* of one record, which must be alone in the response */
};

/* Acquires records of a ready share partition into a zeroed *ret, possibly none. If the data is not in
 * memory, a worker reads it and wakes the share partition. Returns KAFKA_NONE, or an error and no records. */
MUST_CHECK enum kafka_error share_acquire(struct share_partition *share,
                                          const struct acquisition_limits *limits, struct acquired *ret);
/* Takes one step toward giving up the jobs below share->overdue_end. It needs no member, and has the share
 * partition woken for the next step. */
void share_give_up_overdue(struct share_partition *share);
/* Call it instead of share_acquire if the records are left to a later request. Otherwise the watch on the log
 * would report them again and again. */
void share_pass_over(struct share_partition *share);
/* Returns an estimate of the bytes that could be acquired, for MinBytes. */
int64_t share_readable_bytes(struct share_partition *share);

#endif
