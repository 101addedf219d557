/* Fetch. The request or its session selects the partitions, a partition_reader reads them and waits for
 * more records, and the response refers to slices of the segment files. */
#include "broker/core/api/data/fetch_session.h"
#include "broker/core/api/data/response_slice.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_reader.h"
#include "broker/core/replication/limits.h"
#include "broker/core/replication/repairs.h"
#include "broker/core/request/call.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/leader_hints.h"
#include "broker/core/request/session.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/fetch.h"

#define READ_COMMITTED            1
#define VERSION_OF_REPLICA_CHOICE 11
#define RACK_SELECTOR             "org.apache.kafka.common.replica.RackAwareReplicaSelector"
#define NO_EPOCH                  (-1)

/* Older clients do not know KAFKA_STORAGE_ERROR and would treat it as fatal. */
#define STORAGE_ERROR_FROM        6

/* Older clients mishandle a response that has a batch but no record. kafka-python 2.0 (version 4) fails, and
 * kafka-go 0.4 (version 10) can go back to offset 1. */
#define EMPTY_BATCH_FROM          11

/* Approximate overhead of a response apart from records: once per response, and per partition with
 * records. */
#define RESPONSE_OVERHEAD_BYTES   20
#define PART_BYTES                60

struct fetch;

/* One partition of a fetch. */
struct fetch_part {
    struct reader_part reader_part;
    struct fetch_part *next;
    struct fetch *fetch;
    const struct fetch_want *want;
    enum kafka_error error;
    bool noted; /* the follower's position was recorded, or a preferred read replica was looked for */
    int32_t preferred_replica; /* the preferred read replica, in the consumer's rack; -1: this broker */
    bool diverging;
    int32_t diverging_epoch;
    int64_t diverging_end_offset;
    /* the result of recording the follower's position */
    enum kafka_error noted_error;
    bool noted_diverging;
};

struct fetch {
    struct call *call;
    struct fetch_context context;
    struct fetch_part *first; /* in serving order */
    struct fetch_part *last;
    unsigned part_count;
    bool is_from_broker; /* from a follower or a repair, with CLUSTER_ACTION */
    bool refused;        /* claims to be a follower, but lacks CLUSTER_ACTION */
    bool out_of_memory;  /* some changed partitions could not be added */
    struct partition_reader reader;
    struct leader_hints hints;
    struct str rack;      /* the consumer's; "" if it sent none */
    int32_t replica_id;   /* negative: a consumer */
    int64_t broker_epoch; /* of the follower's broker; -1 if not sent */
};

/* ---- reading ---- */

/* Checks whether the client's log has diverged from this one (KIP-595; version 12 and later). */
static enum kafka_error check_divergence(struct fetch_part *part)
{
    struct partition *partition = part->reader_part.partition;
    int32_t last = part->want->last_fetched_epoch;
    int64_t end_offset;
    int32_t epoch;

    if (last < 0 || part->fetch->call->version < 12)
        return KAFKA_NONE;
    if (!partition_epoch_end(partition, last, partition_leader_epoch(partition), &epoch, &end_offset) ||
        !partition_offsets(partition, &part->reader_part.read.offsets))
        return KAFKA_KAFKA_STORAGE_ERROR;
    if (epoch == NO_EPOCH)
        return KAFKA_OFFSET_OUT_OF_RANGE;
    part->diverging = epoch != last || end_offset < part->want->offset;
    part->diverging_epoch = epoch;
    part->diverging_end_offset = end_offset;
    return KAFKA_NONE;
}

/* Handles a partition of a follower, which may read up to the log end offset. The follower's position is
 * recorded once per fetch, and the result holds however often the partition is read: a follower that got
 * records instead of its divergence would append them to the wrong log. */
