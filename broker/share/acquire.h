/* Chooses the records of a share partition that a member gets, and the slice of the log that holds them.
 * Thread: the share thread. */
#ifndef PENSTOCK_BROKER_SHARE_ACQUIRE_H
#define PENSTOCK_BROKER_SHARE_ACQUIRE_H

#include "broker/share/share_partition.h"

#include "msg/share_fetch.h"

struct acquisition_limits {
    uint64_t owner;
    struct str user;            /* whose turn and quota pay for the work */
    struct quota_client *quota; /* NULL: there is none */
    int64_t records_max;        /* a batch is finished beyond it, unless is_strict */
    bool is_strict;
    int64_t bytes_max;
    bool first_whole;    /* the first batch may exceed bytes_max */
    struct arena *arena; /* for the ranges */
};

struct acquired {
    struct log_slice slice; /* from the batch of the first acquired offset to that of the last; a reference */
    struct share_fetch_response_acquired_records *ranges;
    int32_t range_count;
    int64_t record_count;
};

/* Acquires records of a ready share partition into a zeroed *ret, possibly none. If the data is not in
 * memory, a worker reads it and wakes the share partition. Returns KAFKA_NONE, or an error and no records. */
MUST_CHECK int16_t share_acquire(struct share_partition *share, const struct acquisition_limits *limits,
                                 struct acquired *ret);
/* Call it instead of share_acquire if the records are left to a later request. Otherwise the watch on the log
 * would report them again and again. */
void share_pass_over(struct share_partition *share);
/* Returns an estimate of the bytes that could be acquired, for MinBytes. */
int64_t share_readable_bytes(struct share_partition *share);

#endif
