#include "tests/harness/c/controller.h"

#include "common/bug.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include "msg/allocate_producer_ids.h"
#include "msg/api_versions.h"
#include "msg/broker_heartbeat.h"
#include "msg/broker_registration.h"
#include "msg/broker_registration_change_record.h"
#include "msg/describe_quorum.h"
#include "msg/feature_level_record.h"
#include "msg/fetch.h"
#include "msg/fetch_snapshot.h"
#include "msg/partition_record.h"
#include "msg/register_broker_record.h"
#include "msg/topic_record.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECTIONS_MAX 16
#define FRAME_MAX       (16u << 20)
#define EPOCH           1
#define CONTROLLER_ID   3001
#define PAUSE_US        2000 /* delay of each Fetch response, instead of Kafka's 500 ms wait for records */

/* ---- the log ---- */

static int64_t log_end_of(const struct controller *controller)
{
    return controller->count == 0 ? controller->snapshot_end
                                  : controller->log[controller->count - 1].end_offset;
}

static int64_t add_frame(struct controller *controller, struct str frame)
{
    int64_t offset = log_end_of(controller);
    struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                             .base_offset = offset,
                                             .leader_epoch = EPOCH,
                                             .producer_id = NO_PRODUCER_ID,
                                             .producer_epoch = -1,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = FRAME_MAX};
    struct str batch;

    BUG_ON(controller->count == CONTROLLER_BATCHES_MAX);
    record_batch_builder_reset(controller->builder, &settings);
    BUG_ON(record_batch_builder_add(controller->builder, 1, str_null(), frame, NULL, 0) != PST_OK);
    BUG_ON(record_batch_builder_finish(controller->builder, &batch) != PST_OK);
    controller->log[controller->count++] =
        (struct controller_batch){offset, offset + 1, str_of_bytes(str_dup(batch), batch.length)};
    return offset;
}

static int64_t add_record(struct controller *controller, enum metadata_record_type type, int16_t version,
                          const struct message_schema *schema, const void *message)
{
    struct buf frame;
    int64_t offset;

    buf_init(&frame, FRAME_MAX);
    BUG_ON(record_frame(type, version, schema, message, &frame) != PST_OK);
    offset = add_frame(controller, buf_view(&frame));
    buf_free(&frame);
    return offset;
}

int64_t controller_add(struct controller *controller, enum metadata_record_type type, int16_t version,
                       const struct message_schema *schema, const void *message)
{
    int64_t offset;

    pthread_mutex_lock(&controller->lock);
    offset = add_record(controller, type, version, schema, message);
    pthread_mutex_unlock(&controller->lock);
    return offset;
}

void controller_add_topic(struct controller *controller, const char *name, uint8_t id)
{
    struct topic_record topic;
    struct partition_record partition;
    int32_t replica = 1;

    message_init(&topic_record_schema, &topic);
    topic.name = str_of(name);
    topic.topic_id.bytes[0] = id;
    message_init(&partition_record_schema, &partition);
    partition.topic_id = topic.topic_id;
    partition.partition_id = 0;
    partition.replicas = partition.isr = &replica;
    partition.replicas_count = partition.isr_count = 1;
    partition.leader = -1;
    controller_add(controller, RECORD_TOPIC, 0, &topic_record_schema, &topic);
    controller_add(controller, RECORD_PARTITION, 0, &partition_record_schema, &partition);
}

void controller_add_feature(struct controller *controller, const char *name, int16_t level)
{
    struct feature_level_record feature;

    message_init(&feature_level_record_schema, &feature);
    feature.name = str_of(name);
    feature.feature_level = level;
    controller_add(controller, RECORD_FEATURE_LEVEL, 0, &feature_level_record_schema, &feature);
}

static void forget_log(struct controller *controller)
{
    for (unsigned i = 0; i < controller->count; i++)
        free((char *)(uintptr_t)controller->log[i].bytes.at);
    controller->count = 0;
    free((char *)(uintptr_t)controller->snapshot.at);
}

