#include "broker/core/api/dispatch.h"

#include "broker/core/api/admin/acls.h"
#include "broker/core/api/admin/delete_topics.h"
#include "broker/core/api/admin/derived_growth.h"
#include "broker/core/api/admin/extra_creation.h"
#include "broker/core/api/admin/forced_election.h"
#include "broker/core/api/data/produce_burst.h"
#include "broker/core/api/kafka3_configs.h"
#include "broker/core/api/sasl.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/refusals.h"
#include "broker/core/request/session.h"
#include "broker/core/request/user_memory.h"
#include "broker/core/security/audit.h"
#include "broker/core/security/certificates.h"
#include "broker/core/share/share_connection.h"
#include "common/minmax.h"
#include "common/os/logged_causes.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/frame.h"

#include <stdlib.h>

#define NOTED_BYTES_MAX 256u

/* A version range starts where Kafka 3.9's does, except for Fetch, whose old versions need old message
 * formats, and for requests whose old versions only brokers sent. It ends at the last version whose
 * features are supported. Produce starts at 0 although versions 0 to 2 are rejected, because old
 * librdkafka otherwise turns compression off (KAFKA-18659). */
static const struct api_row rows[] = {
    {API_PRODUCE, 0, 13, API_ON_LOOP, API_IN_PLACE | API_OVERLAP, ACL_WRITE, ACL_TOPIC, api_handle_produce},
    {API_FETCH, 4, 18, API_ON_LOOP, 0, ACL_READ, ACL_TOPIC, api_handle_fetch},
    {API_LIST_OFFSETS, 0, 11, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TOPIC, api_handle_list_offsets},
    {API_METADATA, 0, 13, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TOPIC, api_handle_metadata},
    {API_OFFSET_COMMIT, 0, 10, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_offset_commit},
    {API_OFFSET_FETCH, 0, 10, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP, api_handle_offset_fetch},
    {API_FIND_COORDINATOR, 0, 6, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP, api_handle_find_coordinator},
    {API_JOIN_GROUP, 0, 9, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_join_group},
    {API_HEARTBEAT, 0, 4, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_heartbeat},
    {API_LEAVE_GROUP, 0, 5, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_leave_group},
    {API_SYNC_GROUP, 0, 5, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_sync_group},
    {API_DESCRIBE_GROUPS, 0, 6, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP, api_handle_describe_groups},
    {API_LIST_GROUPS, 0, 5, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP, api_handle_list_groups,
     .instead = ACL_DESCRIBE},
    {API_SASL_HANDSHAKE, 0, 1, API_ON_LOOP, 0, ACL_NOTHING, ACL_CLUSTER, api_handle_sasl_handshake},
    {API_API_VERSIONS, 0, 5, API_ON_LOOP, 0, ACL_NOTHING, ACL_CLUSTER, api_handle_api_versions},
    {API_CREATE_TOPICS, 0, 7, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_CREATE, ACL_TOPIC,
     api_handle_create_topics, .instead = ACL_CREATE},
    {API_DELETE_TOPICS, 0, 6, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_DELETE, ACL_TOPIC,
     api_handle_delete_topics, .instead = ACL_DELETE},
    {API_DELETE_RECORDS, 0, 2, API_ON_USER_WORKER, API_AUDITED, ACL_DELETE, ACL_TOPIC,
     api_handle_delete_records},
    {API_INIT_PRODUCER_ID, 0, 5, API_ON_LOOP, 0, ACL_WRITE, ACL_TXN_ID, api_handle_init_producer_id},
    {API_OFFSET_FOR_LEADER_EPOCH, 2, 4, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TOPIC,
     api_handle_offset_for_leader_epoch, .instead = ACL_CLUSTER_ACTION},
    {API_ADD_PARTITIONS_TO_TXN, 0, 5, API_ON_LOOP, 0, ACL_WRITE, ACL_TXN_ID,
     api_handle_add_partitions_to_txn},
    {API_ADD_OFFSETS_TO_TXN, 0, 4, API_ON_LOOP, 0, ACL_WRITE, ACL_TXN_ID, api_handle_add_offsets_to_txn},
    {API_END_TXN, 0, 5, API_ON_LOOP, 0, ACL_WRITE, ACL_TXN_ID, api_handle_end_txn},
    {API_WRITE_TXN_MARKERS, 1, 2, API_ON_WORKER, 0, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_write_txn_markers, .instead = ACL_ALTER},
    {API_TXN_OFFSET_COMMIT, 0, 6, API_ON_LOOP, 0, ACL_WRITE, ACL_TXN_ID, api_handle_txn_offset_commit},
    {API_DESCRIBE_ACLS, 0, 3, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_CLUSTER, api_handle_describe_acls},
    {API_CREATE_ACLS, 0, 3, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_create_acls},
    {API_DELETE_ACLS, 0, 3, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_delete_acls},
    {API_DESCRIBE_CONFIGS, 0, 4, API_ON_CONTROL, 0, ACL_DESCRIBE_CONFIGS, ACL_TOPIC,
     api_handle_describe_configs},
    {API_ALTER_CONFIGS, 0, 2, API_ON_CONTROL, API_CHECKED | API_AUDITED, ACL_ALTER_CONFIGS, ACL_TOPIC,
     api_handle_alter_configs},
    {API_ALTER_REPLICA_LOG_DIRS, 0, 2, API_ON_CONTROL, API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_alter_replica_log_dirs},
    {API_DESCRIBE_LOG_DIRS, 0, 5, API_ON_WORKER, 0, ACL_DESCRIBE, ACL_CLUSTER, api_handle_describe_log_dirs},
    {API_SASL_AUTHENTICATE, 0, 2, API_ON_LOOP, 0, ACL_NOTHING, ACL_CLUSTER, api_handle_sasl_authenticate},
    {API_CREATE_PARTITIONS, 0, 3, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_TOPIC,
     api_handle_create_partitions},
    {API_DELETE_GROUPS, 0, 3, API_ON_LOOP, API_AUDITED, ACL_DELETE, ACL_GROUP, api_handle_delete_groups},
    {API_ELECT_LEADERS, 0, 2, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_elect_leaders},
    {API_INCREMENTAL_ALTER_CONFIGS, 0, 1, API_ON_CONTROL, API_CHECKED | API_AUDITED, ACL_ALTER_CONFIGS,
     ACL_TOPIC, api_handle_alter_configs},
    {API_ALTER_PARTITION_REASSIGNMENTS, 0, 1, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER,
     ACL_CLUSTER, api_handle_alter_partition_reassignments},
    {API_LIST_PARTITION_REASSIGNMENTS, 0, 0, API_ON_LOOP, API_FORWARDED, ACL_DESCRIBE, ACL_CLUSTER,
     api_handle_list_partition_reassignments},
    {API_OFFSET_DELETE, 0, 0, API_ON_LOOP, API_AUDITED, ACL_DELETE, ACL_GROUP, api_handle_offset_delete},
    {API_DESCRIBE_CLIENT_QUOTAS, 0, 1, API_ON_LOOP, 0, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER,
     api_handle_describe_client_quotas},
    {API_ALTER_CLIENT_QUOTAS, 0, 1, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER_CONFIGS,
     ACL_CLUSTER, api_handle_alter_client_quotas},
    {API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_CLUSTER,
     api_handle_describe_user_scram_credentials},
    {API_ALTER_USER_SCRAM_CREDENTIALS, 0, 0, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER,
     ACL_CLUSTER, api_handle_alter_user_scram_credentials},
    {API_DESCRIBE_QUORUM, 0, 2, API_ON_LOOP, API_FORWARDED, ACL_DESCRIBE, ACL_CLUSTER,
     api_handle_describe_quorum},
    {API_UPDATE_FEATURES, 0, 2, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_update_features},
    {API_DESCRIBE_CLUSTER, 0, 2, API_ON_LOOP, 0, ACL_NOTHING, ACL_CLUSTER, api_handle_describe_cluster},
    {API_DESCRIBE_PRODUCERS, 0, 0, API_ON_USER_WORKER, 0, ACL_READ, ACL_TOPIC, api_handle_describe_producers},
    {API_UNREGISTER_BROKER, 0, 0, API_ON_CONTROL, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_unregister_broker},
    {API_DESCRIBE_TRANSACTIONS, 0, 0, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TXN_ID,
     api_handle_describe_transactions},
    {API_LIST_TRANSACTIONS, 0, 2, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TXN_ID, api_handle_list_transactions},
    {API_CONSUMER_GROUP_HEARTBEAT, 0, 1, API_ON_LOOP, 0, ACL_READ, ACL_GROUP,
     api_handle_consumer_group_heartbeat},
    {API_CONSUMER_GROUP_DESCRIBE, 0, 1, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP,
     api_handle_consumer_group_describe},
    {API_LIST_CONFIG_RESOURCES, 0, 1, API_ON_LOOP, 0, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER,
     api_handle_list_config_resources},
    {API_DESCRIBE_TOPIC_PARTITIONS, 0, 0, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_TOPIC,
     api_handle_describe_topic_partitions},
    {API_SHARE_GROUP_HEARTBEAT, 1, 1, API_ON_LOOP, 0, ACL_READ, ACL_GROUP, api_handle_share_group_heartbeat},
    {API_SHARE_GROUP_DESCRIBE, 1, 1, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP,
     api_handle_share_group_describe},
    {API_SHARE_FETCH, 1, 2, API_ON_LOOP, API_OVERLAP, ACL_READ, ACL_GROUP, api_handle_share_fetch},
    {API_SHARE_ACKNOWLEDGE, 1, 2, API_ON_LOOP, API_OVERLAP, ACL_READ, ACL_GROUP,
     api_handle_share_acknowledge},
    {API_ADD_RAFT_VOTER, 0, 1, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_REMOVE_RAFT_VOTER, 0, 0, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER, NULL},
    {API_INITIALIZE_SHARE_GROUP_STATE, 0, 0, API_ON_LOOP, 0, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_share_group_state},
    {API_READ_SHARE_GROUP_STATE, 0, 0, API_ON_LOOP, 0, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_share_group_state},
    {API_WRITE_SHARE_GROUP_STATE, 0, 1, API_ON_LOOP, API_OVERLAP, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_share_group_state},
    {API_DELETE_SHARE_GROUP_STATE, 0, 0, API_ON_LOOP, 0, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_share_group_state},
    {API_READ_SHARE_GROUP_STATE_SUMMARY, 0, 1, API_ON_LOOP, 0, ACL_CLUSTER_ACTION, ACL_CLUSTER,
     api_handle_share_group_state},
    {API_STREAMS_GROUP_HEARTBEAT, 0, 1, API_ON_LOOP, 0, ACL_READ, ACL_GROUP,
     api_handle_streams_group_heartbeat},
    {API_STREAMS_GROUP_DESCRIBE, 0, 1, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP,
     api_handle_streams_group_describe},
    {API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 1, API_ON_LOOP, 0, ACL_DESCRIBE, ACL_GROUP,
     api_handle_describe_share_group_offsets},
    {API_ALTER_SHARE_GROUP_OFFSETS, 0, 0, API_ON_LOOP, API_AUDITED, ACL_READ, ACL_GROUP,
     api_handle_alter_share_group_offsets},
    {API_DELETE_SHARE_GROUP_OFFSETS, 0, 0, API_ON_LOOP, API_AUDITED, ACL_DELETE, ACL_GROUP,
     api_handle_delete_share_group_offsets},
    {API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, 0, 0, API_ON_LOOP, 0, ACL_READ, ACL_GROUP,
     api_handle_streams_group_topology_description_update},
    {API_UNREGISTER_CONTROLLER, 0, 0, API_ON_LOOP, API_FORWARDED | API_AUDITED, ACL_ALTER, ACL_CLUSTER,
     api_handle_unregister_controller},
};

