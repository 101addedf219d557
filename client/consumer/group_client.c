#include "client/consumer/group_client.h"

#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

#define POLL_CHECKS 10 /* in each max.poll.interval.ms */

struct group_identity group_client_identity(const struct group_client *group, bool is_member)
{
    const struct membership *membership = &group->membership;

    if (!is_member || membership->last_generation < 0)
        return (struct group_identity){.group_id = group->group_id, .member_id = "", .generation = -1};
    return (struct group_identity){.group_id = group->group_id,
                                   .member_id = membership->last_id,
                                   .instance_id = group->instance_id,
                                   .generation = membership->last_generation};
}

/* ---- events for the application's thread ---- */

static void publish_change(struct group_client *group)
{
    const struct membership *membership = &group->membership;
    struct pst_consumer *consumer = group->consumer;
    struct consumer_events *events = &consumer->events;
    struct partition_list owned = {0};

    if (membership->change_number == group->published || !membership_is_changing(membership))
        return;
    if (!partition_list_add_rest(&owned, &membership->owned, NULL)) {
        partition_list_free(&owned);
        return; /* the next pump tries again */
    }
    group->published = membership->change_number;
    pthread_mutex_lock(&consumer->lock);
    partition_list_free(&events->owned);
    events->owned = owned;
    events->change = membership->change;
    events->change_number = membership->change_number;
    events->has_change = true;
    consumer_signal_events(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

static void withdraw_member_request(struct group_client *group)
{
    if (group->current != NULL)
        request_withdraw(group->current);
    group->current = NULL;
}

void group_client_report(struct group_client *group, pst_err_t code, struct str message)
{
    struct pst_event event = {.type = PST_EVENT_REFUSED, .code = code};
    struct pst_error error;

    if (message.length == 0)
        message = str_of(pst_err_text(code));
    error_set(&error, code, "group %.100s: %.*s", group->group_id, STR_FORMAT(message));
    if (error_action(code) == ERROR_FATAL) {
        withdraw_member_request(group);
        membership_stop(&group->membership, code);
        group_client_forget_pattern(group); /* a new topic must not make the member join again */
        publish_change(group);              /* report the lost partitions before the error */
        consumer_queue_failure(group->consumer, code, NULL, error.text);
    } else if (consumer_note_refusal(group->consumer, &group->refusals, event, error.text) &&
               consumer_queue_failure(group->consumer, code, NULL, error.text)) {
        group->refusals.returned = code;
    }
}

/* ---- the coordinator ---- */

void group_client_lose_coordinator(struct group_client *group)
{
    group->coordinator.node = NULL;
}

static void on_group_coordinator_found(struct coordinator *coordinator, pst_err_t code, const char *text)
{
    struct group_client *group = CONTAINER_OF(coordinator, struct group_client, coordinator);

    if (code != PST_ERR_NONE) {
        group_client_report(group, code, str_of(text));
        if (!consumer_error_may_pass(code))
            group_client_settle_commits(group, code, text);
    } else if (coordinator->node != NULL && !group->membership.wanted) {
        group->refusals = (struct refusals){0};
    }
    group_client_pump(group);
}

/* ---- membership requests ---- */

static void free_member_request(struct request *request)
{
    free(CONTAINER_OF(request, struct member_request, request));
}

void group_client_refused(struct group_client *group, enum membership_step step, pst_err_t code,
                          struct str broker_message)
{
    switch (membership_refused(&group->membership, step, code, client_now_us(group->client))) {
    case MEMBERSHIP_CONTINUES:
        break;
    case MEMBERSHIP_SEEKS_COORDINATOR:
        group_client_lose_coordinator(group);
        break;
    case MEMBERSHIP_REFUSED:
    case MEMBERSHIP_FAILED:
        group_client_report(group, code, broker_message);
        break;
    }
}

static void on_member_response(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct member_request *request = CONTAINER_OF(base, struct member_request, request);
    struct group_client *group = request->group;

    group->current = NULL;
    if (code != PST_ERR_NONE)
        group_client_refused(group, request->step, code, str_of(text));
    else
        request->take(request, response);
    if (group->membership.failures == 0 && request->step == MEMBERSHIP_HEARTBEAT)
        group->refusals = (struct refusals){0};
    group_client_pump(group);
}

/* Returns the separate connection to the coordinator for membership requests. */
static struct channel *member_channel(struct group_client *group)
{
    struct node *node = group->coordinator.node;

    if (group->channel == NULL)
        group->channel = channel_new(&group->client->cluster.env, node->host, node->port);
    else
        channel_move(group->channel, node->host, node->port);
    if (group->channel != NULL && group->channel_node != NULL && group->channel_node != node)
        channel_break(group->channel, PST_ERR_CLOSED, "the coordinator has moved");
    group->channel_node = node;
    return group->channel;
}

void group_client_send(struct group_client *group, enum membership_step step, const struct request *spec,
                       void (*take)(struct member_request *request, const void *response), int64_t timeout_ms)
{
    struct member_request *request = calloc(1, sizeof *request);
    struct cluster *cluster = &group->client->cluster;

    withdraw_member_request(group); /* a leave replaces the request in flight */
    if (request == NULL) {
        group_client_refused(group, step, PST_ERR_NO_MEMORY, str_null());
        return;
    }
    request->request = *spec;
    request->request.on_response = on_member_response;
    request->request.free_request = free_member_request;
    request->group = group;
    request->step = step;
    request->take = take;
    request->whole = group->membership.changed || step == MEMBERSHIP_JOIN;
    group->current = &request->request;
    membership_sent(&group->membership, step, client_now_us(group->client));
    /* A leave uses another connection, so that it does not queue behind a join that may take minutes. */
    request_send(group->client, &request->request,
                 step == MEMBERSHIP_LEAVE ? cluster_channel(cluster, group->coordinator.node, CHANNEL_CONTROL)
                                          : member_channel(group),
                 &group->in_flight, timeout_ms);
}

/* ---- the pump ---- */

/* Enforces max.poll.interval.ms.  After half of it, the descriptor asks an event loop for a poll. */
static int64_t watch_polls(struct group_client *group, int64_t now_us)
{
    struct pst_consumer *consumer = group->consumer;
    int64_t interval_us = client_option(group->client, OPTION_POLL_INTERVAL) * 1000;
    uint64_t polls = consumer->polls;

    if (polls != group->polls || polls % 2 == 1)
        group->polled_us = now_us;
    group->polls = polls;
    if (now_us - group->polled_us >= interval_us / 2) {
        pthread_mutex_lock(&consumer->lock);
        consumer_signal_events(consumer);
        pthread_mutex_unlock(&consumer->lock);
    }
    if (now_us - group->polled_us < interval_us)
        membership_return(&group->membership);
    else
        membership_expire(&group->membership);
    if (group->membership.absent && !consumer->is_absent)
        events_emit(&group->client->events,
                    (struct pst_event){.type = PST_EVENT_GROUP, .code = PST_ERR_TIMED_OUT},
                    "group %s: the member leaves, because it has not polled for max.poll.interval.ms",
                    group->group_id);
    consumer->is_absent = group->membership.absent;
    return now_us + interval_us / POLL_CHECKS;
}

static int64_t watch_group_session(struct group_client *group, int64_t now_us)
{
    int64_t wake_us;

    if (membership_check_session(&group->membership, now_us, &wake_us))
        return wake_us;
    events_emit(&group->client->events,
                (struct pst_event){.type = PST_EVENT_GROUP, .code = PST_ERR_TIMED_OUT},
                "group %s: the member gives up its partitions, because no heartbeat has succeeded for "
                "session.timeout.ms",
                group->group_id);
    withdraw_member_request(group);
    group_client_lose_coordinator(group);
    if (group->channel != NULL)
        channel_break(group->channel, PST_ERR_CLOSED, "the group session has expired");
    return wake_us;
}

/* Returns false if the step has to wait. */
static bool take_step(struct group_client *group, enum membership_step step)
{
    if (group->coordinator.node == NULL) {
        group->needs_coordinator = true;
        return false;
    }
    if (group->last_commits > 0 && (step == MEMBERSHIP_LEAVE || step == MEMBERSHIP_JOIN) &&
        membership_is_in(&group->membership))
        return false;
    if (!group->membership.config.classic) {
        group_client_heartbeat_848(group, step);
        return true;
    }
    switch (step) {
    case MEMBERSHIP_JOIN:
        group_client_join(group);
        return true;
    case MEMBERSHIP_SYNC:
        return group_client_sync(group);
    case MEMBERSHIP_HEARTBEAT:
        group_client_heartbeat(group);
        return true;
    case MEMBERSHIP_LEAVE:
        group_client_leave(group);
        return true;
    case MEMBERSHIP_REST:
        break;
    }
    return false;
}

/* Wakes the caller of pst_consumer_close, which waits for the leave and for pending commits. */
static void signal_left(struct group_client *group)
{
    struct pst_consumer *consumer = group->consumer;
    bool left =
        group->membership.leaving && membership_is_out(&group->membership) && list_is_empty(&group->commits);

    if (consumer->has_left == left)
        return;
    pthread_mutex_lock(&consumer->lock);
    consumer->has_left = left;
    pthread_cond_signal(&consumer->arrived);
    if (left)
        ready_fd_set(&consumer->ready, true);
    pthread_mutex_unlock(&consumer->lock);
}

/* Returns the time of the next check. */
static int64_t pump_group_client_once(struct group_client *group)
{
    int64_t now_us = client_now_us(group->client), wake_us = INT64_MAX, next_us;
    enum membership_step step;

    group->needs_coordinator = false;
    next_us = watch_group_session(group, now_us);
    next_us = min_i64(next_us, group_client_auto_commit(group, now_us));
    next_us = min_i64(next_us, group_client_pump_commits(group, now_us)); /* a step may end the membership */
    if (group->applied_change != 0 && group->last_commits == 0) {
        membership_change_done(&group->membership, group->applied_change, now_us);
        group->applied_change = 0;
    }
    if (group->membership.wanted || group->pattern != NULL)
        next_us =
            min_i64(next_us, min_i64(watch_polls(group, now_us), group_client_watch_topics(group, now_us)));
    do {
        step = membership_next(&group->membership, now_us, &wake_us);
        publish_change(group);
    } while (step != MEMBERSHIP_REST && take_step(group, step));
    next_us = min_i64(next_us, wake_us);
    next_us = min_i64(next_us, group_client_fetch_offsets(group, now_us));
    signal_left(group);
    if (!group->needs_coordinator)
        return next_us;
    coordinator_seek(&group->coordinator);
    return group->coordinator.seeking ? next_us : min_i64(next_us, group->coordinator.seek_at_us);
}

void group_client_pump(struct group_client *group)
{
    int64_t next_us = INT64_MAX;

    if (group->pumping || group->closing) {
        group->pump_again = true;
        return;
    }
    group->pumping = true;
    do {
        group->pump_again = false;
        next_us = pump_group_client_once(group);
    } while (group->pump_again && !group->closing);
    group->pumping = false;
    if (next_us == INT64_MAX)
        reactor_disarm(&group->client->reactor, &group->timer);
    else
        reactor_arm(&group->client->reactor, &group->timer, next_us);
}

/* ---- lifecycle ---- */

static void on_group_client_timer(struct timer *timer)
{
    group_client_pump(CONTAINER_OF(timer, struct group_client, timer));
}

/* Parses partition.assignment.strategy.  The group uses an assignor that all its members support. */
static pst_err_t read_strategies(struct group_client *group, struct pst_error *error)
{
    const char *at = group->client->config->text[OPTION_STRATEGY];

    group->membership.config.cooperative = true;
    while (*at != '\0') {
        size_t length = strcspn(at, ", ");
        const struct strategy *strategy = strategy_find(str_of_bytes(at, length));

        if (length > 0 && (strategy == NULL || group->offered_count == STRATEGY_COUNT))
            return error_set(error, PST_ERR_INVALID_CONFIG,
                             "partition.assignment.strategy: %.*s is not range, roundrobin, sticky or "
                             "cooperative-sticky, or there are too many",
                             (int)length, at);
        if (length > 0) {
            group->offered[group->offered_count++] = strategy;
            group->membership.config.cooperative &= strategy->cooperative;
        }
        at += length + (at[length] != '\0');
    }
    return group->offered_count > 0
               ? PST_ERR_NONE
               : error_set(error, PST_ERR_INVALID_CONFIG, "partition.assignment.strategy is empty");
}

static void init_membership(struct group_client *group)
{
    const struct pst_config *config = group->client->config;
    struct membership_config membership = {
        .classic = config->number[OPTION_GROUP_PROTOCOL] == 0,
        .is_static = group->instance_id != NULL,
        .heartbeat_interval_us = config->number[OPTION_HEARTBEAT_INTERVAL] * 1000,
        .retry_us = config->number[OPTION_RETRY] * 1000,
        .retry_us_max = config->number[OPTION_RETRY_MAX] * 1000,
        .session_us = config->number[OPTION_SESSION_TIMEOUT] * 1000,
    };
    struct uuid id = uuid_random();

    membership_init(&group->membership, &membership);
    if (!membership.classic) /* in the consumer protocol, the member generates its own id */
        uuid_format(&id, group->membership.id);
}

pst_err_t group_client_new(struct pst_consumer *consumer, struct group_client **ret, struct pst_error *error)
{
    const struct pst_config *config = consumer->client->config;
    struct group_client *group;
    pst_err_t code;

    *ret = NULL;
    if (config->text[OPTION_GROUP_ID][0] == '\0')
        return PST_ERR_NONE;
    group = calloc(1, sizeof *group);
    if (group == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    group->consumer = consumer;
    group->client = consumer->client;
    group->group_id = config->text[OPTION_GROUP_ID];
    if (config->text[OPTION_GROUP_INSTANCE][0] != '\0')
        group->instance_id = config->text[OPTION_GROUP_INSTANCE];
    list_init(&group->in_flight);
    group->coordinator = (struct coordinator){.client = group->client,
                                              .kind = COORDINATES_GROUP,
                                              .key = group->group_id,
                                              .in_flight = &group->in_flight,
                                              .on_response = on_group_coordinator_found};
    list_init(&group->commits);
    timer_init(&group->timer, on_group_client_timer);
    init_membership(group);
    code = read_strategies(group, error);
    if (code != PST_ERR_NONE) {
        group_client_free(group);
        return code;
    }
    *ret = group;
    return PST_ERR_NONE;
}

void group_client_detach(struct group_client *group)
{
    group->closing = true;
    reactor_disarm(&group->client->reactor, &group->timer);
    group_client_cancel_offset_fetch(group);
    request_withdraw_all(&group->in_flight);
    group_client_settle_commits(group, PST_ERR_CLOSED, "the consumer was closed");
    channel_free(group->channel);
    group->channel = NULL;
}

void group_client_free(struct group_client *group)
{
    if (group == NULL)
        return;
    group_client_forget_pattern(group);
    membership_free(&group->membership);
    plan_free(group->plan);
    free(group->topics);
    free(group->topic_errors);
    free(group->watched);
    free(group->wanted);
    free(group);
}
