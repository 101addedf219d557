/* A Produce request with the records of one partition, and its result. Threads: any. */
#ifndef PENSTOCK_PROTOCOL_SINGLE_PRODUCE_H
#define PENSTOCK_PROTOCOL_SINGLE_PRODUCE_H

#include "msg/produce.h"

#define ACKS_ALL_REPLICAS (-1)

typedef struct produce_response_partition_produce_response produce_result;

/* It points into itself, so it must not move. */
struct single_produce {
    struct produce_request body;
    struct produce_request_topic_produce_data topic;
    struct produce_request_partition_produce_data data;
};

/* Asks for acks=all, and borrows the strings. For version 13, the caller also sets topic.topic_id. */
static inline void single_produce_init(struct single_produce *produce, struct str topic, int32_t partition,
                                       struct str batch, int32_t timeout_ms)
{
    *produce = (struct single_produce){
        .body = {.acks = ACKS_ALL_REPLICAS,
                 .timeout_ms = timeout_ms,
                 .topic_data = &produce->topic,
                 .topic_data_count = 1},
        .topic = {.name = topic, .partition_data = &produce->data, .partition_data_count = 1},
        .data = {.index = partition, .records = {.at = (const uint8_t *)batch.at, .length = batch.length}}};
}

/* Returns NULL unless the response has exactly one result. */
static inline const produce_result *single_produce_result(const struct produce_response *response)
{
    if (response->responses_count != 1 || response->responses->partition_responses_count != 1)
        return NULL;
    return response->responses->partition_responses;
}

#endif
