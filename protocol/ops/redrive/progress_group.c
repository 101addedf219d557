#include "protocol/ops/redrive/progress_group.h"

#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/heartbeat.h"
#include "msg/join_group.h"
#include "msg/leave_group.h"
#include "msg/offset_commit.h"
#include "msg/offset_fetch.h"
#include "msg/sync_group.h"

#define MEMBER_NAME    STR_LITERAL("penstock-redrive")
#define SESSION_MS     60000 /* outlasts the retries of a request */
#define HEARTBEAT_US   3000000
#define WAIT_US_MAX    1000000
#define COMMIT_VERSION 4 /* the last in which a commit chooses its retention */
#define RETENTION_MS   (1000 * 365 * INT64_C(86400000))
/* Version 0 of a consumer's subscription or assignment, without topics and user data. */
#define NO_TOPICS      STR_LITERAL("\0\0\0\0\0\0\xff\xff\xff\xff")

static bool check_progress_group(struct redrive_client *client, enum kafka_error error)
{
    switch (error) {
    case KAFKA_NONE:
        return true;
    case KAFKA_FENCED_INSTANCE_ID:
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_REBALANCE_IN_PROGRESS:
        return redrive_fail(client, KAFKA_NONE,
                            "another redrive of these topics has taken over, or this one has lost its "
                            "session; it is safe to run it again");
    case KAFKA_INCONSISTENT_GROUP_PROTOCOL:
    case KAFKA_GROUP_ID_NOT_FOUND:
        client->result->remedy = REMEDY_SHARE_GROUP;
        return redrive_fail(
            client, KAFKA_NONE,
            "the group %.*s cannot store the progress, because it is a share group or has other members",
            STR_FORMAT(client->group));
    default:
        return redrive_fail(client, error, "group %.*s", STR_FORMAT(client->group));
    }
}

static bool call_progress_group(struct redrive_client *client, int16_t api_key, int16_t version, void *body,
                                void *response, enum kafka_error (*error_of)(const void *response))
{
    struct routed_request request = {
        {.api_key = api_key, .version = version, .request = body, .response = response},
        error_of,
        .group = client->group};

    return check_progress_group(client, blocking_request(&client->base, &request));
}

/* ---- membership ---- */

static enum kafka_error error_of_joining(const void *response)
{
    return ((const struct join_group_response *)response)->error_code;
}

static enum kafka_error error_of_syncing(const void *response)
{
    return ((const struct sync_group_response *)response)->error_code;
}

static enum kafka_error error_of_heartbeat(const void *response)
{
    return ((const struct heartbeat_response *)response)->error_code;
}

static bool sync_progress_group(struct redrive_client *client)
{
    struct sync_group_request_assignment own = {.member_id = client->member_id, .assignment = NO_TOPICS};
    struct sync_group_request request = {.group_id = client->group,
                                         .generation_id = client->generation,
                                         .member_id = client->member_id,
                                         .group_instance_id = MEMBER_NAME,
                                         .assignments = &own,
                                         .assignments_count = 1};
    struct sync_group_response response;

    return call_progress_group(client, API_SYNC_GROUP, 3, &request, &response, error_of_syncing);
}

bool progress_group_join(struct redrive_client *client, bool discards)
{
    struct join_group_request_protocol protocol = {.name = MEMBER_NAME, .metadata = NO_TOPICS};
    struct join_group_request request = {.group_id = client->group,
                                         .session_timeout_ms = SESSION_MS,
                                         .rebalance_timeout_ms = BLOCKING_TIMEOUT_MS,
                                         .member_id = STR_LITERAL(""),
                                         .group_instance_id = MEMBER_NAME,
                                         .protocol_type = STR_LITERAL("consumer"),
                                         .protocols = &protocol,
                                         .protocols_count = 1,
                                         .reason = str_of(discards ? "discard" : "redrive")};
    struct join_group_response response;

    if (!call_progress_group(client, API_JOIN_GROUP, 8, &request, &response, error_of_joining))
        return false;
    client->member_id = str_of(arena_str_dup(client->base.arena, response.member_id));
    client->generation = response.generation_id;
    client->heartbeat_us = redrive_now_us(client) + HEARTBEAT_US;
    if (str_is_null(client->member_id))
        return redrive_out_of_memory(client);
    if (response.leader.length == 0) /* the group has members of the newer consumer protocol */
        return check_progress_group(client, KAFKA_INCONSISTENT_GROUP_PROTOCOL);
    return sync_progress_group(client);
}

