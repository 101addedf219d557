#include "broker/core/request/forward.h"

#include "broker/core/metadata/configs/drained_brokers.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/own_topics.h"
#include "broker/core/options/options.h"
#include "broker/core/request/refusals.h"
#include "broker/core/security/audit.h"
#include "common/bytes.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"

#include "msg/alter_partition_reassignments.h"
#include "msg/create_acls.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"

#include <arpa/inet.h>

#define PRINCIPAL_VERSION 0
#define PRINCIPAL_BYTES   100000 /* more than any principal name needs */
#define FRAME_BYTES_MAX   (64u << 20)

/* ---- the client's identity ---- */

static void put_compact(struct buf *out, struct str text)
{
    buf_put_uvarint(out, (uint32_t)text.length + 1);
    buf_append(out, text.at, text.length);
}

/* Serializes the principal as Kafka's DefaultKafkaPrincipalBuilder does. */
static void put_principal(struct buf *out, const struct principal *principal)
{
    buf_put_be16(out, PRINCIPAL_VERSION);
    put_compact(out, principal->type);
    put_compact(out, principal->name);
    buf_put_u8(out, false); /* not authenticated by a delegation token */
    buf_put_uvarint(out, 0);
}

/* Returns the client's address as 4 or 16 bytes. An internal principal gets the loopback address. */
static struct str find_address(struct arena *arena, const struct principal *principal)
{
    struct in_addr local = {.s_addr = htonl(INADDR_LOOPBACK)};
    struct in6_addr *address = arena_alloc(arena, sizeof *address);
    char *host = arena_str_dup(arena, principal->host);

    if (address == NULL || host == NULL)
        return str_null();
    host[strcspn(host, "%")] = '\0'; /* the IPv6 scope is not part of the address */
    if (inet_pton(AF_INET6, host, address) == 1)
        return str_of_bytes(address, sizeof *address);
    if (inet_pton(AF_INET, host, address) != 1)
        memcpy(address, &local, sizeof local);
    return str_of_bytes(address, sizeof local);
}

/* Copies `from` into the arena and frees it. Returns a null string if memory runs out or writing to `from`
 * had failed. */
static struct str keep_bytes(struct arena *arena, struct buf *from)
{
    uint8_t *copy = from->status == PST_OK ? arena_alloc(arena, from->length) : NULL;
    size_t length = from->length;

    if (copy != NULL)
        memcpy(copy, from->at, length);
    buf_free(from);
    return copy == NULL ? str_null() : str_of_bytes(copy, length);
}

static bool fill_envelope(struct forwarding *forwarding)
{
    struct call *call = forwarding->call;
    struct envelope_request *envelope = &forwarding->envelope;
    struct buf principal;

    message_init(&envelope_request_schema, envelope);
    buf_init(&principal, PRINCIPAL_BYTES);
    put_principal(&principal, call->principal);
    envelope->request_data = forwarding->frame;
    envelope->request_principal = keep_bytes(call->arena, &principal);
    envelope->client_host_address = find_address(call->arena, call->principal);
    return !str_is_null(envelope->request_data) && !str_is_null(envelope->request_principal) &&
           !str_is_null(envelope->client_host_address);
}

/* ---- the controller's response ---- */

/* A controller of Kafka 4.4 refuses a subnet as an ACL's host at an older metadata.version. */
static void add_upgrade_advice(const struct call *call, struct create_acls_response *response)
{
    for (int32_t i = 0; i < response->results_count; i++) {
        struct create_acls_response_acl_creation_result *result = &response->results[i];
        const char *text;

        if (result->error_code != KAFKA_UNSUPPORTED_VERSION || result->error_message.length == 0)
            continue;
        text = arena_printf(call->arena, "%.*s To raise metadata.version, run penstock cluster upgrade.",
                            STR_FORMAT(result->error_message));
        if (text != NULL)
            result->error_message = str_of(text);
    }
}

