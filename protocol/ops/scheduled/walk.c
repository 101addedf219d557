#include "protocol/ops/scheduled/walk.h"

#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdio.h>

/* How long one walk waits in all for leaders to read their logs: before a change, and for its result. */
#define READ_PATIENCE_US   2000000
#define CHANGE_PATIENCE_US 7000000
#define PAUSE_US_MIN       1000
#define PLACE_NUMBERS      (3 + CURSOR_LENGTH)

const char *scheduled_state_name(int8_t state)
{
    static const char *const names[] = {"waiting", "delivering", "delivered", "cancelled"};

    return state >= SCHEDULED_WAITING && state <= SCHEDULED_CANCELLED ? names[state] : "unknown";
}

const char *scheduled_error_text(enum kafka_error error)
{
    switch (error) {
    case KAFKA_INVALID_CONFIG:
        return "the topic has no penstock.deliver.to; name the delay topic, not its target";
    case KAFKA_OFFSET_NOT_AVAILABLE:
        return "the leader has not loaded the waiting records; try again, or look for relay.blocked in its "
               "log";
    case KAFKA_UNSUPPORTED_VERSION:
        return "the leader cannot list scheduled records; that needs a newer Penstock";
    default:
        return kafka_error_text(error);
    }
}

/* ---- one partition ---- */

static void enter_walk_partition(struct scheduled_walk *walk, enum scheduled_mode mode, int32_t partition)
{
    walk->mode = mode;
    walk->partition = partition;
    for (int i = 0; i < CURSOR_LENGTH; i++)
        walk->cursor[i] = i == CURSOR_NEXT ? 0 : -1;
}

