#include "protocol/ops/groups/client.h"

#include "common/minmax.h"
#include "common/os/clock.h"

#include <stdarg.h>
#include <stdio.h>

#define FIRST_PAUSE_US   10000
#define LONGEST_PAUSE_US 500000

bool group_fail(struct group_client *client, enum kafka_error error, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(client->problem, sizeof client->problem, format, arguments);
    va_end(arguments);
    client->error = error;
    return false;
}

bool group_lacks_memory(struct group_client *client)
{
    return group_fail(client, KAFKA_UNKNOWN_SERVER_ERROR, "out of memory");
}

bool group_send(struct group_client *client, struct outgoing_request outgoing)
{
    struct request_sender *sender = client->sender;
    enum kafka_error error = KAFKA_REQUEST_TIMED_OUT;

    outgoing.arena = client->arena;
    sender->problem = NULL;
    if (!client->has_silent_broker || client->silent_broker != outgoing.broker)
        error = sender->send(sender, &outgoing);
    if (kafka_error_is_retriable(error)) {
        client->has_silent_broker = true;
        client->silent_broker = outgoing.broker;
    }
    return error == KAFKA_NONE ||
           group_fail(client, error, "%s",
                      sender->problem != NULL ? sender->problem : kafka_error_text(error));
}

bool group_pause(struct group_client *client, int64_t began_us)
{
    int64_t passed_us = clock_monotonic_us(&real_clock) - began_us;

    if (passed_us / 1000 >= client->patience_ms)
        return false;
    client->has_silent_broker = false;
    return client->sender->wait(client->sender, min_i64(FIRST_PAUSE_US + passed_us / 2, LONGEST_PAUSE_US));
}
