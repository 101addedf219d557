/* The consumer's offset requests to partition leaders: ListOffsets finds where to start, and
 * OffsetForLeaderEpoch detects log truncation (KIP-320).
 *
 * Thread: the reactor's. */
#include "client/consumer/consumer.h"

#include "client/core/request.h"
#include "msg/list_offsets.h"
#include "msg/offset_for_leader_epoch.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define PARTS_PER_REQUEST 10000u

struct offset_lookup {
    struct request request;
    struct pst_consumer *consumer;
    struct parts parts; /* each `offset` holds the requested timestamp or epoch */
};

static struct offset_lookup *offset_lookup_of(struct request *request)
{
    return CONTAINER_OF(request, struct offset_lookup, request);
}

static void free_offset_lookup(struct request *request)
{
    free(offset_lookup_of(request)->parts.items);
    free(offset_lookup_of(request));
}

/* ---- ListOffsets ---- */

static bool fill_timestamps(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct offset_lookup *lookup = offset_lookup_of(request);
    size_t count = lookup->parts.count;
    struct list_offsets_request_partition *partitions = arena_array(arena, count, sizeof *partitions);
    struct list_offsets_request *it = message;

    it->replica_id = -1;
    if (version >= 2)
        it->isolation_level = (int8_t)client_option(lookup->consumer->client, OPTION_ISOLATION);
    if (version >= 10)
        it->timeout_ms = (int32_t)client_option(lookup->consumer->client, OPTION_REQUEST_TIMEOUT);
    it->topics = arena_array(arena, count, sizeof *it->topics);
    if (partitions == NULL || it->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct part *part = &lookup->parts.items[i];

        if (parts_is_new_topic(&lookup->parts, i)) {
            message_init(&list_offsets_request_topic_schema, &it->topics[it->topics_count]);
            it->topics[it->topics_count].name = str_of(part->cursor->topic->name);
            it->topics[it->topics_count++].partitions = &partitions[i];
        }
        it->topics[it->topics_count - 1].partitions_count++;
        message_init(&list_offsets_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = part->cursor->partition;
        partitions[i].timestamp = part->offset;
        if (version >= 4)
            partitions[i].current_leader_epoch = part->epoch;
    }
    return true;
}

/* The caller holds the lock. */
static void report_offset_reset(struct pst_consumer *consumer, const struct cursor *cursor)
{
    struct pst_event event = cursor_event(cursor, PST_EVENT_OFFSET_RESET, cursor->reset_cause,
                                          cursor->reset_from, cursor->position);

    if (event.code == PST_ERR_NO_OFFSET) {
        events_emit(&consumer->client->events, event,
                    "%s-%d: the group has no committed offset; auto.offset.reset starts at offset %lld",
                    event.topic, event.partition, (long long)event.new_offset);
        return;
    }
    consumer->stats.resets++;
    events_emit(&consumer->client->events, event,
                "%s-%d: offset %lld %s; auto.offset.reset continues at offset %lld", event.topic,
                event.partition, (long long)event.offset,
                event.code == KAFKA_INCONSISTENT_TOPIC_ID ? "belongs to a deleted topic of this name"
                                                          : "is not in the log",
                (long long)event.new_offset);
}

/* The caller holds the lock. */
static void offset_found(struct pst_consumer *consumer, struct part *part, pst_err_t code, int64_t offset,
                         int32_t epoch)
{
    struct cursor *cursor = part->cursor;

    if (!part_is_current(part) || cursor->state != CURSOR_RESOLVING) {
        part_done(part);
        return;
    }
    cursor->state = CURSOR_RESOLVE;
    if (code == PST_ERR_NONE && offset >= 0) {
        cursor_set_offset(cursor, offset, epoch);
        cursor->checked_epoch = part->epoch;
        if (cursor->reset_cause != PST_ERR_NONE)
            report_offset_reset(consumer, cursor);
    } else if (code == PST_ERR_NONE && cursor->target != PST_TIME_LATEST) {
        cursor->target = PST_TIME_LATEST; /* no record is that recent */
    } else {
        cursor_retry(consumer, cursor, code);
    }
    part_done(part);
}

static void take_found_offsets(struct offset_lookup *lookup, const struct list_offsets_response *response)
{
    size_t hint = 0;

    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++) {
            const struct list_offsets_response_partition_response *from = &response->topics[t].partitions[p];
            struct part *part =
                parts_find(&lookup->parts, &hint, response->topics[t].name, NULL, from->partition_index);

            if (part != NULL)
                offset_found(lookup->consumer, part, from->error_code, from->offset, from->leader_epoch);
        }
}

/* ---- OffsetForLeaderEpoch ---- */

static bool fill_epochs(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct offset_lookup *lookup = offset_lookup_of(request);
    size_t count = lookup->parts.count;
    struct offset_for_leader_epoch_request_offset_for_leader_partition *partitions =
        arena_array(arena, count, sizeof *partitions);
    struct offset_for_leader_epoch_request *it = message;

    (void)version;
    it->replica_id = -1;
    it->topics = arena_array(arena, count, sizeof *it->topics);
    if (partitions == NULL || it->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct part *part = &lookup->parts.items[i];

        if (parts_is_new_topic(&lookup->parts, i)) {
            message_init(&offset_for_leader_epoch_request_offset_for_leader_topic_schema,
                         &it->topics[it->topics_count]);
            it->topics[it->topics_count].topic = str_of(part->cursor->topic->name);
            it->topics[it->topics_count++].partitions = &partitions[i];
        }
        it->topics[it->topics_count - 1].partitions_count++;
        message_init(&offset_for_leader_epoch_request_offset_for_leader_partition_schema, &partitions[i]);
        partitions[i].partition = part->cursor->partition;
        partitions[i].current_leader_epoch = part->epoch;
        partitions[i].leader_epoch = (int32_t)part->offset;
    }
    return true;
}

