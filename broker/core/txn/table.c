#include "broker/core/txn/table.h"

struct txn *txn_find(const struct shard *shard, struct str id)
{
    return hashmap_get(txn_table(shard)->txns, id);
}

struct txn *txn_get(struct shard *shard, struct str id)
{
    struct txn *txn = txn_find(shard, id);

    if (txn != NULL)
        return txn;
    txn = txn_new(id);
    if (txn == NULL)
        return NULL;
    shard_timer_init(&txn->timer, NULL);
    if (hashmap_put(txn_table(shard)->txns, id, txn) == PST_OK)
        return txn;
    txn_free(txn);
    return NULL;
}

void txn_drop(struct shard *shard, struct txn *txn)
{
    shard_timer_stop(shard, &txn->timer);
    list_remove(&txn->ending);
    hashmap_remove(txn_table(shard)->txns, txn_id(txn));
    txn_free(txn);
}
