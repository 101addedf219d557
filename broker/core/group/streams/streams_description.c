/* The description of a topology (KIP-1331) lists its sources, processors and sinks for people to read. The
 * coordinator asks each member for it once, and keeps the latest one in memory, in its encoded form. */
#include "broker/core/group/streams/streams_internal.h"
#include "broker/core/security/authorizer.h"

#include "msg/streams_group_topology_description_update.h"

#define DESCRIPTION_BYTES_MAX 1000000 /* encoded */

enum { NODE_SOURCE = 1, NODE_PROCESSOR = 2, NODE_SINK = 3 };
enum { DESCRIPTION_NOT_STORED = 1, DESCRIPTION_ERROR = 2, DESCRIPTION_AVAILABLE = 3 };

typedef struct streams_group_topology_description_update_request update_request;
typedef struct streams_group_topology_description_update_request_topology_description sent_description;
typedef struct streams_group_describe_response_topology_description shown_description;
typedef struct streams_group_describe_response_topology_description_node shown_node;

/* ---- StreamsGroupTopologyDescriptionUpdate; *message is set only for an error with its own text ---- */

/* Kafka's admin client fails on nodes of other types. */
static bool has_valid_node_types(const sent_description *sent)
{
    for (int32_t i = 0; i < sent->subtopologies_count; i++) {
        for (int32_t k = 0; k < sent->subtopologies[i].nodes_count; k++) {
            int8_t type = sent->subtopologies[i].nodes[k].node_type;

            if (type < NODE_SOURCE || type > NODE_SINK)
                return false;
        }
    }
    for (int32_t i = 0; i < sent->global_stores_count; i++)
        if (sent->global_stores[i].source.node_type != NODE_SOURCE ||
            sent->global_stores[i].processor.node_type != NODE_PROCESSOR)
            return false;
    return true;
}

/* The previous description is dropped even if this one cannot be kept, because it may be outdated. */
static enum kafka_error keep_description(struct shard *shard, const struct shard_request *request,
                                         struct streams_group *streams, const char **message)
{
    const update_request *body = request->body;
    enum pst_status status;
    struct buf encoded;

    buf_init(&encoded, DESCRIPTION_BYTES_MAX);
    status = message_encode(&streams_group_topology_description_update_request_topology_description_schema, 0,
                            &body->topology_description, &encoded);
    if (status == PST_FULL)
        *message = "the description needs more than 1,000,000 bytes; the application runs without it";
    else if (status != PST_OK || !streams_memory_allows_optional(&streams->charge, request->principal,
                                                                 streams->description.length, encoded.length))
        *message = "the coordinator has no memory for the description; the application runs without it";
    streams_group_set_text(shard, streams, &streams->description,
                           *message == NULL ? buf_view(&encoded) : str_null());
    buf_free(&encoded);
    return *message == NULL ? KAFKA_NONE : KAFKA_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED;
}

static enum kafka_error update_description(struct shard *shard, const struct shard_request *request,
                                           const char **message)
{
    const update_request *body = request->body;
    struct streams_group *streams = streams_group_find(shard, body->group_id);
    struct streams_member *member;

    if (group_id_is_blank(body->group_id) || group_id_is_blank(body->member_id)) {
        *message = "member and group ids must not be empty";
        return KAFKA_INVALID_REQUEST;
    }
    if (streams == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    member = streams_member_find(streams, body->member_id);
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    member->has_described = true;
    if (streams->topology == NULL || body->topology_epoch != streams->topology->record.epoch)
        *message = "the description has another topology epoch than the group";
    else if (!has_valid_node_types(&body->topology_description))
        *message = "a node of the description has a wrong type";
    return *message != NULL ? KAFKA_INVALID_REQUEST : keep_description(shard, request, streams, message);
}

void streams_update_description(struct shard *shard, struct shard_request *request)
{
    struct streams_group_topology_description_update_response response = {0};
    const char *message = NULL;

    response.error_code = update_description(shard, request, &message);
    if (response.error_code != KAFKA_NONE)
        response.error_message = str_of(message != NULL ? message : kafka_error_text(response.error_code));
    shard_respond(shard, request, &response);
}

/* ---- StreamsGroupDescribe ---- */

/* The handler authorizes the topics of the topology. The description also has the output topics and the
 * global ones. It names a repartition topic without the application's id in front. */
static bool may_see_node_topic(const struct shard_request *request, const struct streams_group *streams,
                               struct str name)
{
    const char *internal;

    if (str_is_null(name) ||
        authorize(request->authorizer, request->principal, ACL_DESCRIBE, ACL_TOPIC, name))
        return true;
    internal =
        arena_printf(request->arena, "%.*s-%.*s", STR_FORMAT(group_id(streams->group)), STR_FORMAT(name));
    return internal != NULL && streams->topology != NULL &&
           topology_find_topic(streams->topology, str_of(internal)) != NULL;
}

static bool may_see_node(const struct shard_request *request, const struct streams_group *streams,
                         const shown_node *node)
{
    for (int32_t i = 0; i < node->source_topics_count; i++)
        if (!may_see_node_topic(request, streams, node->source_topics[i]))
            return false;
    return may_see_node_topic(request, streams, node->sink_topic);
}

static bool may_see_description(const struct shard_request *request, const struct streams_group *streams,
                                const shown_description *shown)
{
    for (int32_t i = 0; i < shown->subtopologies_count; i++)
        for (int32_t k = 0; k < shown->subtopologies[i].nodes_count; k++)
            if (!may_see_node(request, streams, &shown->subtopologies[i].nodes[k]))
                return false;
    for (int32_t i = 0; i < shown->global_stores_count; i++)
        if (!may_see_node(request, streams, &shown->global_stores[i].source) ||
            !may_see_node(request, streams, &shown->global_stores[i].processor))
            return false;
    return true;
}

/* Version 1 of the response has the same wire format for a description as the request that sends it. */
bool streams_add_description(const struct shard_request *request, const struct streams_group *streams,
                             struct streams_group_describe_response_described_group *to)
{
    struct wire_reader reader;
    shown_description *shown;

    if (str_is_null(streams->description)) {
        to->topology_description_status = DESCRIPTION_NOT_STORED;
        return true;
    }
    reader = wire_reader_of(streams->description.at, streams->description.length);
    shown = arena_alloc(request->arena, sizeof *shown);
    if (shown == NULL || message_decode(&streams_group_describe_response_topology_description_schema, 1,
                                        &reader, request->arena, shown) != PST_OK) {
        to->topology_description_status = DESCRIPTION_ERROR;
        return true;
    }
    to->topology_description = shown;
    to->topology_description_status = DESCRIPTION_AVAILABLE;
    return request->authorizer == NULL || may_see_description(request, streams, shown);
}