bool dispatch_is_served(const struct api_row *row, const struct api_env *env)
{
    return row->handler != NULL || in_cluster(env->peers);
}

const struct api_row *dispatch_rows(unsigned *ret_count)
{
    *ret_count = sizeof rows / sizeof rows[0];
    return rows;
}

const struct api_row *dispatch_find(int16_t key)
{
    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].key == key)
            return &rows[i];
    }
    return NULL;
}

void session_free(struct session *session)
{
    if (session == NULL)
        return;
    sasl_session_free(session->auth);
    share_connection_close(session->share);
    principal_unref(session->principal);
    free((char *)(uintptr_t)session->client_id.at);
    free((char *)(uintptr_t)session->software.at);
    free((char *)(uintptr_t)session->software_version.at);
    free(session);
}

void session_note_text(struct str *stored, struct str text)
{
    text.length = min_size(text.length, NOTED_BYTES_MAX);
    if (text.at == NULL || str_equal(*stored, text))
        return;
    free((char *)(uintptr_t)stored->at);
    *stored = str_of_bytes(str_dup(text), text.length);
    if (stored->at == NULL)
        *stored = str_null();
}

struct session *session_new_internal(struct api_env *env, struct principal *principal)
{
    struct session *session = calloc(1, sizeof *session);

    if (session == NULL)
        return NULL;
    session->env = env;
    session->principal = principal_ref(principal);
    session->open = true;
    list_init(&session->calls);
    return session;
}

