#include "broker/services/admin/rest/api_mirror.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "common/list.h"
#include "protocol/ops/mirror/status.h"

struct mirror_call {
    struct request_sender sender;
    struct http_call *call;
    const struct metadata_image *image;
    struct mirror_status status;
};

static enum kafka_error send_for_mirror(struct request_sender *sender,
                                        const struct outgoing_request *outgoing)
{
    struct http_call *call = CONTAINER_OF(sender, struct mirror_call, sender)->call;
    enum pst_status status = http_send_to_broker(call, outgoing->broker, PEER_CALL_MS, outgoing->api_key,
                                                 outgoing->version, outgoing->request, outgoing->response);

    return error_of_send(call->admin->api, outgoing->api_key, status);
}

static bool add_mirrored_topic(void *arg, const struct metadata_topic *topic)
{
    struct mirror_call *found = arg;
    enum mirror_stage stage = topic_mirror_setting(found->image, metadata_topic_name(topic)).stage;
    struct unprotected_replica unprotected = NO_UNPROTECTED_REPLICA;

    if (stage == MIRROR_STAGE_NONE)
        return true;
    if (!metadata_is_standalone(found->call->admin->api->metadata))
        unprotected.broker = copy_replica_without_mirroring(found->image, topic, &unprotected.partition);
    mirror_status_add_topic(&found->status, metadata_topic_name(topic), stage, topic->partition_count,
                            unprotected);
    return true;
}

/* Returns whether every running broker has responded. */
static bool ask_brokers_for_copies(struct mirror_call *found)
{
    int32_t own_id = found->call->admin->api->node_id;
    bool is_complete = mirror_status_add_broker(&found->status, own_id) == KAFKA_NONE;

    for (unsigned i = 0; i < metadata_broker_count(found->image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(found->image, i);

        if (broker->id != own_id && !broker->fenced)
            is_complete &= mirror_status_add_broker(&found->status, broker->id) == KAFKA_NONE;
    }
    return is_complete;
}

static void put_mirror_status(struct buf *to, const struct mirror_status *status)
{
    mirror_source_put_json(to, status);
    json_open(to, "copies", '[');
    for (size_t i = 0; i < status->copy_count; i++) {
        json_open(to, NULL, '{');
        copy_status_put_json(to, &status->copies[i]);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_open(to, "refused", '[');
    for (size_t i = 0; i < status->refused_count; i++) {
        json_open(to, NULL, '{');
        refused_topic_put_json(to, &status->refused[i]);
        json_close(to, '}');
    }
    json_close(to, ']');
}

void handle_get_mirror(struct http_call *call)
{
    struct mirror_call found = {.sender.send = send_for_mirror,
                                .call = call,
                                .status = {.sender = &found.sender, .arena = call->arena}};
    struct buf *to = &call->response_body;
    bool is_complete;

    if (!api_require_cluster(call, ACL_DESCRIBE) || (found.image = api_image(call)) == NULL)
        return;
    metadata_topic_each(found.image, add_mirrored_topic, &found);
    is_complete = ask_brokers_for_copies(&found);
    if (!mirror_status_finish(&found.status)) {
        http_problem(call, 503, NULL, NULL,
                     "the state of the mirror does not fit in memory: use penstock mirror status");
        return;
    }
    json_open(to, NULL, '{');
    put_mirror_status(to, &found.status);
    json_put_bool(to, "complete", is_complete);
    json_close(to, '}');
    api_respond(call);
}
