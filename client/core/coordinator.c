#include "client/core/coordinator.h"

#include "msg/find_coordinator.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define REFUSAL_INTERVAL_US 1000000 /* on_response seeks again, and retry.backoff.ms may be 0 */

struct seek {
    struct request request;
    struct coordinator *coordinator;
};

static struct coordinator *sought_coordinator(struct request *request)
{
    return CONTAINER_OF(request, struct seek, request)->coordinator;
}

static void seek_later(struct coordinator *coordinator)
{
    const struct pst_client *client = coordinator->client;

    coordinator->seek_at_us =
        client_now_us(client) + config_backoff_us(client->config, coordinator->failures++);
}

static bool fill_find_coordinator(struct request *request, int16_t version, struct arena *arena,
                                  void *message)
{
    const struct coordinator *coordinator = sought_coordinator(request);
    struct find_coordinator_request *it = message;

    if (version >= 1)
        it->key_type = (int8_t)coordinator->kind;
    if (version < 4) {
        it->key = str_of(coordinator->key);
        return true;
    }
    it->coordinator_keys = arena_array(arena, 1, sizeof *it->coordinator_keys);
    if (it->coordinator_keys == NULL)
        return false;
    it->coordinator_keys[0] = str_of(coordinator->key);
    it->coordinator_keys_count = 1;
    return true;
}

static void on_find_coordinator_response(struct request *request, pst_err_t code, const char *text,
                                         const void *message)
{
    struct coordinator *coordinator = sought_coordinator(request);
    const struct find_coordinator_response *response = message;
    struct find_coordinator_response_coordinator found = {.error_code = KAFKA_NONE};

    coordinator->seeking = false;
    if (code == PST_ERR_NONE && request->exchange.version < 4) {
        code = response->error_code;
        found.node_id = response->node_id;
        found.host = response->host;
        found.port = response->port;
    } else if (code == PST_ERR_NONE && response->coordinators_count == 1) {
        found = response->coordinators[0];
        code = found.error_code;
    } else if (code == PST_ERR_NONE) {
        code = PST_ERR_BAD_RESPONSE;
    }
    if (code == PST_ERR_NONE) {
        coordinator->node =
            cluster_learn_node(&coordinator->client->cluster, found.node_id, found.host, found.port);
        coordinator->failures = 0;
    }
    if (coordinator->node == NULL)
        seek_later(coordinator);
    if (error_action(code) == ERROR_RETRY)
        code = PST_ERR_NONE;
    coordinator->on_response(coordinator, code, message == NULL ? text : pst_err_text(code));
}

static void free_seek(struct request *request)
{
    free(CONTAINER_OF(request, struct seek, request));
}

void coordinator_seek(struct coordinator *coordinator)
{
    struct cluster *cluster = &coordinator->client->cluster;
    struct seek *seek;

    if (coordinator->seeking || coordinator->node != NULL ||
        client_now_us(coordinator->client) < coordinator->seek_at_us)
        return;
    if (strlen(coordinator->key) > COORDINATOR_KEY_BYTES_MAX) {
        coordinator->seek_at_us = client_now_us(coordinator->client) + REFUSAL_INTERVAL_US;
        coordinator->on_response(coordinator, PST_ERR_INVALID_CONFIG, COORDINATOR_KEY_TOO_LONG);
        return;
    }
    seek = calloc(1, sizeof *seek);
    if (seek == NULL) {
        seek_later(coordinator);
        return;
    }
    seek->coordinator = coordinator;
    seek->request = (struct request){.api_key = API_FIND_COORDINATOR,
                                     .version_min = coordinator->kind == COORDINATES_GROUP ? 0 : 1,
                                     .version_max = 6,
                                     .fill = fill_find_coordinator,
                                     .on_response = on_find_coordinator_response,
                                     .free_request = free_seek};
    coordinator->seeking = true;
    request_send(coordinator->client, &seek->request,
                 cluster_channel(cluster, cluster_any_node(cluster), CHANNEL_CONTROL), coordinator->in_flight,
                 client_option(coordinator->client, OPTION_REQUEST_TIMEOUT));
}

bool coordinator_is_lost(pst_err_t code)
{
    return code == KAFKA_NOT_COORDINATOR || code == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           code == PST_ERR_TRANSPORT || code == PST_ERR_TIMED_OUT;
}
