#include "broker/services/relay/spread.h"

#include "common/array.h"
#include "common/minmax.h"

#include <stdlib.h>

enum pst_status spread_admit(struct spread *spread, struct waiting_records *records,
                             const struct due_entry *entry, int32_t partition_count, bool is_first)
{
    int32_t partition = is_first ? (spread->partition + 1) % partition_count : spread->partition;

    if (entry->has_key) {
        struct waiting_row row;
        enum pst_status status = waiting_records_find(records, str_null(), entry->offset, &row);

        if (status != PST_OK)
            return status;
        partition = (int32_t)row.key_hash % partition_count;
    }
    if (is_first)
        spread->partition = partition;
    if (partition == spread->partition)
        return PST_OK;
    if (!ARRAY_RESERVE(spread->held, spread->held_capacity, spread->held_count + 1))
        return PST_NOMEM;
    spread->held[spread->held_count++] = *entry;
    return PST_AGAIN;
}

enum pst_status spread_release(struct spread *spread, struct waiting_records *records)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < spread->held_count && status == PST_OK; i++)
        status = due_queue_add(records->queue, &spread->held[i]);
    free(spread->held);
    spread->held = NULL;
    spread->held_count = spread->held_capacity = 0;
    return status;
}

bool spread_readdress(struct spread *spread, struct relay_progress *batch, int32_t partition)
{
    size_t count = (size_t)max_i64(partition, batch->target_partition) + 1;

    if (partition == batch->target_partition)
        return true;
    if (!ARRAY_RESERVE(spread->sequences, spread->sequence_capacity, count))
        return false;
    while (spread->sequence_count < count)
        spread->sequences[spread->sequence_count++] = 0;
    spread->sequences[batch->target_partition] = batch->base_sequence;
    batch->base_sequence = spread->sequences[partition];
    batch->target_partition = partition;
    return true;
}

void spread_free(struct spread *spread)
{
    free(spread->held);
    free(spread->sequences);
}
