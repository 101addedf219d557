/* The reactor's side of the consumer: fetches records. */
#include "client/consumer/consumer.h"

#include "client/consumer/group_client.h"
#include "common/minmax.h"
#include "msg/fetch.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define RESPONSE_ARENA_BYTES (256u * 1024u * 1024u)
#define PARTS_PER_REQUEST    10000u
/* A fetch that omits partitions at their prefetch limit must not wait long for the others. */
#define BESIDE_FULL_WAIT_MS  10

/* Small responses stay in the CPU's caches and reuse their memory, while large ones cost a page fault for
 * every page.  So fetches start small, and grow only if the round trip keeps the application waiting. */
#define FETCH_FIRST_BYTES    ((size_t)1 << 20)
#define FETCH_PARTITION_BYTES                                                                                \
    ((size_t)1 << 10)              /* more for each partition, which both sides have to visit                \
                                    * \ */
#define LINK_BYTES_PER_US     1000 /* the speed that fetches aim for */
#define ROUND_TRIPS_PER_FETCH 4    /* a transfer of this length hides most of the round trip */
#define STARVED_BEFORE_GROWTH 4

struct fetching {
    struct exchange exchange;
    struct pst_consumer *consumer;
    size_t channel; /* an index of the consumer's channels */
    struct node *node;
    struct parts parts;
    int64_t sent_us;
    unsigned dry_spells; /* the consumer's, when the request was built */
    bool beside_full;
};

/* ---- prefetch limits ---- */

static size_t paused_bytes_max(const struct pst_consumer *consumer)
{
    return (size_t)client_option(consumer->client, OPTION_FETCH_MAX_BYTES) / 2;
}

void consumer_limit_paused(struct pst_consumer *consumer, struct cursor *cursor)
{
    if (cursor->paused && consumer->paused_bytes > paused_bytes_max(consumer))
        cursor_rewind(consumer, cursor);
}

bool consumer_has_room(const struct pst_consumer *consumer)
{
    size_t room = (size_t)client_option(consumer->client, OPTION_FETCH_MAX_BYTES) -
                  min_size(consumer->paused_bytes, paused_bytes_max(consumer));

    return consumer->queued_bytes - consumer->paused_bytes <= min_size(room, consumer->prefetch_bytes);
}

/* The caller holds the lock.  Sets the size of the channel's fetches, as far as the settings allow it. */
static void resize_fetches(struct pst_consumer *consumer, struct fetch_channel *channel, size_t bytes,
                           size_t partition_count)
{
    const struct pst_config *config = consumer->client->config;
    size_t most = (size_t)config->number[OPTION_FETCH_MAX_BYTES];
    size_t least =
        (size_t)max_i64(config->number[OPTION_PARTITION_BYTES], 2 * config->number[OPTION_FETCH_MIN_BYTES]);

    least = max_size(least, FETCH_FIRST_BYTES) + partition_count * FETCH_PARTITION_BYTES;
    consumer->prefetch_bytes -= channel->fetch_bytes;
    channel->fetch_bytes =
        config->given[OPTION_FETCH_MAX_BYTES] ? most : min_size(max_size(bytes, least), most);
    consumer->prefetch_bytes += channel->fetch_bytes;
}

/* The caller holds the lock, and has not queued the response's records yet. */
static void adapt_fetch_size(const struct fetching *fetching, size_t response_bytes)
{
    struct pst_consumer *consumer = fetching->consumer;
    struct fetch_channel *channel = &consumer->channels[fetching->channel];
    int64_t round_trip_us =
        client_now_us(consumer->client) - fetching->sent_us - (int64_t)(response_bytes / LINK_BYTES_PER_US);
    bool is_starved =
        consumer->dry_spells != fetching->dry_spells || consumer->queued_bytes == consumer->paused_bytes;
    size_t bytes = channel->fetch_bytes;

    channel->round_trip_us = clamp_i64(round_trip_us, 0, channel->round_trip_us);
    channel->starved = is_starved && response_bytes > bytes / 2 ? channel->starved + 1 : 0;
    if (channel->starved > 0 && channel->starved % STARVED_BEFORE_GROWTH == 0)
        bytes *= 2;
    bytes = min_size(bytes, (size_t)channel->round_trip_us * ROUND_TRIPS_PER_FETCH * LINK_BYTES_PER_US);
    resize_fetches(consumer, channel, bytes, fetching->parts.count);
}

