#include "broker/core/group/core/txn_offsets.h"

#include <stdlib.h>

static struct txn_offsets *txn_get(struct shard *shard, struct group *group, int64_t producer_id)
{
    struct txn_offsets *txn;

    LIST_FOR_EACH (link, &group->txns) {
        txn = CONTAINER_OF(link, struct txn_offsets, of_group);
        if (txn->producer_id == producer_id)
            return txn;
    }
    txn = calloc(1, sizeof *txn);
    if (txn == NULL)
        return NULL;
    txn->group = group;
    txn->producer_id = producer_id;
    list_push_back(&group_table(shard)->txns, &txn->of_shard);
    list_push_back(&group->txns, &txn->of_group);
    return txn;
}

enum pst_status txn_offsets_put(struct shard *shard, struct group *group, int64_t producer_id,
                                struct str topic, const struct committed *committed)
{
    struct txn_offsets *txn = txn_get(shard, group, producer_id);

    return txn == NULL ? PST_NOMEM : offsets_put(&txn->offsets, topic, committed);
}

static enum pst_status apply_txn_offsets(struct txn_offsets *txn)
{
    enum pst_status status = PST_OK;

    for (uint32_t i = 0; i < txn->offsets.count; i++) {
        const struct offsets_topic *topic = &txn->offsets.topics[i];

        for (uint32_t k = 0; k < topic->count && status == PST_OK; k++) {
            const struct committed *now =
                offsets_find(&txn->group->offsets, topic->name, topic->partitions[k].partition);

            if (now == NULL || now->order < topic->partitions[k].order)
                status = offsets_put(&txn->group->offsets, topic->name, &topic->partitions[k]);
        }
    }
    return status;
}

enum pst_status txn_offsets_settle(struct shard *shard, int64_t producer_id, bool is_committed)
{
    enum pst_status status = PST_OK;

    LIST_FOR_EACH (link, &group_table(shard)->txns) {
        struct txn_offsets *txn = CONTAINER_OF(link, struct txn_offsets, of_shard);
        struct group *group = txn->group;

        if (txn->producer_id != producer_id)
            continue;
        if (is_committed && status == PST_OK)
            status = apply_txn_offsets(txn);
        txn_offsets_free(txn);
        group_drop_if_unused(shard, group);
    }
    return status;
}

void txn_offsets_remove(struct group *group, struct str topic, int32_t partition)
{
    LIST_FOR_EACH (link, &group->txns) {
        struct txn_offsets *txn = CONTAINER_OF(link, struct txn_offsets, of_group);

        offsets_remove(&txn->offsets, topic, partition);
        if (offsets_is_empty(&txn->offsets))
            txn_offsets_free(txn);
    }
}

bool txn_offsets_are_open(const struct group *group, struct str topic, int32_t partition)
{
    LIST_FOR_EACH (link, &group->txns) {
        const struct txn_offsets *txn = CONTAINER_OF(link, struct txn_offsets, of_group);

        if (offsets_find(&txn->offsets, topic, partition) != NULL)
            return true;
    }
    return false;
}

const struct committed *txn_offsets_any(const struct group *group, struct str topic)
{
    LIST_FOR_EACH (link, &group->txns) {
        const struct offsets_topic *found =
            offsets_topic_find(&CONTAINER_OF(link, struct txn_offsets, of_group)->offsets, topic);

        if (found != NULL)
            return &found->partitions[0];
    }
    return NULL;
}
