#include "protocol/ops/mirror/status.h"

#include "common/compare.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/mirror_state.h"

#include <stdlib.h>

#define WHOLE_TOPIC (-1)

/* A topic of the metadata, or a partition that a broker has reported. */
struct copy_row {
    struct copy_row *next;
    struct str topic;
    int32_t partition; /* or WHOLE_TOPIC */
    const struct describe_log_dirs_response_mirror_partition *facts;
    enum mirror_stage stage;
    int32_t partition_count;
    const char *unprotected; /* the problem of unprotected_partition, or NULL */
    int32_t unprotected_partition;
};

struct broker_response {
    struct broker_response *next;
    struct describe_log_dirs_response message;
};

const char *copy_state_name(enum copy_state state)
{
    static const char *const names[] = {
        [COPY_PROMOTED] = "promoted",   [COPY_CAUGHT_UP] = "caught_up",     [COPY_BEHIND] = "behind",
        [COPY_PROMOTING] = "promoting", [COPY_STARTING] = "starting",       [COPY_WAITING] = "waiting",
        [COPY_UNKNOWN] = "unknown",     [COPY_UNPROTECTED] = "unprotected", [COPY_STOPPED] = "stopped"};

    return names[state];
}

static void add_copy_row(struct mirror_status *status, struct copy_row row)
{
    struct copy_row *kept = arena_alloc(status->arena, sizeof *kept);

    if (kept == NULL) {
        status->is_out_of_memory = true;
        return;
    }
    *kept = row;
    kept->next = status->rows;
    status->rows = kept;
    status->row_count++;
}

void mirror_status_add_topic(struct mirror_status *status, struct str topic, enum mirror_stage stage,
                             int32_t partition_count, struct unprotected_replica unprotected)
{
    const char *problem = NULL;

    if (unprotected.broker >= 0 && mirror_stage_is_copy(stage)) {
        problem = arena_printf(status->arena, UNPROTECTED_COPY_FORMAT, unprotected.broker);
        status->is_out_of_memory |= problem == NULL;
    }
    add_copy_row(status, (struct copy_row){.topic = topic,
                                           .partition = WHOLE_TOPIC,
                                           .stage = stage,
                                           .partition_count = partition_count,
                                           .unprotected = problem,
                                           .unprotected_partition = unprotected.partition});
}

enum kafka_error mirror_status_request(struct mirror_status *status, int32_t broker, bool wants_source_access,
                                       struct describe_log_dirs_response *ret)
{
    struct describe_log_dirs_request request = {.wants_mirror = true,
                                                .wants_source_access = wants_source_access};
    const struct outgoing_request outgoing = {.broker = broker,
                                              .api_key = API_DESCRIBE_LOG_DIRS,
                                              .version = MIRROR_DESCRIBE_VERSION,
                                              .request = &request,
                                              .response = ret,
                                              .arena = status->arena};
    enum kafka_error error = status->sender->send(status->sender, &outgoing);

    if (error == KAFKA_NONE)
        error = ret->error_code;
    return error == KAFKA_NONE && !ret->reports_mirror ? KAFKA_UNSUPPORTED_VERSION : error;
}

static void keep_first_text(struct str *kept, struct str text)
{
    if (kept->length == 0 && text.length > 0)
        *kept = text;
}

enum kafka_error mirror_status_add_broker(struct mirror_status *status, int32_t broker)
{
    struct broker_response *response = arena_alloc(status->arena, sizeof *response);
    const struct describe_log_dirs_response *message;
    enum kafka_error error;