/* ---- the request ---- */

static bool all_parts_have_ids(const struct parts *parts)
{
    for (size_t i = 0; i < parts->count; i++)
        if (uuid_is_zero(&parts->items[i].cursor->topic->id))
            return false;
    return true;
}

static enum pst_status encode_fetch(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct fetching *fetching = CONTAINER_OF(exchange, struct fetching, exchange);
    struct pst_consumer *consumer = fetching->consumer;
    struct fetch_channel *channel = &consumer->channels[fetching->channel];
    struct arena *arena = arena_new(RESPONSE_ARENA_BYTES);
    int64_t wait_ms = client_option(consumer->client, OPTION_FETCH_WAIT);
    struct fetch_request request;
    enum pst_status status = PST_NOMEM;

    message_init(&fetch_request_schema, &request);
    fetching->sent_us = client_now_us(consumer->client);
    if (fetching->beside_full && wait_ms > BESIDE_FULL_WAIT_MS)
        wait_ms = BESIDE_FULL_WAIT_MS;
    request.max_wait_ms = (int32_t)wait_ms;
    request.min_bytes = (int32_t)client_option(consumer->client, OPTION_FETCH_MIN_BYTES);
    request.max_bytes = (int32_t)channel->fetch_bytes;
    request.isolation_level = (int8_t)client_option(consumer->client, OPTION_ISOLATION);
    if (version >= 11)
        request.rack_id = str_of(consumer->client->config->text[OPTION_CLIENT_RACK]);
    if (arena != NULL &&
        consumer_session_fill(consumer, &channel->session, &fetching->parts, version, arena, &request))
        status = message_encode(&fetch_request_schema, version, &request, out);
    arena_free(arena);
    return status;
}

/* Returns the length of the complete batches, because a response may end in the middle of a batch.  Also
 * sets the offset after them and the last batch's leader epoch. */
static size_t measure_batches(const struct wire_records *records, int64_t *next_offset, int32_t *epoch)
{
    size_t length = 0;

    while (length < records->length) {
        struct record_batch_info info;
        uint32_t size;

        if (record_batch_size(records->at + length, records->length - length, &size) != PST_OK ||
            size > records->length - length)
            break;
        if (record_batch_read_header(records->at + length, size, &info) == PST_OK) {
            *next_offset = info.last_offset + 1;
            *epoch = info.leader_epoch;
        }
        length += size;
    }
    return length;
}

/* The caller holds the lock.  Queues the records as a chunk.  After an error, nothing is queued. */
static pst_err_t keep_records(struct pst_consumer *consumer, struct part *part, struct frame_ref *frame,
                              const struct fetch_response_partition_data *data, bool is_first)
{
    struct cursor *cursor = part->cursor;
    int64_t next_offset = part->offset;
    int32_t epoch = cursor->fetch_epoch;
    size_t length = data->records.at == NULL ? 0 : measure_batches(&data->records, &next_offset, &epoch);
    struct chunk *chunk;

    if (length == 0) /* only the first batch of a response is always whole */
        return data->records.length == 0 || !is_first ? PST_ERR_NONE : PST_ERR_CORRUPT;
    chunk = calloc(1, sizeof *chunk);
    if (chunk == NULL)
        return PST_ERR_NO_MEMORY;
    chunk->records = (struct fetched){.topic = cursor->topic->name,
                                      .partition = cursor->partition,
                                      .generation = part->generation,
                                      .checks_crcs = client_option(consumer->client, OPTION_CHECK_CRCS) != 0,
                                      .hides_aborted = client_option(consumer->client, OPTION_ISOLATION) == 1,
                                      .at = data->records.at,
                                      .end = data->records.at + length,
                                      .next_offset = part->offset};
    if (!aborted_filter_read(&chunk->records.aborted, data)) {
        free(chunk);
        return PST_ERR_NO_MEMORY;
    }
    cursor->references++;
    chunk->cursor = cursor;
    chunk->generation = part->generation;
    chunk->records.frame = frame_ref_share(frame);
    chunk->charged_bytes = length;
    cursor->queued_bytes += length;
    consumer->queued_bytes += length;
    if (cursor->paused)
        consumer->paused_bytes += length;
    cursor->fetch_offset = next_offset > part->offset ? next_offset : part->offset;
    cursor->fetch_epoch = epoch;
    list_push_back(&consumer->chunks, &chunk->link);
    /* Move to the end, so that partitions that did not fit into this response come first next time
     * (KIP-74). */
    list_remove(&cursor->link);
    list_push_back(&consumer->cursors, &cursor->link);
    return PST_ERR_NONE;
}

