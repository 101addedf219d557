/* From the first join to the next generation: which members the group waits for, for how long, and what
 * happens if they do not join. The rules follow GroupMetadataManager in Apache Kafka. */
#include "broker/core/group/classic/classic.h"

#include "broker/core/options/options.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/dead_letter.h"

#define REJOIN_CHECK_MS_MIN 100

/* ---- sessions ---- */

void classic_drop_member(struct shard *shard, struct classic_member *member, enum kafka_error error)
{
    if (member->join != NULL)
        classic_refuse_join(shard, member->join, STR_LITERAL(""), error);
    if (member->sync != NULL)
        shard_refuse(shard, member->sync, error);
    classic_member_wait_join(member, NULL);
    member->sync = NULL;
    shard_timer_stop(shard, &member->session);
    classic_member_remove(member);
}

static void classic_session_expired(struct shard *shard, struct shard_timer *timer)
{
    struct classic_member *member = CONTAINER_OF(timer, struct classic_member, session);
    struct group *group = member->group;

    if (!member->is_new && (member->join != NULL || member->sync != NULL))
        return; /* the member is waiting for a response, which restarts its session */
    LOG_INFO("group.member.expired", "group=%s member=%.*s", group->id, STR_FORMAT(member->id));
    classic_drop_member(shard, member, KAFKA_UNKNOWN_MEMBER_ID);
    classic_rebalance(shard, group);
}

void classic_restart_session(struct shard *shard, struct classic_member *member, int64_t timeout_ms)
{
    member->session.expired = classic_session_expired;
    shard_timer_start(shard, &member->session, timeout_ms);
}

static void pending_expired(struct shard *shard, struct shard_timer *timer)
{
    struct classic_pending *pending = CONTAINER_OF(timer, struct classic_pending, expiry);
    struct group *group = pending->group;

    classic_pending_remove(pending);
    if (group->classic->state == CLASSIC_PREPARING_REBALANCE)
        classic_complete_if_joined(shard, group);
    classic_forget_if_unused(shard, group);
}

void classic_forget_if_unused(struct shard *shard, struct group *group)
{
    const struct classic_group *classic = group->classic;

    if (classic != NULL &&
        (classic->state != CLASSIC_EMPTY || classic->generation > 0 || classic->pending_count > 0))
        return;
    group_clear_members(shard, group, KAFKA_NONE);
    group_drop_if_unused(shard, group);
}

void classic_start_pending_timer(struct shard *shard, struct classic_pending *pending, int64_t timeout_ms)
{
    pending->expiry.expired = pending_expired;
    shard_timer_start(shard, &pending->expiry, timeout_ms);
}

/* ---- the assignment ---- */

void classic_clear_assignments(struct classic_group *classic)
{
    LIST_FOR_EACH (link, &classic->members) {
        if (classic_member_assign(CONTAINER_OF(link, struct classic_member, link), str_null()) != PST_OK)
            return; /* unreachable: clearing cannot fail */
    }
}

void classic_respond_syncs(struct shard *shard, struct group *group, enum kafka_error error)
{
    LIST_FOR_EACH (link, &group->classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);
        struct shard_request *sync = member->sync;

        if (sync == NULL)
            continue;
        member->sync = NULL;
        if (error != KAFKA_NONE)
            shard_refuse(shard, sync, error);
        else
            classic_respond_sync(shard, member, sync);
        classic_restart_session(shard, member, member->session_timeout_ms);
    }
}

/* Removes the members that received the generation but never sent SyncGroup. */
static void syncs_expired(struct shard *shard, struct shard_timer *timer)
{
    struct classic_group *classic = CONTAINER_OF(timer, struct classic_group, rebalance);
    struct group *group = NULL;

    LIST_FOR_EACH (link, &classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (!member->owes_sync)
            continue;
        group = member->group;
        LOG_INFO("group.member.never.synced", "group=%s member=%.*s", group->id, STR_FORMAT(member->id));
        classic_drop_member(shard, member, KAFKA_UNKNOWN_MEMBER_ID);
    }
    if (group != NULL)
        classic_rebalance(shard, group);
}

/* ---- joining ---- */

static void start_timer(struct shard *shard, struct classic_group *classic,
                        void (*expired)(struct shard *shard, struct shard_timer *timer), int64_t delay_ms)
{
    classic->rebalance.expired = expired;
    shard_timer_start(shard, &classic->rebalance, delay_ms);
}

/* Removes the dynamic members that have not rejoined. Static members stay until their session expires. */
static void drop_absent_members(struct shard *shard, struct group *group)
{
    LIST_FOR_EACH (link, &group->classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (member->join == NULL && str_is_null(member->instance_id))
            classic_drop_member(shard, member, KAFKA_UNKNOWN_MEMBER_ID);
    }
}

/* The leader must be a member that has rejoined. Returns false if none has. */
static bool elect_leader(struct classic_group *classic)
{
    if (classic->leader->join != NULL)
        return true;
    LIST_FOR_EACH (link, &classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (member->join != NULL) {
            classic->leader = member;
            return true;
        }
    }
    return false;
}