static enum kafka_error note_replica(struct fetch_part *part)
{
    const struct fetch_want *want = part->want;
    struct follower_fetch fetch = {.replica_id = part->fetch->replica_id,
                                   .leader_epoch = want->leader_epoch,
                                   .last_epoch = want->last_fetched_epoch,
                                   .broker_epoch = part->fetch->broker_epoch,
                                   .offset = want->offset,
                                   .log_start_offset = want->log_start_offset};
    struct epoch_end diverging = {.epoch = NO_EPOCH};

    if (!part->noted) {
        part->noted = true;
        part->noted_error = partition_handle_follower_fetch(part->reader_part.partition, &fetch, &diverging);
        part->noted_diverging = diverging.epoch != NO_EPOCH;
        part->diverging_epoch = diverging.epoch;
        part->diverging_end_offset = diverging.end_offset;
    }
    if (part->noted_error == KAFKA_UNKNOWN_LEADER_EPOCH &&
        want->leader_epoch < 0) /* it sent no epoch, so it is not a replica */
        part->noted_error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    part->reader_part.held = copy_limits_wait_us(part->fetch->call->env->copy_limits, THROTTLED_AS_LEADER,
                                                 part->reader_part.partition) > 0 &&
                             !partition_has_in_sync(part->reader_part.partition, part->fetch->replica_id);
    part->diverging = part->noted_diverging;
    return part->noted_error;
}

/* Consumers whose version supports preferred read replicas may fetch from followers. */
static enum kafka_error check_role(const struct fetch_part *part)
{
    enum kafka_error error = partition_check_leader(part->reader_part.partition, part->want->leader_epoch);
    struct follow_position position;

    if (error != KAFKA_NOT_LEADER_OR_FOLLOWER || part->fetch->replica_id >= 0 ||
        part->fetch->call->version < VERSION_OF_REPLICA_CHOICE ||
        !partition_follow_position(part->reader_part.partition, &position))
        return error;
    return KAFKA_NONE;
}

static bool is_in_rack(void *arg, int32_t broker_id)
{
    const struct fetch *fetch = arg;
    const struct metadata_broker *broker = metadata_broker_find(fetch->hints.image, broker_id);

    return broker != NULL && !broker->fenced && str_equal(broker->rack, fetch->rack);
}

/* Returns true if the consumer is redirected to a replica in its own rack, which this broker is not in
 * (KIP-392). */
static bool redirects_to_replica(struct fetch_part *part)
{
    struct fetch *fetch = part->fetch;
    struct log_summary log;

    if (part->noted || fetch->rack.length == 0 || is_in_rack(fetch, fetch->call->env->node_id))
        return false;
    part->noted = true;
    part->preferred_replica =
        partition_choose_replica(part->reader_part.partition, part->want->offset, is_in_rack, fetch);
    if (part->preferred_replica < 0)
        return false;
    if (partition_summarize_log(part->reader_part.partition, &log))
        part->reader_part.read.offsets = log.offsets;
    return true;
}

static bool may_read(struct reader_part *reader_part)
{
    struct fetch_part *part = CONTAINER_OF(reader_part, struct fetch_part, reader_part);
    struct log_summary log;

    part->diverging = false;
    part->error = check_role(part);
    if (part->error == KAFKA_NONE)
        part->error = part->fetch->replica_id >= 0 ? note_replica(part) : check_divergence(part);
    /* A follower that has no room for its truncation needs the log start to free some. */
    if (part->diverging && part->fetch->replica_id >= 0 &&
        partition_summarize_log(reader_part->partition, &log))
        reader_part->read.offsets.start = log.offsets.start;
    return part->error == KAFKA_NONE && !part->diverging && !redirects_to_replica(part);
}

static enum kafka_error error_of_read(const struct fetch_part *part)
{
    enum pst_status status = part->reader_part.status;
    bool is_consumer = part->fetch->replica_id < 0 && part->fetch->replica_id != REPAIR_REPLICA_ID;

    switch (status) {
    case PST_CORRUPT: /* consumers give up at CORRUPT_MESSAGE, but retry after a storage error */
        return is_consumer && part->reader_part.awaits_repair ? KAFKA_KAFKA_STORAGE_ERROR
                                                              : KAFKA_CORRUPT_MESSAGE;
    case PST_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case PST_AGAIN: /* the client fetches again */
        return KAFKA_NONE;
    default:
        return error_of_status(status);
    }
}