/* The caller holds the lock.  Queues PST_ERR_PARTITION_EOF if the cursor has reached a new end. */
static void report_partition_eof(struct pst_consumer *consumer, struct cursor *cursor)
{
    int64_t end = cursor_end(consumer, cursor);

    if (!client_option(consumer->client, OPTION_PARTITION_EOF) || cursor->fetch_offset < end ||
        cursor->reported_end >= end)
        return;
    cursor->reported_end = end;
    consumer_queue_event(consumer, cursor, PST_ERR_PARTITION_EOF, cursor->fetch_offset, NULL);
}

/* The caller holds the lock. */
static void part_failed(struct pst_consumer *consumer, struct part *part, pst_err_t code)
{
    struct cursor *cursor = part->cursor;

    if (part_is_current(part) && cursor->state == CURSOR_FETCHING) {
        bool was_replica = cursor->replica >= 0;

        cursor->state = CURSOR_FETCH;
        cursor->replica = -1; /* after any error, fetch from the leader again */
        if (code != KAFKA_OFFSET_OUT_OF_RANGE) {
            cursor_retry(consumer, cursor, code);
        } else if (was_replica || cursor->position < cursor->fetch_offset) {
            cursor_back_off(consumer, cursor); /* a reset would skip the prefetched records */
        } else {
            cursor_invalidate(consumer, cursor);
            cursor_reset(consumer, cursor, code);
        }
    }
    part_done(part);
}

/* The caller holds the lock.  `was_read` is false if the broker has not looked for records. */
static void part_succeeded(struct pst_consumer *consumer, struct part *part, bool was_read)
{
    struct cursor *cursor = part->cursor;

    if (part_is_current(part) && cursor->state == CURSOR_FETCHING) {
        cursor->state = CURSOR_FETCH;
        if (was_read) {
            cursor->failures = 0;
            cursor->refusals = (struct refusals){0};
            cursor->checked_epoch = part->epoch;
            report_partition_eof(consumer, cursor);
        }
        consumer_limit_paused(consumer, cursor);
    }
    part_done(part);
}

/* The caller holds the lock. */
static void part_fetched(struct pst_consumer *consumer, struct part *part, struct frame_ref *frame,
                         const struct fetch_response_partition_data *data, bool is_first)
{
    struct cursor *cursor = part->cursor;
    pst_err_t code = data->error_code;

    if (code == PST_ERR_NONE) { /* also after a seek, because a session does not repeat them */
        cursor->high = data->high_watermark;
        cursor->stable = data->last_stable_offset;
        cursor->low = data->log_start_offset;
    }
    if (!part_is_current(part) || cursor->state != CURSOR_FETCHING) {
        part_done(part);
        return;
    }
    if (code == PST_ERR_NONE)
        code = keep_records(consumer, part, frame, data, is_first);
    if (code != PST_ERR_NONE) {
        part_failed(consumer, part, code);
        return;
    }
    if (data->preferred_read_replica >= 0) { /* the response has no records */
        cursor->replica = data->preferred_read_replica;
        cursor->replica_until_us =
            client_now_us(consumer->client) + client_option(consumer->client, OPTION_METADATA_AGE) * 1000;
    }
    part_succeeded(consumer, part, data->preferred_read_replica < 0);
}