void controller_compact(struct controller *controller, struct str snapshot)
{
    pthread_mutex_lock(&controller->lock);
    controller->snapshot_end = log_end_of(controller);
    forget_log(controller);
    controller->snapshot = str_of_bytes(str_dup(snapshot), snapshot.length);
    pthread_mutex_unlock(&controller->lock);
}

void controller_commit(struct controller *controller, int64_t offset)
{
    pthread_mutex_lock(&controller->lock);
    controller->committed = offset;
    pthread_mutex_unlock(&controller->lock);
}

void controller_refuse(struct controller *controller, enum kafka_error error)
{
    pthread_mutex_lock(&controller->lock);
    controller->refusal = error;
    pthread_mutex_unlock(&controller->lock);
}

bool controller_has_fenced(struct controller *controller)
{
    bool fenced;

    pthread_mutex_lock(&controller->lock);
    fenced = controller->fenced;
    pthread_mutex_unlock(&controller->lock);
    return fenced;
}

int32_t controller_offline_count(struct controller *controller)
{
    int32_t count;

    pthread_mutex_lock(&controller->lock);
    count = controller->offline_count;
    pthread_mutex_unlock(&controller->lock);
    return count;
}

int32_t controller_cordoned_count(struct controller *controller)
{
    int32_t count;

    pthread_mutex_lock(&controller->lock);
    count = controller->cordoned_count;
    pthread_mutex_unlock(&controller->lock);
    return count;
}

void controller_go_deaf(struct controller *controller, bool deaf)
{
    pthread_mutex_lock(&controller->lock);
    controller->deaf = deaf;
    pthread_mutex_unlock(&controller->lock);
}

void controller_set_cluster(struct controller *controller, const char *cluster_id)
{
    pthread_mutex_lock(&controller->lock);
    controller->cluster_id = cluster_id;
    pthread_mutex_unlock(&controller->lock);
}

void controller_damage(struct controller *controller, bool damages)
{
    pthread_mutex_lock(&controller->lock);
    controller->damages = damages;
    pthread_mutex_unlock(&controller->lock);
}

void controller_set_other_voter(struct controller *controller, int32_t id)
{
    pthread_mutex_lock(&controller->lock);
    controller->other_voter = id;
    pthread_mutex_unlock(&controller->lock);
}

unsigned controller_fetch_count(struct controller *controller)
{
    unsigned count;

    pthread_mutex_lock(&controller->lock);
    count = controller->fetch_count;
    pthread_mutex_unlock(&controller->lock);
    return count;
}

/* ---- request handlers ---- */

static void handle_api_versions(struct api_versions_response *response, struct arena *arena)
{
    static const int16_t served[] = {
        API_FETCH,           API_CREATE_TOPICS,       API_API_VERSIONS,     API_FETCH_SNAPSHOT,
        API_DESCRIBE_QUORUM, API_BROKER_REGISTRATION, API_BROKER_HEARTBEAT, API_ALLOCATE_PRODUCER_IDS};
    int32_t count = sizeof served / sizeof served[0];

    response->api_keys = arena_alloc_zero(arena, (size_t)count * sizeof *response->api_keys);
    response->api_keys_count = count;
    for (int32_t i = 0; i < count; i++) {
        response->api_keys[i].api_key = served[i];
        response->api_keys[i].min_version = message_version_min(api_find(served[i])->request);
        response->api_keys[i].max_version = message_version_max(api_find(served[i])->request);
    }
}

static void handle_fetch(const struct controller *controller, const struct fetch_request *request,
                         struct fetch_response *response, struct arena *arena)
{
    const struct fetch_request_partition *from = &request->topics[0].partitions[0];
    struct fetch_response_partition_data *part = arena_alloc_zero(arena, sizeof *part);
    struct fetch_response_fetchable_topic_response *topic = arena_alloc_zero(arena, sizeof *topic);
    int64_t end = log_end_of(controller);
    uint8_t *bytes = arena_alloc_zero(arena, FRAME_MAX / 4);

