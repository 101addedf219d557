/* Gets an idempotent producer's id and epoch (InitProducerId), to which its sequence numbers belong.
 *
 * Thread: the reactor's. */
#include "client/producer/producer.h"
#include "protocol/error_codes.h"

#include "msg/init_producer_id.h"
#include "protocol/api.h"

#include <stdlib.h>

struct identity_request {
    struct request request;
    struct pst_producer *producer;
};

static bool fill_identity(struct request *request, int16_t version, struct arena *arena, void *message)
{
    struct init_producer_id_request *it = message;

    (void)request;
    (void)version;
    (void)arena;
    it->transactional_id = str_null();
    it->transaction_timeout_ms = INT32_MAX; /* what Java sends without transactions */
    return true;
}

static void failed(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct pst_client *client = producer->client;

    producer->identity_retry_at_us =
        client_now_us(client) + config_backoff_us(client->config, producer->identity_failures++);
    if (error_action(code) == ERROR_FATAL)
        producer_end(producer, code, text);
    if (error_action(code) == ERROR_REPORT && code != producer->identity_error)
        events_emit(&client->events, (struct pst_event){.type = PST_EVENT_REFUSED, .code = code},
                    "getting a producer id: %s", text);
    producer->identity_error = code;
    /* The broker would refuse the records too.  The next record makes the producer ask again. */
    if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED || code == PST_ERR_UNSUPPORTED)
        producer_fail_batches(producer, BATCHES_WAITING, code, text);
}

static void on_identity_response(struct request *request, pst_err_t code, const char *text,
                                 const void *message)
{
    struct pst_producer *producer = CONTAINER_OF(request, struct identity_request, request)->producer;
    const struct init_producer_id_response *response = message;

    producer->identity_in_flight = false;
    if (code == PST_ERR_NONE && response->error_code != 0) {
        code = response->error_code;
        /* A producer id requires WRITE on any one topic.  Without that, brokers report the older cluster
         * permission. */
        text = code == KAFKA_CLUSTER_AUTHORIZATION_FAILED
                   ? "this user lacks the WRITE permission on the topic"
                   : pst_err_text(code);
    }
    if (code != PST_ERR_NONE) {
        failed(producer, code, text);
    } else {
        producer->identity_failures = 0;
        producer->identity_error = PST_ERR_NONE;
        pthread_mutex_lock(&producer->lock);
        producer->identity = (struct identity){response->producer_id, response->producer_epoch};
        pthread_mutex_unlock(&producer->lock);
    }
    producer_pump(producer);
}

static void free_identity_request(struct request *request)
{
    free(CONTAINER_OF(request, struct identity_request, request));
}

void producer_request_identity(struct pst_producer *producer)
{
    struct cluster *cluster = &producer->client->cluster;
    struct identity_request *init_request;

    if (producer->identity_in_flight || client_now_us(producer->client) < producer->identity_retry_at_us)
        return;
    init_request = calloc(1, sizeof *init_request);
    if (init_request == NULL) {
        failed(producer, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
        return;
    }
    init_request->producer = producer;
    init_request->request = (struct request){.api_key = API_INIT_PRODUCER_ID,
                                             .version_max = 5,
                                             .fill = fill_identity,
                                             .on_response = on_identity_response,
                                             .free_request = free_identity_request};
    producer->identity_in_flight = true;
    request_send(producer->client, &init_request->request,
                 cluster_channel(cluster, cluster_any_node(cluster), CHANNEL_CONTROL), &producer->requests,
                 client_option(producer->client, OPTION_REQUEST_TIMEOUT));
}
