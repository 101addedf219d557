#include "protocol/groups/offset_reset.h"

#include <stddef.h>

const char *offset_reset_target(enum offset_reset reset, int64_t value, struct consumer_offsets offsets,
                                int64_t *ret)
{
    int64_t target = value;

    if (offsets.start < 0 || offsets.end < 0)
        return "the partition's offsets cannot be read now; try again, or leave this partition out";
    switch (reset) {
    case RESET_EARLIEST:
        target = offsets.start;
        break;
    case RESET_LATEST:
        target = offsets.end;
        break;
    case RESET_CURRENT:
        *ret = offsets.committed < 0 ? offsets.end : offsets.committed;
        return NULL;
    case RESET_OFFSET:
        break;
    case RESET_TIME:
        target = value < 0 ? offsets.end : value;
        break;
    case RESET_SHIFT:
        if (offsets.committed < 0)
            return "there is no committed offset to shift; reset this partition to an offset instead";
        if (__builtin_add_overflow(offsets.committed, value, &target))
            target = offsets.end;
        break;
    }
    *ret = target < offsets.start ? offsets.start : target > offsets.end ? offsets.end : target;
    return NULL;
}