    message_init(&fetch_response_partition_data_schema, part);
    *topic = (struct fetch_response_fetchable_topic_response){
        .topic_id = request->topics[0].topic_id, .partitions = part, .partitions_count = 1};
    response->responses = topic;
    response->responses_count = 1;
    part->current_leader.leader_id = CONTROLLER_ID;
    part->current_leader.leader_epoch = EPOCH;
    part->high_watermark = controller->committed < end ? controller->committed : end;
    part->records.at = bytes;
    if (!str_equal_text(request->cluster_id, controller->cluster_id)) {
        response->error_code = KAFKA_INCONSISTENT_CLUSTER_ID;
        response->responses_count = 0;
    } else if (from->current_leader_epoch != EPOCH) {
        part->error_code = KAFKA_FENCED_LEADER_EPOCH;
    } else if (from->fetch_offset > end) {
        part->diverging_epoch.epoch = EPOCH;
        part->diverging_epoch.end_offset = end;
    } else if (from->fetch_offset < controller->snapshot_end) {
        part->snapshot_id.end_offset = controller->snapshot_end;
        part->snapshot_id.epoch = EPOCH;
    }
    for (unsigned i = 0; i < controller->count && part->error_code == KAFKA_NONE; i++) {
        const struct controller_batch *batch = &controller->log[i];

        if (batch->end_offset <= from->fetch_offset)
            continue;
        memcpy(bytes + part->records.length, batch->bytes.at, batch->bytes.length);
        part->records.length += batch->bytes.length;
    }
    if (controller->damages && part->records.length > 0)
        bytes[part->records.length - 1] ^= 1;
}

static void handle_fetch_snapshot(const struct controller *controller,
                                  const struct fetch_snapshot_request *request,
                                  struct fetch_snapshot_response *response, struct arena *arena)
{
    int64_t position = request->topics[0].partitions[0].position;
    struct fetch_snapshot_response_partition_snapshot *part = arena_alloc_zero(arena, sizeof *part);
    struct fetch_snapshot_response_topic_snapshot *topic = arena_alloc_zero(arena, sizeof *topic);
    size_t left = controller->snapshot.length - (size_t)position;

    message_init(&fetch_snapshot_response_partition_snapshot_schema, part);
    part->snapshot_id.end_offset = controller->snapshot_end;
    part->snapshot_id.epoch = EPOCH;
    part->size = (int64_t)controller->snapshot.length;
    part->position = position;
    part->unaligned_records.at = (const uint8_t *)controller->snapshot.at + position;
    part->unaligned_records.length = left > 100 ? 100 : left; /* so that it takes several requests */
    *topic = (struct fetch_snapshot_response_topic_snapshot){
        .name = request->topics[0].name, .partitions = part, .partitions_count = 1};
    response->topics = topic;
    response->topics_count = 1;
}

static void handle_describe_quorum(const struct controller *controller,
                                   struct describe_quorum_response *response, struct arena *arena)
{
    struct describe_quorum_response_topic_data *topic = arena_alloc_zero(arena, sizeof *topic);
    struct describe_quorum_response_partition_data *part = arena_alloc_zero(arena, sizeof *part);

    part->current_voters = arena_alloc_zero(arena, 2 * sizeof *part->current_voters);
    part->current_voters[0].replica_id = CONTROLLER_ID;
    part->current_voters[1].replica_id = controller->other_voter;
    part->current_voters_count = 2;
    *topic = (struct describe_quorum_response_topic_data){
        .topic_name = STR_LITERAL("__cluster_metadata"), .partitions = part, .partitions_count = 1};
    response->topics = topic;
    response->topics_count = 1;
}