    if (response == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    error = mirror_status_request(status, broker, false, &response->message);
    if (error != KAFKA_NONE)
        return error;
    response->next = status->responses;
    status->responses = response;
    message = &response->message;
    keep_first_text(&status->source, message->mirror_source);
    keep_first_text(&status->source_problem, message->mirror_source_problem);
    keep_first_text(&status->groups_problem, message->mirror_groups_problem);
    status->may_hide_groups |= message->mirror_groups_may_be_hidden;
    for (int32_t i = 0; i < message->mirror_partitions_count; i++) {
        const struct describe_log_dirs_response_mirror_partition *facts = &message->mirror_partitions[i];

        if (facts->partition_index >= 0)
            add_copy_row(status, (struct copy_row){.topic = facts->topic,
                                                   .partition = facts->partition_index,
                                                   .facts = facts});
    }
    return KAFKA_NONE;
}

static int64_t lag_of_partition(const struct describe_log_dirs_response_mirror_partition *facts)
{
    if (facts->lag_ms < 0 || facts->source_high_watermark < 0 || facts->high_watermark < 0)
        return -1;
    return max_i64(facts->source_high_watermark - facts->high_watermark, 0);
}

static enum copy_state state_of_partition(const struct describe_log_dirs_response_mirror_partition *facts)
{
    switch (facts->state) {
    case MIRROR_PARTITION_STARTING:
        return COPY_STARTING;
    case MIRROR_PARTITION_WAITING:
        return COPY_WAITING;
    case MIRROR_PARTITION_COPYING:
        if (lag_of_partition(facts) < 0)
            return COPY_WAITING;
        return lag_of_partition(facts) == 0 ? COPY_CAUGHT_UP : COPY_BEHIND;
    case MIRROR_PARTITION_STOPPED:
        return COPY_STOPPED;
    case MIRROR_PARTITION_PROMOTING:
    case MIRROR_PARTITION_READY:
        return COPY_PROMOTING;
    default:
        return COPY_UNKNOWN;
    }
}

static void raise_copy_state(struct copy_status *copy, enum copy_state state, int32_t partition,
                             struct str problem)
{
    if (state < copy->state || (state == copy->state && copy->problem.length > 0))
        return;
    copy->state = state;
    copy->problem = problem.length > 0 ? problem : str_null();
    copy->problem_partition = problem.length > 0 ? partition : -1;
}

static void add_partition_to_copy(struct copy_status *copy,
                                  const struct describe_log_dirs_response_mirror_partition *facts)
{
    int64_t lag = lag_of_partition(facts);

    raise_copy_state(copy, state_of_partition(facts), facts->partition_index, facts->problem);
    if (copy->stop_cause.length == 0 && facts->stop_cause.length > 0)
        copy->stop_cause = facts->stop_cause;
    if (copy->skipped == NULL && facts->skipped_end_offset > 0)
        copy->skipped = facts;
    copy->lacks_tiering |= facts->lacks_tiering;
    copy->is_at_risk |= facts->is_at_risk;
    copy->unchecked_count += facts->is_unchecked;
    if (lag < 0 || copy->lag_records < 0 ||
        __builtin_add_overflow(copy->lag_records, lag, &copy->lag_records))
        copy->lag_records = copy->lag_ms = -1;
    else
        copy->lag_ms = max_i64(copy->lag_ms, facts->lag_ms);
}

/* The rows are those of one topic, in order. During an election, two brokers may report one partition. */
static struct copy_status sum_up_copy(const struct copy_row *rows, size_t count)
{
    struct copy_status copy = {.topic = rows->topic, .problem_partition = -1};
    int32_t unreported = 0; /* the first such partition */
    int32_t source_partition_count = 0;