/* Consumers need READ on each topic. Followers need CLUSTER_ACTION on the cluster instead. */
static enum kafka_error find_partition(const struct fetch *fetch, enum acl_operation operation,
                                       struct fetch_part *part)
{
    const struct fetch_want *want = part->want;
    struct partition **ret = &part->reader_part.partition;

    return fetch->context.topic_ids
               ? call_partition_by_id(fetch->call, operation, &want->topic_id, want->partition, ret)
               : call_partition(fetch->call, operation, want->topic, want->partition, ret);
}

/* ---- the response ---- */

static bool fill_aborted(const struct fetch_part *part, struct fetch_response_partition_data *data)
{
    const struct log_fetch *read = &part->reader_part.read.fetch;

    if (part->fetch->reader.view != VIEW_LAST_STABLE) {
        data->aborted_transactions_count = -1;
        return true;
    }
    if (read->aborted_count == 0)
        return true;
    data->aborted_transactions =
        arena_array(part->fetch->call->arena, read->aborted_count, sizeof *data->aborted_transactions);
    if (data->aborted_transactions == NULL)
        return false;
    data->aborted_transactions_count = (int32_t)read->aborted_count;
    for (unsigned i = 0; i < read->aborted_count; i++) {
        data->aborted_transactions[i].producer_id = read->aborted[i].producer_id;
        data->aborted_transactions[i].first_offset = read->aborted[i].first_offset;
    }
    return true;
}

/* Returns the topic's name, which the request may identify only by id, or a null string if the id is
 * unknown. */
static struct str name_of_wanted(const struct fetch_part *part)
{
    const struct metadata_image *image;
    const struct metadata_topic *topic;

    if (part->reader_part.partition != NULL)
        return partition_topic(part->reader_part.partition);
    if (part->want->topic.length > 0)
        return part->want->topic;
    image = call_image(part->fetch->call);
    topic = image == NULL ? NULL : metadata_topic_find_by_id(image, &part->want->topic_id);
    return topic == NULL ? str_null() : metadata_topic_name(topic);
}

static void fill_error(const struct fetch_part *part, struct fetch_response_partition_data *data)
{
    const struct call *call = part->fetch->call;

    data->error_code = part->error;
    if (part->error == KAFKA_KAFKA_STORAGE_ERROR && call->version < STORAGE_ERROR_FROM)
        data->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    data->high_watermark = -1;
    data->aborted_transactions_count =
        part->reader_part.partition == NULL && part->error != KAFKA_NOT_LEADER_OR_FOLLOWER ? 0 : -1;
    if (call->version >= 16 &&
        (part->error == KAFKA_NOT_LEADER_OR_FOLLOWER || part->error == KAFKA_FENCED_LEADER_EPOCH))
        leader_hints_find(&part->fetch->hints, name_of_wanted(part), part->want->partition,
                          &data->current_leader.leader_id, &data->current_leader.leader_epoch);
}

/* Followers get no endpoints, because they know them from the metadata. */
static bool fill_endpoints(const struct fetch *fetch, struct fetch_response *response)
{
    const struct leader_hints *hints = &fetch->hints;

    if (fetch->replica_id >= 0 || hints->count == 0)
        return true;
    response->node_endpoints =
        arena_array(fetch->call->arena, hints->count, sizeof *response->node_endpoints);
    if (response->node_endpoints == NULL)
        return false;
    for (uint32_t i = 0; i < hints->count; i++) {
        const struct leader_node *node = &hints->nodes[i];

        if (node->endpoint != NULL)
            response->node_endpoints[response->node_endpoints_count++] =
                (struct fetch_response_node_endpoint){.node_id = node->id,
                                                      .host = node->endpoint->host,
                                                      .port = node->endpoint->port,
                                                      .rack = node->rack};
    }
    return true;
}

