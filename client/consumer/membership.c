#include "client/consumer/membership.h"

#include "client/core/error.h"
#include "common/bisect.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/link/backoff.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int32_t no_generation(const struct membership *membership)
{
    return membership->config.classic ? -1 : 0;
}

bool membership_is_in(const struct membership *membership)
{
    return membership->generation > 0 || (membership->config.classic && membership->generation == 0);
}

void membership_init(struct membership *membership, const struct membership_config *config)
{
    *membership = (struct membership){.config = *config};
    membership->generation = no_generation(membership);
    membership->last_generation = -1;
}

void membership_free(struct membership *membership)
{
    partition_list_free(&membership->owned);
    partition_list_free(&membership->before);
    partition_list_free(&membership->last);
    partition_list_free(&membership->target);
}

bool membership_is_changing(const struct membership *membership)
{
    return membership->change_done != membership->change_number;
}

const struct partition_list *membership_owned(const struct membership *membership)
{
    return membership_is_changing(membership) ? &membership->before : &membership->owned;
}

/* Starts to change the application's assignment to `owned`.  Takes ownership of the list's memory. */
static void begin_change(struct membership *membership, enum membership_change change,
                         struct partition_list *owned)
{
    if (membership_is_changing(membership)) {
        partition_list_free(&membership->owned);
    } else {
        partition_list_free(&membership->before);
        membership->before = membership->owned;
    }
    membership->owned = *owned;
    *owned = (struct partition_list){0};
    membership->change = change;
    membership->change_number++;
}

static void set_id(struct membership *membership, struct str id)
{
    if (id.length < sizeof membership->id)
        snprintf(membership->id, sizeof membership->id, "%.*s", STR_FORMAT(id));
}

static void take_generation(struct membership *membership, int32_t generation)
{
    membership->generation = generation;
    if (!membership_is_in(membership))
        return;
    memcpy(membership->last_id, membership->id, sizeof membership->id);
    membership->last_generation = generation;
}

/* The coordinator no longer knows this member. */
static void lose_all(struct membership *membership)
{
    struct partition_list nothing = {0};

    membership->losses += membership_is_in(membership);
    membership->generation = no_generation(membership);
    membership->joined = false;
    membership->rejoin = true;
    membership->knows_target = membership->announced = false;
    membership->changed = true;
    partition_list_free(&membership->target);
    partition_list_free(&membership->last);
    if (membership->owned.count > 0 || membership_is_changing(membership))
        begin_change(membership, CHANGE_LOSE, &nothing);
}

/* ---- calls from the application ---- */

void membership_subscribe(struct membership *membership, const char *const *topics, size_t count)
{
    membership->topics = topics;
    membership->topic_count = count;
    membership->wanted = true;
    membership->fatal = PST_ERR_NONE;
    membership->rejoin = true;
    membership->changed = true;
    if (!membership->config.classic)
        membership->heartbeat_at_us = 0; /* the heartbeat sends the subscription */
    membership->not_before_us = 0;
    membership->failures = 0;
    membership->leaving = false;
}

void membership_request_rebalance(struct membership *membership)
{
    membership->rejoin = true;
}

void membership_change_done(struct membership *membership, uint64_t number, int64_t now_us)
{
    if (number != membership->change_number)
        return; /* a newer change has replaced it */
    membership->change_done = number;
    if (!membership->config.classic) { /* the coordinator waits for the acknowledgement */
        membership->changed = true;
        membership->heartbeat_at_us = now_us;
    }
}

void membership_expire(struct membership *membership)
{
    if (membership->wanted && membership_is_in(membership))
        membership->absent = true;
}

void membership_return(struct membership *membership)
{
    membership->absent = false;
}

void membership_leave(struct membership *membership)
{
    membership->leaving = true;
    membership->wanted = false;
    membership->not_before_us = 0;
    membership->failures = 0;
    membership->change_done = membership->change_number;
    membership_free(membership);
}

/* Returns true if the coordinator knows this member, or soon will. */
static bool is_known_to_coordinator(const struct membership *membership)
{
    return membership_is_in(membership) || membership->must_leave ||
           (membership->config.classic && membership->id[0] != '\0');
}

bool membership_is_out(const struct membership *membership)
{
    return !is_known_to_coordinator(membership);
}

/* ---- the next step ---- */

static bool is_subscribed_topic(const struct membership *membership, const char *topic)
{
    size_t at;

    BISECT(at, membership->topic_count, strcmp(membership->topics[at], topic) < 0);
    return at < membership->topic_count && strcmp(membership->topics[at], topic) == 0;
}

