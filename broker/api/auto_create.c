#include "broker/api/auto_create.h"

#include "broker/options/options.h"
#include "broker/request/change_log.h"
#include "broker/request/forward.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/create_topics.h"

#define CREATION_TIMEOUT_MS 1000 /* clients retry */
#define CREATION_VERSION    7

struct creation_wish {
    struct forwarding forwarding;
    struct create_topics_request request;
    void (*done)(struct call *call, const int16_t *errors);
    const int16_t *errors;
};

static void wished_topics_created(struct forwarding *forwarding, int16_t error, const void *message)
{
    struct creation_wish *wish = CONTAINER_OF(forwarding, struct creation_wish, forwarding);
    const struct create_topics_response *response = message;

    for (int32_t i = 0; error == KAFKA_NONE && i < response->topics_count; i++) {
        const struct create_topics_response_creatable_topic_result *topic = &response->topics[i];

        if (topic->error_code == KAFKA_NONE)
            change_log_first_use(forwarding->call, topic->name);
        else if (topic->error_code != KAFKA_TOPIC_ALREADY_EXISTS)
            LOG_WARN("api.topic.not_created", "topic=\"%.*s\" reason=\"%.*s\"", STR_FORMAT(topic->name),
                     STR_FORMAT(topic->error_message));
    }
    wish->done(forwarding->call, wish->errors);
}

/* Returns -1 if the option is not set, which leaves the choice to the controller. */
static int32_t chosen_number(const struct broker_options *options, const char *key, int64_t value)
{
    return options_is_set(options, options_find(key)) ? (int32_t)value : -1;
}

void wished_topics_create(struct call *call, const struct metadata_new_topic *topics, unsigned count,
                          void (*done)(struct call *call, const int16_t *errors), const int16_t *errors)
{
    const struct broker_options *options = call->env->options;
    struct creation_wish *wish = arena_alloc_zero(call->arena, sizeof *wish);
    struct create_topics_request_creatable_topic *wanted = arena_array(call->arena, count, sizeof *wanted);

    if (wish == NULL || wanted == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    message_init(&create_topics_request_schema, &wish->request);
    wish->request.timeout_ms = CREATION_TIMEOUT_MS;
    wish->request.topics = wanted;
    for (unsigned i = 0; i < count; i++) {
        if (metadata_name_is_internal(topics[i].name)) /* its coordinator creates it on demand */
            continue;
        wanted[wish->request.topics_count++] = (struct create_topics_request_creatable_topic){
            .name = topics[i].name,
            .num_partitions = chosen_number(options, "num.partitions", OPTION_NOW(options, num_partitions)),
            .replication_factor = (int16_t)chosen_number(options, "default.replication.factor",
                                                         options->default_replication_factor)};
    }
    wish->done = done;
    wish->errors = errors;
    wish->forwarding = (struct forwarding){.call = call,
                                           .api_key = API_CREATE_TOPICS,
                                           .version = CREATION_VERSION,
                                           .body = &wish->request,
                                           .timeout_ms = CREATION_TIMEOUT_MS,
                                           .is_automatic = true,
                                           .answered = wished_topics_created};
    if (wish->request.topics_count > 0)
        forward_request(&wish->forwarding);
    else
        done(call, errors);
}
