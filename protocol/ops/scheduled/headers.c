#include "protocol/ops/scheduled/headers.h"

#include "common/minmax.h"
#include "common/murmur2.h"
#include "protocol/record_batch.h"

#include <strings.h>

#define RESERVED_PREFIX "penstock"

enum header_role {
    ROLE_DATA,
    ROLE_UNKNOWN,
    ROLE_TIME,
    ROLE_ID,
    ROLE_OFFSET,
    ROLE_BOUND,
    ROLE_MOVED,
    ROLE_TOPIC,
};

#define ROW(name, role, expected, ...)                                                                       \
    {                                                                                                        \
        {name, sizeof name - 1}, role, .fault = "the header " name " must be " expected, __VA_ARGS__         \
    }
#define AN_ID     "an id of 1 to 255 bytes"
#define AN_OFFSET "the offset of a record, in decimal digits"

static const struct header_row {
    struct str name;
    enum header_role role;
    const char *fault;
    enum schedule_action action;
    enum schedule_time time;
} header_rows[] = {
    ROW(HEADER_DELIVER_AT, ROLE_TIME, "the milliseconds since 1970, in decimal digits", .time = SCHEDULE_AT),
    ROW(HEADER_DELAY_MS, ROLE_TIME, "a number of milliseconds, in decimal digits", .time = SCHEDULE_DELAY),
    ROW(HEADER_ID, ROLE_ID, AN_ID, .action = SCHEDULE_DELIVER),
    ROW(HEADER_CANCEL, ROLE_OFFSET, AN_OFFSET, .action = SCHEDULE_CANCEL),
    ROW(HEADER_CANCEL_ID, ROLE_ID, AN_ID, .action = SCHEDULE_CANCEL),
    ROW(HEADER_CANCEL_BELOW, ROLE_BOUND, AN_OFFSET, .action = SCHEDULE_DELIVER),
    ROW(HEADER_RESCHEDULE, ROLE_OFFSET, AN_OFFSET, .action = SCHEDULE_RESCHEDULE),
    ROW(HEADER_RESCHEDULE_ID, ROLE_ID, AN_ID, .action = SCHEDULE_RESCHEDULE),
    ROW(HEADER_ORIGIN, ROLE_DATA, "anything", .action = SCHEDULE_DELIVER),
    ROW("penstock-ttl-ms", ROLE_DATA, "anything", .action = SCHEDULE_DELIVER), /* for share groups */
    ROW(HEADER_MOVED_FROM, ROLE_MOVED, "left to the broker", .action = SCHEDULE_DELIVER),
    ROW(HEADER_TOPIC_ID, ROLE_TOPIC, "left to the broker", .action = SCHEDULE_DELIVER),
};

static const struct header_row *find_header_row(struct str name)
{
    static const struct header_row data = {.role = ROLE_DATA}, unknown = {.role = ROLE_UNKNOWN};
    const size_t length = sizeof RESERVED_PREFIX - 1;

    if (name.length <= length || (name.at[0] != 'p' && name.at[0] != 'P'))
        return &data;
    for (size_t i = 0; i < sizeof header_rows / sizeof header_rows[0]; i++) {
        if (str_equal(name, header_rows[i].name))
            return &header_rows[i];
    }
    return strncasecmp(name.at, RESERVED_PREFIX, length) == 0 ? &unknown : &data;
}

int32_t schedule_partition_of_id(struct str id, int32_t partition_count)
{
    return (int32_t)((murmur2(id.at, id.length) & 0x7fffffff) % (uint32_t)partition_count);
}

bool schedule_header_has_id(struct str name)
{
    return str_equal_text(name, HEADER_ID) || str_equal_text(name, HEADER_CANCEL_ID) ||
           str_equal_text(name, HEADER_RESCHEDULE_ID);
}

bool schedule_header_names_offset(struct str name)
{
    return find_header_row(name)->role == ROLE_OFFSET;
}

bool schedule_header_is_local(struct str name)
{
    enum header_role role = find_header_row(name)->role;

    return role == ROLE_OFFSET || role == ROLE_MOVED || role == ROLE_TOPIC;
}

bool schedule_header_is_instruction(struct str name)
{
    const struct header_row *row = find_header_row(name);

    return row->action != SCHEDULE_DELIVER || row->role == ROLE_TIME || row->role == ROLE_MOVED ||
           row->role == ROLE_TOPIC || row->role == ROLE_BOUND;
}

static bool parse_schedule_number(struct str text, int64_t *ret)
{
    int64_t number;

    if (!str_parse_i64(text, &number) || number < 0 || number > SCHEDULE_NUMBER_MAX)
        return false;
    *ret = number;
    return true;
}

