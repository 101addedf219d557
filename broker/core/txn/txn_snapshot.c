#include "broker/core/txn/txn_snapshot.h"

#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/txn/table.h"

static void count_open_txns(void *arg, struct shard *shard)
{
    int64_t now_ms = shard_now_ms(shard);
    struct open_txns *open = arg;
    size_t cursor = 0;
    void *value;

    while (hashmap_next(txn_table(shard)->txns, &cursor, NULL, &value)) {
        const struct txn *txn = value;

        if (txn->defers_completion || (txn->state != TXN_ONGOING && !txn_is_ending(txn)))
            continue;
        open->count++;
        if (now_ms - txn->start_ms > open->oldest_ms)
            open->oldest_ms = now_ms - txn->start_ms;
    }
}

struct open_txns txn_snapshot(struct coordinator *txns)
{
    struct open_txns open = {0};

    coordinator_for_each_shard(txns, count_open_txns, &open);
    return open;
}
