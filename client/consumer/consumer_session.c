/* Builds Fetch requests.  In a fetch session (KIP-227) the broker remembers the last request, so that the
 * next one names only the partitions that have changed, and the response leaves out the idle ones.
 *
 * Thread: the reactor's. */
#include "client/consumer/consumer.h"

#include "msg/fetch.h"
#include "protocol/api.h"

#include <stdlib.h>

#define SESSION_VERSION_MIN    7
#define SESSION_PARTITIONS_MIN 4 /* fewer are not worth one of the broker's session slots */
#define SESSION_EPOCH_OPENS    0
#define SESSION_EPOCH_CLOSES   (-1)

/* A partition that is assigned again has a new cursor, which needs the offsets that only a full response
 * repeats. */
static bool session_can_continue(const struct consumer_session *session, int16_t version)
{
    if (session->epoch == SESSION_EPOCH_OPENS || session->version != version)
        return false;
    for (size_t i = 0; i < session->known.count; i++)
        if (!session->known.items[i].cursor->assigned)
            return false;
    return true;
}

/* Flags the parts that the broker knows already, and lists the partitions that it must forget. */
static bool compare_with_session(const struct consumer_session *session, struct parts *parts,
                                 struct arena *arena, struct fetch_request *request)
{
    struct fetch_request_forgotten_topic *topics = arena_array(arena, session->known.count, sizeof *topics);
    int32_t *numbers = arena_array(arena, session->known.count, sizeof *numbers);
    const struct topic *last = NULL;
    int32_t count = 0;

    if (topics == NULL || numbers == NULL)
        return false;
    for (size_t i = 0; i < parts->count; i++)
        parts->items[i].cursor->slot = i;
    for (size_t i = 0; i < session->known.count; i++) {
        const struct part *known = &session->known.items[i];
        const struct cursor *cursor = known->cursor;

        if (cursor->slot < parts->count && parts->items[cursor->slot].cursor == cursor) {
            struct part *part = &parts->items[cursor->slot];

            part->is_unchanged = part->offset == known->offset && part->epoch == known->epoch;
            continue;
        }
        if (cursor->topic != last) {
            last = cursor->topic;
            message_init(&fetch_request_forgotten_topic_schema, &topics[count]);
            topics[count].topic = str_of(last->name);
            topics[count].topic_id = last->id;
            topics[count++].partitions = numbers;
        }
        topics[count - 1].partitions_count++;
        *numbers++ = cursor->partition;
    }
    request->forgotten_topics_data = topics;
    request->forgotten_topics_data_count = count;
    return true;
}

static bool fill_fetch(const struct parts *parts, int32_t partition_bytes, int16_t version,
                       struct arena *arena, struct fetch_request *request)
{
    struct fetch_request_partition *to;
    const struct topic *last = NULL;
    size_t count = 0;

    for (size_t i = 0; i < parts->count; i++)
        count += !parts->items[i].is_unchanged;
    to = arena_array(arena, count, sizeof *to);
    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (to == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < parts->count; i++) {
        const struct part *part = &parts->items[i];

        if (part->is_unchanged)
            continue;
        if (part->cursor->topic != last) {
            struct fetch_request_topic *topic = &request->topics[request->topics_count++];

            last = part->cursor->topic;
            message_init(&fetch_request_topic_schema, topic);
            if (version >= 13)
                topic->topic_id = last->id;
            else
                topic->topic = str_of(last->name);
            topic->partitions = to;
        }
        request->topics[request->topics_count - 1].partitions_count++;
        message_init(&fetch_request_partition_schema, to);
        to->partition = part->cursor->partition;
        to->fetch_offset = part->offset;
        to->partition_max_bytes = partition_bytes;
        if (version >= 9)
            to->current_leader_epoch = part->epoch;
        to++;
    }
    return true;
}

bool consumer_session_fill(struct pst_consumer *consumer, struct consumer_session *session,
                           struct parts *parts, int16_t version, struct arena *arena,
                           struct fetch_request *request)
{
    bool filled = true;

    pthread_mutex_lock(&consumer->lock);
    if (session_can_continue(session, version))
        filled = compare_with_session(session, parts, arena, request);
    else
        session->epoch = SESSION_EPOCH_OPENS;
    session->version = version;
    parts_clear(&session->known);
    if (version >= SESSION_VERSION_MIN && (session->id != 0 || parts->count >= SESSION_PARTITIONS_MIN)) {
        request->session_id = session->id; /* a request that opens a session also closes this one */
        request->session_epoch = session->epoch;
        for (size_t i = 0; filled && i < parts->count; i++)
            filled = parts_add(&session->known, parts->items[i].cursor, parts->items[i].offset,
                               parts->items[i].epoch);
    }
    pthread_mutex_unlock(&consumer->lock);
    return filled && fill_fetch(parts, (int32_t)client_option(consumer->client, OPTION_PARTITION_BYTES),
                                version, arena, request);
}

bool consumer_session_advance(struct consumer_session *session, const struct fetch_response *response)
{
    bool was_incremental = session->epoch != SESSION_EPOCH_OPENS;

    if (response != NULL)
        session->id = response->session_id;
    if (response == NULL || session->id == 0 || session->known.count == 0)
        session->epoch = SESSION_EPOCH_OPENS;
    else
        session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    return was_incremental;
}

void consumer_session_restart(struct consumer_session *session)
{
    session->version = -1;
}

/* ---- closing ---- */

struct session_farewell {
    struct exchange exchange;
    int32_t id;
};

static enum pst_status encode_session_farewell(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct fetch_request request;

    message_init(&fetch_request_schema, &request);
    request.session_id = CONTAINER_OF(exchange, struct session_farewell, exchange)->id;
    request.session_epoch = SESSION_EPOCH_CLOSES;
    return message_encode(&fetch_request_schema, version, &request, out);
}

static void ignore_farewell_result(struct exchange *exchange, const struct exchange_result *result)
{
    (void)exchange;
    (void)result; /* after a failure, the broker evicts the session when it needs the slot */
}

static void free_session_farewell(struct exchange *exchange)
{
    free(CONTAINER_OF(exchange, struct session_farewell, exchange));
}

void consumer_session_close(struct pst_consumer *consumer, struct consumer_session *session,
                            struct node *node)
{
    struct pst_client *client = consumer->client;
    struct channel *channel =
        session->id == 0 ? NULL : cluster_channel(&client->cluster, node, CHANNEL_CONTROL);
    struct session_farewell *farewell = channel == NULL ? NULL : calloc(1, sizeof *farewell);

    parts_free(consumer, &session->known);
    if (farewell == NULL)
        return;
    farewell->id = session->id;
    farewell->exchange = (struct exchange){
        .api_key = API_FETCH,
        .version_min = SESSION_VERSION_MIN,
        .version_max = FETCH_VERSION_MAX,
        .deadline_us = client_now_us(client) + client_option(client, OPTION_REQUEST_TIMEOUT) * 1000,
        .encode = encode_session_farewell,
        .done = ignore_farewell_result,
        .release = free_session_farewell};
    channel_submit(channel, &farewell->exchange);
}