/* Returns false if the value is invalid. */
static bool take_schedule_header(const struct header_row *row, struct str value, struct record_schedule *to)
{
    struct str offset;

    switch (row->role) {
    case ROLE_TIME:
        return parse_schedule_number(value, &to->time_ms);
    case ROLE_OFFSET:
        return parse_schedule_number(value, &to->offset);
    case ROLE_BOUND:
        return parse_schedule_number(value, &to->cancel_below);
    case ROLE_ID:
        if (value.length == 0 || value.length > SCHEDULE_ID_BYTES_MAX)
            return false;
        to->id = value;
        return true;
    case ROLE_MOVED:
        return str_next_part(&value, '/', &offset) && parse_schedule_number(value, &to->moved_timestamp_ms) &&
               parse_schedule_number(offset, &to->offset);
    case ROLE_TOPIC:
        to->topic_id = value;
        return value.length == UUID_TEXT_LENGTH;
    default:
        return true;
    }
}

/* `counts` has the number of valid headers of each role. */
static const char *find_schedule_contradiction(const struct record_schedule *schedule, const unsigned *counts)
{
    if (counts[ROLE_TIME] > (schedule->action == SCHEDULE_CANCEL ? 0 : 1))
        return "a record may have only one of the headers " HEADER_DELIVER_AT ", " HEADER_DELAY_MS
               ", " HEADER_CANCEL " and " HEADER_CANCEL_ID;
    if (counts[ROLE_ID] + counts[ROLE_OFFSET] > 1)
        return "a record may have only one of the headers " HEADER_ID ", " HEADER_CANCEL ", " HEADER_CANCEL_ID
               ", " HEADER_RESCHEDULE " and " HEADER_RESCHEDULE_ID;
    if (counts[ROLE_BOUND] > (schedule->action == SCHEDULE_CANCEL ? counts[ROLE_ID] : 0))
        return "a record may have the header " HEADER_CANCEL_BELOW " only once, and with " HEADER_CANCEL_ID;
    if (counts[ROLE_MOVED] > 0 && schedule->action != SCHEDULE_DELIVER)
        return "the header " HEADER_MOVED_FROM " must be left to the broker";
    if (schedule->action == SCHEDULE_RESCHEDULE && counts[ROLE_TIME] == 0)
        return "a record that reschedules another needs the header " HEADER_DELIVER_AT " or " HEADER_DELAY_MS;
    return NULL;
}

const char *schedule_read(struct str raw_headers, struct record_schedule *ret)
{
    unsigned counts[ROLE_TOPIC + 1] = {0};
    struct record_header header;
    const char *contradiction;
    const char *fault = NULL;

    *ret = (struct record_schedule){.offset = -1, .cancel_below = INT64_MAX};
    while (record_header_next(&raw_headers, &header)) {
        const struct header_row *row = find_header_row(header.key);

        if (!take_schedule_header(row, header.value, ret)) {
            fault = row->fault;
            continue;
        }
        counts[row->role]++;
        if (row->role == ROLE_TIME)
            ret->time = row->time;
        if (row->action != SCHEDULE_DELIVER)
            ret->action = row->action;
    }
    ret->has_unknown_header = counts[ROLE_UNKNOWN] > 0;
    contradiction = find_schedule_contradiction(ret, counts);
    if (contradiction != NULL) {
        /* A moved record stays one, or it would be delivered beside its original. */
        if (counts[ROLE_MOVED] == 0 || ret->action != SCHEDULE_DELIVER)
            *ret = (struct record_schedule){.offset = -1, .cancel_below = INT64_MAX};
        ret->id = str_null();
    }
    return fault != NULL ? fault : contradiction;
}

int64_t schedule_due_ms(const struct record_schedule *schedule, int64_t timestamp_ms,
                        int64_t default_delay_ms)
{
    int64_t delay_ms = schedule->time == SCHEDULE_DELAY ? schedule->time_ms : default_delay_ms;

    if (schedule->time == SCHEDULE_AT)
        return schedule->time_ms;
    if (schedule->time == SCHEDULE_DEFAULT && schedule->offset >= 0)
        timestamp_ms = schedule->moved_timestamp_ms;
    return min_i64(max_i64(timestamp_ms, 0), SCHEDULE_NUMBER_MAX - delay_ms) + delay_ms;
}

bool schedule_is_of_topic(const struct record_schedule *schedule, const struct uuid *topic_id)
{
    struct uuid named;

    return uuid_parse(schedule->topic_id, &named) && uuid_equal(&named, topic_id);
}

bool schedule_is_moved(const struct record_schedule *schedule, const struct uuid *topic_id)
{
    return schedule->action == SCHEDULE_DELIVER && schedule->offset >= 0 &&
           schedule_is_of_topic(schedule, topic_id);
}
