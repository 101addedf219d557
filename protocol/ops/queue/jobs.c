#include "protocol/ops/queue/jobs.h"

#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "common/utf8.h"
#include "protocol/api.h"
#include "protocol/offset_times.h"
#include "protocol/ops/queue/job_fields.h"
#include "protocol/ops/redrive/fetch_cursor.h"
#include "protocol/ops/redrive/progress_group.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/ops/scheduled/messages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define JOB_FETCH_BYTES   (64 << 10)
#define JOB_REASON_BYTES  2048
#define TRACE_US          300000 /* of one search in all, because a trace may read the whole delay topic */
#define RELAY_PATIENCE_US 2000000
#define RELAY_PAUSE_US    5000

typedef struct list_offsets_response_partition_response leader_answer;
typedef struct list_offsets_response_unfinished_range unfinished_range;

struct found_job {
    struct shown_job job;
    /* For a delayed job, the offset that its producer got. For a dead letter, the place of its job, or
     * partition -1 if that was in an earlier topic of this name. */
    struct letter_position origin;
};

/* A function that returns false, or PST_CLOSED, has failed or was stopped. */
struct job_search {
    const struct job_question *query;
    struct redrive_client client;
    char names[QUEUE_TOPIC_COUNT][QUEUE_TOPIC_BYTES];
    char group[PART_NAME_BYTES];
    struct routed_topic topics[QUEUE_TOPIC_COUNT];
    struct fetch_cursor cursors[QUEUE_TOPIC_COUNT][2]; /* by reads_committed */
    struct arena *backlog_arena;
    leader_answer backlog;
    struct redrive_progress progress; /* of the last dead letter's partition */
    int32_t progress_partition;
    bool has_progress;
    int64_t trace_end_us; /* 0: no trace has begun */
    bool is_cut;
    size_t count;
    struct found_job found[JOBS_OF_ID_MAX + 1]; /* the newest first */
};

/* ---- requests ---- */

static enum kafka_error error_of_job_leader(const void *message)
{
    const struct list_offsets_response *response = message;

    if (response->topics_count != 1 || response->topics->partitions_count != 1)
        return MALFORMED_RESPONSE;
    return response->topics->partitions->error_code;
}

static bool fail_at_leader(struct job_search *search, enum queue_topic which, int32_t partition,
                           enum kafka_error error)
{
    if (error == KAFKA_INVALID_CONFIG || error == KAFKA_UNSUPPORTED_VERSION)
        return redrive_fail(
            &search->client, KAFKA_NONE,
            "the leader of %s %d cannot show jobs; upgrade it, or try again if the queue is new",
            search->names[which], partition);
    return redrive_fail(&search->client, error, "%s %d", search->names[which], partition);
}

/* `body` has only the tagged fields of the question, and `from` goes with them. The answer is valid until the
 * next request, or that about a backlog until the next of its kind. */
static bool ask_job_leader(struct job_search *search, enum queue_topic which, struct letter_position from,
                           struct list_offsets_request body, leader_answer *ret)
{
    struct list_offsets_request_partition partition = {.partition_index = from.partition,
                                                       .current_leader_epoch = -1,
                                                       .timestamp = TIME_LATEST,
                                                       .max_num_offsets = 1,
                                                       .find_from = from.offset};
    struct list_offsets_request_topic topic = {search->topics[which].name, &partition, 1};
    struct list_offsets_response response = {0};
    struct routed_request request = {{.api_key = API_LIST_OFFSETS,
                                      .version = SCHEDULED_VERSION,
                                      .request = &body,
                                      .response = &response,
                                      .arena = body.wants_backlog ? search->backlog_arena : NULL},
                                     error_of_job_leader,
                                     .topic = &search->topics[which],
                                     .partition = from.partition};
    enum kafka_error error;

