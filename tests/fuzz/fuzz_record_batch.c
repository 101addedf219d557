/* One record batch from a hostile producer. The header, the broker's validation and a consumer's iteration
 * must agree, in bounded memory. The target corrects the CRC. */
#include "common/bug.h"
#include "protocol/record_batch.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define INFLATED_MAX (1u << 20)

/* Reads every record and header. Returns whether all are well-formed and numbered as a producer must
 * number them. */
static bool walk(const uint8_t *bytes, const struct record_batch_info *info)
{
    struct record_walker *walker;
    struct record record;
    uint64_t next_offset = (uint64_t)info->base_offset;
    bool in_order = true;
    enum pst_status status = record_walker_open(bytes, info->size_bytes, INFLATED_MAX, &walker);

    if (status != PST_OK)
        return false;
    while ((status = record_walker_next(walker, &record)) == PST_OK) {
        struct str headers = record.raw_headers;
        struct record_header header;
        int32_t header_count = 0;

        while (record_header_next(&headers, &header))
            header_count++;
        BUG_ON(header_count != record.header_count);
        in_order &= (uint64_t)record.offset == next_offset++;
    }
    record_walker_close(walker);
    return status == PST_EOF && in_order;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = malloc(size);
    struct record_batch_info info;
    struct record_batch_summary summary;
    enum pst_status surveyed;
    int64_t offset;
    int64_t timestamp_ms;

    if (bytes == NULL || size == 0)
        goto out;
    memcpy(bytes, data, size);
    fuzz_seal_batches(bytes, size);
    if (record_batch_read_header(bytes, size, &info) != PST_OK || info.size_bytes > size)
        goto out;
    BUG_ON(!record_batch_crc_matches(bytes, info.size_bytes));
    surveyed = record_batch_summarize(bytes, info.size_bytes, INFLATED_MAX, 0, INT64_MAX, &summary);
    if (info.record_count > 0) /* an empty batch may have no compressed stream */
        BUG_ON(walk(bytes, &info) != (surveyed == PST_OK));
    if (record_batch_find_time(bytes, info.size_bytes, INFLATED_MAX, info.base_timestamp_ms, &offset,
                               &timestamp_ms) == PST_OK)
        BUG_ON(timestamp_ms < info.base_timestamp_ms);

out:
    free(bytes);
    return 0;
}
