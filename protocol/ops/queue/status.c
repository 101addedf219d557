#include "protocol/ops/queue/status.h"

#include "common/json/json_writer.h"
#include "common/list.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/groups/offset_gaps.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/records/ranges.h"
#include "protocol/ops/redrive/progress.h"

#include "msg/find_coordinator.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"
#include "msg/offset_fetch.h"

#define QUEUES_AT_ONCE     64
#define SILENT_BROKERS_MAX 16
#define SURVEY_BYTES_MAX   (64u << 20)

typedef struct list_offsets_response_partition_response listed_partition;

struct surveyed_topic {
    struct str name;
    struct uuid id;
    int32_t count; /* 0: unknown */
    struct record_range *partitions;
};

struct status_survey {
    struct request_sender base; /* passes requests on to `sender`, except for silent brokers */
    struct request_sender *sender;
    struct arena *arena;
    size_t count;
    struct surveyed_topic topics[QUEUE_TOPIC_COUNT][QUEUES_AT_ONCE];
    bool was_denied; /* a whole request, perhaps because of a single queue */
    unsigned silent_count;
    int32_t silent[SILENT_BROKERS_MAX];
};

static enum kafka_error pass_survey_request(struct request_sender *base,
                                            const struct outgoing_request *outgoing)
{
    struct status_survey *survey = CONTAINER_OF(base, struct status_survey, base);
    enum kafka_error error;

    for (unsigned i = 0; i < survey->silent_count; i++) {
        if (survey->silent[i] == outgoing->broker)
            return KAFKA_REQUEST_TIMED_OUT;
    }
    error = survey->sender->send(survey->sender, outgoing);
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED || error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        survey->was_denied = true;
    else if (error != KAFKA_NONE && survey->silent_count < SILENT_BROKERS_MAX)
        survey->silent[survey->silent_count++] = outgoing->broker;
    return error;
}

static bool send_for_survey(struct status_survey *survey, int32_t broker, int16_t api_key, int16_t version,
                            void *request, void *response)
{
    return pass_survey_request(&survey->base, &(struct outgoing_request){broker, api_key, version, request,
                                                                         response, survey->arena}) ==
           KAFKA_NONE;
}

/* ---- the leaders ---- */

/* Asks about one topic of each queue. */
static void survey_leaders(struct status_survey *survey, enum queue_topic which, const struct str *names)
{
    const struct records_client client = {&survey->base, survey->arena};
    struct surveyed_topic *topics = survey->topics[which];
    char room[QUEUE_TOPIC_BYTES];
    struct metadata_request_topic wanted[QUEUES_AT_ONCE];
    struct metadata_request request = {.topics = wanted};
    struct metadata_response response;
    struct record_range *ranges;
    size_t count = 0;

    for (size_t i = 0; i < survey->count; i++) {
        topics[i] = (struct surveyed_topic){
            str_of(arena_str_dup(survey->arena, queue_topic_name(names[i], which, room)))};
        if (!str_is_null(topics[i].name))
            wanted[request.topics_count++] = (struct metadata_request_topic){.name = topics[i].name};
    }
    if (!send_for_survey(survey, TO_ANY_BROKER, API_METADATA, 12, &request, &response))
        return;
    for (int32_t i = 0; i < response.topics_count; i++)
        count += (size_t)response.topics[i].partitions_count;
    ranges = arena_array(survey->arena, count, sizeof *ranges);
    count = 0;
    for (int32_t i = 0; ranges != NULL && i < response.topics_count; i++) {
        const struct metadata_response_topic *found = &response.topics[i];
        size_t k = 0;

        while (k < survey->count && !str_equal(topics[k].name, found->name))
            k++;
        if (k == survey->count || found->error_code != KAFKA_NONE)
            continue;
        topics[k] =
            (struct surveyed_topic){found->name, found->topic_id, found->partitions_count, &ranges[count]};
        for (int32_t p = 0; p < found->partitions_count; p++)
            ranges[count++] = range_of_partition(found, p, -1);
    }
    if (which == QUEUE_DEAD)
        ranges_list(&client, ranges, count);
    else
        ranges_ask(&client, which == QUEUE_JOBS ? STEP_BACKLOG : STEP_DELIVERY, ranges, count);
}