    *ret = (leader_answer){0};
    body.replica_id = -1;
    if (str_is_null(body.find_field)) /* these two cannot be null */
        body.find_field = body.find_value = STR_LITERAL("");
    body.topics = &topic;
    body.topics_count = 1;
    if (!progress_group_wait(&search->client, 0))
        return false;
    error = blocking_request(&search->client.base, &request);
    if (error != KAFKA_NONE)
        return fail_at_leader(search, which, from.partition, error);
    *ret = response.topics->partitions[0];
    return ret->is_find || ret->scheduled_cursor_count == CURSOR_LENGTH || ret->unseen_offset >= 0 ||
           fail_at_leader(search, which, from.partition, KAFKA_UNSUPPORTED_VERSION);
}

static bool find_job_bound(struct job_search *search, enum queue_topic which, int32_t partition,
                           enum partition_bound bound, int64_t *ret)
{
    return redrive_find_bound(&search->client, &search->topics[which], partition, bound, ret);
}

/* Finds the first record from `at` to `end`. It is valid until the next read of that topic. */
static enum pst_status read_job_record(struct job_search *search, enum queue_topic which,
                                       struct letter_position at, int64_t end, bool is_committed,
                                       const struct record **ret)
{
    struct fetch_cursor *cursor = &search->cursors[which][is_committed];

    *ret = &cursor->record;
    fetch_cursor_seek(cursor, at.partition, at.offset, end);
    return fetch_cursor_record(cursor);
}

static struct shown_job new_shown_job(enum job_state state, enum queue_topic which, int32_t partition,
                                      const struct record *record)
{
    return (struct shown_job){.state = state,
                              .topic = which,
                              .at = {partition, record->offset},
                              .time_ms = record->timestamp_ms,
                              .next_ms = -1};
}

/* ---- the state of a job that is due ---- */

static bool read_job_backlog(struct job_search *search, struct letter_position from)
{
    return ask_job_leader(search, QUEUE_JOBS, from,
                          (struct list_offsets_request){.wants_backlog = true, .wants_unfinished = true},
                          &search->backlog);
}

/* Returns the first range of the backlog that ends at or after the offset, or NULL. */
static const unfinished_range *next_unfinished_range(const leader_answer *backlog, int64_t offset)
{
    for (int32_t i = 0; i < backlog->unfinished_count; i++) {
        if (backlog->unfinished[i].last_offset >= offset)
            return &backlog->unfinished[i];
    }
    return NULL;
}

/* The job comes as waiting, held or aborted, as the log shows it. The backlog must cover its offset, and
 * keeps the reason. */
static void apply_job_backlog(const leader_answer *backlog, struct shown_job *job)
{
    const unfinished_range *range = next_unfinished_range(backlog, job->at.offset);

    if (range == NULL || range->first_offset > job->at.offset) {
        if (job->at.offset < backlog->unseen_offset && job->state != JOB_ABORTED) {
            job->state = JOB_FINISHED;
            job->attempts = -1;
        }
    } else {
        job->state = range->is_given_up   ? JOB_DEAD
                     : range->is_acquired ? JOB_RUNNING
                     : range->due_ms >= 0 ? JOB_RETRYING
                                          : JOB_WAITING;
        job->attempts = range->delivery_count;
        job->next_ms = range->due_ms;
        job->worker_reason = str_items(range->reason);
        if (job->state == JOB_DEAD)
            job->note = "Its dead letter is not written yet.";
        else if (job->state == JOB_WAITING && range->is_behind_key)
            job->note = "It waits for an earlier job with its key.";
        else if (job->state == JOB_RETRYING && range->reason.length == 0)
            job->note = "The worker gave no reason, or the broker has lost it, as it does in a restart.";
    }
    if (job->state == JOB_WAITING && backlog->is_paused)
        job->note = "The queue is paused.";
}

/* ---- the list of waiting jobs ---- */