/* Creates the session on first use. Returns NULL if the connection cannot be served. */
static struct session *session_of(struct conn *conn)
{
    const struct listener_context *context = conn_listener_data(conn);
    struct session *session = conn_data(conn);

    if (session != NULL) {
        session->conn = conn; /* an internal session is created before its connection */
        return session;
    }
    session = calloc(1, sizeof *session);
    if (session == NULL)
        return NULL;
    session->env = context->env;
    session->listener = context->index;
    session->conn = conn;
    list_init(&session->calls);
    if (!sasl_session_begin(session)) {
        session_free(session);
        return NULL;
    }
    conn_set_data(conn, session);
    return session;
}

/* A connection has one request in progress, except that requests with API_OVERLAP may overlap each other. */
static bool must_wait(const struct session *session, const struct api_row *row)
{
    if (session->calls_exclusive > 0)
        return true;
    return session->calls_open > 0 && (row->flags & API_OVERLAP) == 0;
}

static enum frame_verdict refuse_frame(struct conn *conn, const char *why, int api_key, int version)
{
    LOG_WARN("api.request.garbage", "peer=%s reason=\"%s\" key=%d version=%d", conn_peer(conn), why, api_key,
             version);
    return FRAME_CLOSE;
}

/* The Produce row advertises older versions than its schema has. */
static int16_t oldest_served_version(const struct api_row *row)
{
    int16_t oldest = message_version_min(api_find(row->key)->request);

    return oldest > row->version_min ? oldest : row->version_min;
}