/* ---- the sums ---- */

static int64_t add_known(int64_t a, int64_t b)
{
    return a < 0 || b < 0 || a > INT64_MAX - b ? QUEUE_UNKNOWN : a + b;
}

static int64_t max_known(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? QUEUE_UNKNOWN : max_i64(a, b);
}

/* Combines an int64_t field of all partitions. */
#define COMBINE(topic, field, combine) combine_listed(topic, offsetof(listed_partition, field), combine)

static int64_t combine_listed(const struct surveyed_topic *topic, size_t field_offset,
                              int64_t (*combine)(int64_t, int64_t))
{
    int64_t result = topic->count == 0 ? QUEUE_UNKNOWN : 0;

    for (int32_t i = 0; i < topic->count; i++) {
        int64_t value = QUEUE_UNKNOWN;

        if (topic->partitions[i].error == KAFKA_NONE)
            memcpy(&value, (const char *)topic->partitions[i].listed + field_offset, sizeof value);
        result = combine(result, value);
    }
    return result;
}

/* Returns an entry for each partition of the dead letter topic, or NULL. */
static const struct offset_fetch_response_partition *
fetch_redrive_progress(struct status_survey *survey, struct str queue, const struct surveyed_topic *dead)
{
    char room[PART_NAME_BYTES];
    struct str group = part_name_in(PART_QUEUE_REDRIVES, queue, room, sizeof room);
    int32_t *indexes = arena_array(survey->arena, (size_t)dead->count, sizeof *indexes);
    struct offset_fetch_request_topic wanted = {dead->name, indexes, dead->count};
    struct offset_fetch_request request = {.group_id = group, .topics = &wanted, .topics_count = 1};
    struct find_coordinator_request search = {.key = group};
    struct find_coordinator_response found;
    struct offset_fetch_response response;

    if (indexes == NULL)
        return NULL;
    for (int32_t i = 0; i < dead->count; i++)
        indexes[i] = i;
    if (!send_for_survey(survey, TO_ANY_BROKER, API_FIND_COORDINATOR, 3, &search, &found) ||
        found.error_code != KAFKA_NONE ||
        !send_for_survey(survey, found.node_id, API_OFFSET_FETCH, 7, &request, &response) ||
        response.error_code != KAFKA_NONE || response.topics_count != 1 ||
        response.topics->partitions_count != dead->count)
        return NULL;
    return response.topics->partitions;
}

static int64_t count_unsent_in_partition(const struct status_survey *survey, size_t queue,
                                         const struct offset_fetch_response_partition *stored,
                                         struct redrive_progress *progress)
{
    const struct surveyed_topic *dead = &survey->topics[QUEUE_DEAD][queue];
    int32_t index = stored->partition_index;
    struct offset_gaps gaps;
    int64_t first, end;

    if (stored->error_code != KAFKA_NONE || index < 0 || index >= dead->count ||
        !progress_parse(stored->committed_offset, stored->metadata, progress) ||
        (progress->topic_key != 0 && progress->topic_key != progress_key_of_topic(&dead->id)))
        return QUEUE_UNKNOWN;
    first = max_i64(progress_position(progress, progress_key_of(survey->topics[QUEUE_JOBS][queue].name)),
                    dead->partitions[index].start);
    end = dead->partitions[index].end;
    gaps = offset_gaps_listed(dead->partitions[index].listed);
    if (gaps.is_partial)
        return QUEUE_UNKNOWN;
    return max_i64(end - first - offset_gaps_within(&gaps, first, end) - progress_count_runs(progress, first),
                   0);
}

