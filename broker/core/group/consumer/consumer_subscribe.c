/* The part of joining that members of both protocols share: their identity and their subscription. */
#include "broker/core/group/consumer/consumer.h"
#include "protocol/error_codes.h"

void consumer_take_over(struct shard *shard, struct consumer_member *member, struct str id)
{
    consumer_write_member_tombstones(shard, member);
    shard_timer_stop(shard, &member->rebalance);
    shard_timer_stop(shard, &member->sync);
    consumer_member_rename(shard, member, id);
    member->epoch = member->previous_epoch = 0;
    consumer_write_member(shard, member);
    consumer_write_target(shard, member);
    consumer_write_current(shard, member);
}

static bool change_topics(struct shard *shard, struct consumer_member *member,
                          const struct consumer_change *change)
{
    struct name_set wanted = {NULL, 0};
    bool changed;

    if (change->name_count < 0)
        return false;
    if (name_set_assign(&wanted, change->names, (uint32_t)change->name_count) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    changed = !name_set_equal(&wanted, &member->topics);
    if (changed)
        consumer_member_set_topics(shard, member, wanted.names, wanted.count);
    name_set_free(&wanted);
    return changed;
}

void consumer_subscribe(struct shard *shard, struct consumer_member *member, struct consumer_change *change)
{
    struct str before = member->pattern == NULL ? STR_LITERAL("") : member->pattern->text;
    bool pattern_changed = !str_is_null(change->pattern) && !str_equal(change->pattern, before);
    bool topics_changed = change_topics(shard, member, change);
    bool last = pattern_changed && member->pattern != NULL && member->pattern->member_count == 1;

    if (last)
        before = str_of(arena_str_dup(shard->scratch, before));
    if (pattern_changed)
        consumer_member_set_pattern(shard, member, change->pattern);
    change->changed = topics_changed || pattern_changed;
    change->topics_known =
        topics_changed || (pattern_changed && (member->pattern == NULL || member->pattern->resolved_ms != 0));
    if (change->details_changed || change->changed)
        consumer_write_member(shard, member);
    if (last)
        consumer_write_pattern_tombstone(shard, member->group->consumer, before);
}