void progress_group_leave(struct redrive_client *client)
{
    struct leave_group_request_member_identity member = {.member_id = client->member_id,
                                                         .group_instance_id = MEMBER_NAME};
    struct leave_group_request request = {
        .group_id = client->group, .member_id = STR_LITERAL(""), .members = &member, .members_count = 1};
    struct leave_group_response response;
    const struct outgoing_request exchange = {.broker = client->base.coordinator,
                                              .api_key = API_LEAVE_GROUP,
                                              .version = 3,
                                              .request = &request,
                                              .response = &response,
                                              .arena = client->base.scratch};

    if (!str_is_null(client->member_id))
        client->host->sender->send(client->host->sender, &exchange);
}

static bool send_due_heartbeat(struct redrive_client *client)
{
    struct heartbeat_request request = {.group_id = client->group,
                                        .generation_id = client->generation,
                                        .member_id = client->member_id,
                                        .group_instance_id = MEMBER_NAME};
    struct heartbeat_response response;

    if (str_is_null(client->member_id) || redrive_now_us(client) < client->heartbeat_us)
        return true;
    client->heartbeat_us = redrive_now_us(client) + HEARTBEAT_US;
    return call_progress_group(client, API_HEARTBEAT, 3, &request, &response, error_of_heartbeat);
}

bool progress_group_wait(struct redrive_client *client, int64_t wait_us)
{
    do {
        if (!client->host->sender->wait(client->host->sender, min_i64(wait_us, WAIT_US_MAX))) {
            client->result->has_more = true;
            return false;
        }
        if (!send_due_heartbeat(client))
            return false;
        wait_us -= WAIT_US_MAX;
    } while (wait_us > 0);
    return true;
}

/* ---- offsets ---- */

static enum kafka_error error_of_loading(const void *message)
{
    const struct offset_fetch_response *response = message;

    if (response->error_code != KAFKA_NONE)
        return response->error_code;
    if (response->topics_count != 1 || response->topics->partitions_count != 1)
        return MALFORMED_RESPONSE;
    return response->topics->partitions->error_code;
}

bool progress_load(struct redrive_client *client, const struct routed_topic *topic, int32_t partition,
                   struct redrive_progress *ret)
{
    struct offset_fetch_request_topic wanted = {
        .name = topic->name, .partition_indexes = &partition, .partition_indexes_count = 1};
    struct offset_fetch_request request = {.group_id = client->group, .topics = &wanted, .topics_count = 1};
    struct offset_fetch_response response;
    int64_t topic_key = progress_key_of_topic(&topic->id);

    progress_free(ret);
    if (!call_progress_group(client, API_OFFSET_FETCH, 7, &request, &response, error_of_loading))
        return false;
    if (!progress_parse(response.topics->partitions->committed_offset, response.topics->partitions->metadata,
                        ret))
        return redrive_fail(
            client, KAFKA_NONE,
            "the progress in the group %.*s cannot be read: use the release that wrote it, or "
            "reset the group's offsets",
            STR_FORMAT(client->group));
    /* Commits go by name, so a run that outlives its topic leaves progress behind for the next one. */
    if (ret->topic_key != 0 && ret->topic_key != topic_key)
        return redrive_fail(client, KAFKA_NONE,
                            "the progress in the group %.*s belongs to an earlier topic named %.*s: reset "
                            "the group's offsets to the first dead letters that are not sent back",
                            STR_FORMAT(client->group), STR_FORMAT(topic->name));
    ret->topic_key = topic_key;
    return true;
}

static enum kafka_error error_of_storing(const void *message)
{
    const struct offset_commit_response *response = message;

    if (response->topics_count != 1 || response->topics->partitions_count != 1)
        return MALFORMED_RESPONSE;
    return response->topics->partitions->error_code;
}

bool progress_store(struct redrive_client *client, struct str topic, int32_t partition,
                    const struct redrive_progress *progress)
{
    char text[PROGRESS_TEXT_BYTES];
    struct offset_commit_request_partition part;
    struct offset_commit_request_topic wanted = {.name = topic, .partitions = &part, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = client->group,
                                            .generation_id_or_member_epoch = client->generation,
                                            .member_id = client->member_id,
                                            .retention_time_ms = RETENTION_MS,
                                            .topics = &wanted,
                                            .topics_count = 1};
    struct offset_commit_response response;

    if (str_is_null(client->member_id))
        return true;
    message_init(&offset_commit_request_partition_schema, &part);
    part.partition_index = partition;
    part.committed_offset = progress->offset;
    part.committed_metadata = progress_format(progress, text);
    if (str_is_null(part.committed_metadata))
        return redrive_out_of_memory(client);
    return call_progress_group(client, API_OFFSET_COMMIT, COMMIT_VERSION, &request, &response,
                               error_of_storing);
}
