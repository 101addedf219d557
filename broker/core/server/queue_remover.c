#include "broker/core/server/queue_remover.h"

#include "broker/core/request/call.h"
#include "broker/core/server/broker_client.h"
#include "common/os/logger.h"
#include "protocol/ops/queue/queue.h"

#define REMOVER_CLIENT_ID   "penstock-queue-remover"
#define REMOVAL_ARENA_BYTES (32u << 20)
#define REMOVAL_MS          5000 /* well below the timeout of the client that waits */

struct removal_sender {
    struct request_sender base;
    const struct queue_removal *removal;
};

static enum kafka_error send_for_removal(struct request_sender *sender,
                                         const struct outgoing_request *outgoing)
{
    const struct queue_removal *removal = CONTAINER_OF(sender, struct removal_sender, base)->removal;
    const struct api_env *api = removal->call->env;
    const struct broker_client client = {.api = api,
                                         .user = removal->call->principal,
                                         .arena = outgoing->arena,
                                         .timeout_ms = REMOVAL_MS,
                                         .network = removal->remover->network,
                                         .client_id = REMOVER_CLIENT_ID};

    if (atomic_load(&removal->remover->is_stopped))
        return KAFKA_NETWORK_EXCEPTION;
    return error_of_send(api, outgoing->api_key,
                         send_to_broker(&client, outgoing->broker < 0 ? api->node_id : outgoing->broker,
                                        outgoing->api_key, outgoing->version, outgoing->request,
                                        outgoing->response));
}

static bool pause_removal(struct request_sender *sender, int64_t wait_us)
{
    return !completion_wait_for(&CONTAINER_OF(sender, struct removal_sender, base)->removal->remover->stop,
                                wait_us);
}

static void remove_rest_of_queue(const struct queue_removal *removal, struct str name)
{
    struct removal_sender sender = {{send_for_removal, pause_removal}, removal};
    struct queue_client client = {&sender.base, arena_new(REMOVAL_ARENA_BYTES), REMOVAL_MS,
                                  .problem = "out of memory"};

    if (client.arena == NULL ||
        (!queue_delete(&client, name) && client.error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION))
        LOG_WARN("queue.incomplete",
                 "queue=%.*s reason=\"%s\" help=\"its topic is deleted; remove the other parts with penstock "
                 "queues delete\"",
                 STR_FORMAT(name), client.problem);
    arena_free(client.arena);
}

static void run_queue_removal(struct worker_job *job)
{
    struct queue_removal *removal = CONTAINER_OF(job, struct queue_removal, job);

    for (size_t i = 0; i < removal->count; i++)
        remove_rest_of_queue(removal, removal->names[i]);
    removal->done(removal);
}

bool queue_remover_submit(struct queue_remover *remover, struct queue_removal *removal)
{
    bool is_submitted;

    if (str_equal_text(removal->call->client_id, REMOVER_CLIENT_ID)) /* the thread would wait for itself */
        return false;
    removal->remover = remover;
    removal->job = (struct worker_job){.run = run_queue_removal};
    pthread_mutex_lock(&remover->lock);
    is_submitted = !atomic_load(&remover->is_stopped) &&
                   (remover->thread != NULL || workers_new("queue-remover", 1, &remover->thread) == PST_OK);
    if (is_submitted)
        workers_submit(remover->thread, &removal->job);
    pthread_mutex_unlock(&remover->lock);
    return is_submitted;
}

void queue_remover_init(struct queue_remover *remover, struct socket_server *network, struct api_env *api)
{
    *remover = (struct queue_remover){.network = network, .lock = PTHREAD_MUTEX_INITIALIZER};
    completion_init(&remover->stop);
    api->queue_remover = remover;
    api->remove_queues = queue_remover_submit;
}

void queue_remover_stop(struct queue_remover *remover)
{
    pthread_mutex_lock(&remover->lock);
    atomic_store(&remover->is_stopped, true);
    pthread_mutex_unlock(&remover->lock);
    if (remover->thread != NULL)
        completion_signal(&remover->stop);
    workers_free(remover->thread);
    remover->thread = NULL;
}