static void register_broker(struct controller *controller, const struct broker_registration_request *request,
                            struct broker_registration_response *response)
{
    bool is_new =
        controller->broker_epoch < 0 || !uuid_equal(&controller->incarnation, &request->incarnation_id);
    struct register_broker_record record;

    response->error_code = controller->refusal;
    if (controller->refusal == KAFKA_DUPLICATE_BROKER_REGISTRATION)
        controller->refusal = KAFKA_NONE;
    if (response->error_code != KAFKA_NONE)
        return;
    controller->registered_at = log_end_of(controller);
    if (is_new) {
        controller->broker_epoch = controller->registered_at;
        controller->fenced = true;
    }
    controller->incarnation = request->incarnation_id;
    message_init(&register_broker_record_schema, &record);
    record.broker_id = request->broker_id;
    record.incarnation_id = request->incarnation_id;
    record.broker_epoch = controller->broker_epoch;
    record.fenced = controller->fenced;
    add_record(controller, RECORD_REGISTER_BROKER, 3, &register_broker_record_schema, &record);
    response->broker_epoch = controller->broker_epoch;
}

static void handle_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request,
                             struct broker_heartbeat_response *response)
{
    struct broker_registration_change_record change;
    bool fenced = request->want_fence || request->want_shut_down ||
                  (controller->fenced && request->current_metadata_offset < controller->registered_at);

    if (request->broker_epoch != controller->broker_epoch) {
        response->error_code = KAFKA_STALE_BROKER_EPOCH;
        return;
    }
    if (fenced != controller->fenced) {
        message_init(&broker_registration_change_record_schema, &change);
        change.broker_id = request->broker_id;
        change.broker_epoch = request->broker_epoch;
        change.fenced = fenced ? 1 : -1;
        add_record(controller, RECORD_BROKER_REGISTRATION_CHANGE, 1,
                   &broker_registration_change_record_schema, &change);
    }
    controller->fenced = fenced;
    controller->offline_count = request->offline_log_dirs_count;
    controller->cordoned_count = request->cordoned_log_dirs_count;
    response->is_fenced = fenced;
    response->is_caught_up = request->current_metadata_offset >= controller->registered_at;
}

static void fill_response(struct controller *controller, int16_t key, const void *request, void *response,
                          struct arena *arena)
{
    switch (key) {
    case API_API_VERSIONS:
        handle_api_versions(response, arena);
        return;
    case API_FETCH:
        controller->fetch_count++;
        handle_fetch(controller, request, response, arena);
        return;
    case API_FETCH_SNAPSHOT:
        handle_fetch_snapshot(controller, request, response, arena);
        return;
    case API_DESCRIBE_QUORUM:
        handle_describe_quorum(controller, response, arena);
        return;
    case API_BROKER_REGISTRATION:
        register_broker(controller, request, response);
        return;
    case API_BROKER_HEARTBEAT:
        handle_heartbeat(controller, request, response);
        return;
    case API_ALLOCATE_PRODUCER_IDS:
        ((struct allocate_producer_ids_response *)response)->producer_id_start = 5000;
        ((struct allocate_producer_ids_response *)response)->producer_id_len = 1000;
        return;
    default:
        BUG_ON(true);
    }
}

/* ---- connections ---- */

static bool read_whole(int fd, void *to, size_t length)
{
    return recv(fd, to, length, MSG_WAITALL) == (ssize_t)length;
}

static void skip_header(struct wire_reader *reader, bool flexible)
{
    size_t name = load_be16(reader->at + 8); /* key, version, correlation id, client id */

    reader->at += 10 + (name == UINT16_MAX ? 0 : name) + (flexible ? 1 : 0);
}

