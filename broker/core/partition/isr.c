#include "broker/core/partition/isr.h"

#include "broker/core/partition/leader_eligibility.h"
#include "common/minmax.h"

#include <stdlib.h>
#include <string.h>

#define NEVER_MS INT64_MIN

void isr_init(struct replication *replication, int64_t high_watermark)
{
    *replication = (struct replication){.leader = METADATA_NO_LEADER,
                                        .leader_epoch = -1,
                                        .partition_epoch = -1,
                                        .min_in_sync = 1,
                                        .high_watermark = high_watermark};
}

void isr_free(struct replication *replication)
{
    free(replication->followers);
    replication->followers = NULL;
    replication->follower_count = 0;
}

static struct follower *find_follower(const struct replication *replication, int32_t id)
{
    for (int32_t i = 0; i < replication->follower_count; i++)
        if (replication->followers[i].id == id)
            return &replication->followers[i];
    return NULL;
}

/* ---- leadership ---- */

/* The leader knows nothing about a follower until it fetches. An ISR member gets replica.lag.time.max.ms
 * for its first fetch. */
static struct follower new_follower(int32_t id, bool in_sync, int64_t now_ms)
{
    return (struct follower){.id = id,
                             .in_sync = in_sync,
                             .proposed_epoch = -1,
                             .broker_epoch = -1,
                             .start_offset = -1,
                             .end_offset = -1,
                             .leader_end_at_fetch = -1,
                             .fetched_ms = NEVER_MS,
                             .caught_up_ms = in_sync ? now_ms : NEVER_MS};
}

/* With `anew`, discards the previous state of the followers. */
static bool set_followers(struct replication *replication, const struct isr_env *env,
                          const struct metadata_partition *assigned, bool anew, int64_t now_ms)
{
    struct follower *followers = NULL;
    int32_t count = 0;

    if (assigned->replica_count > REPLICAS_MAX)
        return false;
    if (assigned->replica_count > 1) {
        followers = calloc((size_t)assigned->replica_count, sizeof *followers);
        if (followers == NULL)
            return false;
    }
    for (int32_t i = 0; i < assigned->replica_count; i++) {
        int32_t id = assigned->replicas[i];
        const struct follower *known = anew ? NULL : find_follower(replication, id);

        if (id == env->node_id)
            continue;
        followers[count++] =
            known != NULL
                ? *known
                : new_follower(id, metadata_ids_have(assigned->isr, assigned->isr_count, id), now_ms);
        followers[count - 1].is_full = replica_mark_of(assigned, id) == MARK_FULL;
    }
    free(replication->followers);
    replication->followers = followers;
    replication->follower_count = count;
    return true;
}

static void commit_isr(struct replication *replication, const int32_t *isr, int32_t count)
{
    for (int32_t i = 0; i < replication->follower_count; i++) {
        struct follower *follower = &replication->followers[i];

        follower->in_sync = metadata_ids_have(isr, count, follower->id);
        follower->proposed = false;
    }
    replication->isr_state = ISR_COMMITTED;
}

static enum role_change assign_leader_role(struct replication *replication, const struct isr_env *env,
                                           const struct metadata_partition *assigned, int64_t now_ms)
{
    bool begins = replication->role != REPLICA_LEADER || assigned->leader_epoch != replication->leader_epoch;

    if (!set_followers(replication, env, assigned, begins, now_ms))
        return ROLE_CHANGE_FAILED;
    /* A repeated partition epoch says nothing about an ISR that the leader has proposed since. */
    if (begins || assigned->partition_epoch > replication->partition_epoch)
        commit_isr(replication, assigned->isr, assigned->isr_count);
    if (!begins)
        return ROLE_UNCHANGED;
    if (replication->role != REPLICA_LEADER)
        replication->led_since = assigned->leader_epoch;
    replication->role = REPLICA_LEADER;
    replication->epoch_start = INT64_MAX;
    return ROLE_BECOMES_LEADER;
}

static void stop_leading(struct replication *replication, enum replica_role role)
{
    isr_free(replication);
    replication->role = role;
    replication->isr_state = ISR_COMMITTED;
}

