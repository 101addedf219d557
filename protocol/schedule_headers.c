#include "protocol/schedule_headers.h"

#include "protocol/record_batch.h"

enum schedule_kind schedule_kind_of(struct str header_name)
{
    return str_equal(header_name, STR_LITERAL(HEADER_DELAY_MS))     ? SCHEDULE_DELAY
           : str_equal(header_name, STR_LITERAL(HEADER_DELIVER_AT)) ? SCHEDULE_AT
           : str_equal(header_name, STR_LITERAL(HEADER_CANCEL))     ? SCHEDULE_CANCEL
                                                                    : SCHEDULE_NONE;
}

const char *schedule_read(struct str raw_headers, struct record_schedule *ret)
{
    static const char *const faults[] = {
        [SCHEDULE_AT] =
            "the header " HEADER_DELIVER_AT " must be the milliseconds since 1970, in decimal digits",
        [SCHEDULE_DELAY] =
            "the header " HEADER_DELAY_MS " must be a number of milliseconds, in decimal digits",
        [SCHEDULE_CANCEL] = "the header " HEADER_CANCEL " must be the offset of a record, in decimal digits",
    };
    struct record_schedule found = {SCHEDULE_NONE, 0};
    struct record_header header;

    *ret = found;
    while (record_header_next(&raw_headers, &header)) {
        enum schedule_kind kind = schedule_kind_of(header.key);

        if (kind == SCHEDULE_NONE)
            continue;
        if (found.kind != SCHEDULE_NONE)
            return "a record may have only one of the headers " HEADER_DELIVER_AT ", " HEADER_DELAY_MS
                   " and " HEADER_CANCEL;
        if (!str_parse_i64(header.value, &found.number) || found.number < 0 ||
            found.number > SCHEDULE_NUMBER_MAX)
            return faults[kind];
        found.kind = kind;
    }
    *ret = found;
    return NULL;
}