/* Returns true if all records that are left to read are past the topic's penstock.ttl.ms. */
static bool needs_empty_batch(const struct fetch_part *part)
{
    const struct log_fetch *read = &part->reader_part.read.fetch;

    return read->offset > max_i64(part->want->offset, 0) && read->offset == read->end_offset &&
           read->slice.length_bytes == 0 && part->fetch->call->version >= EMPTY_BATCH_FROM;
}

/* A batch without records, such as compaction leaves, moves the consumer past the expired offsets. */
static bool fill_empty_batch(const struct fetch_part *part, struct wire_records *ret)
{
    int64_t last = part->reader_part.read.fetch.offset - 1;
    int32_t delta = (int32_t)min_i64(last - part->want->offset, INT32_MAX - 1);
    struct record_batch_info batch = {.base_offset = last - delta,
                                      .last_offset_delta = delta,
                                      .leader_epoch = NO_EPOCH,
                                      .max_timestamp_ms = NO_TIMESTAMP,
                                      .producer_id = NO_PRODUCER_ID,
                                      .producer_epoch = NO_EPOCH,
                                      .base_sequence = NO_SEQUENCE};
    uint8_t *bytes = arena_alloc(part->fetch->call->arena, RECORD_BATCH_HEADER_BYTES);

    if (bytes == NULL)
        return false;
    record_batch_write_empty(&batch, bytes);
    *ret = (struct wire_records){bytes, RECORD_BATCH_HEADER_BYTES, NULL};
    return true;
}

static bool fill_fetch_partition(struct fetch_part *part, struct fetch_response_partition_data *data,
                                 struct response_slice *slices, unsigned *slice_count)
{
    struct partition_read *read = &part->reader_part.read;

    message_init(&fetch_response_partition_data_schema, data);
    data->partition_index = part->want->partition;
    data->records = (struct wire_records){(const uint8_t *)"", 0, NULL};
    if (part->error != KAFKA_NONE) {
        fill_error(part, data);
        return true;
    }
    data->high_watermark = read->offsets.high_watermark;
    data->last_stable_offset = read->offsets.last_stable;
    data->log_start_offset = read->offsets.start;
    data->kept_from = read->kept_from;
    data->preferred_read_replica = part->preferred_replica;
    if (part->diverging) {
        data->diverging_epoch.epoch = part->diverging_epoch;
        data->diverging_epoch.end_offset = part->diverging_end_offset;
        if (part->fetch->replica_id >= 0)
            data->next_epoch = partition_epoch_at(part->reader_part.partition, part->diverging_end_offset);
    }
    if (read->fetch.slice.length_bytes > 0) {
        struct response_slice *slice = &slices[(*slice_count)++];

        *slice = response_slice_take(&read->fetch.slice);
        data->records = (struct wire_records){NULL, slice->length_bytes, slice};
        if (part->fetch->replica_id >= 0)
            copy_limits_note(part->fetch->call->env->copy_limits, THROTTLED_AS_LEADER,
                             part->reader_part.partition, slice->length_bytes);
        else
            atomic_fetch_add_explicit(&part->reader_part.partition->read_bytes, slice->length_bytes,
                                      memory_order_relaxed);
    }
    if (needs_empty_batch(part) && !fill_empty_batch(part, &data->records))
        return false;
    return fill_aborted(part, data);
}

static bool same_topic(const struct fetch_want *a, const struct fetch_want *b)
{
    return uuid_equal(&a->topic_id, &b->topic_id) && str_equal(a->topic, b->topic);
}

