/* The group epoch, the target assignment, and each member's step to its target. */
#include "broker/core/group/core/topic_hash.h"
#include "broker/core/group/share/share.h"
#include "broker/core/group/share/simple_assignor.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* ---- the group epoch ---- */

/* Returns how many subscribed topics exist, some of them more than once, and lists them unless `to`
 * is NULL. */
static size_t list_share_subscriptions(const struct metadata_image *image, const struct share_group *share,
                                       const struct metadata_topic **to)
{
    const struct name_set *before = NULL;
    size_t count = 0;

    LIST_FOR_EACH (link, &share->members) {
        const struct name_set *names = &SHARE_MEMBER(link)->topics;

        if (before != NULL && name_set_equal(before, names)) /* the usual case */
            continue;
        for (uint32_t i = 0; i < names->count && image != NULL; i++) {
            const struct metadata_topic *topic = metadata_topic_find(image, names->names[i]);

            if (topic == NULL)
                continue;
            if (to != NULL)
                to[count] = topic;
            count++;
        }
        before = names;
    }
    return count;
}

const struct metadata_topic **share_subscribed_topics(struct shard *shard, const struct share_group *share,
                                                      uint32_t *ret_count)
{
    size_t count = list_share_subscriptions(shard->image, share, NULL);
    const struct metadata_topic **topics =
        arena_array(shard->scratch, count, sizeof(const struct metadata_topic *));

    *ret_count = 0;
    if (topics == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    list_share_subscriptions(shard->image, share, topics);
    qsort(topics, count, sizeof(const struct metadata_topic *), metadata_compare_topics);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || topics[i] != topics[i - 1])
            topics[(*ret_count)++] = topics[i];
    return topics;
}

static bool is_topic_initialized(const struct share_group *share, const struct metadata_topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (partition_set_find(&share->initialized, &topic->id, i) == NULL)
            return false;
    return true;
}

static int64_t priority_of_topic(const struct metadata_image *image, const struct metadata_topic *topic)
{
    return extra_config_number(image, EXTRA_TOPIC_SHARE_PRIORITY, metadata_topic_name(topic));
}

static int64_t lowest_priority(const struct metadata_image *image, const struct metadata_topic **topics,
                               uint32_t count)
{
    int64_t lowest = INT64_MAX;

    for (uint32_t i = 0; i < count; i++)
        lowest = min_i64(lowest, priority_of_topic(image, topics[i]));
    return lowest;
}

/* Returns whether every subscriber gets all partitions of the topic. A topic above the lowest priority needs
 * that, because a leader can serve it first only to a member that has it. A queue needs it, because the jobs
 * of a partition would otherwise wait for one busy worker while others are idle.
 *
 * With several brokers a queue stays divided. Java and librdkafka ask one leader after the other, and wait at
 * each that has no job, so they would take only one job a second from a single full partition. */
static bool is_topic_undivided(const struct metadata_image *image, const struct share_group *share,
                               const struct metadata_topic *topic, int64_t lowest)
{
    struct str name = metadata_topic_name(topic);

    return priority_of_topic(image, topic) > lowest ||
           (metadata_broker_count(image) <= 1 &&
            str_equal(name, str_of_bytes(share->group->id, share->group->id_length)) &&
            topic_is_of_queue(image, name, QUEUE_JOBS));
}

/* Without undivided topics it is Kafka's hash. */
static uint64_t hash_share_topics(const struct metadata_image *image, const struct share_group *share,
                                  const struct metadata_topic **topics, uint32_t count)
{
    uint64_t hash = topic_hash_all(image, topics, count);
    int64_t lowest = lowest_priority(image, topics, count);

    for (uint32_t i = 0; i < count; i++)
        if (is_topic_undivided(image, share, topics[i], lowest))
            hash = hash * 31 + i + 1;
    return hash;
}

void share_update_epoch(struct shard *shard, struct share_group *share, bool changed)
{
    uint32_t count;
    const struct metadata_topic **topics = share_subscribed_topics(shard, share, &count);
    uint64_t hash = hash_share_topics(shard->image, share, topics, count);

    /* Kafka initializes partitions without a new epoch, so a loaded assignment may lack some. */
    changed |= share->epochs.hashed_offset < 0;
    share->epochs.hashed_offset = 0; /* also without an image */
    share->lacks_state = false;
    for (uint32_t i = 0; i < count && !share->lacks_state; i++)
        share->lacks_state = !is_topic_initialized(share, topics[i]);
    if (!share->lacks_state && shard->image != NULL) {
        LIST_FOR_EACH (link, &share->members)
            SHARE_MEMBER(link)->has_had_state = true;
    }
    if (group_bump_epoch(shard, share->group, &share->epochs, hash, changed))
        share_write_group(shard, share);
}

