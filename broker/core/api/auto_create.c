#include "broker/core/api/auto_create.h"

#include "broker/core/metadata/own_topics.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/forward.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_topics.h"

#define CREATION_TIMEOUT_MS 1000 /* clients retry */
#define CREATION_VERSION    7

struct auto_creation {
    struct forwarding forwarding;
    struct create_topics_request request;
    void (*done)(struct call *call, const enum kafka_error *errors);
    const enum kafka_error *errors;
};

static void on_topics_auto_created(struct forwarding *forwarding, enum kafka_error error, const void *message)
{
    struct auto_creation *creation = CONTAINER_OF(forwarding, struct auto_creation, forwarding);
    const struct create_topics_response *response = message;

    for (int32_t i = 0; error == KAFKA_NONE && i < response->topics_count; i++) {
        const struct create_topics_response_creatable_topic_result *topic = &response->topics[i];

        if (topic->error_code == KAFKA_NONE)
            change_log_auto_created(forwarding->call, topic->name);
        else if (topic->error_code != KAFKA_TOPIC_ALREADY_EXISTS)
            LOG_WARN("api.topic.not_created", "topic=\"%.*s\" reason=\"%.*s\"", STR_FORMAT(topic->name),
                     STR_FORMAT(topic->error_message));
    }
    creation->done(forwarding->call, creation->errors);
}

void auto_create_topics(struct call *call, const struct metadata_new_topic *topics, unsigned count,
                        void (*done)(struct call *call, const enum kafka_error *errors),
                        const enum kafka_error *errors)
{
    const struct broker_options *options = call->env->options;
    struct auto_creation *creation = arena_alloc_zero(call->arena, sizeof *creation);
    struct create_topics_request_creatable_topic *wanted = arena_array(call->arena, count, sizeof *wanted);

    if (creation == NULL || wanted == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    message_init(&create_topics_request_schema, &creation->request);
    creation->request.timeout_ms = CREATION_TIMEOUT_MS;
    creation->request.topics = wanted;
    for (unsigned i = 0; i < count; i++) {
        if (metadata_name_is_internal(topics[i].name)) /* its coordinator creates it on demand */
            continue;
        wanted[creation->request.topics_count++] =
            (struct create_topics_request_creatable_topic){.name = topics[i].name,
                                                           .num_partitions = new_topic_partitions(options),
                                                           .replication_factor = new_topic_replicas(options)};
    }
    creation->done = done;
    creation->errors = errors;
    creation->forwarding = (struct forwarding){.call = call,
                                               .api_key = API_CREATE_TOPICS,
                                               .version = CREATION_VERSION,
                                               .body = &creation->request,
                                               .timeout_ms = CREATION_TIMEOUT_MS,
                                               .is_automatic = true,
                                               .on_response = on_topics_auto_created};
    if (creation->request.topics_count > 0)
        forward_request(&creation->forwarding);
    else
        done(call, errors);
}