/* Raises at->offset to the next one that may wait. */
static bool skip_to_waiting_job(struct job_search *search, struct letter_position *at)
{
    const leader_answer *backlog = &search->backlog;

    while (at->offset < backlog->unseen_offset) {
        const unfinished_range *range = next_unfinished_range(backlog, at->offset);

        if (range == NULL && backlog->unfinished_count == 0) {
            at->offset = backlog->unseen_offset;
        } else if (range == NULL) {
            if (!read_job_backlog(search, *at))
                return false;
        } else if (range->is_acquired || range->is_given_up) {
            at->offset = range->last_offset + 1;
        } else {
            at->offset = max_i64(at->offset, range->first_offset);
            break;
        }
    }
    return true;
}

/* Returns PST_EOF at the end of the partition, and PST_FULL if the host wants no more. */
static enum pst_status list_waiting_jobs(struct job_search *search, struct letter_position at)
{
    int64_t stable, end;

    if (!find_job_bound(search, QUEUE_JOBS, at.partition, BOUND_HIGH_WATERMARK, &end) ||
        !find_job_bound(search, QUEUE_JOBS, at.partition, BOUND_LAST_STABLE, &stable) ||
        !read_job_backlog(search, at))
        return PST_CLOSED;
    while (skip_to_waiting_job(search, &at)) {
        bool is_stable = at.offset < stable;
        int64_t limit = is_stable ? stable : end;
        const struct record *record;
        enum pst_status status;
        struct shown_job job;

        if (at.offset >= end)
            return PST_EOF;
        status = read_job_record(search, QUEUE_JOBS, at, limit, is_stable, &record);
        if (status == PST_CLOSED)
            break;
        if (status == PST_EOF || record->offset > at.offset) {
            at.offset = status == PST_EOF ? limit : record->offset;
            continue;
        }
        job = new_shown_job(is_stable ? JOB_WAITING : JOB_HELD, QUEUE_JOBS, at.partition, record);
        job.record = record;
        apply_job_backlog(&search->backlog, &job);
        if (!search->query->show(search->query->arg, &job))
            return PST_FULL;
        at.offset++;
    }
    return PST_CLOSED;
}

static bool peek_at_jobs(struct job_search *search)
{
    const struct letter_position *after = search->query->after;
    struct letter_position at = {after == NULL ? 0 : after->partition, after == NULL ? 0 : after->offset + 1};
    enum pst_status status = PST_EOF;

    for (; status == PST_EOF && at.partition < search->topics[QUEUE_JOBS].partition_count; at.offset = 0) {
        status = list_waiting_jobs(search, at);
        at.partition++;
    }
    search->is_cut = status == PST_FULL;
    return status != PST_CLOSED;
}

/* ---- collecting the records of one job or id ---- */

static bool is_same_position(struct letter_position a, struct letter_position b)
{
    return a.partition == b.partition && a.offset == b.offset;
}

static struct found_job *find_by_origin(struct job_search *search, enum queue_topic which,
                                        struct letter_position origin)
{
    for (size_t i = 0; i < search->count; i++) {
        if (search->found[i].job.topic == which && is_same_position(search->found[i].origin, origin))
            return &search->found[i];
    }
    return NULL;
}

/* Accepts NULL. */
static void drop_found_job(struct job_search *search, struct found_job *found)
{
    if (found != NULL)
        memmove(found, found + 1, (size_t)(&search->found[--search->count] - found) * sizeof *found);
}

/* Within a millisecond, a delayed job comes before its successor, and a dead letter before its redrive. */
static int compare_found_jobs(const void *a, const void *b)
{
    const struct shown_job *left = a, *right = b;

    if (left->time_ms != right->time_ms)
        return left->time_ms > right->time_ms ? -1 : 1;
    if (left->topic != right->topic)
        return left->topic < right->topic ? -1 : 1;
    return (left->at.offset < right->at.offset) - (left->at.offset > right->at.offset);
}

