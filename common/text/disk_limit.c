#include "common/text/disk_limit.h"

#include "common/text/properties.h"
#include "common/text/units.h"

/* A smaller number has probably lost its unit, and would delete nearly everything. */
#define DISK_LIMIT_BYTES_MIN    10000000
/* Some tools write "for ever" as a huge number. Debezium does so for its schema history. */
#define ENDLESS_RETENTION_MS    (INT64_C(100) * 365 * 86400000)
#define ENDLESS_RETENTION_BYTES INT64_C(1000000000000000000)

bool disk_limit_parse(struct str text, struct disk_limit *ret)
{
    int64_t number;

    *ret = (struct disk_limit){0};
    text = properties_trim(text);
    if (text.length == 0 || str_equal_text(text, "-1"))
        return true;
    if (units_parse_size(text, &number) && number >= DISK_LIMIT_BYTES_MIN)
        ret->bytes = number;
    else if (text.at[text.length - 1] == '%' &&
             str_parse_i64(str_of_bytes(text.at, text.length - 1), &number) && number > 0 && number < 100)
        ret->percent = number;
    return disk_limit_is_set(*ret);
}

bool disk_limit_is_set(struct disk_limit limit)
{
    return limit.bytes > 0 || limit.percent > 0;
}

int64_t disk_limit_bytes(struct disk_limit limit, int64_t disk_bytes)
{
    return limit.percent > 0 && disk_bytes > 0 ? disk_bytes / 100 * limit.percent : limit.bytes;
}

bool disk_limit_spares(int64_t retention_ms, int64_t retention_bytes)
{
    return (retention_ms < 0 || retention_ms >= ENDLESS_RETENTION_MS) &&
           (retention_bytes < 0 || retention_bytes >= ENDLESS_RETENTION_BYTES);
}

bool disk_limit_needs_plan(int64_t old_bytes, int64_t new_bytes, bool deletes_now)
{
    return old_bytes == 0 || new_bytes < old_bytes || (new_bytes > old_bytes && deletes_now);
}
