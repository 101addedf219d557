#include "broker/services/mirror/ends.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "common/minmax.h"
#include "protocol/message_array.h"
#include "protocol/offset_times.h"

#include <inttypes.h>

/* ---- reading ---- */

static bool add_led_partitions(struct arena *arena, struct list_offsets_request *body,
                               const struct metadata_response_topic *topic, int32_t broker, int64_t time)
{
    struct list_offsets_request_topic *to = &body->topics[body->topics_count];

    *to = (struct list_offsets_request_topic){
        .name = topic->name,
        .partitions = arena_array(arena, (size_t)topic->partitions_count, sizeof *to->partitions)};
    for (int32_t i = 0; to->partitions != NULL && i < topic->partitions_count; i++) {
        if (topic->partitions[i].leader_id == broker)
            to->partitions[to->partitions_count++] = (struct list_offsets_request_partition){
                .partition_index = topic->partitions[i].partition_index,
                .current_leader_epoch = -1,
                .timestamp = time,
                .max_num_offsets = 1};
    }
    body->topics_count += to->partitions_count > 0;
    return to->partitions != NULL;
}

static void take_source_bounds(struct topic_ends *ends,
                               const struct list_offsets_response_topic_response *topic, int64_t time)
{
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        int32_t index = topic->partitions[i].partition_index;

        if (topic->partitions[i].error_code != KAFKA_NONE || index < 0 ||
            index >= ends->theirs->partitions_count)
            continue;
        if (time == TIME_EARLIEST)
            ends->bounds[index].start = topic->partitions[i].offset;
        else
            ends->bounds[index].end = topic->partitions[i].offset;
    }
}

static bool ask_source_bounds(struct topic_batch *batch, int32_t broker, int64_t time,
                              struct topic_ends *const *topics, unsigned count)
{
    struct list_offsets_request *body = arena_alloc_zero(batch->arena, sizeof *body);
    struct list_offsets_request_topic *asked = arena_array(batch->arena, count, sizeof *asked);
    const struct list_offsets_response *response;
    const char *fault;

    if (body == NULL || asked == NULL)
        return false;
    message_init(&list_offsets_request_schema, body);
    body->topics = asked;
    body->replica_id = -1;
    for (unsigned i = 0; i < count; i++) {
        if (!add_led_partitions(batch->arena, body, topics[i]->theirs, broker, time))
            return false;
    }
    if (body->topics_count == 0)
        return true;
    if (!topic_batch_list_offsets(batch, broker, body, &response, &fault))
        return false;
    for (int32_t k = 0; fault == NULL && k < response->topics_count; k++) {
        for (unsigned i = 0; i < count; i++) {
            if (str_equal(topics[i]->theirs->name, response->topics[k].name))
                take_source_bounds(topics[i], &response->topics[k], time);
        }
    }
    return true;
}

static void take_source_cuts(struct topic_ends *ends, const struct describe_log_dirs_response *response)
{
    for (int32_t i = 0; i < response->mirror_cuts_count; i++) {
        const struct describe_log_dirs_response_mirror_cut *cuts = &response->mirror_cuts[i];

        if (!uuid_equal(&cuts->topic_id, &ends->theirs->topic_id))
            continue;
        for (int32_t k = 0; k < cuts->offsets_count && k < ends->theirs->partitions_count; k++)
            ends->bounds[k].cut = cuts->offsets[k];
    }
}

/* A source lists no cuts if it is Apache Kafka, or if the mirror's user lacks DESCRIBE on the cluster. */
static bool ask_source_cuts(struct topic_batch *batch, struct topic_ends *const *topics, unsigned count)
{
    const struct describe_log_dirs_response *response = NULL;
    const char *fault = NULL;

    for (unsigned i = 0; i < count; i++) {
        if (!topics[i]->wants_cuts)
            continue;
        if (response == NULL && (!topic_batch_list_cuts(batch, &response, &fault) || fault != NULL))
            return false;
        take_source_cuts(topics[i], response);
    }
    return true;
}

bool topic_ends_read(struct topic_batch *batch, const struct metadata_response *listing,
                     struct topic_ends *const *topics, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        topics[i]->bounds =
            arena_array(batch->arena, (size_t)topics[i]->theirs->partitions_count, sizeof *topics[i]->bounds);
        if (topics[i]->bounds == NULL)
            return false;
        for (int32_t k = 0; k < topics[i]->theirs->partitions_count; k++)
            topics[i]->bounds[k] = (struct source_bounds){.start = -1, .end = -1, .cut = -1};
    }
    for (int32_t i = 0; count > 0 && i < listing->brokers_count; i++) {
        if (!ask_source_bounds(batch, listing->brokers[i].node_id, TIME_EARLIEST, topics, count) ||
            !ask_source_bounds(batch, listing->brokers[i].node_id, TIME_LATEST, topics, count))
            return false;
    }
    for (unsigned i = 0; i < count; i++) {
        topics[i]->is_complete = true;
        for (int32_t k = 0; k < topics[i]->theirs->partitions_count; k++)
            topics[i]->is_complete &= topics[i]->bounds[k].start >= 0 && topics[i]->bounds[k].end >= 0;
    }
    return ask_source_cuts(batch, topics, count);
}

/* ---- comparing ---- */

