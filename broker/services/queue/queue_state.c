#include "broker/services/queue/queue_state.h"

#include "broker/core/partition/partition_table.h"
#include "broker/core/request/peer_calls.h"
#include "protocol/error_codes.h"

int64_t queue_time_ms(void)
{
    return clock_monotonic_us(&real_clock) / 1000;
}

int64_t queue_peer_timeout_ms(const struct http_queues *queues)
{
    return queues->admin->api->options->share_write_timeout_ms + PEER_CALL_MS;
}

enum kafka_error queue_peer_error(enum pst_status status)
{
    if (status == PST_NOMEM || status == PST_FULL)
        return QUEUE_NO_MEMORY;
    return status == PST_TIMEOUT ? KAFKA_REQUEST_TIMED_OUT : KAFKA_BROKER_NOT_AVAILABLE;
}

enum kafka_error queue_find_partition(struct share_request *request, const struct partition_key *key,
                                      struct partition **ret)
{
    enum pst_status status = partition_table_find_by_id(request->shares->settings.partition_table,
                                                        &key->topic_id, key->index, ret);

    return status == PST_OK ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

const char *queue_error_text(enum kafka_error error)
{
    switch (error) {
    case KAFKA_GROUP_ID_NOT_FOUND:
        return "this group is not a share group; choose another name, or delete the group first";
    case KAFKA_GROUP_MAX_SIZE_REACHED:
        return "the share group is full; raise group.share.max.size on the brokers";
    case KAFKA_UNSUPPORTED_VERSION:
        return "the cluster lacks the feature share.version=1; run penstock cluster upgrade";
    case KAFKA_SHARE_SESSION_NOT_FOUND:
        return "a partition's leader is Apache Kafka, which cannot serve HTTP workers; "
               "move the partition";
    case KAFKA_SHARE_SESSION_LIMIT_REACHED:
        return "a partition's leader has too many share sessions or too little memory; raise "
               "group.share.max.share.sessions, or look for coordinator.share.blocked in its log";
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
        return "too many groups and topics are read over HTTP at this broker; use another broker, or try "
               "again later";
    case KAFKA_GROUP_AUTHORIZATION_FAILED:
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "another broker has refused this one; add the brokers' user to super.users";
    case KAFKA_POLICY_VIOLATION:
        return "the group does not allow this; set share.renew.acknowledge.enable=true";
    case KAFKA_CORRUPT_MESSAGE:
    case KAFKA_KAFKA_STORAGE_ERROR:
        return "a partition cannot be read; its leader's log says why";
    case QUEUE_NO_MEMORY:
        return "the broker lacks memory; try again shortly";
    default:
        return "a partition's leader or a coordinator of the group is not available; try again shortly";
    }
}