enum role_change isr_assign(struct replication *replication, const struct isr_env *env,
                            const struct metadata_partition *assigned, int32_t min_in_sync, int64_t now_ms)
{
    bool is_replica = metadata_ids_have(assigned->replicas, assigned->replica_count, env->node_id);
    enum replica_role role =
        is_replica && assigned->leader != METADATA_NO_LEADER ? REPLICA_FOLLOWER : REPLICA_IDLE;
    enum role_change role_change = ROLE_UNCHANGED;

    replication->min_in_sync = min_in_sync;
    if (assigned->partition_epoch < replication->partition_epoch ||
        assigned->leader_epoch < replication->leader_epoch)
        return ROLE_UNCHANGED;
    if (is_replica && assigned->leader == env->node_id) {
        role_change = assign_leader_role(replication, env, assigned, now_ms);
        if (role_change == ROLE_CHANGE_FAILED)
            stop_leading(replication, REPLICA_IDLE);
    } else {
        if (role != replication->role || assigned->leader_epoch != replication->leader_epoch)
            role_change = role == REPLICA_FOLLOWER ? ROLE_BECOMES_FOLLOWER : ROLE_BECOMES_IDLE;
        stop_leading(replication, role);
    }
    replication->leader = assigned->leader;
    replication->leader_epoch = assigned->leader_epoch;
    replication->partition_epoch = assigned->partition_epoch;
    return role_change;
}

void isr_begin_epoch(struct replication *replication, int64_t end_offset)
{
    replication->epoch_start = end_offset;
}

int32_t isr_size(const struct replication *replication)
{
    int32_t count = replication->role == REPLICA_LEADER;

    for (int32_t i = 0; i < replication->follower_count; i++)
        count += replication->followers[i].in_sync;
    return count;
}

int32_t isr_min_size(const struct replication *replication)
{
    int32_t replicas = replication->follower_count + 1;

    return replication->min_in_sync < replicas ? replication->min_in_sync : replicas;
}

bool isr_is_under_min(const struct replication *replication)
{
    return replication->role == REPLICA_LEADER && isr_size(replication) < isr_min_size(replication);
}

/* ---- the high watermark ---- */

static bool is_caught_up(const struct follower *follower, const struct isr_env *env, int64_t end_offset,
                         int64_t now_ms)
{
    return follower->end_offset >= end_offset ||
           (follower->caught_up_ms != NEVER_MS && now_ms - follower->caught_up_ms <= env->lag_max_ms);
}

/* The follower must have fetched in its current broker incarnation. */
static bool may_join(const struct follower *follower, const struct isr_env *env)
{
    struct replica_broker broker = env->find_broker(env->arg, follower->id);

    return follower->has_fetched && !follower->is_full && broker.epoch >= 0 && !broker.leaving &&
           (follower->broker_epoch == -1 || follower->broker_epoch == broker.epoch);
}

/* The high watermark waits for both the committed and the proposed ISR. Whichever the controller has
 * committed, it never passes a replica that can be elected. It also waits for a follower that is about to
 * join, but not for one that has yet to reach the high watermark. */
static bool is_waited_for(const struct replication *replication, const struct isr_env *env,
                          const struct follower *follower, int64_t end_offset, int64_t now_ms)
{
    return follower->in_sync || follower->proposed ||
           (follower->end_offset >= replication->high_watermark &&
            is_caught_up(follower, env, end_offset, now_ms) && may_join(follower, env));
}

bool isr_advance_high_watermark(struct replication *replication, const struct isr_env *env,
                                int64_t end_offset, int64_t now_ms)
{
    int64_t candidate = end_offset;

    /* Below min.insync.replicas the high watermark stands still. A replica that has left the ISR since
     * then still has every committed record, so it stays eligible. */
    if (replication->role != REPLICA_LEADER || isr_is_under_min(replication))
        return false;
    for (int32_t i = 0; i < replication->follower_count && candidate > replication->high_watermark; i++) {
        const struct follower *follower = &replication->followers[i];

        if (follower->end_offset < candidate && is_waited_for(replication, env, follower, end_offset, now_ms))
            candidate = follower->end_offset;
    }
    if (candidate <= replication->high_watermark)
        return false;
    replication->high_watermark = candidate;
    return true;
}

bool isr_is_leader_only(const struct replication *replication)
{
    for (int32_t i = 0; i < replication->follower_count; i++)
        if (replication->followers[i].in_sync || replication->followers[i].proposed)
            return false;
    return replication->role == REPLICA_LEADER;
}