/* A partition that was added after the promotion has the cut 0. A topic that 0.6.0 has promoted has -1. */
static int64_t cut_of_partition(const struct metadata_image *image, const struct metadata_topic *local,
                                int32_t index)
{
    bool has_cuts = mirror_noted_offset(image, MIRROR_CUT_PREFIX, &local->id, 0) >= 0;

    return max_i64(mirror_noted_offset(image, MIRROR_CUT_PREFIX, &local->id, index),
                   has_cuts || index >= local->partition_count ? 0 : -1);
}

bool topic_ends_find_late(struct topic_batch *batch, const struct metadata_image *image,
                          const struct topic_ends *ends, bool is_replaced, const char **ret_text)
{
    *ret_text = NULL;
    for (int32_t i = 0; i < ends->theirs->partitions_count; i++) {
        int64_t first = is_replaced ? 0 : cut_of_partition(image, ends->local, i);
        const char *fault = NULL;

        if (first < 0 && !topic_batch_find_offset(batch, ends->local, i, TIME_LATEST, &first, &fault))
            return false;
        first = max_i64(first, ends->bounds[i].start);
        if (fault == NULL && ends->bounds[i].end > first) {
            *ret_text = arena_printf(
                batch->arena,
                "the source has got records since the promotion, in partition %d from offset %" PRId64, i,
                first);
            return *ret_text != NULL;
        }
    }
    return true;
}

/* Returns the offset up to which one side has copied the other, or -1 if it is not known. The comparison of
 * the last batch is not enough, because compaction at the source may have removed that batch. */
static int64_t latest_cut(const struct metadata_image *image, const struct topic_ends *ends, bool is_original,
                          int32_t index)
{
    if (ends->wants_cuts && ends->bounds[index].cut < 0)
        return -1;
    return max_i64(ends->bounds[index].cut, is_original ? cut_of_partition(image, ends->local, index) : -1);
}

enum later_promotion topic_ends_later_promotion(const struct metadata_image *image,
                                                const struct topic_ends *ends)
{
    enum later_promotion found = LATER_TIED;

    for (int32_t i = 0; i < ends->theirs->partitions_count; i++) {
        int64_t ours = cut_of_partition(image, ends->local, i), theirs = ends->bounds[i].cut;

        if (ours < 0 || theirs < 0)
            return LATER_UNKNOWN;
        if (theirs > ours)
            return LATER_AT_SOURCE;
        if (ours > theirs)
            found = LATER_HERE;
    }
    return found;
}

/* If the source starts above the end here, the copy would skip records and drop all that it has. If it starts
 * at that end, there is no batch to compare, and only its cut shows that it has had the same records. */
static bool continues_at_source(const struct source_bounds *bounds, int64_t end, bool is_source_later)
{
    return bounds->start < end || (is_source_later && bounds->start == end && bounds->cut == end);
}

bool topic_ends_find_own(struct topic_batch *batch, const struct metadata_image *image,
                         const struct topic_ends *ends, bool is_original, const char **ret_text)
{
    bool is_source_later = !is_original || topic_ends_later_promotion(image, ends) == LATER_AT_SOURCE;

    *ret_text = ends->is_complete && ends->local->partition_count <= ends->theirs->partitions_count
                    ? NULL
                    : "the source has not told the ends of its partitions";
    for (int32_t i = 0; *ret_text == NULL && i < ends->local->partition_count; i++) {
        int64_t cut = latest_cut(image, ends, is_original, i), start = 0, end = 0;
        int64_t shared_end = cut < 0 ? ends->bounds[i].end : min_i64(cut, ends->bounds[i].end);

        if (!topic_batch_find_offset(batch, ends->local, i, TIME_EARLIEST, &start, ret_text) ||
            (*ret_text == NULL &&
             !topic_batch_find_offset(batch, ends->local, i, TIME_LATEST, &end, ret_text)))
            return false;
        if (*ret_text != NULL ||
            (end <= shared_end &&
             (start == end || continues_at_source(&ends->bounds[i], end, is_source_later))))
            continue;
        *ret_text = arena_printf(batch->arena,
                                 "partition %d has the offsets %" PRId64 " to %" PRId64
                                 " here, whose records the source %s",
                                 i, end > shared_end ? shared_end : start, end - 1,
                                 end > shared_end ? "lacks" : "has deleted, or never had");
        return *ret_text != NULL;
    }
    return true;
}

/* ---- for the other cluster ---- */

struct cut_listing {
    const struct metadata_image *image;
    struct arena *arena;
    struct describe_log_dirs_response *response;
    bool fits;
};

static bool list_topic_cuts(void *arg, const struct metadata_topic *topic)
{
    struct cut_listing *listing = arg;
    struct describe_log_dirs_response_mirror_cut *row;

    if (topic_mirror_setting(listing->image, metadata_topic_name(topic)).stage != MIRROR_STAGE_PROMOTED)
        return true;
    row = &listing->response->mirror_cuts[listing->response->mirror_cuts_count++];
    row->topic_id = topic->id;
    listing->fits = MESSAGE_ARRAY(listing->arena, row->offsets, topic->partition_count);
    for (int32_t i = 0; listing->fits && i < topic->partition_count; i++)
        row->offsets[i] = cut_of_partition(listing->image, topic, i);
    return listing->fits;
}

bool topic_ends_describe_cuts(const struct metadata_image *image, struct arena *arena,
                              struct describe_log_dirs_response *response)
{
    struct cut_listing listing = {image, arena, response, true};

    response->mirror_cuts = arena_array(arena, metadata_topic_count(image), sizeof *response->mirror_cuts);
    if (response->mirror_cuts == NULL)
        return false;
    metadata_topic_each(image, list_topic_cuts, &listing);
    return listing.fits;
}