/* Called before a classic member joins.  Returns true if the application must revoke partitions first. */
static bool release_owned(struct membership *membership)
{
    struct partition_list kept = {0};

    if (membership->config.cooperative)
        for (size_t i = 0; i < membership->owned.count; i++) {
            const struct pst_partition_name *item = &membership->owned.items[i];

            if (is_subscribed_topic(membership, item->topic) &&
                !partition_list_add(&kept, item->topic, item->partition))
                break; /* out of memory: revoke more than necessary */
        }
    if (kept.count == membership->owned.count) {
        partition_list_free(&kept);
        return false;
    }
    partition_list_free(&membership->last);
    if (!partition_list_add_rest(&membership->last, &membership->owned, NULL))
        partition_list_free(&membership->last); /* a sticky assignor will not know them */
    begin_change(membership, CHANGE_RELEASE, &kept);
    return true;
}

/* Consumer protocol: starts a change if the target differs from the assignment. */
static void reconcile(struct membership *membership)
{
    struct partition_list owned = {0};

    if (partition_list_equal(&membership->target, &membership->owned) &&
        (membership->announced || !membership->knows_target))
        return;
    membership->announced = true;
    if (partition_list_add_rest(&owned, &membership->target, NULL))
        begin_change(membership, CHANGE_TAKE, &owned);
    partition_list_free(&owned);
}

static enum membership_step rest(int64_t until_us, int64_t *ret_wake_us)
{
    *ret_wake_us = until_us;
    return MEMBERSHIP_REST;
}

enum membership_step membership_next(struct membership *membership, int64_t now_us, int64_t *ret_wake_us)
{
    if ((membership->leaving || membership->absent || membership->must_leave) && !membership->left) {
        if (!is_known_to_coordinator(membership))
            return rest(INT64_MAX, ret_wake_us);
        return now_us >= membership->not_before_us ? MEMBERSHIP_LEAVE
                                                   : rest(membership->not_before_us, ret_wake_us);
    }
    if (membership->in_flight || !membership->wanted || membership->absent)
        return rest(INT64_MAX, ret_wake_us);
    if (now_us < membership->not_before_us)
        return rest(membership->not_before_us, ret_wake_us);
    if (membership->joined)
        return MEMBERSHIP_SYNC;
    if (!membership_is_changing(membership)) {
        if (!membership->config.classic && membership_is_in(membership)) {
            if (!membership->changed) /* the last change has been acknowledged */
                reconcile(membership);
        } else if (membership->rejoin && !(membership->config.classic && release_owned(membership))) {
            return MEMBERSHIP_JOIN;
        }
    }
    if (!membership_is_in(membership))
        return rest(INT64_MAX, ret_wake_us); /* until the change is complete */
    return now_us >= membership->heartbeat_at_us ? MEMBERSHIP_HEARTBEAT
                                                 : rest(membership->heartbeat_at_us, ret_wake_us);
}

void membership_sent(struct membership *membership, enum membership_step step, int64_t now_us)
{
    membership->in_flight = true;
    membership->changed = false;
    membership->left = step == MEMBERSHIP_LEAVE;
    membership->awaits_rebalance = step == MEMBERSHIP_JOIN || step == MEMBERSHIP_SYNC;
    if (step == MEMBERSHIP_JOIN)
        membership->rejoin = false;
    membership->heartbeat_at_us = now_us + membership->config.heartbeat_interval_us;
}

/* ---- responses ---- */

static void succeeded(struct membership *membership)
{
    membership->confirmed = true;
    membership->in_flight = false;
    membership->failures = 0;
    membership->not_before_us = 0;
}

void membership_joined(struct membership *membership, struct str id, int32_t generation)
{
    unsigned failures = membership->failures;

    succeeded(membership);
    set_id(membership, id);
    take_generation(membership, generation);
    membership->failures = failures; /* the backoff keeps growing until a sync succeeds too */
    membership->joined = true;
}

void membership_named(struct membership *membership, struct str id)
{
    succeeded(membership);
    set_id(membership, id);
    membership->rejoin = true;
}

void membership_synced(struct membership *membership, struct partition_list *assigned, int64_t now_us)
{
    succeeded(membership);
    membership->joined = false;
    membership->heartbeat_at_us = now_us + membership->config.heartbeat_interval_us;
    for (size_t i = 0; i < membership->owned.count && !membership->rejoin; i++) {
        const struct pst_partition_name *item = &membership->owned.items[i];

        membership->rejoin = !partition_list_has(assigned, item->topic, item->partition);
    }
    begin_change(membership, CHANGE_TAKE, assigned);
}

