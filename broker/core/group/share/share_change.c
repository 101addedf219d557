#include "broker/core/group/share/share_change.h"

#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/share/share.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#define INITIALIZE_RETRY_MS 1000

enum item_choice { ITEMS_ALL, ITEMS_SUCCEEDED, ITEMS_FAILED };

/* Returns the chosen items as a sorted set in shard->scratch: their partitions, or else their topics. */
static struct partition_set set_of_items(struct shard *shard, const struct share_change *change,
                                         enum item_choice choice, bool as_topics)
{
    struct partition_set set = {arena_array(shard->scratch, change->item_count, sizeof *set.items), 0};

    if (set.items == NULL)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    for (uint32_t i = 0; i < change->item_count && set.items != NULL; i++) {
        const struct share_state_item *item = &change->items[i];

        /* A topic may have been deleted during the change. */
        if ((choice == ITEMS_ALL || (choice == ITEMS_SUCCEEDED) == (item->error == KAFKA_NONE)) &&
            metadata_topic_find_by_id(shard->image, &item->topic_id) != NULL)
            set.items[set.count++] = (struct owned_partition){
                .topic_id = item->topic_id, .partition = as_topics ? 0 : item->partition, .epoch = 0};
    }
    partition_set_sort(&set);
    return set;
}

/* ---- listing the partitions ---- */

/* Lists the partitions of the topics, except those in `except`. Returns false if memory runs out. */
static bool list_change_items(struct share_change *change, const struct metadata_topic **topics, size_t count,
                              const struct partition_set *except, struct arena *arena)
{
    size_t total = 0;

    for (size_t i = 0; i < count; i++)
        total += (size_t)topics[i]->partition_count;
    change->items = topics == NULL ? NULL : arena_array(arena, total, sizeof *change->items);
    change->item_count = 0;
    for (size_t i = 0; i < count && change->items != NULL; i++)
        for (int32_t k = 0; k < topics[i]->partition_count; k++)
            if (partition_set_find(except, &topics[i]->id, k) == NULL)
                change->items[change->item_count++] =
                    (struct share_state_item){.topic_id = topics[i]->id, .partition = k, .start_offset = -1};
    return change->items != NULL;
}

static bool knows_share_partition(const struct share_group *share, const struct uuid *topic_id, int32_t index)
{
    return partition_set_find(&share->initialized, topic_id, index) != NULL ||
           partition_set_find(&share->initializing, topic_id, index) != NULL;
}

static bool is_topic_newer_than_a_member(const struct share_group *share, const struct metadata_topic *topic)
{
    LIST_FOR_EACH (link, &share->members) {
        const struct share_member *member = SHARE_MEMBER(link);

        if (member->has_had_state && name_set_has(&member->topics, metadata_topic_name(topic)))
            return true;
    }
    return false;
}

/* Every record of a partition that was created under a running group is new to it. With
 * share.auto.offset.reset=latest, the group would skip those that arrive before the first fetch. */
static bool is_partition_newer_than_group(const struct shard *shard, const struct share_group *share,
                                          const struct share_state_item *item)
{
    if (knows_share_partition(share, &item->topic_id, 0) &&
        !knows_share_partition(share, &item->topic_id, item->partition))
        return true;
    return is_topic_newer_than_a_member(share, metadata_topic_find_by_id(shard->image, &item->topic_id));
}

static bool list_uninitialized(struct shard *shard, const struct share_group *share,
                               struct share_change *change, struct arena *arena)
{
    uint32_t count;
    const struct metadata_topic **topics = share_subscribed_topics(shard, share, &count);

    if (!list_change_items(change, topics, count, &share->initialized, arena))
        return false;
    for (uint32_t i = 0; i < change->item_count; i++)
        if (is_partition_newer_than_group(shard, share, &change->items[i]))
            change->items[i].start_offset = 0;
    return true;
}