static void begin_generation(struct shard *shard, struct group *group)
{
    struct classic_group *classic = group->classic;

    if (group_set_text(&classic->protocol, classic_group_choose(classic)) != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    classic_set_state(shard, group, CLASSIC_COMPLETING_REBALANCE);
    LIST_FOR_EACH (link, &classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (member->join != NULL)
            classic_respond_join(shard, member, member->join);
        classic_member_wait_join(member, NULL);
        classic_member_owe_sync(member, true);
        member->is_new = false;
        classic_restart_session(shard, member, member->session_timeout_ms);
    }
}

static void complete_join(struct shard *shard, struct group *group);

static void joins_expired(struct shard *shard, struct shard_timer *timer)
{
    complete_join(shard, CONTAINER_OF(timer, struct classic_group, rebalance)->group);
}

static void complete_join(struct shard *shard, struct group *group)
{
    struct classic_group *classic = group->classic;

    shard_timer_stop(shard, &classic->rebalance);
    drop_absent_members(shard, group);
    if (classic->member_count > 0 && !elect_leader(classic)) {
        /* Only absent static members are left. With a rebalance timeout of 0, the thread would repeat this
         * check without a pause until their sessions expire. */
        start_timer(shard, classic, joins_expired,
                    max_i64(classic_group_rebalance_timeout_ms(classic), REJOIN_CHECK_MS_MIN));
        return;
    }
    classic->generation++;
    if (classic->member_count > 0) {
        begin_generation(shard, group);
        start_timer(shard, classic, syncs_expired, classic_group_rebalance_timeout_ms(classic));
    } else if (group_set_text(&classic->protocol, str_null()) == PST_OK) {
        classic_set_state(shard, group, CLASSIC_EMPTY);
        if (shard_is_writable(shard)) /* otherwise a new coordinator has to expire the members again */
            classic_write(shard, group);
    }
    LOG_INFO("group.rebalanced", "group=%s generation=%d members=%u", group->id, classic->generation,
             classic->member_count);
}

void classic_complete_if_joined(struct shard *shard, struct group *group)
{
    struct classic_group *classic = group->classic;

    if (classic->state == CLASSIC_PREPARING_REBALANCE && classic_group_all_joined(classic) &&
        (classic->previous != CLASSIC_EMPTY || classic->member_count == 0))
        complete_join(shard, group);
}

/* The initial rebalance delay is extended as long as new members arrive, up to the rebalance timeout. */
static void delay_expired(struct shard *shard, struct shard_timer *timer)
{
    struct classic_group *classic = CONTAINER_OF(timer, struct classic_group, rebalance);
    int64_t initial_ms = OPTION_NOW(shard->env->options, group_initial_rebalance_delay_ms);
    int64_t next_ms = min_i64(classic->delay_left_ms, initial_ms);

    if (!classic->joined_in_delay || classic->delay_left_ms == 0) {
        complete_join(shard, classic->group);
        return;
    }
    classic->joined_in_delay = false;
    classic->delay_left_ms -= next_ms;
    start_timer(shard, classic, delay_expired, next_ms);
}

static void begin_first_rebalance(struct shard *shard, struct group *group)
{
    struct classic_group *classic = group->classic;
    int64_t initial_ms = OPTION_NOW(shard->env->options, group_initial_rebalance_delay_ms);
    int64_t timeout_ms = classic_group_rebalance_timeout_ms(classic);

    if (text_starts_with(group->id, REDRIVE_GROUP_PREFIX)) /* it never gets a second member */
        initial_ms = 0;
    classic->joined_in_delay = false;
    classic->delay_left_ms = timeout_ms > initial_ms ? timeout_ms - initial_ms : 0;
    classic_set_state(shard, group, CLASSIC_PREPARING_REBALANCE);
    start_timer(shard, classic, delay_expired, initial_ms);
}

void classic_rebalance(struct shard *shard, struct group *group)
{
    struct classic_group *classic = group->classic;

    if (classic->state == CLASSIC_PREPARING_REBALANCE) {
        classic_complete_if_joined(shard, group);
        return;
    }
    if (classic->state == CLASSIC_COMPLETING_REBALANCE) {
        classic_clear_assignments(classic);
        classic_respond_syncs(shard, group, KAFKA_REBALANCE_IN_PROGRESS);
    }
    LIST_FOR_EACH (owing, &classic->members)
        classic_member_owe_sync(CONTAINER_OF(owing, struct classic_member, link), false);
    shard_timer_stop(shard, &classic->rebalance);
    if (classic->state == CLASSIC_EMPTY) {
        begin_first_rebalance(shard, group);
        return;
    }
    classic_set_state(shard, group, CLASSIC_PREPARING_REBALANCE);
    if (classic_group_all_joined(classic))
        complete_join(shard, group);
    else
        start_timer(shard, classic, joins_expired, classic_group_rebalance_timeout_ms(classic));
}