/* Consecutive partitions of one topic share an entry in the response. */
static bool fill_fetch_topics(struct fetch *fetch, const struct fetch_result *results,
                              struct fetch_response *response, struct response_slice *slices,
                              unsigned *slice_count)
{
    struct arena *arena = fetch->call->arena;
    struct fetch_response_partition_data *data = arena_array(arena, fetch->part_count, sizeof *data);
    struct fetch_response_fetchable_topic_response *topic = NULL;
    const struct fetch_want *topic_want = NULL;

    response->responses = arena_array(arena, fetch->part_count, sizeof *response->responses);
    if (data == NULL || response->responses == NULL)
        return false;
    for (struct fetch_part *part = fetch->first; part != NULL; part = part->next) {
        if (!(results++)->send)
            continue;
        if (topic == NULL || !same_topic(topic_want, part->want)) {
            topic = &response->responses[response->responses_count++];
            topic->topic = part->want->topic;
            topic->topic_id = part->want->topic_id;
            topic->partitions = data;
            topic_want = part->want;
        }
        if (!fill_fetch_partition(part, data++, slices, slice_count))
            return false;
        topic->partitions_count++;
    }
    return true;
}

/* Returns true if the client is throttled. The response is then empty, and its bytes do not count against
 * the quota. */
static bool is_over_quota(const struct fetch *fetch)
{
    struct throttle *throttle = &fetch->call->throttle;
    int64_t bytes = RESPONSE_OVERHEAD_BYTES;
    int64_t checked;
    bool is_over;

    if (throttle->client == NULL)
        return false;
    for (const struct fetch_part *part = fetch->first; part != NULL; part = part->next) {
        uint32_t length = part->reader_part.read.fetch.slice.length_bytes;

        bytes += length == 0 ? 0 : PART_BYTES + length;
    }
    /* A batch may exceed the quota's burst size. It is sent once the client has been idle long enough. */
    checked = min_i64(bytes, quota_client_burst(throttle->client, QUOTA_FETCH));
    throttle_use_work(throttle);
    throttle_use(throttle, QUOTA_FETCH, checked);
    is_over = throttle_left_ms(throttle) > 0;
    if (is_over || bytes > checked)
        quota_client_add(throttle->client, QUOTA_FETCH, is_over ? -checked : bytes - checked);
    return is_over;
}

/* Sends an empty response. The session continues as if there had been nothing to read. */
static void respond_throttled_fetch(struct fetch *fetch)
{
    CALL_RESPONSE(fetch_response, response);
    response.session_id = fetch->context.incremental ? fetch->context.session_id : 0;
    partition_reader_release(&fetch->reader);
    call_respond(fetch->call, &response);
}

/* Returns true if the follower's next fetch must check the partition even if it does not change. */
static bool has_more(const struct fetch_part *part)
{
    const struct log_fetch *read = &part->reader_part.read.fetch;

    return part->error != KAFKA_NONE || part->diverging || part->reader_part.held ||
           part->reader_part.status != PST_OK || read->slice.length_bytes > 0 || read->readable_bytes > 0 ||
           !partition_has_in_sync(part->reader_part.partition, part->fetch->replica_id);
}

static struct fetch_result fetch_result_of(struct fetch_part *part)
{
    const struct partition_read *read = &part->reader_part.read;
    bool has_records = read->fetch.slice.length_bytes > 0 || needs_empty_batch(part);
    bool is_replica = part->fetch->context.is_replica;

    if (part->error == KAFKA_NONE)
        part->error = error_of_read(part);
    return (struct fetch_result){
        .want = part->want,
        .high_watermark = read->offsets.high_watermark,
        .log_start_offset = read->offsets.start,
        .kept_from = read->kept_from,
        .has_records = has_records,
        .must_send =
            has_records || part->error != KAFKA_NONE || part->diverging || part->preferred_replica >= 0,
        .partition = is_replica && part->error == KAFKA_NONE ? part->reader_part.partition : NULL,
        .again = is_replica && has_more(part)};
}

