/* The streams protocol (KIP-1071): members send the topology of their Kafka Streams application, and the
 * coordinator assigns its tasks. README.md has the rules and lists the files.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_H

#include "broker/core/group/core/group.h"
#include "protocol/wire.h"

#include "msg/streams_group_heartbeat.h"

struct create_topics_request_creatable_topic;

extern const struct group_protocol streams_protocol;

struct streams_heartbeat_result {
    struct streams_group_heartbeat_response response;
    /* The internal topics that the caller should create. If there are any, the response has the status
     * MISSING_INTERNAL_TOPICS. */
    const struct create_topics_request_creatable_topic *missing_topics;
    int32_t missing_topic_count;
};

/* Body: struct streams_group_heartbeat_request. Responds with a struct streams_heartbeat_result, also for
 * errors that the request causes. */
void streams_heartbeat(struct shard *shard, struct shard_request *request);
/* Body: the group's id, a struct str. Responds with a streams_group_describe_response_described_group. The
 * second function adds the topology's description, or fails with TOPIC_AUTHORIZATION_FAILED if the principal
 * may not see the topics that only the description names. */
void streams_describe(struct shard *shard, struct shard_request *request);
void streams_describe_with_description(struct shard *shard, struct shard_request *request);
/* Serves StreamsGroupTopologyDescriptionUpdate. */
void streams_update_description(struct shard *shard, struct shard_request *request);

/* Replays a RECORD_STREAMS_* record. `key` is positioned after the record type. */
MUST_CHECK enum pst_status streams_replay(struct shard *shard, enum group_record type,
                                          struct wire_reader *key, struct str value);

#endif
