/* Reads committed records from a partition that another broker leads, as a consumer with this broker's
 * principal. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_REMOTE_READ_H
#define PENSTOCK_BROKER_SERVICES_RELAY_REMOTE_READ_H

#include "broker/core/partition/batch_reader.h"
#include "broker/core/peers/peers.h"

#include "msg/fetch.h"
#include "msg/list_offsets.h"
#include "protocol/error_codes.h"

/* The caller embeds it, and keeps it and the topic's name until `done`. */
struct remote_read {
    /* in */
    struct peers *peers;
    uint64_t owner; /* as in struct peer_request */
    int32_t leader;
    struct uuid topic_id;
    struct str topic;
    int32_t partition;
    struct batch_reader *reader; /* has the offset, and gets the batches; lent until `done` */
    uint32_t length_max;
    int32_t leader_epoch; /* the read fails unless the leader is in this epoch */
    int32_t last_epoch;   /* of the record before the offset */
    /* Called once, on any thread, with a Kafka error code. The leader does not wait for records. */
    void (*done)(struct remote_read *read, enum kafka_error error);

    /* out */
    enum pst_status status; /* with KAFKA_NONE: that of batch_reader_open_fetched */
    int64_t last_stable;    /* with KAFKA_NONE */
    /* With KAFKA_NONE: -1, unless the leader lacks the record before the offset. The slice is then empty, and
     * these are the leader's latest epoch up to last_epoch, and its end. */
    int32_t diverging_epoch;
    int64_t diverging_end_offset;
    int64_t log_start; /* with OFFSET_OUT_OF_RANGE */

    /* private */
    struct peer_request request;
    struct fetch_request fetch;
    struct fetch_request_topic fetch_topic;
    struct fetch_request_partition fetch_partition;
    struct list_offsets_request list;
    struct list_offsets_request_topic list_topic;
    struct list_offsets_request_partition list_partition;
};

void remote_read_start(struct remote_read *read);

#endif