static void keep_found_job(struct job_search *search, const struct found_job *found)
{
    search->found[search->count++] = *found;
    qsort(search->found, search->count, sizeof *search->found, compare_found_jobs);
    search->is_cut |= search->count > JOBS_OF_ID_MAX;
    search->count = min_size(search->count, JOBS_OF_ID_MAX);
}

/* A job that was delayed names its record in the delay topic, and so do its dead letters and redrives. */
static void drop_delayed_form(struct job_search *search, const struct record *record)
{
    struct str rest = record->raw_headers;
    struct record_header header;
    int64_t offset;

    while (record_header_next(&rest, &header)) {
        if (str_equal_text(header.key, HEADER_ORIGIN) &&
            str_take_prefix(&header.value, search->names[QUEUE_DELAYED]) &&
            str_take_prefix(&header.value, "/0/") && str_parse_i64(header.value, &offset))
            drop_found_job(search,
                           find_by_origin(search, QUEUE_DELAYED, (struct letter_position){0, offset}));
    }
}

static bool keep_job_reason(struct job_search *search, struct str *reason)
{
    if (reason->length == 0) {
        *reason = str_null();
        return true;
    }
    reason->length = utf8_cut_length(*reason, JOB_REASON_BYTES);
    reason->at = arena_str_dup(search->client.base.arena, *reason);
    return reason->at != NULL || redrive_out_of_memory(&search->client);
}

static bool load_letter_progress(struct job_search *search, int32_t partition)
{
    if (!search->has_progress || search->progress_partition != partition)
        search->has_progress =
            progress_load(&search->client, &search->topics[QUEUE_DEAD], partition, &search->progress);
    search->progress_partition = partition;
    return search->has_progress;
}

static bool is_letter_dealt_with(const struct redrive_progress *progress, struct str queue, int64_t offset)
{
    return offset < progress_position(progress, progress_key_of(queue)) ||
           offset < progress_position(progress, progress_key_of_run(offset));
}

/* Unless `wanted` is NULL, only a dead letter of that job counts. */
static bool collect_dead_letter(struct job_search *search, struct found_job *found,
                                const struct record *record, const struct letter_position *wanted)
{
    struct str queue = search->query->queue;
    struct shown_job *job = &found->job;
    struct redrive_progress *progress = &search->progress;
    struct dead_letter letter;
    struct found_job *twin;
    bool is_of_topic;

    if (!dead_letter_read(record, &letter) || !str_equal(letter.topic, queue) ||
        !str_equal(letter.group, queue))
        return true;
    is_of_topic =
        uuid_is_zero(&letter.topic_id) || uuid_equal(&letter.topic_id, &search->topics[QUEUE_JOBS].id);
    found->origin = (struct letter_position){is_of_topic ? letter.partition : -1, letter.offset};
    if (wanted != NULL && !is_same_position(found->origin, *wanted))
        return true;
    if (wanted != NULL)
        drop_found_job(search, find_by_origin(search, QUEUE_JOBS, *wanted));
    drop_delayed_form(search, record);
    job->attempts = letter.delivery_count;
    job->reason = letter.message;
    job->worker_reason = letter.reason;
    if (!keep_job_reason(search, &job->reason) || !keep_job_reason(search, &job->worker_reason) ||
        !load_letter_progress(search, job->at.partition))
        return false;
    job->state = JOB_DEAD;
    if (is_letter_dealt_with(progress, queue, job->at.offset)) {
        job->state = JOB_REDRIVEN_OR_DISCARDED;
    } else if (job->at.offset < progress->pending.end &&
               job->at.offset >= progress_position(progress, progress->pending.group)) {
        job->state = JOB_UNKNOWN;
        job->note = "It was dead. A redrive that is running or was interrupted may have sent it back.";
    }
    /* A crash can repeat a dead letter, and a redrive takes only one of the two. */
    twin = is_of_topic ? find_by_origin(search, QUEUE_DEAD, found->origin) : NULL;
    if (twin != NULL && (twin->job.state != JOB_DEAD || job->state == JOB_DEAD))
        return true;
    drop_found_job(search, twin);
    keep_found_job(search, found);
    return true;
}