int64_t isr_low_watermark(const struct replication *replication, const struct isr_env *env,
                          int64_t start_offset)
{
    for (int32_t i = 0; i < replication->follower_count; i++) {
        const struct follower *follower = &replication->followers[i];

        if (follower->start_offset < start_offset &&
            (follower->in_sync || follower->proposed || env->find_broker(env->arg, follower->id).epoch >= 0))
            start_offset = follower->start_offset;
    }
    return start_offset;
}

/* ---- ISR membership ---- */

static void propose(struct replication *replication, const bool *members)
{
    for (int32_t i = 0; i < replication->follower_count; i++) {
        struct follower *follower = &replication->followers[i];

        follower->proposed = members[i];
        follower->proposed_epoch = follower->broker_epoch; /* a later incarnation may have fewer records */
    }
    replication->isr_state = ISR_PROPOSED;
    replication->isr_change++;
}

static void propose_with(struct replication *replication, const struct follower *joining)
{
    bool members[REPLICAS_MAX];

    for (int32_t i = 0; i < replication->follower_count; i++)
        members[i] = replication->followers[i].in_sync || &replication->followers[i] == joining;
    propose(replication, members);
}

/* The follower has every record below fetch->offset. */
static void note_progress(struct follower *follower, const struct follower_fetch *fetch, int64_t end_offset,
                          int64_t now_ms)
{
    if (fetch->offset >= end_offset)
        follower->caught_up_ms = now_ms;
    else if (follower->has_fetched && fetch->offset >= follower->leader_end_at_fetch &&
             follower->fetched_ms > follower->caught_up_ms)
        follower->caught_up_ms = follower->fetched_ms; /* under steady load it never reaches the end */
    follower->has_fetched = true;
    follower->broker_epoch = fetch->broker_epoch;
    follower->start_offset = fetch->log_start_offset;
    follower->end_offset = fetch->offset;
    follower->fetched_ms = now_ms;
    if (end_offset > follower->leader_end_at_fetch)
        follower->leader_end_at_fetch = end_offset;
}

enum kafka_error isr_handle_fetch(struct replication *replication, const struct isr_env *env,
                                  const struct follower_fetch *fetch, const struct leader_log *log,
                                  int64_t now_ms, struct epoch_end *ret_diverging)
{
    enum kafka_error error =
        isr_check_leader(replication->role == REPLICA_LEADER, replication->leader_epoch, fetch->leader_epoch);
    struct follower *follower = find_follower(replication, fetch->replica_id);

    *ret_diverging = (struct epoch_end){-1, -1};
    if (error != KAFKA_NONE)
        return error;
    if (follower == NULL) /* the follower's metadata is newer or older than the leader's */
        return KAFKA_UNKNOWN_LEADER_EPOCH;
    if (fetch->offset < log->start_offset || (fetch->last_epoch >= 0 && log->last.epoch < 0))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (fetch->last_epoch >= 0 &&
        (log->last.epoch != fetch->last_epoch || log->last.end_offset < fetch->offset)) {
        *ret_diverging = log->last;
        follower->start_offset = fetch->log_start_offset; /* a deletion does not wait for the truncation */
        return KAFKA_NONE;
    }
    if (fetch->offset > log->end_offset)
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (fetch->broker_epoch != -1 && fetch->broker_epoch < env->find_broker(env->arg, follower->id).epoch)
        return KAFKA_NOT_LEADER_OR_FOLLOWER; /* sent by an earlier incarnation */
    note_progress(follower, fetch, log->end_offset, now_ms);
    if (replication->isr_state == ISR_COMMITTED && !follower->in_sync &&
        follower->end_offset >= replication->high_watermark &&
        follower->end_offset >= replication->epoch_start && !log->bars_join && may_join(follower, env))
        propose_with(replication, follower);
    return KAFKA_NONE;
}

void isr_drop_lagging(struct replication *replication, const struct isr_env *env, int64_t end_offset,
                      int64_t now_ms)
{
    bool keep[REPLICAS_MAX];
    bool lag = false;

    if (replication->role != REPLICA_LEADER)
        return;
    for (int32_t i = 0; i < replication->follower_count; i++) {
        struct follower *follower = &replication->followers[i];

        if (follower->in_sync && follower->end_offset >= end_offset)
            follower->caught_up_ms = now_ms;
    }
    if (replication->isr_state != ISR_COMMITTED)
        return;
    for (int32_t i = 0; i < replication->follower_count; i++) {
        const struct follower *follower = &replication->followers[i];

        keep[i] = follower->in_sync && is_caught_up(follower, env, end_offset, now_ms);
        lag |= follower->in_sync && !keep[i];
    }
    if (lag)
        propose(replication, keep);
}

