#include "broker/core/group/share/share_group.h"

#include "protocol/error_codes.h"

#include <stdlib.h>

#define FIRST_EPOCH_MAX (1 << 30) /* which leaves as many epochs to every group */

/* The group epoch becomes the state epoch, so a group must not repeat the epochs of a deleted one of the same
 * name. Each epoch takes a record, so the end of the log is above all of them. 0 is a joining member's. */
static int32_t first_share_epoch(const struct shard *shard)
{
    return 1 + (int32_t)(shard->end_offset % FIRST_EPOCH_MAX);
}

struct share_group *share_group_new(struct shard *shard, struct group *group)
{
    struct share_group *share = calloc(1, sizeof *share);

    if (share != NULL)
        share->by_id = hashmap_new();
    if (share == NULL || share->by_id == NULL) {
        free(share);
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    share->group = group;
    share->epochs.group = share->epochs.assignment = first_share_epoch(shard);
    share->epochs.hashed_offset = -1;
    list_init(&share->members);
    return share;
}

void share_group_free(struct shard *shard, struct share_group *share)
{
    LIST_FOR_EACH (link, &share->members)
        share_member_remove(shard, SHARE_MEMBER(link));
    hashmap_free(share->by_id);
    partition_set_free(&share->initializing);
    partition_set_free(&share->initialized);
    partition_set_free(&share->deleting);
    partition_set_free(&share->reset_here);
    free(share);
}

bool share_needs_initialization(const struct shard *shard, const struct share_group *share)
{
    return share->lacks_state && share->change == NULL && shard_time_ms(shard) >= share->retry_ms;
}

bool share_state_check_is_due(const struct shard *shard, const struct share_group *share)
{
    return share->change == NULL && share->initialized.count > 0 &&
           shard_time_ms(shard) >= share->next_check_ms;
}

/* ---- members ---- */

struct share_member *share_member_find(const struct share_group *share, struct str id)
{
    return hashmap_get(share->by_id, id);
}

struct share_member *share_member_add(struct shard *shard, struct share_group *share, struct str id)
{
    struct share_member *member = calloc(1, sizeof *member + id.length + 1);

    if (member == NULL || hashmap_put(share->by_id, id, member) != PST_OK) {
        free(member);
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    member->share = share;
    member->id = str_of_bytes(memcpy(member + 1, id.at, id.length), id.length);
    member->previous_epoch = SHARE_EPOCH_LEFT;
    share->was_used_here = true;
    member->waits_since_ms = -1;
    list_push_back(&share->members, &member->link);
    share->member_count++;
    store_member_text(shard, &member->client_id, STR_LITERAL(""));
    store_member_text(shard, &member->client_host, STR_LITERAL(""));
    return member;
}

void share_member_remove(struct shard *shard, struct share_member *member)
{
    shard_timer_stop(shard, &member->session);
    hashmap_remove(member->share->by_id, member->id);
    list_remove(&member->link);
    member->share->member_count--;
    free((void *)member->rack_id.at);
    free((void *)member->client_id.at);
    free((void *)member->client_host.at);
    name_set_free(&member->topics);
    partition_set_free(&member->assigned);
    partition_set_free(&member->target);
    free(member);
}

bool share_member_set_topics(struct shard *shard, struct share_member *member, const struct str *names,
                             uint32_t count)
{
    struct name_set topics = {NULL, 0};
    bool changed;

    if (name_set_assign(&topics, names, count) != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    changed = !name_set_equal(&topics, &member->topics);
    name_set_free(&member->topics);
    member->topics = topics;
    if (changed)
        member->has_had_state = false;
    return changed;
}

/* ---- sets of partitions ---- */

void share_set_add(struct shard *shard, struct partition_set *set, const struct owned_partition *item,
                   size_t count)
{
    struct owned_partition *items;

    if (count == 0)
        return;
    items = realloc(set->items, (set->count + count) * sizeof *items);
    if (items == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    memcpy(items + set->count, item, count * sizeof *items);
    *set = (struct partition_set){items, set->count + count};
    partition_set_sort(set);
}

static void remove_found_partitions(struct partition_set *set, const struct partition_set *other,
                                    bool whole_topics)
{
    size_t kept = 0;

    for (size_t i = 0; i < set->count; i++) {
        const struct owned_partition *item = &set->items[i];

        if (partition_set_find(other, &item->topic_id, whole_topics ? 0 : item->partition) == NULL)
            set->items[kept++] = *item;
    }
    set->count = kept;
    if (kept == 0)
        partition_set_free(set);
}

void share_set_remove(struct partition_set *set, const struct partition_set *other)
{
    remove_found_partitions(set, other, false);
}

void share_set_remove_topics(struct partition_set *set, const struct partition_set *topics)
{
    remove_found_partitions(set, topics, true);
}