/* The offset must be below the partition's end. */
static bool collect_job_record(struct job_search *search, enum queue_topic which, struct letter_position at,
                               const struct letter_position *wanted)
{
    const struct record *record = NULL;
    enum pst_status status = PST_EOF;
    enum job_state state = JOB_HELD;
    struct record_schedule schedule;
    struct found_job found;
    int64_t stable;

    if (!find_job_bound(search, which, at.partition, BOUND_LAST_STABLE, &stable))
        return false;
    if (at.offset < stable) {
        status = read_job_record(search, which, at, at.offset + 1, true, &record);
        state = status == PST_EOF ? JOB_ABORTED : which == QUEUE_DELAYED ? JOB_DELAYED : JOB_WAITING;
    }
    if (status == PST_EOF)
        status = read_job_record(search, which, at, at.offset + 1, false, &record);
    if (status != PST_OK)
        return status == PST_EOF;
    found = (struct found_job){new_shown_job(state, which, at.partition, record), at};
    if (which == QUEUE_DEAD)
        return state == JOB_ABORTED || collect_dead_letter(search, &found, record, wanted);
    (void)schedule_read(record->raw_headers, &schedule);
    if (which == QUEUE_JOBS) {
        drop_delayed_form(search, record);
    } else if (schedule_is_moved(&schedule, &search->topics[which].id)) {
        /* The broker writes a delayed job again, so that retention can go on. */
        found.origin.offset = schedule.offset;
        found.job.time_ms = schedule.moved_timestamp_ms;
        found.job.state = JOB_DELAYED;
        drop_found_job(search, find_by_origin(search, which, found.origin));
    }
    keep_found_job(search, &found);
    return true;
}

/* Collects the last records of a partition that have this header. With `wanted`, the other partitions' jobs
 * with that offset are among them, so none is left out. */
static bool collect_in_partition(struct job_search *search, enum queue_topic which, struct letter_position at,
                                 struct str value, const struct letter_position *wanted)
{
    const struct list_offsets_request question = {
        .find_field = str_of(wanted == NULL ? "header:" HEADER_ID : "header:" DEAD_LETTER_OFFSET),
        .find_value = value,
        .find_limit = wanted == NULL ? 0 : JOBS_OF_ID_MAX};
    int64_t last[JOBS_OF_ID_MAX], end = INT64_MAX;
    leader_answer answer;
    size_t count = 0;

    while (at.offset < end) {
        if (!ask_job_leader(search, which, at, question, &answer))
            return false;
        for (int32_t i = 0; i < answer.found_offsets_count; i++)
            last[count++ % JOBS_OF_ID_MAX] = answer.found_offsets[i];
        end = min_i64(end, answer.offset);
        at.offset = answer.find_next;
        if (wanted == NULL && at.offset < end)
            continue;
        search->is_cut |= count > JOBS_OF_ID_MAX;
        for (size_t i = count - min_size(count, JOBS_OF_ID_MAX); i < count; i++) {
            if (!collect_job_record(search, which,
                                    (struct letter_position){at.partition, last[i % JOBS_OF_ID_MAX]}, wanted))
                return false;
        }
        count = 0;
    }
    return true;
}

/* Looks for the query's id, or unless `wanted` is NULL for the dead letters of that job. */
static bool collect_in_topic(struct job_search *search, enum queue_topic which,
                             const struct letter_position *wanted)
{
    char offset[24];

    snprintf(offset, sizeof offset, "%" PRId64, wanted == NULL ? 0 : wanted->offset);
    for (int32_t i = 0; i < search->topics[which].partition_count; i++) {
        if (!collect_in_partition(search, which, (struct letter_position){i, 0},
                                  wanted == NULL ? search->query->id : str_of(offset), wanted))
            return false;
    }
    return true;
}