/* The client sees only a closed connection and reconnects at once, so this logs at most one line a minute
 * per client. */
static enum frame_verdict refuse_version(const struct session *session, const struct api_row *row,
                                         const struct request_header *header)
{
    uint64_t cause = (str_hash(str_of(conn_host(session->conn))) ^ str_hash(header->client_id) * 3) +
                     ((uint64_t)row->key << 16 | (uint16_t)header->api_version);
    struct audit_text client_id;
    unsigned repeated;

    if (logged_cause_is_due(cause, 0, clock_monotonic_us(session->env->clock) / 1000000, &repeated))
        LOG_WARN(
            "api.version.unsupported",
            "peer=%s client_id=\"%s\" api=%s version=%d supported=\"%d-%d\" repeated=%u reason=\"%s\"",
            conn_peer(session->conn), audit_escape(header->client_id, &client_id), api_find(row->key)->name,
            header->api_version, oldest_served_version(row), row->version_max, repeated,
            header->api_version > row->version_max
                ? "the client is too new: enable its ApiVersions request, or configure it for an older Kafka"
                : "the client is too old: upgrade it, or configure it for Kafka 0.11 or later");
    return FRAME_CLOSE;
}

/* Copies the frame into the arena, because the call may read it later, and points `reader` and `header` at
 * the copy. */
static bool keep_frame(struct call *call, struct str frame, struct wire_reader *reader,
                       struct request_header *header)
{
    char *copy = arena_alloc(call->arena, frame.length);

    if (copy == NULL)
        return false;
    memcpy(copy, frame.at, frame.length);
    call->frame = str_of_bytes(copy, frame.length);
    if (header->client_id.length > 0)
        header->client_id.at = copy + (header->client_id.at - frame.at);
    *reader = wire_reader_of(copy + frame.length - wire_left(reader), wire_left(reader));
    return true;
}

