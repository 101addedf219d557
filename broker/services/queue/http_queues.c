#include "broker/services/queue/http_queues.h"

#include "broker/services/queue/job_outbox.h"
#include "broker/services/queue/queue_member.h"

#include <stdlib.h>

struct http_queues *http_queues_new(struct http_server *server, const struct admin *admin)
{
    struct http_queues *queues = malloc(sizeof *queues);

    if (queues == NULL)
        return NULL;
    *queues =
        (struct http_queues){.server = server, .admin = admin, .under_way = 1, .members = hashmap_new()};
    completion_init(&queues->drained);
    list_init(&queues->all_members);
    queues->outbox = job_outbox_new(queues);
    if (queues->members != NULL && queues->outbox != NULL)
        return queues;
    http_queues_free(queues);
    return NULL;
}

static void begin_queues_stop(struct mail *mail)
{
    struct http_queues *queues = CONTAINER_OF(mail, struct http_queues, stop);

    queues->stopped_ms = queue_time_ms();
    queue_members_wake(queues);
    queues_note_ended(queues);
}

void http_queues_stop(struct http_queues *queues)
{
    if (queues == NULL)
        return;
    queues->stop.deliver = begin_queues_stop;
    http_server_post(queues->server, &queues->stop);
    completion_wait(&queues->drained);
    workers_free(queues->heartbeats);
    queues->heartbeats = NULL;
}

void http_queues_flush(struct http_queues *queues)
{
    if (queues != NULL)
        job_outbox_stop(queues->outbox);
}

void http_queues_free(struct http_queues *queues)
{
    if (queues == NULL)
        return;
    job_outbox_free(queues->outbox);
    hashmap_free(queues->members);
    free(queues);
}