/* `offset` names the record instead of walk->id unless it is negative. */
static enum kafka_error ask_walk_leader(struct scheduled_walk *walk, int64_t offset, int64_t limit,
                                        scheduled_answer *ret)
{
    struct list_offsets_request_partition partition = {.partition_index = walk->partition,
                                                       .current_leader_epoch = -1,
                                                       .timestamp = TIME_LATEST,
                                                       .max_num_offsets = 1};
    struct list_offsets_request_topic topic = {
        .name = walk->topic, .partitions = &partition, .partitions_count = 1};
    struct list_offsets_response response = {0};
    struct list_offsets_request request;
    const struct outgoing_request outgoing = {.broker = TO_LEADER,
                                              .api_key = API_LIST_OFFSETS,
                                              .version = SCHEDULED_VERSION,
                                              .request = &request,
                                              .response = &response,
                                              .arena = walk->arena};
    enum kafka_error error;

    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    request.topics = &topic;
    request.topics_count = 1;
    request.scheduled_mode = (int8_t)walk->mode;
    request.scheduled_offset = max_i64(offset, 0);
    request.scheduled_cursor = walk->cursor;
    request.scheduled_cursor_count = CURSOR_LENGTH;
    request.find_limit = (int32_t)min_i64(limit, SCHEDULED_RECORDS_MAX);
    if (offset < 0 && !str_is_null(walk->id))
        request.find_value = walk->id;
    error = walk->sender->send(walk->sender, &outgoing);
    if (error != KAFKA_NONE)
        return error;
    if (response.topics_count != 1 || response.topics->partitions_count != 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    *ret = response.topics->partitions[0];
    if (ret->error_code == KAFKA_NONE && ret->scheduled_cursor_count != CURSOR_LENGTH)
        return KAFKA_UNSUPPORTED_VERSION;
    return ret->error_code;
}

/* Returns false instead if the walk has waited for so long, or must stop. */
static bool pause_walk(struct scheduled_walk *walk, int64_t patience_us)
{
    int64_t pause_us = PAUSE_US_MIN + walk->waited_us / 8;

    if (walk->waited_us >= patience_us)
        return false;
    walk->waited_us += pause_us;
    return walk->sender->wait(walk->sender, pause_us);
}

/* The first question to a partition waits for the records that were acknowledged before it. */
static enum kafka_error ask_when_current(struct scheduled_walk *walk, int64_t limit, scheduled_answer *ret,
                                         bool *ret_is_behind)
{
    int64_t wanted = walk->cursor[CURSOR_NEXT] == 0 ? INT64_MAX : 0;
    enum kafka_error error;

    do {
        error = ask_walk_leader(walk, walk->offset, limit, ret);
        if (error == KAFKA_NONE)
            wanted = min_i64(wanted, ret->offset);
        *ret_is_behind = error == KAFKA_NONE && ret->scanned_offset < wanted;
    } while ((*ret_is_behind || error == KAFKA_OFFSET_NOT_AVAILABLE) && pause_walk(walk, READ_PATIENCE_US));
    return error;
}

static void take_walk_answer(struct scheduled_walk *walk, const scheduled_answer *answer)
{
    for (int32_t i = 0; i < answer->scheduled_count; i++) {
        walk->show(walk, &answer->scheduled[i]);
        walk->has_found = true;
        walk->count++;
    }
    memcpy(walk->cursor, answer->scheduled_cursor, sizeof walk->cursor);
}

/* ---- reading ---- */

static bool wants_one_record(const struct scheduled_walk *walk)
{
    return !str_is_null(walk->id) || walk->offset >= 0;
}

/* The logs are read only if the record waits in no partition. */
static void leave_walk_partition(struct scheduled_walk *walk)
{
    if (walk->partition + 1 == walk->end_partition && walk->mode == SCHEDULED_FIND && !walk->has_found)
        enter_walk_partition(walk, SCHEDULED_TRACE, walk->first_partition);
    else
        enter_walk_partition(walk, walk->mode, walk->partition + 1);
}

enum kafka_error scheduled_walk_read(struct scheduled_walk *walk, int64_t limit, int64_t duration_us)
{
    int64_t began_us = clock_monotonic_us(&real_clock);

    if (walk->mode == 0)
        enter_walk_partition(walk, wants_one_record(walk) ? SCHEDULED_FIND : SCHEDULED_LIST,
                             walk->first_partition);
    while (walk->partition < walk->end_partition && walk->count < limit &&
           clock_monotonic_us(&real_clock) - began_us < duration_us) {
        scheduled_answer answer;
        bool is_behind;
        enum kafka_error error = ask_when_current(walk, limit - walk->count, &answer, &is_behind);

        if (error != KAFKA_NONE)
            return error;
        walk->is_incomplete |= is_behind;
        take_walk_answer(walk, &answer);
        if (walk->cursor[CURSOR_NEXT] == SCHEDULED_END)
            leave_walk_partition(walk);
    }
    return KAFKA_NONE;
}

const char *scheduled_walk_place(const struct scheduled_walk *walk, char text[SCHEDULED_PLACE_BYTES])
{
    const int64_t *cursor = walk->cursor;

    snprintf(text, SCHEDULED_PLACE_BYTES, "%d.%d.%d.%" PRId64 ".%" PRId64 ".%" PRId64 ".%" PRId64,
             (int)walk->mode, (int)walk->partition, walk->has_found, cursor[0], cursor[1], cursor[2],
             cursor[3]);
    return walk->partition < walk->end_partition ? text : NULL;
}

bool scheduled_walk_resume(struct scheduled_walk *walk, struct str place)
{
    int64_t numbers[PLACE_NUMBERS];
    struct str part;

    for (int i = 0; i < PLACE_NUMBERS; i++) {
        if (!str_next_part(&place, '.', &part) || !str_parse_i64(part, &numbers[i]))
            return false;
    }
    if (numbers[0] < SCHEDULED_LIST || numbers[0] > SCHEDULED_TRACE ||
        wants_one_record(walk) == (numbers[0] == SCHEDULED_LIST) || numbers[1] < walk->first_partition ||
        numbers[1] >= walk->end_partition)
        return false;
    walk->mode = (enum scheduled_mode)numbers[0];
    walk->partition = (int32_t)numbers[1];
    walk->has_found = numbers[2] != 0;
    memcpy(walk->cursor, &numbers[3], sizeof walk->cursor);
    return str_is_null(place) && walk->cursor[CURSOR_NEXT] >= 0;
}

/* ---- changing ---- */

static enum kafka_error send_walk_change(struct scheduled_walk *walk, int64_t due_ms, int64_t *ret_offset)
{
    bool cancels = due_ms == SCHEDULED_CANCEL;
    struct record_header headers[2];
    char offset[24], due[24];

    snprintf(offset, sizeof offset, "%" PRId64, walk->offset);
    snprintf(due, sizeof due, "%" PRId64, due_ms);
    if (str_is_null(walk->id))
        headers[0] = (struct record_header){.key = str_of(cancels ? HEADER_CANCEL : HEADER_RESCHEDULE),
                                            .value = str_of(offset)};
    else
        headers[0] = (struct record_header){.key = str_of(cancels ? HEADER_CANCEL_ID : HEADER_RESCHEDULE_ID),
                                            .value = walk->id};
    headers[1] = (struct record_header){.key = STR_LITERAL(HEADER_DELIVER_AT), .value = str_of(due)};
    return walk->produce(walk, headers, cancels ? 1 : 2, ret_offset);
}

static bool has_change_worked(const scheduled_record *record, int64_t due_ms)
{
    if (due_ms == SCHEDULED_CANCEL)
        return record->state == SCHEDULED_CANCELLED;
    return record->state == SCHEDULED_WAITING || record->due_ms == due_ms || record->delivered_ms >= due_ms;
}

/* Traces the record from where it was seen waiting. Returns false if the result stays unknown. */
static bool show_changed_record(struct scheduled_walk *walk, scheduled_answer *answer, int64_t change_offset,
                                int64_t due_ms)
{
    int64_t offset = answer->scheduled->offset;

    walk->mode = SCHEDULED_TRACE;
    walk->cursor[CURSOR_NEXT] = answer->scanned_offset;
    walk->cursor[CURSOR_RECORD] = answer->scheduled->stored_offset;
    while (walk->cursor[CURSOR_NEXT] != SCHEDULED_END) {
        if (ask_walk_leader(walk, offset, 1, answer) != KAFKA_NONE)
            return false;
        if (answer->applied_offset > change_offset)
            take_walk_answer(walk, answer);
        else if (!pause_walk(walk, CHANGE_PATIENCE_US))
            return false;
    }
    if (answer->scheduled_count > 0 && !has_change_worked(answer->scheduled, due_ms))
        walk->is_too_late = true;
    return answer->scheduled_count > 0;
}

static enum kafka_error change_in_partition(struct scheduled_walk *walk, int64_t due_ms)
{
    scheduled_answer answer;
    int64_t change_offset;
    bool may_be_unread;
    enum kafka_error error = ask_when_current(walk, 1, &answer, &may_be_unread);

    if (error != KAFKA_NONE)
        return error;
    if (walk->offset >= 0 && (walk->offset < answer.scanned_offset || walk->offset >= answer.offset))
        may_be_unread = false;
    if (answer.scheduled_count <= 0 && !may_be_unread)
        return KAFKA_NONE;
    if (answer.scheduled_count > 0 && answer.scheduled->state == SCHEDULED_DELIVERING && !may_be_unread) {
        take_walk_answer(walk, &answer);
        walk->is_too_late = true;
        return KAFKA_NONE;
    }
    error = send_walk_change(walk, due_ms, &change_offset);
    if (error == KAFKA_NONE &&
        (answer.scheduled_count <= 0 || !show_changed_record(walk, &answer, change_offset, due_ms)))
        walk->is_incomplete = true;
    return error;
}

enum kafka_error scheduled_walk_change(struct scheduled_walk *walk, int64_t due_ms)
{
    int32_t failed_partition = walk->end_partition;
    enum kafka_error first_error = KAFKA_NONE;

    for (int32_t i = walk->first_partition; i < walk->end_partition; i++) {
        enum kafka_error error;

        enter_walk_partition(walk, SCHEDULED_FIND, i);
        error = change_in_partition(walk, due_ms);
        if (error != KAFKA_NONE && first_error == KAFKA_NONE) {
            first_error = error;
            failed_partition = i;
        }
    }
    walk->partition = failed_partition;
    return first_error;
}

const char *scheduled_cancel_outcome(const struct scheduled_walk *walk)
{
    if (walk->is_incomplete && !walk->is_too_late)
        return "pending";
    return walk->is_too_late || walk->count == 0 ? "not_delayed" : "cancelled";
}

void scheduled_walk_next_id(struct scheduled_walk *walk, struct str id)
{
    if (!walk->is_incomplete)
        walk->waited_us = 0;
    walk->id = id;
    walk->count = 0;
    walk->is_incomplete = walk->is_too_late = walk->has_found = false;
}
