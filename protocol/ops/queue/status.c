#include "protocol/ops/queue/status.h"

#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/groups/offset_gaps.h"
#include "protocol/offset_times.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/redrive/progress.h"

#include "msg/find_coordinator.h"
#include "msg/list_offsets.h"
#include "msg/metadata.h"
#include "msg/offset_fetch.h"

#define QUEUES_AT_ONCE     64
#define SILENT_BROKERS_MAX 16
#define SURVEY_BYTES_MAX   (64u << 20)

typedef struct list_offsets_response_partition_response listed_partition;

/* What the leaders are asked. */
enum status_question { ASK_BACKLOG, ASK_DELAYED, ASK_DEAD_START, ASK_DEAD_END, STATUS_QUESTIONS };

struct surveyed_partition {
    int32_t leader;                 /* -1 if there is none, or once it was asked */
    const listed_partition *listed; /* NULL: unknown */
};

struct surveyed_topic {
    struct str name;
    struct uuid id;
    int32_t count; /* 0: unknown */
    struct surveyed_partition *partitions;
};

struct status_survey {
    struct request_sender *sender;
    struct arena *arena;
    size_t count;
    struct surveyed_topic topics[STATUS_QUESTIONS][QUEUES_AT_ONCE];
    bool was_denied; /* a whole request, perhaps because of a single queue */
    unsigned silent_count;
    int32_t silent[SILENT_BROKERS_MAX];
};

static bool send_for_survey(struct status_survey *survey, int32_t broker, int16_t api_key, int16_t version,
                            void *request, void *response)
{
    const struct outgoing_request outgoing = {.broker = broker,
                                              .api_key = api_key,
                                              .version = version,
                                              .request = request,
                                              .response = response,
                                              .arena = survey->arena};
    enum kafka_error error;

    for (unsigned i = 0; i < survey->silent_count; i++) {
        if (survey->silent[i] == broker)
            return false;
    }
    error = survey->sender->send(survey->sender, &outgoing);
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED || error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        survey->was_denied = true;
    else if (error != KAFKA_NONE && survey->silent_count < SILENT_BROKERS_MAX)
        survey->silent[survey->silent_count++] = broker;
    return error == KAFKA_NONE;
}

/* ---- the leaders ---- */

static struct surveyed_topic *find_surveyed_topic(struct status_survey *survey, enum status_question question,
                                                  struct str name)
{
    for (size_t i = 0; i < survey->count; i++) {
        if (str_equal(survey->topics[question][i].name, name))
            return &survey->topics[question][i];
    }
    return NULL;
}

static void keep_surveyed_leaders(struct arena *arena, const struct metadata_response_topic *found,
                                  struct surveyed_topic *topic)
{
    if (topic == NULL || found->error_code != KAFKA_NONE)
        return;
    topic->id = found->topic_id;
    topic->partitions = arena_array(arena, (size_t)found->partitions_count, sizeof *topic->partitions);
    topic->count = topic->partitions == NULL ? 0 : found->partitions_count;
    for (int32_t i = 0; i < topic->count; i++)
        topic->partitions[i] = (struct surveyed_partition){.leader = -1};
    for (int32_t i = 0; i < topic->count; i++) {
        int32_t index = found->partitions[i].partition_index;

        if (index >= 0 && index < topic->count)
            topic->partitions[index].leader = found->partitions[i].leader_id;
    }
}

static void find_surveyed_leaders(struct status_survey *survey, const struct str *names)
{
    static const enum queue_topic asked[STATUS_QUESTIONS] = {QUEUE_JOBS, QUEUE_DELAYED, QUEUE_DEAD,
                                                             QUEUE_DEAD};
    char room[QUEUE_TOPIC_BYTES];
    struct metadata_request_topic wanted[ASK_DEAD_END * QUEUES_AT_ONCE];
    struct metadata_request request = {.topics = wanted};
    struct metadata_response response;

    for (enum status_question question = 0; question < STATUS_QUESTIONS; question++) {
        for (size_t i = 0; i < survey->count; i++) {
            const char *name =
                arena_str_dup(survey->arena, queue_topic_name(names[i], asked[question], room));

            survey->topics[question][i] = (struct surveyed_topic){.name = str_of(name)};
            if (name != NULL && question != ASK_DEAD_END)
                wanted[request.topics_count++] = (struct metadata_request_topic){.name = str_of(name)};
        }
    }
    if (!send_for_survey(survey, TO_ANY_BROKER, API_METADATA, 12, &request, &response))
        return;
    for (enum status_question question = 0; question < STATUS_QUESTIONS; question++) {
        for (int32_t i = 0; i < response.topics_count; i++)
            keep_surveyed_leaders(survey->arena, &response.topics[i],
                                  find_surveyed_topic(survey, question, response.topics[i].name));
    }
}