/* The caller holds the lock.  `end` is the epoch's end offset in the leader's log, or -1 if the leader
 * does not know it. */
static void epoch_ended(struct pst_consumer *consumer, struct part *part, pst_err_t code, int64_t end,
                        int32_t epoch)
{
    struct cursor *cursor = part->cursor;

    if (!part_is_current(part) || cursor->state != CURSOR_CHECKING) {
        part_done(part);
        return;
    }
    cursor->state = CURSOR_FETCH;
    if (code == PST_ERR_UNSUPPORTED || (code == PST_ERR_NONE && epoch >= 0 && end >= cursor->fetch_offset)) {
        cursor->checked_epoch = part->epoch;
        cursor->failures = 0;
    } else if (code == PST_ERR_NONE) {
        cursor->checked_epoch = part->epoch;
        cursor_truncate(consumer, cursor, epoch < 0 ? -1 : end, epoch);
    } else {
        cursor_retry(consumer, cursor, code);
    }
    part_done(part);
}

static void take_epochs(struct offset_lookup *lookup, const struct offset_for_leader_epoch_response *response)
{
    size_t hint = 0;

    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++) {
            const struct offset_for_leader_epoch_response_epoch_end_offset *from =
                &response->topics[t].partitions[p];
            struct part *part =
                parts_find(&lookup->parts, &hint, response->topics[t].topic, NULL, from->partition);

            if (part != NULL)
                epoch_ended(lookup->consumer, part, from->error_code, from->end_offset, from->leader_epoch);
        }
}

/* ---- both requests ---- */

static void on_offset_lookup_response(struct request *request, pst_err_t code, const char *text,
                                      const void *response)
{
    struct offset_lookup *lookup = offset_lookup_of(request);
    struct pst_consumer *consumer = lookup->consumer;
    bool list_offsets = request->api_key == API_LIST_OFFSETS;

    (void)text;
    pthread_mutex_lock(&consumer->lock);
    if (code == PST_ERR_NONE && list_offsets)
        take_found_offsets(lookup, response);
    else if (code == PST_ERR_NONE)
        take_epochs(lookup, response);
    for (size_t i = 0; i < lookup->parts.count; i++) {
        struct part *part = &lookup->parts.items[i];

        if (part->cursor == NULL)
            continue;
        if (list_offsets)
            offset_found(consumer, part, code == 0 ? PST_ERR_BAD_RESPONSE : code, -1, -1);
        else
            epoch_ended(consumer, part, code == 0 ? PST_ERR_BAD_RESPONSE : code, -1, -1);
    }
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
    consumer_pump(consumer);
}

/* The caller holds the lock.  Builds one request for one leader from the cursors in `state`.  Returns NULL
 * if there is nothing to request. */
static struct offset_lookup *collect_offset_lookup(struct pst_consumer *consumer, enum cursor_state state,
                                                   int64_t now_us, struct channel **ret_channel)
{
    struct cluster *cluster = &consumer->client->cluster;
    struct offset_lookup *lookup = NULL;
    struct node *chosen = NULL;

    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);
        struct node *node;
        int32_t epoch = -1;

        if (cursor->state != state || cursor->retry_at_us > now_us)
            continue;
        node = cluster_leader(cluster, cursor->topic, cursor->partition, &epoch);
        if (node == NULL || (chosen != NULL && node != chosen))
            continue;
        if (lookup == NULL) {
            lookup = calloc(1, sizeof *lookup);
            if (lookup == NULL)
                return NULL;
            lookup->consumer = consumer;
            *ret_channel = cluster_channel(cluster, node, CHANNEL_CONTROL);
            chosen = node;
        }
        if (lookup->parts.count == PARTS_PER_REQUEST ||
            !parts_add(&lookup->parts, cursor, state == CURSOR_RESOLVE ? cursor->target : cursor->fetch_epoch,
                       epoch))
            break;
        cursor->state = state == CURSOR_RESOLVE ? CURSOR_RESOLVING : CURSOR_CHECKING;
    }
    return lookup;
}

static void send_offset_lookups(struct pst_consumer *consumer, enum cursor_state state,
                                const struct request *spec)
{
    for (;;) {
        struct channel *channel = NULL;
        struct offset_lookup *lookup;

        pthread_mutex_lock(&consumer->lock);
        lookup = collect_offset_lookup(consumer, state, client_now_us(consumer->client), &channel);
        pthread_mutex_unlock(&consumer->lock);
        if (lookup == NULL)
            return;
        parts_sort(&lookup->parts);
        lookup->request = *spec;
        lookup->request.on_response = on_offset_lookup_response;
        lookup->request.free_request = free_offset_lookup;
        request_send(consumer->client, &lookup->request, channel, &consumer->offset_lookups,
                     client_option(consumer->client, OPTION_REQUEST_TIMEOUT));
    }
}

void consumer_request_offsets(struct pst_consumer *consumer)
{
    static const struct request list_offsets = {
        .api_key = API_LIST_OFFSETS, .version_min = 1, .version_max = 10, .fill = fill_timestamps};
    static const struct request epochs = {.api_key = API_OFFSET_FOR_LEADER_EPOCH,
                                          .version_min = 3, /* older versions are only for brokers */
                                          .version_max = 4,
                                          .fill = fill_epochs};

    send_offset_lookups(consumer, CURSOR_RESOLVE, &list_offsets);
    send_offset_lookups(consumer, CURSOR_CHECK, &epochs);
}

void consumer_cancel_lookups(struct pst_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->offset_lookups)
        parts_free(consumer, &offset_lookup_of(CONTAINER_OF(link, struct request, link))->parts);
    request_withdraw_all(&consumer->offset_lookups);
}