bool isr_get_proposal(const struct replication *replication, const struct isr_env *env,
                      struct isr_proposal *ret)
{
    if (replication->role != REPLICA_LEADER || replication->isr_state != ISR_PROPOSED)
        return false;
    ret->leader_epoch = replication->leader_epoch;
    ret->partition_epoch = replication->partition_epoch;
    ret->recovery_state = 0;
    ret->change = replication->isr_change;
    ret->count = 1;
    ret->members[0] = (struct isr_member){env->node_id, -1};
    for (int32_t i = 0; i < replication->follower_count; i++) {
        const struct follower *follower = &replication->followers[i];

        if (follower->proposed)
            ret->members[ret->count++] = (struct isr_member){follower->id, follower->proposed_epoch};
    }
    return true;
}

void isr_handle_response(struct replication *replication, const struct isr_proposal *proposal,
                         enum kafka_error error, const struct isr_committed *committed)
{
    if (replication->role != REPLICA_LEADER || replication->isr_state != ISR_PROPOSED ||
        proposal->change != replication->isr_change)
        return;
    switch (error) {
    case KAFKA_NONE:
        if (committed->leader_epoch != replication->leader_epoch) { /* it completed a reassignment */
            replication->isr_state = ISR_IN_DOUBT;
            break;
        }
        commit_isr(replication, committed->isr, committed->isr_count);
        replication->partition_epoch = committed->partition_epoch;
        break;
    case KAFKA_INELIGIBLE_REPLICA: /* certainly not committed */
    case KAFKA_OPERATION_NOT_ATTEMPTED:
        for (int32_t i = 0; i < replication->follower_count; i++)
            replication->followers[i].proposed = false;
        replication->isr_state = ISR_COMMITTED;
        break;
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_INVALID_UPDATE_VERSION:
    case KAFKA_INVALID_REQUEST:
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_NEW_LEADER_ELECTED:
        replication->isr_state = ISR_IN_DOUBT;
        break;
    default: /* send it again */
        break;
    }
}

/* ---- as follower ---- */

bool isr_follower_accepts(const struct replication *replication, const struct follow_response *response,
                          int64_t end_offset, enum follow_outcome *ret_outcome)
{
    *ret_outcome = FOLLOW_CONTINUE;
    if (replication->role != REPLICA_FOLLOWER || response->leader_epoch != replication->leader_epoch ||
        response->offset != end_offset)
        return false; /* the state has changed since the request */
    switch (response->error) {
    case KAFKA_NONE:
        if (response->diverging_epoch < 0 || response->diverging_end_offset >= 0)
            return true;
        *ret_outcome = FOLLOW_BACK_OFF; /* no correct leader sends this */
        return false;
    case KAFKA_OFFSET_OUT_OF_RANGE:
        *ret_outcome = FOLLOW_OUT_OF_RANGE;
        return false;
    case KAFKA_FENCED_LEADER_EPOCH: /* this broker's metadata is out of date */
        *ret_outcome = FOLLOW_AWAIT_METADATA;
        return false;
    default: /* normal for a moment after an election, or in a new topic */
        *ret_outcome = FOLLOW_BACK_OFF;
        return false;
    }
}

int64_t isr_truncation_offset(const struct epoch_end *leaders, const struct epoch_end *ours,
                              int64_t end_offset)
{
    int64_t offset = min_i64(leaders->end_offset, end_offset);

    return ours->epoch >= 0 && ours->end_offset < offset ? ours->end_offset : offset;
}

bool isr_follow_high_watermark(struct replication *replication, int64_t high_watermark, int64_t end_offset)
{
    int64_t candidate = min_i64(high_watermark, end_offset);

    if (candidate <= replication->high_watermark)
        return false;
    replication->high_watermark = candidate;
    return true;
}

void isr_note_truncation(struct replication *replication, int64_t end_offset)
{
    if (replication->high_watermark > end_offset)
        replication->high_watermark = end_offset;
}