static void explain_cordon(const struct call *call, struct str *message)
{
    const struct metadata_image *image;

    if (message->length == 0)
        return;
    image = metadata_acquire(call->env->metadata);
    *message = add_drain_advice(image, *message, call->arena);
    metadata_release(image);
}

static void add_advice_to_refusals(const struct forwarding *forwarding, void *response)
{
    const struct call *call = forwarding->call;

    if (forwarding->api_key == API_CREATE_ACLS) {
        add_upgrade_advice(call, response);
    } else if (forwarding->api_key == API_CREATE_TOPICS) {
        struct create_topics_response *created = response;

        for (int32_t i = 0; i < created->topics_count; i++)
            explain_cordon(call, &created->topics[i].error_message);
    } else if (forwarding->api_key == API_CREATE_PARTITIONS) {
        struct create_partitions_response *added = response;

        for (int32_t i = 0; i < added->results_count; i++)
            explain_cordon(call, &added->results[i].error_message);
    } else if (forwarding->api_key == API_ALTER_PARTITION_REASSIGNMENTS) {
        struct alter_partition_reassignments_response *moved = response;

        for (int32_t i = 0; i < moved->responses_count; i++)
            for (int32_t k = 0; k < moved->responses[i].partitions_count; k++)
                explain_cordon(call, &moved->responses[i].partitions[k].error_message);
    }
}

/* On KAFKA_NONE, *ret is the response to the wrapped request. */
static enum kafka_error open_envelope(const struct forwarding *forwarding,
                                      const struct envelope_response *envelope, void **ret)
{
    const struct message_schema *schema = api_find(forwarding->api_key)->response;
    struct wire_reader reader = wire_reader_of(envelope->response_data.at, envelope->response_data.length);
    struct arena *arena = forwarding->call->arena;
    int32_t correlation_id;

    if (envelope->error_code != KAFKA_NONE) {
        LOG_WARN("api.forward.refused", "api=%s error=%s", api_find(forwarding->api_key)->name,
                 kafka_error_name(envelope->error_code));
        return envelope->error_code == KAFKA_UNSUPPORTED_VERSION ? KAFKA_UNSUPPORTED_VERSION
                                                                 : KAFKA_UNKNOWN_SERVER_ERROR;
    }
    *ret = arena_alloc_zero(arena, message_struct_size(schema));
    if (*ret == NULL || envelope->response_data.length == 0 ||
        response_header_decode(forwarding->api_key, forwarding->version, &reader, &correlation_id) !=
            PST_OK ||
        message_decode(schema, forwarding->version, &reader, arena, *ret) != PST_OK)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    add_advice_to_refusals(forwarding, *ret);
    return KAFKA_NONE;
}

static void on_envelope_response(struct peer_request *request, link_err_t error, const char *text,
                                 const void *response)
{
    struct forwarding *forwarding = CONTAINER_OF(request, struct forwarding, request);
    struct audit_text user;
    void *inner_response = NULL;
    enum kafka_error code;

    if (error == LINK_ERR_NONE)
        code = open_envelope(forwarding, response, &inner_response);
    else
        code = error == LINK_ERR_TIMED_OUT || error == LINK_ERR_TRANSPORT || error == LINK_ERR_CLOSED
                   ? KAFKA_REQUEST_TIMED_OUT
                   : KAFKA_UNKNOWN_SERVER_ERROR;
    if (error != LINK_ERR_NONE) /* the controller may still have made the change */
        LOG_WARN("api.forward.failed", "api=%s peer=%s user=\"%s\" reason=\"%s\"",
                 api_find(forwarding->api_key)->name, forwarding->call->peer,
                 audit_escape(forwarding->call->principal->name, &user), text);
    forwarding->on_response(forwarding, code, inner_response);
}

/* ---- sending ---- */

