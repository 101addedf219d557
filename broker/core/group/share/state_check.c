#include "broker/core/group/share/state_check.h"

#include "broker/core/group/share/share.h"
#include "broker/core/metadata/image/image.h"

#define STATE_CHECK_INTERVAL_MS 60000

void share_state_check_begin(struct shard *shard, struct shard_request *request)
{
    struct share_state_check *check = (struct share_state_check *)request->body;
    struct share_group *share = share_group_find(shard, check->group_id);

    if (share != NULL && share_state_check_is_due(shard, share))
        check->items = arena_array(request->arena, share->initialized.count, sizeof *check->items);
    if (share != NULL && check->items != NULL) {
        for (size_t i = 0; i < share->initialized.count; i++)
            check->items[check->item_count++] =
                (struct share_state_item){.topic_id = share->initialized.items[i].topic_id,
                                          .partition = share->initialized.items[i].partition};
        share->state_check = check;
        share->next_check_ms = shard_time_ms(shard) + STATE_CHECK_INTERVAL_MS;
    }
    shard_done(shard, request);
}

static void forget_lost_states(struct shard *shard, struct share_group *share,
                               struct share_state_check *check)
{
    struct partition_set lost = {arena_array(shard->scratch, check->item_count, sizeof *lost.items), 0};

    for (uint32_t i = 0; i < check->item_count && lost.items != NULL; i++) { /* the items are sorted */
        const struct share_state_item *item = &check->items[i];
        const struct metadata_topic *topic = metadata_topic_find_by_id(shard->image, &item->topic_id);

        if (topic == NULL || !share_summary_is_blank(item))
            continue;
        check->on_loss(check, metadata_topic_name(topic), item->partition);
        lost.items[lost.count++] =
            (struct owned_partition){.topic_id = item->topic_id, .partition = item->partition, .epoch = 0};
    }
    if (lost.count == 0)
        return;
    share_set_remove(&share->initialized, &lost);
    share_set_add(shard, &share->initializing, lost.items, lost.count);
    LIST_FOR_EACH (link, &share->members) /* otherwise the partitions would count as new, and begin at 0 */
        SHARE_MEMBER(link)->has_had_state = false;
    share_update_epoch(shard, share, true);
    share_write_partitions(shard, share);
}

void share_state_check_end(struct shard *shard, struct shard_request *request)
{
    struct share_state_check *check = (struct share_state_check *)request->body;
    struct share_group *share = share_group_find(shard, check->group_id);

    if (share != NULL && share->state_check == check && shard->image != NULL && shard_is_writable(shard))
        forget_lost_states(shard, share, check);
    arena_clear(shard->scratch);
    shard_done(shard, request);
}