/* ---- the states of the collected jobs ---- */

/* The relay knows at once whether a job is still delayed. What became of another takes a trace of the log. */
static bool ask_about_delayed_job(struct job_search *search, struct found_job *found, int64_t stable)
{
    int64_t cursor[CURSOR_LENGTH] = {0, -1, -1, -1}, waited_us = 0;
    struct list_offsets_request question = {.scheduled_mode = SCHEDULED_FIND,
                                            .scheduled_offset = found->origin.offset,
                                            .scheduled_cursor = cursor,
                                            .scheduled_cursor_count = CURSOR_LENGTH};
    struct shown_job *job = &found->job;
    leader_answer answer;

    job->state = JOB_UNKNOWN;
    job->attempts = -1;
    job->note = "The broker has not read the newest delayed jobs yet; try again.";
    for (;;) {
        if (!ask_job_leader(search, QUEUE_DELAYED, job->at, question, &answer))
            return false;
        if (answer.scanned_offset < stable) {
            if ((waited_us += RELAY_PAUSE_US) > RELAY_PATIENCE_US)
                return true;
            if (!progress_group_wait(&search->client, RELAY_PAUSE_US))
                return false;
            continue;
        }
        if (answer.scheduled_count > 0)
            break;
        job->note =
            "It is no longer delayed. It was cancelled or replaced, or became due and has been deleted.";
        if (search->trace_end_us == 0)
            search->trace_end_us = redrive_now_us(&search->client) + TRACE_US;
        if (question.scheduled_mode == SCHEDULED_TRACE)
            memcpy(cursor, answer.scheduled_cursor, sizeof cursor);
        if (cursor[CURSOR_NEXT] == SCHEDULED_END || redrive_now_us(&search->client) > search->trace_end_us)
            return true;
        question.scheduled_mode = SCHEDULED_TRACE;
    }
    job->state = answer.scheduled->state == SCHEDULED_CANCELLED   ? JOB_CANCELLED
                 : answer.scheduled->state == SCHEDULED_DELIVERED ? JOB_DELETED
                                                                  : JOB_DELAYED;
    job->attempts = job->state == JOB_DELETED ? -1 : 0;
    job->next_ms = answer.scheduled->due_ms;
    job->note = NULL;
    return true;
}

static bool settle_delayed_jobs(struct job_search *search)
{
    int64_t stable;

    if (search->count == 0)
        return true;
    if (!find_job_bound(search, QUEUE_DELAYED, 0, BOUND_LAST_STABLE, &stable))
        return false;
    for (size_t i = 0; i < search->count; i++) {
        if (search->found[i].job.state == JOB_DELAYED &&
            !ask_about_delayed_job(search, &search->found[i], stable))
            return false;
    }
    return true;
}

/* A deleted dead letter is no newer than the first one that is left, so it cannot be that of a later job. */
static bool check_deleted_letters(struct job_search *search, struct shown_job *job)
{
    for (int32_t i = 0; i < search->topics[QUEUE_DEAD].partition_count; i++) {
        struct letter_position at = {.partition = i};
        const struct record *first;
        enum pst_status status;
        int64_t end;

        if (!find_job_bound(search, QUEUE_DEAD, i, BOUND_START, &at.offset))
            return false;
        if (at.offset == 0)
            continue;
        if (!find_job_bound(search, QUEUE_DEAD, i, BOUND_HIGH_WATERMARK, &end) ||
            (status = read_job_record(search, QUEUE_DEAD, at, end, false, &first)) == PST_CLOSED)
            return false;
        if (status == PST_EOF || first->timestamp_ms >= job->time_ms) {
            job->state = JOB_UNKNOWN;
            job->note = "It will not run any more, and may have failed: the dead letters of its time have "
                        "been deleted.";
            break;
        }
    }
    return true;
}

/* A job counts as finished only once its dead letter is written, so that is sought after the state is read.
 */
