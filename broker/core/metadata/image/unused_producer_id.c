#include "broker/core/metadata/image/unused_producer_id.h"

#include "common/bytes.h"
#include "common/uuid.h"

#define SKIPPED_IDS_MIN INT64_C(1000000000)
#define SKIPPED_IDS_MAX INT64_C(1000000000000)

int64_t unused_producer_id(int64_t next, int64_t now_ms)
{
    struct uuid random;

    if (now_ms * 1000 > next)
        return now_ms * 1000;
    if (next > INT64_MAX - SKIPPED_IDS_MAX)
        return next;
    random = uuid_random(); /* so that two restores of one backup differ */
    return next + SKIPPED_IDS_MIN +
           (int64_t)(load_be64(random.bytes + 8) % (uint64_t)(SKIPPED_IDS_MAX - SKIPPED_IDS_MIN));
}