/* Returns false if the broker leads none of the topic's partitions. */
static bool take_partitions_of_leader(struct arena *arena, struct surveyed_topic *topic, int32_t leader,
                                      int64_t timestamp, struct list_offsets_request_topic *ret)
{
    *ret = (struct list_offsets_request_topic){
        .name = topic->name, .partitions = arena_array(arena, (size_t)topic->count, sizeof *ret->partitions)};
    for (int32_t i = 0; i < topic->count && ret->partitions != NULL; i++) {
        struct list_offsets_request_partition *part = &ret->partitions[ret->partitions_count];

        if (topic->partitions[i].leader != leader)
            continue;
        topic->partitions[i].leader = -1;
        message_init(&list_offsets_request_partition_schema, part);
        part->partition_index = i;
        part->timestamp = timestamp;
        ret->partitions_count++;
    }
    return ret->partitions_count > 0;
}

static void keep_listed_partitions(const struct list_offsets_response_topic_response *found,
                                   struct surveyed_topic *topic)
{
    for (int32_t i = 0; topic != NULL && i < found->partitions_count; i++) {
        const listed_partition *listed = &found->partitions[i];

        if (listed->error_code == KAFKA_NONE && listed->partition_index >= 0 &&
            listed->partition_index < topic->count)
            topic->partitions[listed->partition_index].listed = listed;
    }
}

static void survey_leader(struct status_survey *survey, enum status_question question, int32_t leader)
{
    int64_t timestamp = question == ASK_DEAD_END ? TIME_LATEST : TIME_EARLIEST;
    struct list_offsets_request_topic wanted[QUEUES_AT_ONCE];
    struct list_offsets_request request;
    struct list_offsets_response response;

    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    request.topics = wanted;
    request.wants_backlog = question == ASK_BACKLOG;
    request.wants_delivery = question == ASK_DELAYED;
    request.wants_gaps = question == ASK_DEAD_END;
    for (size_t i = 0; i < survey->count; i++) {
        if (take_partitions_of_leader(survey->arena, &survey->topics[question][i], leader, timestamp,
                                      &wanted[request.topics_count]))
            request.topics_count++;
    }
    if (request.topics_count == 0 ||
        !send_for_survey(survey, leader, API_LIST_OFFSETS, 7, &request, &response))
        return;
    for (int32_t i = 0; i < response.topics_count; i++)
        keep_listed_partitions(&response.topics[i],
                               find_surveyed_topic(survey, question, response.topics[i].name));
}

static void survey_all_leaders(struct status_survey *survey, enum status_question question)
{
    for (size_t i = 0; i < survey->count; i++) {
        const struct surveyed_topic *topic = &survey->topics[question][i];

        for (int32_t k = 0; k < topic->count; k++) {
            if (topic->partitions[k].leader >= 0)
                survey_leader(survey, question, topic->partitions[k].leader);
        }
    }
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

        if (topic->partitions[i].listed != NULL)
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
                                         const struct offset_fetch_response_partition *stored)
{
    const struct surveyed_topic *starts = &survey->topics[ASK_DEAD_START][queue];
    const struct surveyed_topic *ends = &survey->topics[ASK_DEAD_END][queue];
    int32_t index = stored->partition_index;
    struct redrive_progress progress;
    struct offset_gaps gaps;
    int64_t first, end;

    if (stored->error_code != KAFKA_NONE || index < 0 || index >= ends->count ||
        !progress_parse(stored->committed_offset, stored->metadata, &progress) ||
        (progress.topic_key != 0 && progress.topic_key != progress_key_of_topic(&ends->id)))
        return QUEUE_UNKNOWN;
    first = max_i64(progress_position(&progress, progress_key_of(survey->topics[ASK_BACKLOG][queue].name)),
                    starts->partitions[index].listed->offset);
    end = ends->partitions[index].listed->offset;
    gaps = offset_gaps_listed(ends->partitions[index].listed);
    if (gaps.is_partial)
        return QUEUE_UNKNOWN;
    return max_i64(
        end - first - offset_gaps_within(&gaps, first, end) - progress_count_runs(&progress, first), 0);
}

