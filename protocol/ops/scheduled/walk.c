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

struct changed_record {
    struct str id;                      /* null: walk->offset names it */
    const struct changed_record *first; /* if the list has had the id before */
    bool is_shown, is_incomplete, is_too_late;

    /* in the present partition */
    bool needs_change;
    bool may_be_unread;
    int64_t offset; /* -1: it was not seen waiting */
    int64_t stored_offset, scanned_offset;
};

static enum kafka_error send_walk_changes(struct scheduled_walk *walk, const struct changed_record *records,
                                          size_t count, int64_t due_ms, int64_t *ret_last_offset)
{
    bool cancels = due_ms == SCHEDULED_CANCEL;
    struct scheduled_change changes[SCHEDULED_IDS_MAX], *to = changes;
    char offset[24], due[24];

    snprintf(offset, sizeof offset, "%" PRId64, walk->offset);
    snprintf(due, sizeof due, "%" PRId64, due_ms);
    for (const struct changed_record *it = records; it < records + count; it++) {
        if (!it->needs_change)
            continue;
        *to = (struct scheduled_change){.key = it->id, .header_count = cancels ? 1 : 2};
        if (str_is_null(it->id))
            to->headers[0] = (struct record_header){
                .key = str_of(cancels ? HEADER_CANCEL : HEADER_RESCHEDULE), .value = str_of(offset)};
        else
            to->headers[0] = (struct record_header){
                .key = str_of(cancels ? HEADER_CANCEL_ID : HEADER_RESCHEDULE_ID), .value = it->id};
        to->headers[1] = (struct record_header){.key = STR_LITERAL(HEADER_DELIVER_AT), .value = str_of(due)};
        to++;
    }
    return to == changes ? KAFKA_NONE : walk->produce(walk, changes, (size_t)(to - changes), ret_last_offset);
}

static bool has_change_worked(const scheduled_record *record, int64_t due_ms)
{
    if (due_ms == SCHEDULED_CANCEL)
        return record->state == SCHEDULED_CANCELLED;
    return record->state == SCHEDULED_WAITING || record->due_ms == due_ms || record->delivered_ms >= due_ms;
}

/* Traces the record from where it was seen waiting. Returns false if the result stays unknown. */
static bool show_changed_record(struct scheduled_walk *walk, struct changed_record *record,
                                int64_t change_offset, int64_t due_ms)
{
    scheduled_answer answer = {0};

    enter_walk_partition(walk, SCHEDULED_TRACE, walk->partition);
    walk->id = record->id;
    walk->cursor[CURSOR_NEXT] = record->scanned_offset;
    walk->cursor[CURSOR_RECORD] = record->stored_offset;
    while (walk->cursor[CURSOR_NEXT] != SCHEDULED_END) {
        if (ask_walk_leader(walk, record->offset, 1, &answer) != KAFKA_NONE)
            return false;
        if (answer.applied_offset > change_offset)
            take_walk_answer(walk, &answer);
        else if (!pause_walk(walk, CHANGE_PATIENCE_US))
            return false;
    }
    if (answer.scheduled_count <= 0)
        return false;
    record->is_shown = true;
    record->is_too_late |= !has_change_worked(answer.scheduled, due_ms);
    return true;
}

static enum kafka_error find_changed_record(struct scheduled_walk *walk, struct changed_record *record)
{
    scheduled_answer answer;
    enum kafka_error error;

    enter_walk_partition(walk, SCHEDULED_FIND, walk->partition);
    walk->id = record->id;
    error = ask_when_current(walk, 1, &answer, &record->may_be_unread);
    if (error != KAFKA_NONE)
        return error;
    if (walk->offset >= 0 && (walk->offset < answer.scanned_offset || walk->offset >= answer.offset))
        record->may_be_unread = false;
    record->needs_change = record->may_be_unread;
    record->offset = -1;
    if (answer.scheduled_count <= 0)
        return KAFKA_NONE;
    if (answer.scheduled->state == SCHEDULED_DELIVERING && !record->may_be_unread) {
        take_walk_answer(walk, &answer);
        record->is_shown = record->is_too_late = true;
        return KAFKA_NONE;
    }
    record->needs_change = true;
    record->offset = answer.scheduled->offset;
    record->stored_offset = answer.scheduled->stored_offset;
    record->scanned_offset = answer.scanned_offset;
    return KAFKA_NONE;
}

static enum kafka_error change_in_partition(struct scheduled_walk *walk, struct changed_record *records,
                                            size_t count, int64_t due_ms)
{
    enum kafka_error error = KAFKA_NONE;
    int64_t last_offset = -1;

    for (size_t i = 0; i < count && error == KAFKA_NONE; i++) {
        if (records[i].first != NULL)
            continue;
        error = find_changed_record(walk, &records[i]);
        if (count > 1 && !records[i].may_be_unread) /* only a leader that stays behind uses up the patience */
            walk->waited_us = 0;
    }
    if (error == KAFKA_NONE)
        error = send_walk_changes(walk, records, count, due_ms, &last_offset);
    for (struct changed_record *it = records; it < records + count && error == KAFKA_NONE; it++)
        if (it->needs_change && (it->offset < 0 || !show_changed_record(walk, it, last_offset, due_ms)))
            it->is_incomplete = true;
    return error;
}

static enum kafka_error change_in_partitions(struct scheduled_walk *walk, struct changed_record *records,
                                             size_t count, int64_t due_ms)
{
    int32_t failed_partition = walk->end_partition;
    enum kafka_error first_error = KAFKA_NONE;

    for (walk->partition = walk->first_partition; walk->partition < walk->end_partition; walk->partition++) {
        enum kafka_error error = change_in_partition(walk, records, count, due_ms);

        if (error != KAFKA_NONE && first_error == KAFKA_NONE) {
            first_error = error;
            failed_partition = walk->partition;
        }
    }
    walk->partition = failed_partition;
    return first_error;
}

enum kafka_error scheduled_walk_change(struct scheduled_walk *walk, int64_t due_ms)
{
    struct changed_record record = {.id = walk->id};
    enum kafka_error error = change_in_partitions(walk, &record, 1, due_ms);

    walk->is_incomplete |= record.is_incomplete;
    walk->is_too_late |= record.is_too_late;
    return error;
}

/* A repeated id finds nothing left to cancel. */
static const char *cancel_outcome(const struct changed_record *record)
{
    const struct changed_record *first = record->first != NULL ? record->first : record;

    if (first->is_incomplete && !first->is_too_late)
        return "pending";
    return record->is_shown && !record->is_too_late ? "cancelled" : "not_delayed";
}

enum kafka_error scheduled_walk_cancel(struct scheduled_walk *walk, const struct str *ids, size_t count,
                                       const char **ret_outcomes)
{
    struct changed_record records[SCHEDULED_IDS_MAX] = {0};
    enum kafka_error error;

    for (size_t i = 0; i < count; i++) {
        records[i].id = ids[i];
        for (size_t k = 0; k < i && records[i].first == NULL; k++)
            if (str_equal(ids[k], ids[i]))
                records[i].first = &records[k];
    }
    error = change_in_partitions(walk, records, count, SCHEDULED_CANCEL);
    for (size_t i = 0; i < count; i++)
        ret_outcomes[i] = cancel_outcome(&records[i]);
    return error;
}
