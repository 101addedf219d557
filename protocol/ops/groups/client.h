/* How the operations on groups send their requests, repeat them and fail. Thread: the operation's; the
 * functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_CLIENT_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_CLIENT_H

#include "protocol/ops/sender.h"

struct group_client {
    struct request_sender *sender;
    struct arena *arena; /* holds all results */
    int64_t patience_ms; /* for how long each step is repeated after retriable errors */
    /* A function of this folder that returns false has set these two. */
    enum kafka_error error; /* INVALID_REQUEST also stands for a refusal that Kafka has no code for */
    char problem[1024];
    bool is_in_doubt; /* the last change has failed, but may still take effect */

    /* private */
    bool has_silent_broker;
    int32_t silent_broker;
};

/* These two return false. */
bool group_fail(struct group_client *client, enum kafka_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
bool group_lacks_memory(struct group_client *client);
/* Returns whether there is a response. The broker that has last failed to respond is not asked again before
 * the next pause. `outgoing` needs no arena. */
bool group_send(struct group_client *client, struct outgoing_request outgoing);
/* Pauses before the next attempt, or returns false if there must be none. `began_us` is monotonic. */
bool group_pause(struct group_client *client, int64_t began_us);

#endif