void membership_alive(struct membership *membership)
{
    succeeded(membership);
}

void membership_heartbeat_done(struct membership *membership, struct str id, int32_t epoch,
                               int64_t interval_us, struct partition_list *target, int64_t now_us)
{
    succeeded(membership);
    if (id.length > 0)
        set_id(membership, id);
    take_generation(membership, epoch);
    if (interval_us > 0)
        membership->config.heartbeat_interval_us = interval_us;
    if (!membership->changed) /* otherwise a heartbeat must report the change at once */
        membership->heartbeat_at_us = now_us + membership->config.heartbeat_interval_us;
    if (target != NULL)
        membership_retarget(membership, target);
}

void membership_retarget(struct membership *membership, struct partition_list *target)
{
    partition_list_free(&membership->target);
    membership->target = *target;
    *target = (struct partition_list){0};
}

void membership_left(struct membership *membership)
{
    succeeded(membership);
    membership->left = membership->must_leave = false;
    lose_all(membership);
    if (membership->config.classic)
        membership->id[0] = '\0';
}

void membership_stop(struct membership *membership, pst_err_t code)
{
    membership->fatal = code;
    membership->wanted = membership->in_flight = membership->left = false;
    lose_all(membership);
}

static void doubt_membership(struct membership *membership)
{
    membership->must_leave = membership->config.is_static && !membership->config.classic;
}

bool membership_check_session(struct membership *membership, int64_t now_us, int64_t *ret_wake_us)
{
    const struct membership_config *config = &membership->config;

    if (membership->confirmed)
        membership->session_ends_us = now_us + max_i64(config->session_us, 2 * config->heartbeat_interval_us);
    membership->confirmed = false;
    *ret_wake_us = INT64_MAX;
    if (!membership->wanted || !membership_is_in(membership) ||
        (membership->in_flight && membership->awaits_rebalance))
        return true;
    if (now_us < membership->session_ends_us) {
        *ret_wake_us = membership->session_ends_us;
        return true;
    }
    membership->in_flight = membership->left = false;
    doubt_membership(membership);
    lose_all(membership);
    return false;
}

static void try_step_later(struct membership *membership, int64_t now_us)
{
    membership->not_before_us = now_us + backoff_us(membership->config.retry_us,
                                                    membership->config.retry_us_max, membership->failures++);
    membership->heartbeat_at_us = membership->not_before_us;
}

enum membership_verdict membership_refused(struct membership *membership, enum membership_step step,
                                           pst_err_t code, int64_t now_us)
{
    membership->in_flight = false;
    membership->left = false;
    if (step == MEMBERSHIP_JOIN || step == MEMBERSHIP_SYNC) { /* the leader cannot repeat its assignment */
        membership->joined = false;
        membership->rejoin = true;
    }
    if (!membership->config.classic)
        membership->changed = true; /* the coordinator may not have received the request */
    switch (code) {
    case KAFKA_REBALANCE_IN_PROGRESS:
        membership->confirmed = true;
        membership->joined = false;
        membership->rejoin = true;
        return MEMBERSHIP_CONTINUES;
    case KAFKA_UNKNOWN_MEMBER_ID:
        if (membership->config.classic)
            membership->id[0] = '\0';
        lose_all(membership);
        return MEMBERSHIP_CONTINUES;
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_FENCED_MEMBER_EPOCH:
        lose_all(membership);
        return MEMBERSHIP_CONTINUES;
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case PST_ERR_TRANSPORT:
    case PST_ERR_CLOSED:
    case PST_ERR_TIMED_OUT:
        if (step == MEMBERSHIP_JOIN)
            doubt_membership(membership);
        try_step_later(membership, now_us);
        return MEMBERSHIP_SEEKS_COORDINATOR;
    default:
        break;
    }
    if (step == MEMBERSHIP_LEAVE && error_action(code) != ERROR_RETRY) {
        membership_left(membership); /* the session timeout will remove the member */
        return MEMBERSHIP_CONTINUES;
    }
    if (error_action(code) == ERROR_FATAL) {
        membership_stop(membership, code);
        return MEMBERSHIP_FAILED;
    }
    if (code == KAFKA_GROUP_ID_NOT_FOUND) /* only a join can create the group again */
        lose_all(membership);
    try_step_later(membership, now_us);
    return error_action(code) == ERROR_RETRY ? MEMBERSHIP_CONTINUES : MEMBERSHIP_REFUSED;
}