/* Decodes the body. If it is malformed, discards the call and returns false. Trailing bytes are ignored,
 * as in Kafka: librdkafka sends some after a Metadata request for all topics. */
/* Returns NULL, or discards the call and returns why. */
static const char *decode_body(struct call *call, struct wire_reader *reader)
{
    const struct api *api = api_find(call->row->key);
    enum pst_status status;

    call->request = arena_alloc(call->arena, message_struct_size(api->request));
    status = call->request == NULL
                 ? PST_FULL
                 : message_decode(api->request, call->version, reader, call->arena, call->request);
    if (status == PST_OK)
        return NULL;
    call_discard(call);
    return status == PST_FULL
               ? "request too large for the broker's memory; send fewer entries in each request"
               : "request body malformed";
}

/* A cluster permission applies to the whole request, so it is checked here and not in the handler. */
static enum kafka_error authorize_row(const struct call *call)
{
    return call->row->resource == ACL_CLUSTER
               ? call_authorize(call, call_operation(call), ACL_CLUSTER, ACL_CLUSTER_NAME)
               : KAFKA_NONE;
}

void dispatch_call(struct call *call)
{
    enum kafka_error error;

    /* Other audited requests are refused item by item, in call_authorize. */
    if ((call->row->flags & API_FORWARDED) != 0 && call_cannot_be_audited(call)) {
        refuse_request(call, KAFKA_BROKER_NOT_AVAILABLE);
        return;
    }
    kafka3_configs_adapt(call);
    if ((call->row->flags & API_FORWARDED) != 0 && call->on_response == NULL)
        call->on_response = change_log_response;
    if (in_cluster(call->env->peers) && (call->row->flags & API_FORWARDED) != 0 &&
        !extra_creation_is_needed(call) && !derived_growth_is_refused(call) &&
        !deletion_names_owned_topic(call) && !creation_has_flawed_deny(call)) {
        if (call->row->key == API_ELECT_LEADERS)
            forced_election_forward(call);
        else
            forward_call(call);
        return;
    }
    error = authorize_row(call);
    if (error == KAFKA_NONE)
        call_run(call);
    else
        refuse_request(call, error);
}

static enum frame_verdict on_frame(struct conn *conn, uint8_t *frame, size_t length)
{
    struct session *session = session_of(conn);
    struct wire_reader reader = wire_reader_of(frame, length);
    const struct api_row *row;
    struct request_header header;
    enum sasl_verdict auth;
    struct call *call;
    const char *why;
    bool known_version;

    if (session == NULL)
        return FRAME_CLOSE;
    if (sasl_session_expects_token(session))
        return sasl_session_handle_token(session, str_of_bytes(frame, length));
    if (request_header_decode(&reader, &header) != PST_OK)
        return refuse_frame(conn, "request header malformed", length >= 2 ? (int16_t)load_be16(frame) : -1,
                            -1);
    row = dispatch_find(header.api_key);
    if (row == NULL || !dispatch_is_served(row, session->env))
        return refuse_frame(conn, "unknown api key", header.api_key, header.api_version);
    known_version =
        header.api_version >= oldest_served_version(row) && header.api_version <= row->version_max;
    if (!known_version && row->key != API_API_VERSIONS)
        return refuse_version(session, row, &header);
    if (must_wait(session, row)) {
        share_connection_hurry(session->share);
        return FRAME_WAIT;
    }
    if (sasl_session_close_if_withdrawn(session))
        return FRAME_CLOSE;
    auth = sasl_session_check_request(session, header.api_key);
    if (auth == AUTH_CLOSE)
        return refuse_frame(conn, session->open ? "the SASL session has expired" : "not authenticated",
                            header.api_key, header.api_version);

    /* After an error code, many clients would ask this broker again who leads. */
    if (must_send_clients_away(session->env))
        return FRAME_CLOSE;