static void take_fetch_response(struct fetching *fetching, const struct fetch_response *response,
                                int16_t version, struct frame_ref *frame)
{
    struct pst_consumer *consumer = fetching->consumer;
    struct cluster *cluster = &consumer->client->cluster;
    size_t hint = 0, record_bytes = 0;

    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses[i];

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            const struct fetch_response_partition_data *data = &topic->partitions[k];
            struct part *part = parts_find(&fetching->parts, &hint, topic->topic,
                                           version >= 13 ? &topic->topic_id : NULL, data->partition_index);

            record_bytes += data->records.length;
            if (part == NULL)
                continue;
            if (data->current_leader.leader_id >= 0)
                cluster_learn_leader(cluster, part->cursor->topic, data->partition_index,
                                     data->current_leader.leader_id, data->current_leader.leader_epoch);
            part_fetched(consumer, part, frame, data, record_bytes == data->records.length);
        }
    }
    consumer->stats.fetched_bytes += record_bytes;
}

static void fetch_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct fetching *fetching = CONTAINER_OF(exchange, struct fetching, exchange);
    struct pst_consumer *consumer = fetching->consumer;
    struct arena *arena = arena_new(RESPONSE_ARENA_BYTES);
    struct wire_reader reader = result->reader;
    struct fetch_response response = {0};
    pst_err_t code = error_is_refusal(result->code) ? PST_ERR_TRANSPORT : result->code;
    struct fetch_channel *channel = &consumer->channels[fetching->channel];
    bool is_incremental, is_session_lost;

    if (code == PST_ERR_NONE && (arena == NULL || message_decode(&fetch_response_schema, result->version,
                                                                 &reader, arena, &response) != PST_OK))
        code = PST_ERR_BAD_RESPONSE;
    if (code == PST_ERR_NONE)
        code = response.error_code;
    frame_ref_drop(channel->last_frame);
    channel->last_frame = code == PST_ERR_NONE ? frame_ref_share(result->frame) : NULL;
    is_incremental = consumer_session_advance(&channel->session, code == PST_ERR_NONE ? &response : NULL);
    is_session_lost = code == KAFKA_FETCH_SESSION_ID_NOT_FOUND || code == KAFKA_INVALID_FETCH_SESSION_EPOCH;
    pthread_mutex_lock(&consumer->lock);
    consumer->stats.fetches++;
    if (code == PST_ERR_NONE) {
        adapt_fetch_size(fetching, result->frame->length);
        take_fetch_response(fetching, &response, result->version, result->frame);
    }
    for (size_t i = 0; i < fetching->parts.count; i++) {
        struct part *part = &fetching->parts.items[i];

        if (part->cursor == NULL)
            continue;
        if (is_incremental && (code == PST_ERR_NONE || is_session_lost)) /* a throttled response is empty */
            part_succeeded(consumer, part, code == PST_ERR_NONE && response.throttle_time_ms == 0);
        else
            part_failed(consumer, part, code == PST_ERR_NONE ? PST_ERR_TRANSPORT : code);
    }
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
    arena_free(arena);
}

static void fetch_release(struct exchange *exchange)
{
    struct fetching *fetching = CONTAINER_OF(exchange, struct fetching, exchange);
    struct pst_consumer *consumer = fetching->consumer;

    consumer->channels[fetching->channel].busy = false;
    parts_free(consumer, &fetching->parts);
    free(fetching);
    consumer_pump(consumer);
}

static struct fetch_channel *find_channel(struct pst_consumer *consumer, struct node *node)
{
    struct fetch_channel *channels;
    struct channel *channel;

    for (size_t i = 0; i < consumer->channel_count; i++)
        if (consumer->channels[i].node == node)
            return &consumer->channels[i];
    channels = realloc(consumer->channels, (consumer->channel_count + 1) * sizeof *channels);
    if (channels == NULL)
        return NULL;
    consumer->channels = channels;
    channel = channel_new(&consumer->client->cluster.env, node->host, node->port);
    if (channel == NULL)
        return NULL;
    channels[consumer->channel_count] =
        (struct fetch_channel){.node = node, .channel = channel, .round_trip_us = INT64_MAX};
    return &channels[consumer->channel_count++];
}

