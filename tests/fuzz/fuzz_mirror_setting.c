/* The value of penstock.mirror: a malformed one must keep the topic closed to clients, and any other must
 * survive formatting. The input also serves as a batch that may reset producers.
 *
 * Input: the value, or the batch. */
#include "broker/core/log/files/producer_reset.h"
#include "common/bug.h"
#include "protocol/mirror_setting.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char room[MIRROR_SETTING_BYTES_MAX];
    struct mirror_setting setting, again;
    struct record_batch_info batch;

    if (record_batch_read_header(data, size, &batch) == PST_OK && batch.size_bytes <= size)
        (void)batch_resets_producers(&batch, data);
    if (!mirror_setting_parse(str_of_bytes(data, size), &setting)) {
        BUG_ON(!mirror_stage_is_copy(setting.stage) || setting.cluster_id.length > 0);
    } else if (setting.stage != MIRROR_STAGE_NONE) {
        BUG_ON(!mirror_setting_parse(mirror_setting_format(&setting, room), &again));
        BUG_ON(again.stage != setting.stage || !str_equal(again.cluster_id, setting.cluster_id));
        BUG_ON(!uuid_equal(&again.topic_id, &setting.topic_id));
    }
    return 0;
}
