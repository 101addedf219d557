/* The input is a duration, a size or a time as a user types it.  A duration survives being printed and
 * parsed again. */
#include "common/bug.h"
#include "common/os/when.h"
#include "common/text/disk_limit.h"
#include "common/text/units.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(data, size);
    char text[UNITS_TEXT_BYTES], *terminated = str_dup(input);
    struct disk_limit limit;
    int64_t value, again;

    if (disk_limit_parse(input, &limit))
        BUG_ON(disk_limit_is_set(limit) != (disk_limit_bytes(limit, INT64_MAX) > 0));
    if (units_parse_duration(input, &value))
        BUG_ON(value < 0 || !units_parse_duration(str_of(units_format_duration(value, text)), &again) ||
               again != value);
    if (units_parse_size(input, &value))
        BUG_ON(value < 0 || units_format_size(value, text)[0] == '\0');
    if (terminated != NULL) {
        BUG_ON(when_parse(terminated, &value) && value < 0);
        (void)units_convert_setting("log.retention.hours", terminated, text);
        (void)units_convert_setting("penstock.share.retry.backoff.ms", terminated, text);
    }
    free(terminated);
    return 0;
}