static bool settle_due_job(struct job_search *search, struct letter_position at)
{
    struct found_job *found = find_by_origin(search, QUEUE_JOBS, at);

    if (found != NULL) {
        if (!read_job_backlog(search, at))
            return false;
        apply_job_backlog(&search->backlog, &found->job);
        if (!keep_job_reason(search, &found->job.worker_reason))
            return false;
        if (found->job.state != JOB_FINISHED && found->job.state != JOB_DEAD)
            return true;
    }
    if (find_by_origin(search, QUEUE_DEAD, at) == NULL && !collect_in_topic(search, QUEUE_DEAD, &at))
        return false;
    found = find_by_origin(search, QUEUE_JOBS, at);
    if (find_by_origin(search, QUEUE_DEAD, at) != NULL) {
        drop_found_job(search, found);
        return true;
    }
    if (found == NULL || found->job.state != JOB_FINISHED)
        return true;
    if (search->backlog.may_be_dropped) {
        found->job.state = JOB_UNKNOWN;
        found->job.note =
            "It will not run any more, and may never have run: a purge, a reset or a filter has "
            "removed it or jobs around it, or the queue did not record that at the time.";
        return true;
    }
    return !search->backlog.may_be_given_up || check_deleted_letters(search, &found->job);
}

/* The topics are read in the order in which a job passes through them, so it cannot slip between two. */
static bool collect_jobs_of_id(struct job_search *search)
{
    struct letter_position due[JOBS_OF_ID_MAX];
    size_t count = 0;

    if (!collect_in_topic(search, QUEUE_DELAYED, NULL) || !settle_delayed_jobs(search) ||
        !collect_in_topic(search, QUEUE_JOBS, NULL) || !collect_in_topic(search, QUEUE_DEAD, NULL))
        return false;
    for (size_t i = 0; i < search->count; i++) {
        if (search->found[i].job.topic == QUEUE_JOBS)
            due[count++] = search->found[i].job.at;
    }
    while (count > 0) {
        if (!settle_due_job(search, due[--count]))
            return false;
    }
    return true;
}

static bool collect_job_at(struct job_search *search, struct letter_position at)
{
    int64_t end;

    if (at.partition >= search->topics[QUEUE_JOBS].partition_count)
        return true;
    return find_job_bound(search, QUEUE_JOBS, at.partition, BOUND_HIGH_WATERMARK, &end) &&
           (at.offset >= end ||
            (collect_job_record(search, QUEUE_JOBS, at, NULL) && settle_due_job(search, at)));
}

/* The records are read again, so that only one of them is in memory. */
static bool show_found_jobs(struct job_search *search)
{
    for (size_t i = 0; i < search->count; i++) {
        struct shown_job *job = &search->found[i].job;
        enum pst_status status =
            read_job_record(search, job->topic, job->at, job->at.offset + 1, false, &job->record);

        if (status == PST_CLOSED)
            return false;
        if (status == PST_EOF)
            job->record = NULL;
        if (!search->query->show(search->query->arg, job)) {
            search->is_cut = true;
            break;
        }
    }
    return true;
}

static bool run_job_search(struct job_search *search)
{
    const struct job_question *query = search->query;
    bool lists = str_is_null(query->id) && query->at == NULL;

    search->backlog_arena = arena_new(BLOCKING_ARENA_BYTES);
    if (!blocking_client_init(&search->client.base, query->sender, query->clock) ||
        search->backlog_arena == NULL)
        return redrive_out_of_memory(&search->client);
    search->client.group =
        part_name_in(PART_QUEUE_REDRIVES, query->queue, search->group, sizeof search->group);
    for (enum queue_topic which = QUEUE_JOBS; which < (lists ? QUEUE_JOBS + 1 : QUEUE_TOPIC_COUNT); which++) {
        struct str name = queue_topic_name(query->queue, which, search->names[which]);

        if (!redrive_topic_open(&search->client, name, &search->topics[which]))
            return false;
        for (int is_committed = 0; is_committed < 2; is_committed++)
            search->cursors[which][is_committed] = (struct fetch_cursor){
                &search->client, &search->topics[which], is_committed == 1, JOB_FETCH_BYTES};
    }
    if (lists)
        return peek_at_jobs(search);
    return (query->at != NULL ? collect_job_at(search, *query->at) : collect_jobs_of_id(search)) &&
           show_found_jobs(search);
}