    call = call_new(session, row);
    if (call == NULL)
        return FRAME_CLOSE;
    call->version = header.api_version;
    call->correlation_id = header.correlation_id;
    call_set_frame(call, length);
    call->slot = conn_slot_open(conn);
    if (call->slot == NULL || ((row->flags & API_IN_PLACE) == 0 &&
                               !keep_frame(call, str_of_bytes(frame, length), &reader, &header))) {
        call_discard(call);
        return FRAME_CLOSE;
    }
    call->client_id = header.client_id;
    session_note_text(&session->client_id, header.client_id);
    if (!known_version) {
        api_respond_unsupported_api_versions(call);
        return FRAME_TAKEN;
    }
    why = decode_body(call, &reader);
    if (why != NULL)
        return refuse_frame(conn, why, header.api_key, header.api_version);
    call_begin_response(call);
    if (auth == AUTH_ILLEGAL_STATE)
        refuse_request(call, KAFKA_ILLEGAL_SASL_STATE);
    else
        dispatch_call(call);
    if (auth == AUTH_ILLEGAL_STATE)
        sasl_session_refuse(session, STR_LITERAL("unexpected request during SASL authentication"));
    return FRAME_TAKEN;
}

static void on_frames_end(struct conn *conn)
{
    const struct listener_context *context = conn_listener_data(conn);

    produce_burst_end(context->env->loops[loop_index(conn_loop(conn))]);
}

/* Otherwise the waiting ShareFetch of a member that is gone would keep its records, and acquire more. */
static void on_input_end(struct conn *conn)
{
    struct session *session = conn_data(conn);

    if (session == NULL)
        return;
    share_connection_close(session->share);
    session->share = NULL;
    sasl_session_end_input(session);
}

/* Produce requests can arrive faster than the user workers append them. Other requests must not wait for
 * that, because without logins they include those of followers. */
static bool has_room_for_request(struct conn *conn, struct str begun)
{
    const struct session *session = conn_data(conn);

    if (begun.length >= sizeof(int16_t)) {
        if (load_be16((const uint8_t *)begun.at) != API_PRODUCE)
            return true;
        session = session_of(conn);
        if (session == NULL) {
            conn_set_close_cause(conn, CONN_CAUSE_REFUSED);
            conn_close(conn, NULL);
        }
    }
    return user_memory_has_room_for_requests(session == NULL ? &principal_anonymous : session->principal,
                                             conn_frame_memory(conn)->bytes_max);
}

/* A worker sends nothing while it runs a job, and would lose the job's lock with the connection. */
static bool may_hold_share_locks(struct conn *conn, int64_t active_us)
{
    const struct session *session = conn_data(conn);

    return session != NULL && share_connection_may_hold_locks(session->share, active_us);
}

/* A user who changes her own password must still learn the result. */
static bool is_changing_passwords(const struct session *session)
{
    return !list_is_empty(&session->calls) &&
           CONTAINER_OF(session->calls.next, struct call, link)->row->key == API_ALTER_USER_SCRAM_CREDENTIALS;
}

static void close_if_certificate_withdrawn(struct conn *conn)
{
    const struct listener_context *context = conn_listener_data(conn);
    struct tls_context *current = certificates_context(context->env->certificates, context->index);

    if (tls_peer_is_withdrawn(conn_transport(conn), current)) {
        conn_set_close_cause(conn, CONN_CAUSE_OPERATOR);
        conn_close(conn, "the client's certificate was revoked, or its CA is no longer trusted");
    }
    tls_context_unref(current);
}

/* A connection that sends no further request may still have a fetch that waits for records. */
static void close_if_withdrawn(struct conn *conn)
{
    struct session *session = conn_data(conn);

    if (conn_certificate(conn) != NULL)
        close_if_certificate_withdrawn(conn);
    if (session != NULL && !is_changing_passwords(session))
        sasl_session_close_if_withdrawn(session);
}

static void on_close(struct conn *conn)
{
    struct session *session = conn_data(conn);

    if (session == NULL)
        return;
    session_closed(session);
    conn_set_data(conn, NULL);
    session_free(session);
}

const struct conn_owner api_conn_owner = {
    .on_frame = on_frame,
    .on_frames_end = on_frames_end,
    .on_input_end = on_input_end,
    .has_room_for = has_room_for_request,
    .is_in_use = may_hold_share_locks,
    .on_second = close_if_withdrawn,
    .on_sent = session_on_sent,
    .on_close = on_close,
};