/* The caller holds the lock.  Returns the replica to fetch from, or NULL if there is no leader. */
static struct node *fetch_source_of(struct cluster *cluster, struct cursor *cursor, int64_t now_us,
                                    int32_t *ret_epoch)
{
    struct node *leader = cluster_leader(cluster, cursor->topic, cursor->partition, ret_epoch);
    struct node *replica = NULL;

    if (cursor->replica >= 0 && now_us < cursor->replica_until_us)
        replica = cluster_node(cluster, cursor->replica);
    else
        cursor->replica = -1; /* let the leader choose a replica again */
    return leader != NULL && replica != NULL ? replica : leader;
}

/* The caller holds the lock.  Builds one request for one idle node, with all its partitions that are below
 * the prefetch limits. */
static struct fetching *collect_fetch(struct pst_consumer *consumer, int64_t now_us)
{
    struct cluster *cluster = &consumer->client->cluster;
    struct fetching *fetching = NULL;
    bool full = false;

    consumer->throttled = !consumer_has_room(consumer);
    if (consumer->throttled)
        return NULL;

    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);
        struct fetch_channel *channel;
        struct node *node;
        int32_t epoch = -1;

        if (cursor->state != CURSOR_FETCH || cursor->paused || cursor->retry_at_us > now_us)
            continue;
        node = fetch_source_of(cluster, cursor, now_us, &epoch);
        if (node == NULL || (fetching != NULL && fetching->node != node))
            continue;
        channel = find_channel(consumer, node);
        if (channel == NULL || channel->busy)
            continue;
        cursor->throttled =
            cursor->queued_bytes > (size_t)client_option(consumer->client, OPTION_PARTITION_BYTES);
        if (cursor->throttled) {
            full = true;
            continue;
        }
        if (fetching == NULL) {
            fetching = calloc(1, sizeof *fetching);
            if (fetching == NULL)
                return NULL;
            fetching->consumer = consumer;
            fetching->node = node;
            fetching->channel = (size_t)(channel - consumer->channels);
        }
        if (fetching->parts.count == PARTS_PER_REQUEST ||
            !parts_add(&fetching->parts, cursor, cursor->fetch_offset, epoch))
            break;
        cursor->state = CURSOR_FETCHING;
    }
    if (fetching != NULL) {
        struct fetch_channel *channel = &consumer->channels[fetching->channel];

        fetching->beside_full = full;
        fetching->dry_spells = consumer->dry_spells;
        resize_fetches(consumer, channel, channel->fetch_bytes, fetching->parts.count);
    }
    return fetching;
}

static void send_fetches(struct pst_consumer *consumer)
{
    for (;;) {
        struct fetch_channel *channel;
        struct fetching *fetching;

        pthread_mutex_lock(&consumer->lock);
        fetching = collect_fetch(consumer, client_now_us(consumer->client));
        pthread_mutex_unlock(&consumer->lock);
        if (fetching == NULL)
            return;
        channel = &consumer->channels[fetching->channel];
        channel->busy = true;
        channel_move(channel->channel, fetching->node->host, fetching->node->port);
        fetching->exchange =
            (struct exchange){.api_key = API_FETCH,
                              .version_min = 4,
                              .version_max = all_parts_have_ids(&fetching->parts) ? FETCH_VERSION_MAX : 12,
                              .deadline_us = client_now_us(consumer->client) +
                                             (client_option(consumer->client, OPTION_REQUEST_TIMEOUT) +
                                              client_option(consumer->client, OPTION_FETCH_WAIT)) *
                                                 1000,
                              .encode = encode_fetch,
                              .done = fetch_done,
                              .release = fetch_release};
        channel_submit(channel->channel, &fetching->exchange);
    }
}

/* ---- the pump ---- */

/* Returns true if the topic lacks the cursor's partition.  A group coordinator may know a new partition
 * before the client does, and the next Metadata response may still be stale, so the second response
 * decides. */
static bool is_missing(struct cursor *cursor)
{
    const struct topic *topic = cursor->topic;

    if (!topic->known || topic->error != 0 || cursor->partition < topic->partition_count)
        return false;
    if (cursor->missing_since == 0)
        cursor->missing_since = topic->response_count;
    return topic->response_count - cursor->missing_since >= 2;
}

/* The caller holds the lock.  After an unclean leader election, the new leader's log may differ from the
 * records already read, so a new leader epoch requires validation. */