bool queue_show_jobs(const struct job_question *query, struct redrive_result *ret)
{
    const struct redrive_host host = {query->clock, query->sender};
    struct job_search search = {.query = query, .client = {.host = &host, .result = ret}};
    bool is_done;

    *ret = (struct redrive_result){0};
    is_done = run_job_search(&search);
    if (!is_done && ret->has_more) /* the sender has stopped it */
        redrive_fail(&search.client, KAFKA_REQUEST_TIMED_OUT, "the search has not finished");
    ret->has_more = search.is_cut;
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++) {
        fetch_cursor_free(&search.cursors[which][0]);
        fetch_cursor_free(&search.cursors[which][1]);
    }
    arena_free(search.backlog_arena);
    progress_free(&search.progress);
    blocking_client_free(&search.client.base);
    return is_done;
}

/* ---- as text ---- */

static const struct {
    const char *name;
    const char *note; /* unless the job has one of its own */
} job_states[] = {
    [JOB_DELAYED] = {"delayed"},
    [JOB_CANCELLED] = {"cancelled",
                       "It was cancelled while it was delayed, or a job with its id replaced it."},
    [JOB_HELD] = {"held", "It is in or behind an open transaction, and never runs if its own is aborted."},
    [JOB_ABORTED] = {"aborted", "Its transaction was aborted, so it never runs."},
    [JOB_WAITING] = {"waiting"},
    [JOB_RUNNING] = {"running"},
    [JOB_RETRYING] = {"retrying"},
    [JOB_FINISHED] = {"finished", "A worker has accepted it."},
    [JOB_DEAD] = {"dead"},
    [JOB_REDRIVEN_OR_DISCARDED] = {"redriven_or_discarded",
                                   "It was dead. A redrive sends it again as a new job with the same id."},
    [JOB_DELETED] = {"deleted", "It became due, and has been deleted since. Whether it ran is not recorded."},
    [JOB_UNKNOWN] = {"unknown"},
};

const char *job_state_name(enum job_state state)
{
    return job_states[state].name;
}

const char *job_note(const struct shown_job *job)
{
    return job->note != NULL ? job->note : job_states[job->state].note;
}

void shown_job_put(struct str queue, const struct shown_job *job, size_t bytes_max, struct buf *to)
{
    struct record record =
        job->record != NULL ? *job->record : (struct record){.raw_headers = STR_LITERAL("")};
    bool is_cut = record.value.length > bytes_max || record.key.length > bytes_max;
    char topic[QUEUE_TOPIC_BYTES];

    json_put_text(to, "state", str_of(job_state_name(job->state)));
    json_put_known(to, "attempts", job->attempts);
    json_put_known(to, "time_ms", job->time_ms);
    json_put_known(to, "next_ms", job->next_ms);
    json_put_text(to, "worker_reason", job->worker_reason);
    json_put_text(to, "reason", job->reason);
    json_put_text(to, "note", str_of(job_note(job)));
    record.raw_headers = dead_job_headers(&record, bytes_max, &is_cut);
    record.value.length = utf8_cut_length(record.value, bytes_max);
    record.key.length = utf8_cut_length(record.key, bytes_max);
    queue_job_put(to, &record);
    json_put_bool(to, "truncated", is_cut);
    json_put_text(to, "topic", queue_topic_name(queue, job->topic, topic));
    json_put_number(to, "partition", job->at.partition);
    json_put_number(to, "offset", job->at.offset);
}