    copy.partition_count = rows->partition_count;
    if (rows->stage == MIRROR_STAGE_PROMOTED) {
        copy.lag_records = copy.lag_ms = -1;
        return copy;
    }
    for (const struct copy_row *row = rows; row < rows + count; row++) {
        if (row->facts == NULL || (row > rows && row->partition == row[-1].partition))
            continue;
        add_partition_to_copy(&copy, row->facts);
        if (row->facts->source_partition_count > source_partition_count)
            source_partition_count = row->facts->source_partition_count;
        unreported += row->partition == unreported;
        if (row->partition >= copy.partition_count && row->partition < INT32_MAX)
            copy.partition_count = row->partition + 1;
    }
    if (unreported < copy.partition_count) {
        raise_copy_state(&copy, COPY_UNKNOWN, unreported,
                         str_of("no broker reports this partition; see penstock cluster status"));
        copy.lag_records = copy.lag_ms = -1;
    } else if (source_partition_count > copy.partition_count && copy.state != COPY_PROMOTING) {
        raise_copy_state(&copy, COPY_WAITING, copy.partition_count,
                         str_of("the source has this partition, and the mirror has not added it here yet"));
        copy.lag_records = copy.lag_ms = -1;
    }
    if (rows->unprotected != NULL)
        raise_copy_state(&copy, COPY_UNPROTECTED, rows->unprotected_partition, str_of(rows->unprotected));
    return copy;
}

static int compare_copy_rows(const void *a, const void *b)
{
    const struct copy_row *left = a, *right = b;

    return compare_numbered_names(left->topic, left->partition, right->topic, right->partition);
}

static bool list_copies(struct mirror_status *status)
{
    struct copy_row *rows = arena_array(status->arena, status->row_count, sizeof *rows);
    size_t count = 0;

    status->copies = arena_array(status->arena, status->row_count, sizeof *status->copies);
    if (rows == NULL || status->copies == NULL)
        return false;
    for (const struct copy_row *row = status->rows; row != NULL; row = row->next)
        rows[count++] = *row;
    qsort(rows, count, sizeof *rows, compare_copy_rows);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && str_equal(rows[first].topic, rows[end].topic))
            end++;
        if (rows[first].stage != MIRROR_STAGE_NONE || rows[end - 1].facts != NULL)
            status->copies[status->copy_count++] = sum_up_copy(&rows[first], end - first);
    }
    return true;
}

static int compare_refused_topics(const void *a, const void *b)
{
    const struct describe_log_dirs_response_mirror_refused_topic *left = a, *right = b;

    return str_compare(left->name, right->name);
}

static bool list_refused_topics(struct mirror_status *status)
{
    size_t count = 0;

    for (const struct broker_response *at = status->responses; at != NULL; at = at->next)
        count += (size_t)at->message.mirror_refused_topics_count;
    status->refused = arena_array(status->arena, count, sizeof *status->refused);
    if (status->refused == NULL)
        return false;
    for (const struct broker_response *at = status->responses; at != NULL; at = at->next) {
        for (int32_t i = 0; i < at->message.mirror_refused_topics_count; i++)
            status->refused[status->refused_count++] = at->message.mirror_refused_topics[i];
    }
    qsort(status->refused, count, sizeof *status->refused, compare_refused_topics);
    return true;
}

bool mirror_status_finish(struct mirror_status *status)
{
    return !status->is_out_of_memory && list_copies(status) && list_refused_topics(status);
}

void copy_status_put_json(struct buf *to, const struct copy_status *copy)
{
    json_put_text(to, "topic", copy->topic);
    json_put_text(to, "state", str_of(copy_state_name(copy->state)));
    json_put_number(to, "partitions", copy->partition_count);
    json_put_known(to, "lag_records", copy->lag_records);
    json_put_known(to, "lag_ms", copy->lag_ms);
    json_put_number(to, "unchecked_partitions", copy->unchecked_count);
    json_put_bool(to, "at_risk", copy->is_at_risk);
    json_put_bool(to, "lacks_tiering", copy->lacks_tiering);
    json_put_text(to, "stop_cause", copy->stop_cause);
    json_put_text(to, "problem", copy->problem);
    json_put_known(to, "problem_partition", copy->problem_partition);
    if (copy->skipped == NULL) {
        json_put_null(to, "skipped");
        return;
    }
    json_open(to, "skipped", '{');
    json_put_number(to, "partition", copy->skipped->partition_index);
    json_put_number(to, "first_offset", copy->skipped->skipped_first_offset);
    json_put_number(to, "last_offset", copy->skipped->skipped_end_offset - 1);
    json_close(to, '}');
}

void mirror_source_put_json(struct buf *to, const struct mirror_status *status)
{
    json_put_text(to, "source", status->source);
    json_put_text(to, "source_problem", status->source_problem);
    json_put_text(to, "groups_problem", status->groups_problem);
    json_put_bool(to, "may_hide_groups", status->may_hide_groups);
}

void refused_topic_put_json(struct buf *to,
                            const struct describe_log_dirs_response_mirror_refused_topic *topic)
{
    json_put_text(to, "topic", topic->name.length > 0 ? topic->name : str_null());
    json_put_text(to, "problem", topic->reason);
}
