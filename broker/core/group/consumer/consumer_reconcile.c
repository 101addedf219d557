/* Reconciliation: moves a member towards its target assignment. A step sorts the partitions into three
 * sets:
 *
 *   keep    assigned and in the target
 *   revoke  assigned but not in the target; the member keeps them, and its epoch, until it has revoked them
 *   add     in the target and free; partitions that other members still own follow later */
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/metadata/image/image.h"
#include "protocol/error_codes.h"

struct reconcile_step {
    struct partition_set keep;
    struct partition_set revoke;
    struct partition_set add;
    bool others_have_some; /* other members still own part of the target */
};

static bool step_init(struct reconcile_step *step, const struct consumer_member *member, struct arena *arena)
{
    size_t assigned = member->assigned.count, target = member->target.count;

    *step = (struct reconcile_step){0};
    step->keep.items = arena_array(arena, assigned + target, sizeof *step->keep.items);
    step->revoke.items = arena_array(arena, assigned + member->revoking.count, sizeof *step->revoke.items);
    step->add.items = arena_array(arena, target, sizeof *step->add.items);
    return step->keep.items != NULL && step->revoke.items != NULL && step->add.items != NULL;
}

static void put_owned_partition(struct partition_set *set, const struct owned_partition *partition,
                                int32_t epoch)
{
    set->items[set->count] = *partition;
    set->items[set->count++].epoch = epoch;
}

/* Caches the last lookup. Sets are sorted by topic, so the next lookup is usually the same. */
struct subscription_cache {
    const struct shard *shard;
    const struct consumer_member *member;
    struct uuid topic_id;
    bool known;
    bool subscribed;
};

static bool is_partition_subscribed(struct subscription_cache *s, const struct owned_partition *partition)
{
    if (!s->known || !uuid_equal(&s->topic_id, &partition->topic_id)) {
        const struct metadata_topic *topic =
            s->shard->image == NULL ? NULL : metadata_topic_find_by_id(s->shard->image, &partition->topic_id);

        s->subscribed = topic != NULL && consumer_member_subscribes(s->member, metadata_topic_name(topic));
        s->topic_id = partition->topic_id;
        s->known = true;
    }
    return s->subscribed;
}

/* Compares the member's assignment with its target. Topics that it does not subscribe to count as not in
 * the target. */
static void compare_target(const struct shard *shard, const struct consumer_member *member,
                           struct reconcile_step *step)
{
    const struct partition_set *assigned = &member->assigned, *target = &member->target;
    struct subscription_cache subscription = {.shard = shard, .member = member};

    for (size_t i = 0; i < assigned->count; i++) {
        const struct owned_partition *item = &assigned->items[i];
        bool is_wanted = partition_set_find(target, &item->topic_id, item->partition) != NULL &&
                         is_partition_subscribed(&subscription, item);

        put_owned_partition(is_wanted ? &step->keep : &step->revoke, item, item->epoch);
    }
    for (size_t i = 0; i < target->count; i++) {
        const struct owned_partition *item = &target->items[i];
        const struct consumer_member *owner;

        if (partition_set_find(assigned, &item->topic_id, item->partition) != NULL ||
            !is_partition_subscribed(&subscription, item))
            continue;
        owner = consumer_owner(member->group->consumer, item);
        if (owner == NULL || owner == member)
            put_owned_partition(&step->add, item, member->group->consumer->epochs.assignment);
        else
            step->others_have_some = true;
    }
}

/* Returns true if the member reports a partition of `set`, or may have one because it reports nothing. */
static bool has_some(const struct partition_set *owned, const struct partition_set *set)
{
    return set->count > 0 && (owned == NULL || partition_set_touches(owned, set));
}

/* Sets the member's new state. Returns true if its assignment has changed. */
static bool set_member_state(struct shard *shard, struct consumer_member *member, enum consumer_state state,
                             int32_t epoch, const struct partition_set *assigned,
                             const struct partition_set *revoking)
{
    bool assigned_changed = !partition_set_equal(&member->assigned, assigned);

    if (!assigned_changed && partition_set_equal(&member->revoking, revoking) && member->state == state &&
        member->epoch == epoch && member->previous_epoch == member->epoch)
        return false;
    member->state = state;
    member->previous_epoch = member->epoch;
    member->epoch = epoch;
    consumer_member_set_partitions(shard, member, assigned, revoking);
    consumer_write_current(shard, member);
    if (member->classic) /* it has a deadline to rejoin instead */
        return assigned_changed;
    if (state == CONSUMER_UNREVOKED)
        shard_timer_start(shard, &member->rebalance, member->rebalance_timeout_ms);
    else
        shard_timer_stop(shard, &member->rebalance);
    return assigned_changed;
}

/* Moves the member towards the latest target. */
static bool advance_member(struct shard *shard, struct consumer_member *member,
                           const struct partition_set *owned, struct reconcile_step *step)
{
    static const struct partition_set nothing = {NULL, 0};

    compare_target(shard, member, step);
    if (has_some(owned, &step->revoke))
        return set_member_state(shard, member, CONSUMER_UNREVOKED, member->epoch, &step->keep, &step->revoke);
    for (size_t i = 0; i < step->add.count; i++)
        put_owned_partition(&step->keep, &step->add.items[i], step->add.items[i].epoch);
    partition_set_sort(&step->keep);
    return set_member_state(shard, member, step->others_have_some ? CONSUMER_UNRELEASED : CONSUMER_STABLE,
                            member->group->consumer->epochs.assignment, &step->keep, &nothing);
}

/* Without a newer target, revokes at once the topics that the member has just unsubscribed from. */
static bool revoke_unsubscribed(struct shard *shard, struct consumer_member *member,
                                const struct partition_set *owned, struct reconcile_step *step)
{
    struct subscription_cache subscription = {.shard = shard, .member = member};

    for (size_t i = 0; i < member->revoking.count; i++)
        put_owned_partition(&step->revoke, &member->revoking.items[i], member->revoking.items[i].epoch);
    for (size_t i = 0; i < member->assigned.count; i++) {
        const struct owned_partition *item = &member->assigned.items[i];

        put_owned_partition(is_partition_subscribed(&subscription, item) ? &step->keep : &step->revoke, item,
                            item->epoch);
    }
    if (step->keep.count == member->assigned.count)
        return false;
    partition_set_sort(&step->revoke);
    return has_some(owned, &step->revoke) ? set_member_state(shard, member, CONSUMER_UNREVOKED, member->epoch,
                                                             &step->keep, &step->revoke)
                                          : set_member_state(shard, member, member->state, member->epoch,
                                                             &step->keep, &member->revoking);
}

bool consumer_reconcile(struct shard *shard, struct consumer_member *member,
                        const struct partition_set *owned, bool subscribed)
{
    bool behind = member->epoch != member->group->consumer->epochs.assignment;
    bool may_advance = member->state == CONSUMER_UNREVOKED ? !has_some(owned, &member->revoking)
                                                           : behind || member->state != CONSUMER_STABLE;
    struct reconcile_step step;

    if (!may_advance && !subscribed)
        return false;
    if (!step_init(&step, member, shard->scratch)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    return may_advance ? advance_member(shard, member, owned, &step)
                       : revoke_unsubscribed(shard, member, owned, &step);
}