static void respond_fetch(struct call *call)
{
    struct fetch *fetch = call->state;
    struct fetch_result *results = arena_array(call->arena, fetch->part_count, sizeof *results);
    struct response_slice *slices = arena_array(call->arena, fetch->part_count, sizeof *slices);
    struct fetch_result *result = results;
    unsigned slice_count = 0;
    int32_t session_id;

    CALL_RESPONSE(fetch_response, response);
    if (is_over_quota(fetch)) {
        respond_throttled_fetch(fetch);
        return;
    }
    if (results == NULL || slices == NULL || fetch->out_of_memory)
        goto fail;
    call->has_no_errors = true;
    for (struct fetch_part *part = fetch->first; part != NULL; part = part->next) {
        *result++ = fetch_result_of(part);
        call->has_no_errors &= part->error == KAFKA_NONE;
    }
    session_id = fetch_session_end(call->env->fetch_sessions, &fetch->context, results, fetch->part_count);
    if (session_id < 0) {
        response.error_code = (int16_t)-session_id;
        call->has_no_errors = false;
    } else {
        response.session_id = session_id;
        if (!fill_fetch_topics(fetch, results, &response, slices, &slice_count) ||
            !fill_endpoints(fetch, &response))
            goto fail;
    }
    partition_reader_release(&fetch->reader);
    call_respond_slices(call, &response, slices, slice_count);
    return;

fail:
    for (unsigned i = 0; i < slice_count; i++)
        slices[i].release(slices[i].owner);
    partition_reader_release(&fetch->reader);
    call_fail(call, "the Fetch exceeds the memory limit for one request");
}

/* Called when the connection has closed. */
static void cancel(struct call *call)
{
    struct fetch *fetch = call->state;

    partition_reader_cancel(&fetch->reader);
}

static void fetch_read_done(struct partition_reader *reader)
{
    struct fetch *fetch = CONTAINER_OF(reader, struct fetch, reader);

    call_set_cancel(fetch->call, NULL);
    if (reader->parked) /* waiting for records does not count as request time */
        fetch->call->begun_us = clock_monotonic_us(fetch->call->env->clock);
    if (!reader->cancelled) {
        call_work(fetch->call, respond_fetch);
        return;
    }
    partition_reader_release(reader);
    call_discard(fetch->call);
}

/* ---- the request ---- */

static bool add_fetch_parts(struct fetch *fetch, const struct fetch_want *wants, unsigned count)
{
    enum acl_operation operation = fetch->is_from_broker ? ACL_NOTHING : ACL_READ;
    struct fetch_part *parts = arena_array(fetch->call->arena, count, sizeof *parts);

    if (parts == NULL)
        return false;
    for (unsigned i = 0; i < count; i++) {
        struct fetch_part *part = &parts[i];

        part->fetch = fetch;
        part->preferred_replica = -1;
        part->want = &wants[i];
        part->error =
            fetch->refused ? KAFKA_TOPIC_AUTHORIZATION_FAILED : find_partition(fetch, operation, part);
        part->reader_part.offset = part->want->offset;
        part->reader_part.bytes_max = part->want->bytes_max;
        partition_reader_add(&fetch->reader, &part->reader_part);
        if (fetch->last == NULL)
            fetch->first = part;
        else
            fetch->last->next = part;
        fetch->last = part;
    }
    fetch->part_count += count;
    return true;
}

/* If memory runs out, the fetch fails and the follower starts a new session. */
static void add_changed(struct partition_reader *reader)
{
    struct fetch *fetch = CONTAINER_OF(reader, struct fetch, reader);
    struct fetch_want *wants;
    unsigned count;

    if (fetch_session_poll_changed(fetch->call->env->fetch_sessions, fetch->call->arena, &fetch->context,
                                   &wants, &count) != PST_OK ||
        (count > 0 && !add_fetch_parts(fetch, wants, count)))
        fetch->out_of_memory = true;
}

/* Enables fetching from the closest replica, if replica.selector.class asks for it and the consumer sent
 * its rack. */
static void prepare_rack(struct fetch *fetch, const struct fetch_request *request)
{
    const struct call *call = fetch->call;

    if (!in_cluster(call->env->peers) || fetch->replica_id >= 0 ||
        call->version < VERSION_OF_REPLICA_CHOICE || request->rack_id.length == 0 ||
        strcmp(call->env->options->replica_selector_class, RACK_SELECTOR) != 0)
        return;
    fetch->hints.image = call_image(fetch->call);
    if (fetch->hints.image != NULL)
        fetch->rack = request->rack_id;
}

