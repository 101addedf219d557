#include "broker/txn/marker_sender.h"

#include "broker/peers/peers.h"
#include "common/arena.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/write_txn_markers.h"

#include <stdlib.h>

#define PARCEL_BYTES_MAX  (64u << 20)
#define ANSWER_TIMEOUT_MS 30000 /* the leader waits for its followers */

typedef struct write_txn_markers_request_writable_txn_marker marker_entry;
typedef struct write_txn_markers_request_writable_txn_marker_topic topic_entry;

/* A request to one broker. */
struct parcel {
    struct parcel *next;
    int32_t broker_id;
    struct list markers; /* struct posted_marker */
    uint32_t count;
    struct arena *arena; /* holds `body` */
    struct write_txn_markers_request body;
    struct peer_request request;
};

/* ---- the request ---- */

static bool is_of_entry(const marker_entry *entry, const struct txn_marker *marker)
{
    return entry->producer_id == marker->producer_id && entry->producer_epoch == marker->producer_epoch &&
           entry->coordinator_epoch == marker->coordinator_epoch;
}

/* Returns false if out of memory. */
static bool fill_parcel(struct parcel *parcel)
{
    struct write_txn_markers_request *body = &parcel->body;
    int32_t *indexes = arena_array(parcel->arena, parcel->count, sizeof *indexes);
    topic_entry *topics = arena_array(parcel->arena, parcel->count, sizeof *topics);
    marker_entry *entry = NULL;
    topic_entry *topic = NULL;

    message_init(&write_txn_markers_request_schema, body);
    body->markers = arena_array(parcel->arena, parcel->count, sizeof *body->markers);
    if (indexes == NULL || topics == NULL || body->markers == NULL)
        return false;
    LIST_FOR_EACH (link, &parcel->markers) {
        const struct posted_marker *posted = CONTAINER_OF(link, struct posted_marker, link);

        if (entry == NULL || !is_of_entry(entry, &posted->marker)) {
            entry = &body->markers[body->markers_count++];
            *entry = (marker_entry){.producer_id = posted->marker.producer_id,
                                    .producer_epoch = posted->marker.producer_epoch,
                                    .transaction_result = posted->marker.commit,
                                    .topics = topics,
                                    .coordinator_epoch = posted->marker.coordinator_epoch,
                                    .transaction_version = (int8_t)posted->marker.version};
            topic = NULL;
        }
        if (topic == NULL || !str_equal(topic->name, posted->topic)) {
            topic = topics++;
            *topic = (topic_entry){.name = posted->topic, .partition_indexes = indexes};
            entry->topics_count++;
        }
        *indexes++ = posted->index;
        topic->partition_indexes_count++;
    }
    return true;
}

/* ---- the response ---- */

static int16_t error_in_entry(const struct write_txn_markers_response_writable_txn_marker_result *entry,
                              const struct posted_marker *posted)
{
    for (int32_t i = 0; i < entry->topics_count; i++) {
        if (!str_equal(entry->topics[i].name, posted->topic))
            continue;
        for (int32_t k = 0; k < entry->topics[i].partitions_count; k++)
            if (entry->topics[i].partitions[k].partition_index == posted->index)
                return entry->topics[i].partitions[k].error_code;
    }
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

/* *at is the entry of the previous marker. The search starts there, because most entries are in request
 * order. */
static int16_t error_in_answer(const struct write_txn_markers_response *response,
                               const struct posted_marker *posted, int32_t *at)
{
    for (int32_t i = 0; i < response->markers_count; i++) {
        int32_t here = (*at + i) % response->markers_count;

        if (response->markers[here].producer_id == posted->marker.producer_id) {
            *at = here;
            return error_in_entry(&response->markers[here], posted);
        }
    }
    return KAFKA_UNKNOWN_SERVER_ERROR;
}

/* If `response` is NULL, all markers fail with `error`. */
static void end_parcel(struct parcel *parcel, const struct write_txn_markers_response *response,
                       int16_t error)
{
    int32_t at = 0;

    while (!list_is_empty(&parcel->markers)) {
        struct posted_marker *posted = CONTAINER_OF(parcel->markers.next, struct posted_marker, link);

        list_remove(&posted->link);
        posted->done(posted, response == NULL ? error : error_in_answer(response, posted, &at));
    }
    arena_free(parcel->arena);
    free(parcel);
}

static void parcel_answered(struct peer_request *request, link_err_t code, const char *text,
                            const void *response)
{
    struct parcel *parcel = CONTAINER_OF(request, struct parcel, request);

    if (code != 0)
        LOG_WARN("txn.markers", "broker=%d reason=\"%s\"", parcel->broker_id, text);
    end_parcel(parcel, code == 0 ? response : NULL, KAFKA_NETWORK_EXCEPTION);
}

/* ---- sending ---- */

static struct parcel *parcel_to(struct marker_post *post, int32_t broker_id)
{
    struct parcel *parcel = post->open;

    while (parcel != NULL && parcel->broker_id != broker_id)
        parcel = parcel->next;
    if (parcel != NULL)
        return parcel;
    parcel = calloc(1, sizeof *parcel);
    if (parcel == NULL)
        return NULL;
    parcel->arena = arena_new(PARCEL_BYTES_MAX);
    if (parcel->arena == NULL) {
        free(parcel);
        return NULL;
    }
    parcel->next = post->open;
    post->open = parcel;
    parcel->broker_id = broker_id;
    list_init(&parcel->markers);
    return parcel;
}

void marker_post_add(struct marker_post *post, int32_t broker_id, struct posted_marker *posted)
{
    struct parcel *parcel = parcel_to(post, broker_id);

    if (parcel == NULL) {
        posted->done(posted, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    list_push_back(&parcel->markers, &posted->link);
    parcel->count++;
}

void marker_post_send(struct marker_post *post)
{
    struct parcel *next;

    for (struct parcel *parcel = post->open; parcel != NULL; parcel = next) {
        next = parcel->next;
        if (!fill_parcel(parcel)) {
            end_parcel(parcel, NULL, KAFKA_UNKNOWN_SERVER_ERROR);
            continue;
        }
        parcel->request = (struct peer_request){.api_key = API_WRITE_TXN_MARKERS,
                                                .version_min = 1,
                                                .version_max = 2,
                                                .body = &parcel->body,
                                                .timeout_ms = ANSWER_TIMEOUT_MS,
                                                .answered = parcel_answered};
        peers_ask(post->peers, parcel->broker_id, &parcel->request);
    }
    post->open = NULL;
}