static int64_t count_unsent_dead_letters(struct status_survey *survey, size_t queue)
{
    const struct surveyed_topic *dead = &survey->topics[ASK_DEAD_END][queue];
    int64_t starts = COMBINE(&survey->topics[ASK_DEAD_START][queue], offset, add_known);
    int64_t ends = COMBINE(dead, offset, add_known);
    const struct offset_fetch_response_partition *stored;
    int64_t count = 0;

    if (starts < 0 || ends < 0)
        return QUEUE_UNKNOWN;
    if (starts == ends)
        return 0;
    stored = fetch_redrive_progress(survey, survey->topics[ASK_BACKLOG][queue].name, dead);
    if (stored == NULL)
        return QUEUE_UNKNOWN;
    for (int32_t i = 0; i < dead->count; i++)
        count = add_known(count, count_unsent_in_partition(survey, queue, &stored[i]));
    return count;
}

static bool is_listed_as_paused(const struct surveyed_topic *jobs)
{
    for (int32_t i = 0; i < jobs->count; i++) {
        if (jobs->partitions[i].listed != NULL && jobs->partitions[i].listed->is_paused)
            return true;
    }
    return false;
}

static struct queue_status sum_queue_status(struct status_survey *survey, size_t queue)
{
    const struct surveyed_topic *jobs = &survey->topics[ASK_BACKLOG][queue];

    return (struct queue_status){
        .ready = COMBINE(jobs, ready, add_known),
        .running = COMBINE(jobs, running, add_known),
        .delayed = add_known(COMBINE(jobs, retrying, add_known),
                             COMBINE(&survey->topics[ASK_DELAYED][queue], waiting, add_known)),
        .dead = add_known(COMBINE(jobs, given_up, add_known), count_unsent_dead_letters(survey, queue)),
        .oldest_age_ms = COMBINE(jobs, oldest_age_ms, max_known),
        .is_paused = is_listed_as_paused(jobs)};
}

/* Returns false if a request was denied. */
static bool survey_queues(struct status_survey *survey, const struct str *names, size_t count,
                          struct queue_status *ret)
{
    survey->count = count;
    survey->was_denied = false;
    if (survey->arena != NULL) {
        arena_clear(survey->arena);
        find_surveyed_leaders(survey, names);
    }
    for (enum status_question question = 0; question < STATUS_QUESTIONS; question++)
        survey_all_leaders(survey, question);
    for (size_t i = 0; i < count; i++)
        ret[i] = sum_queue_status(survey, i);
    return !survey->was_denied;
}

void queue_status_read(struct request_sender *sender, const struct str *names, size_t count,
                       struct queue_status *ret)
{
    struct status_survey survey = {.sender = sender, .arena = arena_new(SURVEY_BYTES_MAX)};

    for (size_t first = 0; first < count; first += QUEUES_AT_ONCE) {
        size_t length = count - first < QUEUES_AT_ONCE ? count - first : QUEUES_AT_ONCE;

        if (survey_queues(&survey, &names[first], length, &ret[first]) || length == 1)
            continue;
        for (size_t i = first; i < first + length; i++)
            survey_queues(&survey, &names[i], 1, &ret[i]);
    }
    arena_free(survey.arena);
}

void queue_status_put(const struct queue_status *status, struct buf *to)
{
    json_open(to, "status", '{');
    json_put_known(to, "ready", status->ready);
    json_put_known(to, "running", status->running);
    json_put_known(to, "delayed", status->delayed);
    json_put_known(to, "dead", status->dead);
    json_put_known(to, "oldest_age_ms", status->oldest_age_ms);
    json_close(to, '}');
}