static void send_envelope(struct forwarding *forwarding)
{
    if (!fill_envelope(forwarding)) {
        forwarding->on_response(forwarding, KAFKA_UNKNOWN_SERVER_ERROR, NULL);
        return;
    }
    forwarding->request = (struct peer_request){.api_key = API_ENVELOPE,
                                                .body = &forwarding->envelope,
                                                .timeout_ms = forwarding->timeout_ms,
                                                .on_response = on_envelope_response};
    peers_send_to_controller(forwarding->call->env->peers,
                             forwarding->is_automatic ? CONNECTION_AUTO_TOPICS : CONNECTION_FORWARDED,
                             &forwarding->request);
}

void forward_request(struct forwarding *forwarding)
{
    struct call *call = forwarding->call;
    struct request_header header = {.api_key = forwarding->api_key,
                                    .api_version = forwarding->version,
                                    .correlation_id = call->correlation_id,
                                    .client_id = call->client_id};
    const struct api *api = api_find(forwarding->api_key);
    struct buf frame;

    buf_init(&frame, FRAME_BYTES_MAX);
    request_header_encode(&header, &frame);
    if (message_encode(api->request, forwarding->version, forwarding->body, &frame) == PST_OK)
        forwarding->frame = keep_bytes(call->arena, &frame);
    else
        buf_free(&frame);
    send_envelope(forwarding);
}

void forward_close(struct call *call)
{
    call_respond_prepared(call); /* no response is prepared, which closes the connection */
}

void forward_respond(struct forwarding *forwarding, enum kafka_error error, const void *response)
{
    struct call *call = forwarding->call;

    if (error == KAFKA_NONE)
        call_respond(call, response);
    else if (error == KAFKA_UNSUPPORTED_VERSION)
        forward_close(call);
    else
        refuse_request(call, error);
}

/* The controller does not see this broker's defaults and would apply its own. A default of 1 is left to
 * the controller, because Kafka's sample configuration files set that value. */
void forward_fill_topic_defaults(const struct broker_options *options,
                                 const struct create_topics_request *request)
{
    for (int32_t i = 0; i < request->topics_count; i++) {
        struct create_topics_request_creatable_topic *topic = &request->topics[i];

        if (topic->assignments_count > 0)
            continue;
        if (topic->replication_factor == -1)
            topic->replication_factor = new_topic_replicas(options);
        if (topic->num_partitions == -1)
            topic->num_partitions = new_topic_partitions(options);
    }
}

/* Kafka 4 has dropped the versions below these. The newer versions only add fields whose defaults keep the
 * meaning. */
static int16_t forwarded_version(int16_t api_key, int16_t version)
{
    switch (api_key) {
    case API_CREATE_TOPICS:
        return version < 2 ? 2 : version;
    case API_DELETE_TOPICS:
    case API_CREATE_ACLS:
    case API_DELETE_ACLS:
        return version < 1 ? 1 : version;
    default:
        return version;
    }
}

void forward_limit_versions(struct peers *peers, int16_t api_key, int16_t *low, int16_t *high)
{
    int16_t oldest = *low;

    peers_limit_versions(peers, api_key, low, high);
    if (*low <= forwarded_version(api_key, oldest) && forwarded_version(api_key, oldest) <= *high)
        *low = oldest;
}

void forward_call(struct call *call)
{
    struct forwarding *forwarding = arena_alloc_zero(call->arena, sizeof *forwarding);

    if (forwarding == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *forwarding = (struct forwarding){.call = call,
                                      .api_key = call->row->key,
                                      .version = forwarded_version(call->row->key, call->version),
                                      .timeout_ms = FORWARD_TIMEOUT_MS,
                                      .on_response = forward_respond};
    if (call->row->key == API_CREATE_TOPICS)
        forward_fill_topic_defaults(call->env->options, call->request);
    if (call->row->key == API_CREATE_TOPICS || forwarding->version != call->version) {
        forwarding->body = call->request;
        forward_request(forwarding);
        return;
    }
    forwarding->frame = call->frame;
    send_envelope(forwarding);
}
