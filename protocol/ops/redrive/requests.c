#include "protocol/ops/redrive/requests.h"

#include <stdarg.h>
#include <stdio.h>

bool redrive_fail(struct redrive_client *client, enum kafka_error error, const char *format, ...)
{
    struct redrive_result *result = client->result;
    va_list arguments;
    size_t length;

    va_start(arguments, format);
    vsnprintf(result->problem, sizeof result->problem, format, arguments);
    va_end(arguments);
    length = strlen(result->problem);
    if (error != KAFKA_NONE)
        snprintf(result->problem + length, sizeof result->problem - length, ": %s", kafka_error_text(error));
    result->error = error;
    return false;
}

bool redrive_out_of_memory(struct redrive_client *client)
{
    redrive_fail(client, KAFKA_NONE, "out of memory");
    client->result->error = KAFKA_UNKNOWN_SERVER_ERROR;
    return false;
}

bool redrive_topic_open(struct redrive_client *client, struct str name, struct routed_topic *ret)
{
    enum kafka_error error = blocking_open_topic(&client->base, name, ret);

    return error == KAFKA_NONE || redrive_fail(client, error, "%.*s", STR_FORMAT(name));
}

bool redrive_find_bound(struct redrive_client *client, struct routed_topic *topic, int32_t partition,
                        enum partition_bound bound, int64_t *ret)
{
    enum kafka_error error = blocking_find_bound(&client->base, topic, partition, bound, ret);

    return error == KAFKA_NONE || redrive_fail(client, error, "%.*s %d", STR_FORMAT(topic->name), partition);
}