static int64_t count_unsent_dead_letters(struct status_survey *survey, size_t queue)
{
    const struct surveyed_topic *dead = &survey->topics[QUEUE_DEAD][queue];
    const struct offset_fetch_response_partition *stored;
    bool is_empty = true;
    int64_t count = 0;

    if (COMBINE(dead, offset, add_known) < 0)
        return QUEUE_UNKNOWN;
    for (int32_t i = 0; i < dead->count; i++)
        is_empty &= dead->partitions[i].start == dead->partitions[i].end;
    if (is_empty)
        return 0;
    stored = fetch_redrive_progress(survey, survey->topics[QUEUE_JOBS][queue].name, dead);
    if (stored == NULL)
        return QUEUE_UNKNOWN;
    for (int32_t i = 0; i < dead->count; i++) {
        struct redrive_progress progress = {0};

        count = add_known(count, count_unsent_in_partition(survey, queue, &stored[i], &progress));
        progress_free(&progress);
    }
    return count;
}

static bool is_listed_as_paused(const struct surveyed_topic *jobs)
{
    for (int32_t i = 0; i < jobs->count; i++) {
        if (jobs->partitions[i].error == KAFKA_NONE && jobs->partitions[i].listed->is_paused)
            return true;
    }
    return false;
}

static struct queue_status sum_queue_status(struct status_survey *survey, size_t queue)
{
    const struct surveyed_topic *jobs = &survey->topics[QUEUE_JOBS][queue];
    const struct surveyed_topic *later = &survey->topics[QUEUE_DELAYED][queue];
    struct queue_status status = {
        .ready = COMBINE(jobs, ready, add_known),
        .running = COMBINE(jobs, running, add_known),
        .delayed = add_known(COMBINE(jobs, retrying, add_known), COMBINE(later, waiting, add_known)),
        .dead = add_known(COMBINE(jobs, given_up, add_known), count_unsent_dead_letters(survey, queue)),
        .held = add_known(COMBINE(jobs, held, add_known), COMBINE(later, held, add_known)),
        .oldest_age_ms = COMBINE(jobs, oldest_age_ms, max_known),
        .is_paused = is_listed_as_paused(jobs)};

    if (status.ready == QUEUE_UNKNOWN) /* Apache Kafka reports no figures */
        status.held = QUEUE_UNKNOWN;
    for (int32_t i = 0; i < jobs->count; i++)
        holder_take_older(&status.holder, &jobs->partitions[i]);
    for (int32_t i = 0; i < later->count; i++)
        holder_take_older(&status.holder, &later->partitions[i]);
    return status;
}

/* Returns false if a request was denied. */
static bool survey_queues(struct status_survey *survey, const struct str *names, size_t count,
                          struct queue_status *ret)
{
    survey->count = count;
    survey->was_denied = false;
    if (survey->arena != NULL) {
        arena_clear(survey->arena);
        survey_leaders(survey, QUEUE_JOBS, names);
        survey_leaders(survey, QUEUE_DELAYED, names);
        survey_leaders(survey, QUEUE_DEAD, names);
    }
    for (size_t i = 0; i < count; i++)
        ret[i] = sum_queue_status(survey, i);
    return !survey->was_denied;
}

void queue_status_read(struct request_sender *sender, const struct str *names, size_t count,
                       struct queue_status *ret)
{
    struct status_survey survey = {{pass_survey_request}, sender, arena_new(SURVEY_BYTES_MAX)};

    for (size_t first = 0; first < count; first += QUEUES_AT_ONCE) {
        size_t length = count - first < QUEUES_AT_ONCE ? count - first : QUEUES_AT_ONCE;

        if (survey_queues(&survey, &names[first], length, &ret[first]) || length == 1)
            continue;
        for (size_t i = first; i < first + length; i++)
            survey_queues(&survey, &names[i], 1, &ret[i]);
    }
    arena_free(survey.arena);
}

void queue_status_name_holders(struct request_sender *sender, struct arena *arena,
                               struct queue_status *statuses, size_t count)
{
    if (count > 0)
        holders_name(sender, arena, &statuses->holder, count, sizeof *statuses);
}

void queue_status_put(const struct queue_status *status, struct buf *to)
{
    json_open(to, "status", '{');
    json_put_known(to, "ready", status->ready);
    json_put_known(to, "running", status->running);
    json_put_known(to, "delayed", status->delayed);
    json_put_known(to, "dead", status->dead);
    json_put_known(to, "held", status->held);
    json_put_known(to, "oldest_age_ms", status->oldest_age_ms);
    holder_put(&status->holder, to);
    json_close(to, '}');
}