static void warm_fetch(struct call *call)
{
    struct fetch *fetch = call->state;

    partition_reader_warm(&fetch->reader);
}

static void warm_fetch_for_user(struct partition_reader *reader)
{
    call_on_user_worker(CONTAINER_OF(reader, struct fetch, reader)->call, warm_fetch);
}

static void prepare_reader(struct fetch *fetch, const struct fetch_request *request)
{
    struct call *call = fetch->call;
    struct partition_reader *reader = &fetch->reader;

    reader->loop = call->loop;
    reader->workers = call->env->workers;
    reader->warm_for_user = warm_fetch_for_user;
    reader->woken = &call->env->loops[loop_index(call->loop)]->fetches_ready;
    reader->bytes_max = min_i64(request->max_bytes, OPTION_NOW(call->env->options, fetch_max_bytes));
    if (call->throttle.client != NULL)
        reader->bytes_max =
            min_i64(reader->bytes_max, quota_client_burst(call->throttle.client, QUOTA_FETCH));
    reader->bytes_min = min_i64(request->min_bytes, reader->bytes_max);
    reader->wait_ms = request->max_wait_ms;
    reader->download_wait_ms = OPTION_NOW(call->env->options, remote_fetch_max_wait_ms);
    if (fetch->replica_id >= 0)
        reader->view = VIEW_END;
    else if (request->isolation_level == READ_COMMITTED)
        reader->view = VIEW_LAST_STABLE;
    else
        reader->view = fetch->replica_id == REPAIR_REPLICA_ID ? VIEW_WITH_EXPIRED : VIEW_HIGH_WATERMARK;
    reader->may_read = may_read;
    reader->changes = fetch->context.changes;
    reader->add_changed = add_changed;
    reader->done = fetch_read_done;
}

void api_handle_fetch(struct call *call)
{
    const struct fetch_request *request = call->request;
    struct fetch *fetch = arena_alloc_zero(call->arena, sizeof *fetch);

    if (fetch == NULL || fetch_session_begin(call->env->fetch_sessions, request, call->version, call->arena,
                                             &fetch->context) != PST_OK) {
        if (fetch != NULL)
            change_set_unref(fetch->context.changes);
        call_fail(call, "the Fetch exceeds the memory limit for one request");
        return;
    }
    if (fetch->context.error != KAFKA_NONE) {
        CALL_RESPONSE(fetch_response, response);
        response.error_code = fetch->context.error;
        call_respond(call, &response);
        return;
    }
    fetch->call = call;
    fetch->hints.call = call;
    fetch->replica_id = fetch_replica_id(request, call->version);
    fetch->broker_epoch = request->replica_state.replica_epoch;
    fetch->is_from_broker =
        (fetch->replica_id >= 0 || fetch->replica_id == REPAIR_REPLICA_ID) &&
        call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME) == KAFKA_NONE;
    fetch->refused = fetch->replica_id >= 0 && !fetch->is_from_broker;
    fetch->context.is_privileged = fetch->replica_id >= 0 && fetch->is_from_broker;
    if (fetch->context.new_session)
        fetch->context.user = str_hash(call->principal->name);
    if (fetch->is_from_broker) { /* client quotas do not apply between brokers */
        quota_client_unref(call->throttle.client);
        call->throttle.client = NULL;
    }
    prepare_rack(fetch, request);
    prepare_reader(fetch, request);
    if (!add_fetch_parts(fetch, fetch->context.wants, fetch->context.want_count)) {
        partition_reader_release(&fetch->reader);
        call_fail(call, "the Fetch exceeds the memory limit for one request");
        return;
    }
    call->state = fetch;
    call_set_cancel(call, cancel);
    partition_reader_start(&fetch->reader);
}
