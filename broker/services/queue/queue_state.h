/* What the modules of this folder share. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_STATE_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_STATE_H

#include "broker/core/request/env.h"
#include "broker/core/share/share_request.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http.h"
#include "common/os/completion.h"
#include "protocol/error_codes.h"

#define QUEUE_SHARE_VERSION 2 /* of ShareFetch and ShareAcknowledge */
/* A broker that does not know receipts refuses this epoch, because it finds no session. */
#define QUEUE_SESSION_EPOCH 1
#define QUEUE_NO_MEMORY     KAFKA_UNKNOWN_SERVER_ERROR

struct http_queues {
    /* any thread */
    struct http_server *server;
    const struct admin *admin;
    struct job_outbox *outbox;
    _Atomic unsigned under_way; /* members and fetches, and one more until the stop begins */
    struct completion drained;  /* under_way has reached 0, so the stop can go on */
    _Atomic int64_t stopped_ms; /* when the stop began; 0 before */

    /* the HTTP server's thread */
    struct hashmap *members;    /* struct queue_member, by its key */
    struct list all_members;    /* also those that are leaving */
    struct workers *heartbeats; /* NULL until the first member */
    struct mail stop;
};

/* Any thread may call these. */

int64_t queue_time_ms(void); /* monotonic; the clock of the HTTP server's timers */
/* Returns how long to wait for another broker that has to store a group's state, in ms. */
int64_t queue_peer_timeout_ms(const struct http_queues *queues);
/* Returns the error for the status of a failed struct peer_call. */
enum kafka_error queue_peer_error(enum pst_status status);
/* The `find` of a struct share_request whose user's permissions are checked already. */
enum kafka_error queue_find_partition(struct share_request *request, const struct partition_key *key,
                                      struct partition **ret);
/* Returns a static text that tells a worker what an error of a leader or a coordinator means. */
const char *queue_error_text(enum kafka_error error);

/* Counts under_way down. */
static inline void queues_note_ended(struct http_queues *queues)
{
    if (--queues->under_way == 0)
        completion_signal(&queues->drained);
}

#endif