/* Lists all partitions of the topics to delete that may have state. */
static bool list_deletable(struct shard *shard, const struct share_group *share, struct share_change *change,
                           struct arena *arena)
{
    static const struct partition_set nothing = {NULL, 0};
    const struct partition_set *sets[] = {&share->initializing, &share->initialized, &share->deleting};
    size_t total = sets[0]->count + sets[1]->count + sets[2]->count, count = 0;
    struct partition_set known = {arena_array(shard->scratch, total, sizeof *known.items), 0};
    const struct metadata_topic **topics =
        arena_array(shard->scratch, total, sizeof(const struct metadata_topic *));

    if (known.items == NULL || topics == NULL)
        return false;
    for (size_t s = 0; s < sizeof sets / sizeof sets[0]; s++)
        for (size_t i = 0; i < sets[s]->count; i++)
            known.items[known.count++] = (struct owned_partition){.topic_id = sets[s]->items[i].topic_id};
    partition_set_sort(&known);
    for (size_t i = 0; i < known.count; i++) {
        const struct metadata_topic *topic =
            metadata_topic_find_by_id(shard->image, &known.items[i].topic_id);

        if (topic != NULL && (change->kind == SHARE_CHANGE_DELETE_GROUP ||
                              partition_set_find(&change->topics, &topic->id, 0) != NULL))
            topics[count++] = topic;
    }
    return list_change_items(change, topics, count, &nothing, arena);
}

/* ---- step 1 ---- */

static bool deletes_state(const struct share_change *change)
{
    return change->kind == SHARE_CHANGE_DELETE_TOPICS || change->kind == SHARE_CHANGE_DELETE_GROUP;
}

static const struct metadata_topic *find_jobs_of_group(const struct shard *shard,
                                                       const struct share_change *change)
{
    return queue_guard_progress(shard->image, PART_IS_SHARE_GROUP, change->group_id);
}

static bool deletes_progress_of_queue(const struct shard *shard, const struct share_change *change)
{
    const struct metadata_topic *jobs = find_jobs_of_group(shard, change);

    return jobs != NULL && deletes_state(change) &&
           (change->kind == SHARE_CHANGE_DELETE_GROUP ||
            partition_set_find(&change->topics, &jobs->id, 0) != NULL);
}

/* A queue's creator only lets the group begin new partitions at their first record, which moves nothing. */
static bool moves_progress_of_queue(const struct shard *shard, const struct share_group *share,
                                    const struct share_change *change)
{
    const struct metadata_topic *jobs = find_jobs_of_group(shard, change);

    if (jobs == NULL || change->kind != SHARE_CHANGE_RESET)
        return false;
    for (uint32_t i = 0; i < change->item_count; i++) {
        const struct share_state_item *item = &change->items[i];
        bool has_state =
            share != NULL && partition_set_find(&share->initialized, &jobs->id, item->partition) != NULL;

        if (uuid_equal(&item->topic_id, &jobs->id) && (has_state || item->start_offset != 0))
            return true;
    }
    return false;
}

/* The next heartbeat would do the same, but a member that has died sends none. */
static bool starts_new_partitions_of_queue(const struct shard *shard, const struct share_group *share,
                                           const struct share_change *change)
{
    const struct metadata_topic *jobs = find_jobs_of_group(shard, change);

    if (jobs == NULL || change->kind != SHARE_CHANGE_RESET || change->item_count == 0)
        return false;
    for (uint32_t i = 0; i < change->item_count; i++)
        if (!uuid_equal(&change->items[i].topic_id, &jobs->id))
            return false;
    return !moves_progress_of_queue(shard, share, change);
}

