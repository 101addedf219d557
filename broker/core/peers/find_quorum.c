/* Asks a controller who the voters are, for a node that has not started its broker. */
#include "broker/core/peers/controller_question.h"
#include "msg/describe_cluster.h"
#include "msg/describe_quorum.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdio.h>

#define ATTEMPT_MS           2000
#define ENDPOINT_CONTROLLERS 2

/* The calling thread waits while the peers thread does the I/O. */
struct quorum_lookup {
    struct controller_question question;
    const char *cluster_id;
    struct controller_address leader; /* its port is 0 if it is unknown */
    bool is_our_cluster;
    bool is_described;
    quorum_reader reader;
    void *arg;
};

static void note_active_controller_address(struct peer_request *request, link_err_t error, const char *text,
                                           const void *message)
{
    struct quorum_lookup *lookup = CONTAINER_OF(request, struct quorum_lookup, question.request);
    const struct describe_cluster_response *response = message;

    (void)text;
    lookup->is_our_cluster = error == LINK_ERR_NONE && response->error_code == KAFKA_NONE &&
                             str_equal_text(response->cluster_id, lookup->cluster_id);
    for (int32_t i = 0; lookup->is_our_cluster && i < response->brokers_count; i++) {
        if (response->brokers[i].broker_id != response->controller_id)
            continue;
        snprintf(lookup->leader.host, sizeof lookup->leader.host, "%.*s",
                 STR_FORMAT(response->brokers[i].host));
        lookup->leader.port = (uint16_t)response->brokers[i].port;
    }
    completion_signal(&lookup->question.done);
}

static void note_quorum_description(struct peer_request *request, link_err_t error, const char *text,
                                    const void *message)
{
    struct quorum_lookup *lookup = CONTAINER_OF(request, struct quorum_lookup, question.request);
    const struct describe_quorum_response *response = message;

    (void)text;
    lookup->is_described = error == LINK_ERR_NONE && response->error_code == KAFKA_NONE &&
                           response->topics_count == 1 && response->topics[0].partitions_count == 1 &&
                           response->topics[0].partitions[0].error_code == KAFKA_NONE;
    if (lookup->is_described)
        lookup->reader(lookup->arg, response->topics[0].partitions);
    completion_signal(&lookup->question.done);
}

static void ask_one_controller(struct quorum_lookup *lookup, const struct peer_request *request)
{
    lookup->question.request = *request;
    lookup->question.request.timeout_ms = ATTEMPT_MS;
    controller_question_ask(&lookup->question);
}

bool peers_find_quorum(struct peers *peers, const struct controller_address *address, const char *cluster_id,
                       quorum_reader reader, void *arg)
{
    struct quorum_lookup lookup = {.question.peers = peers,
                                   .question.address = address,
                                   .cluster_id = cluster_id,
                                   .reader = reader,
                                   .arg = arg};
    const struct describe_cluster_request cluster = {.endpoint_type = ENDPOINT_CONTROLLERS};
    struct describe_quorum_request_partition_data partition = {0};
    struct describe_quorum_request_topic_data topic = {
        .topic_name = STR_LITERAL("__cluster_metadata"), .partitions = &partition, .partitions_count = 1};
    const struct describe_quorum_request quorum = {.topics = &topic, .topics_count = 1};
    const struct peer_request describe = {.api_key = API_DESCRIBE_QUORUM,
                                          .version_min = 2, /* the first with directory ids */
                                          .version_max = 2,
                                          .body = &quorum,
                                          .on_response = note_quorum_description};

    ask_one_controller(&lookup, &(struct peer_request){.api_key = API_DESCRIBE_CLUSTER,
                                                       .version_min = 1,
                                                       .version_max = 2,
                                                       .body = &cluster,
                                                       .on_response = note_active_controller_address});
    if (!lookup.is_our_cluster)
        return false;
    ask_one_controller(&lookup, &describe);
    if (!lookup.is_described && lookup.leader.port != 0) { /* this node's options may not list the leader */
        lookup.question.address = &lookup.leader;
        ask_one_controller(&lookup, &describe);
    }
    return lookup.is_described;
}
