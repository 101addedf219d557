/* What the files of the Produce handler share. */
#ifndef PENSTOCK_BROKER_API_DATA_PRODUCE_H
#define PENSTOCK_BROKER_API_DATA_PRODUCE_H

#include "broker/partition/partition.h"
#include "broker/request/call.h"

#include "msg/produce.h"

typedef struct produce_response_partition_produce_response partition_produce_response;

/* An answer that may not be complete when the request has been read through. */
struct produce {
    struct call *call;
    struct produce *next; /* of the same round; of those that are delayed: begins when this one has ended */
    struct produce_response response;
    _Atomic unsigned promises_open; /* last one out answers; 1 is held while the request is being worked on */
    struct produce_delayed *unverified; /* they open a transaction in their partition (produce_txn.c) */
    struct produce_delayed *delayed;    /* left to a worker; newest first */
    struct produce_delayed *moving;     /* their partition is on its way to another log directory */
    struct str txn_id;                  /* in the read buffer: gone when the request has been read through */
    int32_t timeout_ms;                 /* for other replicas */
    int16_t acks;
    bool failed; /* some partition has an error */
};

/* A batch whose append is left to another thread. */
struct produce_delayed {
    struct produce_delayed *next;
    struct log_append append;
    partition_produce_response *response;
    struct partition *partition; /* a reference; NULL while a coordinator is asked */
    struct uuid topic_id;        /* then these two say which one it is */
    int32_t index;
};

/* A batch has been offered to the log: fills its response, or keeps the batch for later.  Takes over the
 * reference to the partition. */
void produce_take_outcome(struct produce *produce, struct partition *partition,
                          const struct log_append *append, partition_produce_response *response);
/* Answers the requests, linked by `next`, whose batches have all been offered; or sees to it that what is
 * left to do is done, one request after the other.  Loop thread. */
void produce_end_all(struct produce *first);
void produce_set_error(partition_produce_response *response, int16_t error);
/* Appends them in order and settles them.  Thread: any but the loop's; the call is its alone. */
void produce_append_delayed(struct produce *produce, struct produce_delayed *first);
/* Goes on with what is left to do, and answers when that is nothing.  Any thread; the call belongs to others
 * afterwards. */
void produce_go_on(struct produce *produce);

#endif