static enum kafka_error check_share_change(const struct shard *shard, const struct share_group *share,
                                           const struct share_change *change)
{
    if (share == NULL && (change->kind != SHARE_CHANGE_RESET || group_find(shard, change->group_id) != NULL))
        return KAFKA_GROUP_ID_NOT_FOUND;
    if (share != NULL && change->kind != SHARE_CHANGE_INITIALIZE && share->member_count > 0 &&
        !starts_new_partitions_of_queue(shard, share, change))
        return KAFKA_NON_EMPTY_GROUP;
    if (share != NULL && change->idle_since_ms != 0 && share->epoch_record_ms != change->idle_since_ms)
        return KAFKA_NON_EMPTY_GROUP;
    if (deletes_progress_of_queue(shard, change))
        return KAFKA_POLICY_VIOLATION;
    if (share != NULL && (change->kind == SHARE_CHANGE_INITIALIZE ? !share_needs_initialization(shard, share)
                                                                  : share->change != NULL))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    return shard->image != NULL && shard_is_writable(shard) ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* Adds all partitions of the topics that are new to the group, even if the change names only some. */
static void record_new_share_topics(struct shard *shard, struct share_group *share,
                                    const struct partition_set *ids)
{
    const struct metadata_topic **topics =
        arena_array(shard->scratch, ids->count, sizeof(const struct metadata_topic *));
    struct share_change all = {0};
    struct partition_set set;
    size_t count = 0;

    for (size_t i = 0; i < ids->count && topics != NULL; i++)
        if (!knows_share_partition(share, &ids->items[i].topic_id, 0))
            topics[count++] = metadata_topic_find_by_id(shard->image, &ids->items[i].topic_id);
    if (!list_change_items(&all, topics, count, &share->initialized, shard->scratch))
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    set = set_of_items(shard, &all, ITEMS_ALL, false);
    share_set_add(shard, &share->initializing, set.items, set.count);
}

static void record_intention(struct shard *shard, struct share_group *share, struct share_change *change)
{
    struct partition_set set = set_of_items(shard, change, ITEMS_ALL, true);

    if (deletes_state(change)) {
        share_set_remove_topics(&share->initializing, &set);
        share_set_remove_topics(&share->initialized, &set);
        share_set_remove_topics(&share->reset_here, &set);
        share_set_add(shard, &share->deleting, set.items, set.count);
    } else {
        record_new_share_topics(shard, share, &set);
        shard->wants_sync = true;
    }
    share_update_epoch(shard, share, true);
    share_write_partitions(shard, share);
    for (uint32_t i = 0; i < change->item_count; i++) {
        change->replaces_state |= partition_set_find(&share->initialized, &change->items[i].topic_id,
                                                     change->items[i].partition) != NULL;
        change->items[i].state_epoch = share->epochs.group;
        change->items[i].error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    share->change = change;
    share->state_check = NULL;
    share->change_bars_joins = change->kind != SHARE_CHANGE_INITIALIZE && share->member_count == 0;
    change->has_begun = true;
}

static enum kafka_error begin_share_change(struct shard *shard, struct share_change *change,
                                           struct arena *arena)
{
    struct share_group *share = share_group_find(shard, change->group_id);
    enum kafka_error error = check_share_change(shard, share, change);

    if (error != KAFKA_NONE)
        return error;
    if (change->kind == SHARE_CHANGE_INITIALIZE
            ? !list_uninitialized(shard, share, change, arena)
            : deletes_state(change) && !list_deletable(shard, share, change, arena))
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (change->item_count == 0 && change->kind != SHARE_CHANGE_DELETE_GROUP)
        return KAFKA_NONE;
    if (moves_progress_of_queue(shard, share, change))
        LOG_WARN("queue.reset",
                 "queue=%.*s effect=\"finished jobs may run again, and waiting jobs may be skipped\"",
                 STR_FORMAT(change->group_id));
    share = share_group_get(shard, change->group_id);
    if (share == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    record_intention(shard, share, change);
    return KAFKA_NONE;
}

static void end_change_step(struct shard *shard, struct shard_request *request, enum kafka_error error)
{
    arena_clear(shard->scratch);
    if (error == KAFKA_NONE)
        shard_done(shard, request);
    else
        shard_refuse(shard, request, error);
}

void share_change_begin(struct shard *shard, struct shard_request *request)
{
    end_change_step(shard, request,
                    begin_share_change(shard, (struct share_change *)request->body, request->arena));
}

/* ---- step 3 ---- */

static enum kafka_error first_item_error(const struct shard *shard, const struct share_change *change)
{
    for (uint32_t i = 0; i < change->item_count; i++)
        if (change->items[i].error != KAFKA_NONE &&
            metadata_topic_find_by_id(shard->image, &change->items[i].topic_id) != NULL)
            return change->items[i].error;
    return KAFKA_NONE;
}

static bool includes_mirror_copy(const struct shard *shard, const struct partition_set *topics)
{
    for (size_t i = 0; shard->image != NULL && i < topics->count; i++) {
        const struct metadata_topic *topic =
            metadata_topic_find_by_id(shard->image, &topics->items[i].topic_id);

        if (topic != NULL && topic_is_mirror_copy(shard->image, metadata_topic_name(topic)))
            return true;
    }
    return false;
}

/* Partitions that have failed stay in `initializing`, because they may have state all the same. */
static void record_initialized(struct shard *shard, struct share_group *share,
                               const struct share_change *change)
{
    struct partition_set done = set_of_items(shard, change, ITEMS_SUCCEEDED, false);
    struct partition_set topics = set_of_items(shard, change, ITEMS_SUCCEEDED, true);
    enum kafka_error error = first_item_error(shard, change);
    bool overrides_mirror =
        change->kind == SHARE_CHANGE_RESET && !change->is_mirrored && includes_mirror_copy(shard, &topics);
    struct audit_text name;

    if (error != KAFKA_NONE && change->kind == SHARE_CHANGE_INITIALIZE) {
        share->retry_ms = shard_time_ms(shard) + INITIALIZE_RETRY_MS;
        LOG_WARN("group.share.uninitialized",
                 "group=\"%s\" reason=\"%s\" effect=\"partitions are not assigned until a retry succeeds\"",
                 audit_escape(change->group_id, &name), kafka_error_text(error));
    }
    if (done.count == 0)
        return;
    share_set_remove(&share->initializing, &done);
    share_set_add(shard, &share->initialized, done.items, done.count);
    share_set_remove(&share->deleting, &topics);
    if (overrides_mirror)
        share_set_add(shard, &share->reset_here, done.items, done.count);
    else
        share_set_remove(&share->reset_here, &done);
    shard->wants_sync = true;
    share->epochs.assignment_ms = 0;
    share_update_epoch(shard, share, true);
    share_write_partitions(shard, share);
    /* A client may reset a group that has moved to a standby. The mirror keeps those offsets only if an
     * assignment follows them. */
    if (overrides_mirror && group_settle_if_empty(&share->epochs, share->member_count)) {
        share->was_used_here = true;
        share_write_assignment(shard, share);
    }
}

static void record_deleted(struct shard *shard, struct share_group *share, const struct share_change *change)
{
    struct partition_set topics = set_of_items(shard, change, ITEMS_SUCCEEDED, true);
    struct partition_set failed = set_of_items(shard, change, ITEMS_FAILED, true);

    share_set_remove(&share->deleting, &topics);
    share_set_add(shard, &share->deleting, failed.items, failed.count);
    share_write_partitions(shard, share);
}

static enum kafka_error end_share_change(struct shard *shard, const struct share_change *change)
{
    struct share_group *share = share_group_find(shard, change->group_id);
    enum kafka_error error;

    if (share == NULL || share->change != change)
        return KAFKA_NOT_COORDINATOR;
    share->change = NULL;
    if (!shard_is_writable(shard))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    error = change->kind == SHARE_CHANGE_DELETE_GROUP ? first_item_error(shard, change) : KAFKA_NONE;
    if (change->kind == SHARE_CHANGE_DELETE_GROUP && error == KAFKA_NONE)
        group_delete_with_offsets(shard, share->group);
    else if (deletes_state(change))
        record_deleted(shard, share, change);
    else
        record_initialized(shard, share, change);
    return error;
}

void share_change_end(struct shard *shard, struct shard_request *request)
{
    end_change_step(shard, request, end_share_change(shard, request->body));
}