static void check_leaders(struct pst_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);
        int32_t epoch = -1;

        if (cursor->state == CURSOR_FETCH && cursor->fetch_epoch >= 0 &&
            cluster_leader(&consumer->client->cluster, cursor->topic, cursor->partition, &epoch) != NULL &&
            epoch >= 0 && epoch != cursor->checked_epoch)
            cursor->state = CURSOR_CHECK;
    }
}

/* The caller holds the lock.  Returns the error to report for a partition without a leader, or
 * PST_ERR_NONE if there is none (yet). */
static pst_err_t unknown_partition_error(const struct pst_consumer *consumer, struct cursor *cursor)
{
    const struct topic *topic = cursor->topic;

    if (topic->response_count > 0 && topic->error != 0 && topic->error != KAFKA_LEADER_NOT_AVAILABLE)
        /* no error for a member: the group revokes a deleted topic */
        return topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && consumer->group != NULL &&
                       consumer->group->membership.wanted
                   ? PST_ERR_NONE
                   : topic->error;
    return is_missing(cursor) ? PST_ERR_UNKNOWN_PARTITION : PST_ERR_NONE;
}

/* The caller holds the lock.  Reports missing partitions and returns the next retry time.  Sets *unsought
 * if a partition has no leader and the metadata cache is not polling for one yet. */
static int64_t check_cursors(struct pst_consumer *consumer, int64_t now_us, bool *unsought)
{
    struct cluster *cluster = &consumer->client->cluster;
    int64_t next_us = INT64_MAX;

    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);
        pst_err_t reason;

        if (cursor->state != CURSOR_RESOLVE && cursor->state != CURSOR_CHECK && cursor->state != CURSOR_FETCH)
            continue;
        if (cursor->retry_at_us > now_us && cursor->retry_at_us < next_us)
            next_us = cursor->retry_at_us;
        if (cluster_leader(cluster, cursor->topic, cursor->partition, NULL) != NULL)
            continue;
        *unsought |= !cluster_seeks_leader(cursor->topic, cursor->partition);
        reason = unknown_partition_error(consumer, cursor);
        if (reason != PST_ERR_NONE && reason != cursor->refusals.returned) {
            cursor->refusals.returned = reason;
            consumer_queue_event(consumer, cursor, reason, -1, NULL);
        }
    }
    return next_us;
}

static void pump_consumer_once(struct pst_consumer *consumer)
{
    int64_t now_us = client_now_us(consumer->client), next_us; /* a later time could miss a retry */

    pthread_mutex_lock(&consumer->lock);
    check_leaders(consumer);
    pthread_mutex_unlock(&consumer->lock);
    consumer_request_offsets(consumer);
    send_fetches(consumer);
    pthread_mutex_lock(&consumer->lock);
    next_us = check_cursors(consumer, now_us, &consumer->needs_metadata);
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
    if (consumer->needs_metadata) {
        consumer->needs_metadata = false;
        cluster_refresh(&consumer->client->cluster);
    }
    if (next_us == INT64_MAX)
        reactor_disarm(&consumer->client->reactor, &consumer->timer);
    else
        reactor_arm(&consumer->client->reactor, &consumer->timer, next_us);
}

void consumer_pump(struct pst_consumer *consumer)
{
    if (consumer->pumping || consumer->closing) {
        consumer->pump_again = true;
        return;
    }
    consumer->pumping = true;
    do {
        consumer->pump_again = false;
        pump_consumer_once(consumer);
    } while (consumer->pump_again && !consumer->closing);
    consumer->pumping = false;
}

void consumer_detach(void *arg)
{
    struct pst_consumer *consumer = arg;

    consumer->closing = true;
    list_remove(&consumer->listener.link);
    reactor_disarm(&consumer->client->reactor, &consumer->timer);
    consumer_cancel_lookups(consumer);
    for (size_t i = 0; i < consumer->channel_count; i++) {
        channel_free(consumer->channels[i].channel);
        frame_ref_drop(consumer->channels[i].last_frame);
        consumer_session_close(consumer, &consumer->channels[i].session, consumer->channels[i].node);
    }
    free(consumer->channels);
    consumer->channels = NULL;
    consumer->channel_count = 0;
}
