#include "broker/core/api/data/list_hold.h"

#include "broker/core/partition/partition_log.h"

#include "msg/list_offsets.h"

#include <stdlib.h>

void list_hold(struct partition *partition, struct list_offsets_response_partition_response *ret)
{
    struct log_open_txn *open = NULL;
    struct log_offsets offsets;
    size_t count = 0;

    if (!partition_offsets(partition, &offsets) || offsets.last_stable >= offsets.high_watermark)
        return;
    ret->stable_offset = offsets.last_stable;
    ret->has_hanging_txn = (atomic_load(&partition->txn_troubles) & TXN_HANGS) != 0;
    if (!partition_is_stalled(partition) && partition_open_txns(partition, &open, &count) == PST_OK &&
        count > 0 && open[0].first_offset < offsets.high_watermark) {
        ret->holder_producer_id = open[0].producer_id;
        ret->holder_open_ms = open[0].age_ms;
    }
    free(open);
}
