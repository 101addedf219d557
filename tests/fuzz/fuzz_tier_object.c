/* Each input is tried as an object's name, as its tail, and as a remote checkpoint. The CRCs are added. */
#include "broker/core/log/files/tier_object.h"
#include "broker/core/log/remote_checkpoint.h"
#include "common/bug.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

static void check_tail(struct str input)
{
    struct tier_object object = {.next_offset = 9, .log_bytes = 100};
    struct buf sealed, encoded;
    struct tier_tail tail;

    buf_init(&sealed, TIER_TAIL_BYTES_MAX);
    buf_append_str(&sealed, input);
    buf_put_be32(&sealed, crc32c(0, input.at, input.length));
    if (tier_tail_decode(&object, buf_view(&sealed), &tail) == PST_OK) {
        for (unsigned i = 0; i < tail.chunk_count; i++)
            BUG_ON(tier_tail_find(&tail, tail.chunks[i].first_offset) != i);
        tier_tail_encode(&tail, &encoded);
        BUG_ON(!str_equal(buf_view(&encoded), buf_view(&sealed)));
        buf_free(&encoded);
        tier_tail_free(&tail);
    }
    buf_free(&sealed);
}

static void check_remote_checkpoint(struct str input)
{
    struct epoch_cache *epochs = epoch_cache_new();
    struct buf sealed, encoded;
    int64_t start, again;

    BUG_ON(epochs == NULL);
    buf_init(&sealed, REMOTE_CHECKPOINT_BYTES_MAX);
    buf_printf(&sealed, "%u\n", (unsigned)crc32c(0, input.at, input.length));
    buf_append_str(&sealed, input);
    if (remote_checkpoint_parse(buf_view(&sealed), &start, epochs) == PST_OK) {
        remote_checkpoint_encode(start, INT64_MAX, epochs, &encoded);
        BUG_ON(remote_checkpoint_parse(buf_view(&encoded), &again, epochs) != PST_OK || again != start);
        buf_free(&encoded);
    }
    buf_free(&sealed);
    epoch_cache_free(epochs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(data, size);
    struct tier_object object;

    if (tier_object_parse(input, &object))
        BUG_ON(object.first_offset >= object.next_offset || object.log_bytes >= object.size_bytes);
    check_tail(input);
    check_remote_checkpoint(input);
    return 0;
}