/* Serves one request. Returns false if the connection must be closed. */
static bool serve(struct controller *controller, int fd)
{
    uint8_t size[4];
    struct arena *arena = arena_new(64u << 20);
    struct buf out;
    uint8_t *frame;
    const struct api *api;
    int16_t version;
    struct wire_reader reader;
    void *request, *response;
    bool is_open = read_whole(fd, size, sizeof size);

    buf_init(&out, FRAME_MAX);
    if (is_open) {
        frame = arena_alloc_zero(arena, load_be32(size));
        is_open = read_whole(fd, frame, load_be32(size));
    }
    if (is_open) {
        api = api_find((int16_t)load_be16(frame));
        version = (int16_t)load_be16(frame + 2);
        request = arena_alloc_zero(arena, message_struct_size(api->request));
        response = arena_alloc_zero(arena, message_struct_size(api->response));
        reader = wire_reader_of(frame, load_be32(size));
        skip_header(&reader, api_request_header_version(api, version) == 2);
        BUG_ON(message_decode(api->request, version, &reader, arena, request) != PST_OK);
        message_init(api->response, response);
        pthread_mutex_lock(&controller->lock);
        fill_response(controller, api->key, request, response, arena);
        is_open = !controller->deaf;
        pthread_mutex_unlock(&controller->lock);
        buf_put_be32(&out, 0);
        buf_append(&out, frame + 4, 4);
        if (api_response_header_version(api, version) == 1)
            buf_put_u8(&out, 0);
        BUG_ON(message_encode(api->response, version, response, &out) != PST_OK);
        store_be32(out.at, (uint32_t)out.length - 4);
        if (api->key == API_FETCH)
            usleep(PAUSE_US);
        is_open = is_open && send(fd, out.at, out.length, MSG_NOSIGNAL) == (ssize_t)out.length;
    }
    buf_free(&out);
    arena_free(arena);
    return is_open;
}

static void *run_controller(void *arg)
{
    struct controller *controller = arg;
    struct pollfd fds[CONNECTIONS_MAX] = {{controller->wake_fd, POLLIN, 0},
                                          {controller->listen_fd, POLLIN, 0}};
    nfds_t count = 2;

    while (poll(fds, count, -1) > 0 && fds[0].revents == 0) {
        for (nfds_t i = 2; i < count; i++) {
            if (fds[i].revents != 0 && !serve(controller, fds[i].fd)) {
                close(fds[i].fd);
                fds[i--] = fds[--count];
            }
        }
        if (fds[1].revents != 0) {
            BUG_ON(count == CONNECTIONS_MAX);
            fds[count++] = (struct pollfd){accept(controller->listen_fd, NULL, NULL), POLLIN, 0};
        }
    }
    for (nfds_t i = 2; i < count; i++)
        close(fds[i].fd);
    return NULL;
}

void controller_start(struct controller *controller, const char *cluster_id)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    *controller = (struct controller){.cluster_id = cluster_id,
                                      .committed = INT64_MAX,
                                      .broker_epoch = -1,
                                      .other_voter = CONTROLLER_ID + 1};
    pthread_mutex_init(&controller->lock, NULL);
    controller->builder = record_batch_builder_new();
    controller->wake_fd = eventfd(0, EFD_CLOEXEC);
    controller->listen_fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    BUG_ON(bind(controller->listen_fd, (struct sockaddr *)&address, length) != 0);
    BUG_ON(listen(controller->listen_fd, CONNECTIONS_MAX) != 0);
    BUG_ON(getsockname(controller->listen_fd, (struct sockaddr *)&address, &length) != 0);
    controller->port = ntohs(address.sin_port);
    BUG_ON(pthread_create(&controller->thread, NULL, run_controller, controller) != 0);
}

void controller_stop(struct controller *controller)
{
    BUG_ON(eventfd_write(controller->wake_fd, 1) != 0);
    pthread_join(controller->thread, NULL);
    close(controller->wake_fd);
    close(controller->listen_fd);
    forget_log(controller);
    record_batch_builder_free(controller->builder);
    pthread_mutex_destroy(&controller->lock);
}