/* ---- the target assignment ---- */

/* Lists the initialized partitions of the subscribed topics. */
static bool list_assignable(struct shard *shard, const struct share_group *share, struct simple_group *ret)
{
    const struct partition_set *all = &share->initialized;
    uint32_t count, named = 0;
    const struct metadata_topic **topics = share_subscribed_topics(shard, share, &count);
    const struct metadata_topic *topic = NULL;
    struct str *names = arena_array(shard->scratch, count, sizeof *names);
    bool *is_undivided = arena_array(shard->scratch, count, sizeof *is_undivided);
    int64_t lowest = lowest_priority(shard->image, topics, count);

    ret->partitions.items = arena_array(shard->scratch, all->count, sizeof *all->items);
    ret->topic_names = names;
    if (topics == NULL || names == NULL || is_undivided == NULL || ret->partitions.items == NULL)
        return false;
    for (size_t i = 0; i < all->count && count > 0; i++) {
        if (partition_set_begins_topic(all, i)) {
            topic = metadata_topic_find_by_id(shard->image, &all->items[i].topic_id);
            if (topic != NULL && bsearch(&topic, topics, count, sizeof(const struct metadata_topic *),
                                         metadata_compare_topics) == NULL)
                topic = NULL;
            if (topic != NULL && is_topic_undivided(shard->image, share, topic, lowest)) {
                is_undivided[named] = true;
                ret->is_undivided = is_undivided;
            }
            if (topic != NULL)
                names[named++] = metadata_topic_name(topic);
        }
        if (topic != NULL)
            ret->partitions.items[ret->partitions.count++] = all->items[i];
    }
    return true;
}

/* HTTP workers read all partitions whatever their assignment, so they must take none from a consumer. */
static bool compute_share_targets(struct shard *shard, const struct share_group *share,
                                  struct simple_group *ret)
{
    ret->members = arena_array(shard->scratch, share->member_count, sizeof *ret->members);
    if (ret->members == NULL || !list_assignable(shard, share, ret))
        return false;
    LIST_FOR_EACH (link, &share->members) {
        const struct share_member *member = SHARE_MEMBER(link);

        if (!share_member_is_http(member->id))
            ret->members[ret->member_count++] =
                (struct simple_member){.topics = &member->topics, .current = &member->target};
    }
    return simple_assign(ret, shard->scratch) == PST_OK;
}

int64_t share_assignment_delay_ms(const struct shard *shard, const struct share_group *share)
{
    return group_assignment_delay_ms(shard, share->group, &share->epochs, GROUP_SHARE_ASSIGNMENT_INTERVAL_MS);
}

/* The assignment epoch is written last, so a crash before it leads to a new computation. */
void share_assign(struct shard *shard, struct share_group *share)
{
    static const struct partition_set nothing;
    struct simple_group computed = {0};
    const struct simple_member *next;

    if (share->epochs.assignment >= share->epochs.group || share_assignment_delay_ms(shard, share) > 0)
        return;
    if (!compute_share_targets(shard, share, &computed)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    next = computed.members;
    LIST_FOR_EACH (link, &share->members) {
        struct share_member *member = SHARE_MEMBER(link);
        const struct partition_set *target = share_member_is_http(member->id) ? &nothing : &next++->result;

        if (partition_set_same(&member->target, target))
            continue;
        store_partition_set(shard, &member->target, target);
        share_write_target(shard, member);
        shard_end_operation_if_large(shard);
    }
    share->epochs.assignment = share->epochs.group;
    share->epochs.assignment_ms = shard_now_ms(shard);
    share_write_assignment(shard, share);
}

/* ---- a member ---- */

bool share_reconcile(struct shard *shard, struct share_member *member)
{
    const struct partition_set *target = &member->target;
    struct partition_set next = {arena_array(shard->scratch, target->count, sizeof *next.items), 0};
    int32_t epoch = member->share->epochs.assignment;
    bool changed;

    if (next.items == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    for (size_t i = 0; i < target->count && shard->image != NULL; i++) {
        const struct metadata_topic *topic =
            metadata_topic_find_by_id(shard->image, &target->items[i].topic_id);

        if (topic != NULL && name_set_has(&member->topics, metadata_topic_name(topic)))
            next.items[next.count++] = target->items[i];
    }
    changed = !partition_set_same(&next, &member->assigned);
    if (!changed && member->epoch == epoch)
        return false;
    if (member->epoch != epoch) {
        member->previous_epoch = member->epoch;
        member->epoch = epoch;
    }
    store_partition_set(shard, &member->assigned, &next);
    share_write_current(shard, member);
    return changed;
}
