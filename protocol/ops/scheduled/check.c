#include "protocol/ops/scheduled/check.h"

#include "common/minmax.h"
#include "protocol/ops/scheduled/headers.h"

#include <stdlib.h>

/* As seconds, these are the years 2001 and 5138. As milliseconds, they are 1970 and 1973. */
#define SECONDS_FROM  INT64_C(1000000000)
#define SECONDS_UNTIL INT64_C(100000000000)
#define YEAR_10000_MS INT64_C(253402300800000)
#define YEAR_MS       (365 * INT64_C(86400000))

static const char *due_time_fault(const struct record_check *check, const struct record_schedule *schedule,
                                  int64_t timestamp_ms)
{
    int64_t due_ms = schedule_due_ms(schedule, timestamp_ms, 0);
    /* A delay must not be refused because its producer's clock is ahead. */
    int64_t wait_ms = schedule_due_ms(schedule, min_i64(timestamp_ms, check->now_ms), 0) - check->now_ms;

    if (schedule->time == SCHEDULE_AT && due_ms >= SECONDS_FROM && due_ms < SECONDS_UNTIL)
        return "the header " HEADER_DELIVER_AT " seems to be in seconds; give the milliseconds since 1970";
    if (due_ms >= YEAR_10000_MS)
        return "the record would be due after the year 9999; give " HEADER_DELIVER_AT " or " HEADER_DELAY_MS
               " in milliseconds";
    if (schedule->time == SCHEDULE_DELAY && schedule->time_ms > SECONDS_UNTIL &&
        llabs(schedule->time_ms - check->now_ms) < YEAR_MS)
        return "the header " HEADER_DELAY_MS " seems to be a time instead of a delay; use " HEADER_DELIVER_AT;
    if (check->delay_max_ms >= 0 && wait_ms > check->delay_max_ms)
        return "the record would wait longer than the topic's penstock.deliver.max.delay.ms allows";
    return NULL;
}

/* Nobody can correct a record that the broker delivers or writes as a dead letter. The broker's headers end a
 * dead letter, so one with a later header comes from a producer that schedules a retry. */
static bool is_passed_on_by_broker(const struct record_check *check, const struct record *record)
{
    struct str headers = record->raw_headers;
    struct record_header header;
    bool is_dead_letter = false;

    while (record_header_next(&headers, &header))
        is_dead_letter = str_starts_with(header.key, "__dlq.");
    return is_dead_letter || check->is_from_broker;
}

/* An id counts only within its partition, and a producer sends a record without a key to any. */
static bool may_miss_its_partition(const struct record_check *check, const struct record *record,
                                   const struct record_schedule *schedule)
{
    if (check->partition_count <= 1 || str_is_null(schedule->id) || !str_is_null(record->key))
        return false;
    return schedule->action != SCHEDULE_DELIVER ||
           check->partition != schedule_partition_of_id(schedule->id, check->partition_count);
}

/* Finds what could be delivered, but is hardly what the producer wants. */
static const char *find_likely_mistake(const struct record_check *check, const struct record *record,
                                       const struct record_schedule *schedule)
{
    const char *fault = NULL;

    if (schedule->has_unknown_header)
        fault =
            "a header begins with \"penstock\" but is unknown; a delay topic takes " HEADER_DELAY_MS
            ", " HEADER_DELIVER_AT ", " HEADER_ID ", " HEADER_CANCEL "[-id] and " HEADER_RESCHEDULE "[-id]";
    else if (may_miss_its_partition(check, record, schedule))
        fault = "the delay topic has several partitions, and an id counts only within one; give a record "
                "with an id and all its changes the same key";
    else if (schedule->time != SCHEDULE_DEFAULT)
        fault = due_time_fault(check, schedule, record->timestamp_ms);
    return fault;
}

static const char *find_target_refusal(struct record_check *check, const struct record *record, size_t bytes)
{
    if (check->needs_keys && str_is_null(record->key))
        return "the topic of penstock.deliver.to is compacted and does not accept records without a key";
    check->is_too_large = true;
    if (record->header_count >= PRODUCE_HEADERS_MAX)
        return "the record has so many headers that " HEADER_ORIGIN " cannot be added";
    if ((int64_t)bytes + SCHEDULE_OVERHEAD_BYTES > check->bytes_max)
        return "the uncompressed record and 512 more bytes exceed max.message.bytes of the topic of "
               "penstock.deliver.to";
    return NULL;
}

static bool names_bare_offset(const struct record_schedule *schedule)
{
    return schedule->action != SCHEDULE_DELIVER && schedule->offset >= 0 && str_is_null(schedule->topic_id);
}

const char *scheduled_record_fault(struct record_check *check, const struct record *record, size_t bytes)
{
    struct record_schedule schedule;
    const char *fault = schedule_read(record->raw_headers, &schedule);

    check->is_too_large = false;
    check->needs_rewrite |= names_bare_offset(&schedule);
    if (fault == NULL)
        fault = find_likely_mistake(check, record, &schedule);
    if (fault != NULL && is_passed_on_by_broker(check, record))
        fault = NULL;
    if (fault != NULL || schedule.action == SCHEDULE_CANCEL)
        return fault;
    if (schedule_is_moved(&schedule, &check->topic_id))
        return "only the broker moves records; remove the header " HEADER_MOVED_FROM;
    if (schedule.time != SCHEDULE_AT && record->timestamp_ms < 0)
        return "a record without the header " HEADER_DELIVER_AT " needs a timestamp to count its delay from";
    return schedule.action == SCHEDULE_DELIVER ? find_target_refusal(check, record, bytes) : NULL;
}

static bool has_clients_instruction(const struct record_check *check, const struct record *record)
{
    struct str headers = record->raw_headers;

    for (struct record_header header; record_header_next(&headers, &header);) {
        if (schedule_header_is_instruction(header.key))
            return !is_passed_on_by_broker(check, record);
    }
    return false;
}

const char *due_job_fault(struct record_check *check, const struct record *record, size_t bytes)
{
    (void)bytes;
    if (!has_clients_instruction(check, record))
        return NULL;
    return "a worker would get this record at once; to delay or cancel a job, send it to the queue's topic "
           "that ends in .later";
}

const char *due_record_fault(struct record_check *check, const struct record *record, size_t bytes)
{
    (void)bytes;
    if (!has_clients_instruction(check, record))
        return NULL;
    return "consumers would get this record at once; to delay or cancel a record, send it to the delay topic "
           "that delivers to this one, which penstock topics describe names";
}

enum pst_status scheduled_record_keep(const struct record_check *check, const struct record *record,
                                      struct record_batch_builder *builder)
{
    char id[UUID_TEXT_LENGTH + 1] = "";
    const struct record_header header = {.key = STR_LITERAL(HEADER_TOPIC_ID),
                                         .value = str_of_bytes(id, UUID_TEXT_LENGTH)};
    struct record_schedule schedule;

    schedule_read(record->raw_headers, &schedule);
    if (!names_bare_offset(&schedule))
        return record_batch_builder_keep(builder, record);
    uuid_format(&check->topic_id, id);
    return record_batch_builder_copy(builder, record, &(struct header_changes){NULL, &header, 1});
}
