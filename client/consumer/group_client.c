#include "client/consumer/group_client.h"

#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

struct group_identity enrolment_identity(const struct enrolment *enrolment)
{
    const struct membership *membership = &enrolment->membership;

    if (!enrolment->consumer->is_enrolled || membership->last_generation < 0)
        return (struct group_identity){.group_id = enrolment->group_id, .member_id = "", .generation = -1};
    return (struct group_identity){.group_id = enrolment->group_id,
                                   .member_id = membership->last_id,
                                   .instance_id = enrolment->instance_id,
                                   .generation = membership->last_generation};
}

/* ---- events for the application's thread ---- */

static void publish_change(struct enrolment *enrolment)
{
    const struct membership *membership = &enrolment->membership;
    struct pst_consumer *consumer = enrolment->consumer;
    struct news *news = &consumer->news;
    struct partition_list owned = {0};

    if (membership->change_number == enrolment->published || !membership_is_changing(membership))
        return;
    if (!partition_list_add_rest(&owned, &membership->owned, NULL)) {
        partition_list_free(&owned);
        return; /* the next pump tries again */
    }
    enrolment->published = membership->change_number;
    pthread_mutex_lock(&consumer->lock);
    partition_list_free(&news->owned);
    news->owned = owned;
    news->change = membership->change;
    news->change_number = membership->change_number;
    news->has_change = true;
    consumer_tell_news(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

/* Reports the error that ended the membership.  The next poll returns it. */
static void enrolment_fail(struct enrolment *enrolment, pst_err_t code, const char *text)
{
    struct pst_consumer *consumer = enrolment->consumer;

    publish_change(enrolment); /* report the lost partitions before the error */
    pthread_mutex_lock(&consumer->lock);
    consumer->news.failure = code;
    snprintf(consumer->news.text, sizeof consumer->news.text, "group %.100s: %.140s", enrolment->group_id,
             text);
    consumer_tell_news(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

/* ---- the coordinator ---- */

void enrolment_lose_coordinator(struct enrolment *enrolment)
{
    enrolment->coordinator.node = NULL;
}

static void group_coordinator_answered(struct coordinator *coordinator, pst_err_t code, const char *text)
{
    struct enrolment *enrolment = CONTAINER_OF(coordinator, struct enrolment, coordinator);

    if (code != PST_ERR_NONE)
        enrolment_fail(enrolment, code, text);
    enrolment_pump(enrolment);
}

/* ---- membership requests ---- */

static void free_member_request(struct request *request)
{
    free(CONTAINER_OF(request, struct member_request, request));
}

void enrolment_refused(struct enrolment *enrolment, enum membership_step step, pst_err_t code,
                       struct str words)
{
    char text[PST_ERROR_TEXT_BYTES];

    switch (membership_refused(&enrolment->membership, step, code, client_now_us(enrolment->client))) {
    case MEMBERSHIP_GOES_ON:
        break;
    case MEMBERSHIP_SEEKS_COORDINATOR:
        enrolment_lose_coordinator(enrolment);
        break;
    case MEMBERSHIP_FAILED:
        if (words.length == 0)
            words = str_of(pst_err_text(code));
        snprintf(text, sizeof text, "%.*s", STR_FORMAT(words));
        enrolment_fail(enrolment, code, text);
        break;
    }
}

static void member_answered(struct request *base, pst_err_t code, const char *text, const void *response)
{
    struct member_request *request = CONTAINER_OF(base, struct member_request, request);
    struct enrolment *enrolment = request->enrolment;

    enrolment->current = NULL;
    if (code != PST_ERR_NONE)
        enrolment_refused(enrolment, request->step, code, str_of(text));
    else
        request->take(request, response);
    enrolment_pump(enrolment);
}

/* Returns the separate connection to the coordinator for membership requests. */
static struct channel *member_channel(struct enrolment *enrolment)
{
    struct node *node = enrolment->coordinator.node;

    if (enrolment->channel == NULL)
        enrolment->channel = channel_new(&enrolment->client->cluster.env, node->host, node->port);
    else
        channel_move(enrolment->channel, node->host, node->port);
    if (enrolment->channel != NULL && enrolment->channel_node != NULL && enrolment->channel_node != node)
        channel_break(enrolment->channel, PST_ERR_CLOSED, "the coordinator has moved");
    enrolment->channel_node = node;
    return enrolment->channel;
}

void enrolment_send(struct enrolment *enrolment, enum membership_step step, const struct request *spec,
                    void (*take)(struct member_request *request, const void *response), int64_t timeout_ms)
{
    struct member_request *request = calloc(1, sizeof *request);
    struct cluster *cluster = &enrolment->client->cluster;

    if (enrolment->current != NULL) /* a leave replaces the request in flight */
        request_withdraw(enrolment->current);
    enrolment->current = NULL;
    if (request == NULL) {
        enrolment_refused(enrolment, step, PST_ERR_NO_MEMORY, str_null());
        return;
    }
    request->request = *spec;
    request->request.answered = member_answered;
    request->request.free_request = free_member_request;
    request->enrolment = enrolment;
    request->step = step;
    request->take = take;
    request->whole = enrolment->membership.changed || step == MEMBERSHIP_JOIN;
    enrolment->current = &request->request;
    membership_sent(&enrolment->membership, step, client_now_us(enrolment->client));
    /* A leave uses another connection, so that it does not queue behind a join that may take minutes. */
    request_send(enrolment->client, &request->request,
                 step == MEMBERSHIP_LEAVE
                     ? cluster_channel(cluster, enrolment->coordinator.node, CHANNEL_CONTROL)
                     : member_channel(enrolment),
                 &enrolment->under_way, timeout_ms);
}

/* ---- the pump ---- */

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Enforces max.poll.interval.ms. */
static int64_t watch_polls(struct enrolment *enrolment, int64_t now_us)
{
    int64_t polled_us = atomic_load(&enrolment->consumer->polled_us);
    int64_t expires_us = polled_us == INT64_MAX
                             ? INT64_MAX
                             : polled_us + client_option(enrolment->client, OPTION_POLL_INTERVAL) * 1000;

    if (now_us < expires_us)
        membership_return(&enrolment->membership);
    else
        membership_expire(&enrolment->membership);
    atomic_store(&enrolment->consumer->is_absent, enrolment->membership.absent);
    return enrolment->membership.absent ? INT64_MAX : expires_us;
}

/* Returns false if the step has to wait. */
static bool take_step(struct enrolment *enrolment, enum membership_step step)
{
    if (enrolment->coordinator.node == NULL) {
        enrolment->needs_coordinator = true;
        return false;
    }
    if (!enrolment->membership.config.classic) {
        enrolment_heartbeat_848(enrolment, step);
        return true;
    }
    switch (step) {
    case MEMBERSHIP_JOIN:
        enrolment_join(enrolment);
        return true;
    case MEMBERSHIP_SYNC:
        return enrolment_sync(enrolment);
    case MEMBERSHIP_HEARTBEAT:
        enrolment_heartbeat(enrolment);
        return true;
    case MEMBERSHIP_LEAVE:
        enrolment_leave(enrolment);
        return true;
    case MEMBERSHIP_REST:
        break;
    }
    return false;
}

/* Wakes a thread in pst_consumer_close, which waits for the leave and for pending commits. */
static void tell_leaving(struct enrolment *enrolment)
{
    struct pst_consumer *consumer = enrolment->consumer;
    bool left = enrolment->membership.leaving && membership_is_out(&enrolment->membership) &&
                list_is_empty(&enrolment->commits);

    if (consumer->has_left == left)
        return;
    pthread_mutex_lock(&consumer->lock);
    consumer->has_left = left;
    consumer_notify(consumer);
    pthread_mutex_unlock(&consumer->lock);
}

/* Returns the time of the next check. */
static int64_t pump_enrolment_once(struct enrolment *enrolment)
{
    int64_t now_us = client_now_us(enrolment->client), wake_us = INT64_MAX, next_us = INT64_MAX;
    enum membership_step step;

    enrolment->needs_coordinator = false;
    next_us = enrolment_pump_commits(enrolment, now_us); /* first: a step may end the membership */
    if (enrolment->membership.wanted || enrolment->pattern != NULL)
        next_us = earlier(next_us,
                          earlier(watch_polls(enrolment, now_us), enrolment_watch_topics(enrolment, now_us)));
    do {
        step = membership_next(&enrolment->membership, now_us, &wake_us);
        publish_change(enrolment);
    } while (step != MEMBERSHIP_REST && take_step(enrolment, step));
    next_us = earlier(next_us, wake_us);
    next_us = earlier(next_us, enrolment_recall(enrolment, now_us));
    tell_leaving(enrolment);
    if (!enrolment->needs_coordinator)
        return next_us;
    coordinator_seek(&enrolment->coordinator);
    return enrolment->coordinator.seeking ? next_us : earlier(next_us, enrolment->coordinator.seek_at_us);
}

void enrolment_pump(struct enrolment *enrolment)
{
    int64_t next_us = INT64_MAX;

    if (enrolment->pumping || enrolment->closing) {
        enrolment->pump_again = true;
        return;
    }
    enrolment->pumping = true;
    do {
        enrolment->pump_again = false;
        next_us = pump_enrolment_once(enrolment);
    } while (enrolment->pump_again && !enrolment->closing);
    enrolment->pumping = false;
    if (next_us == INT64_MAX)
        reactor_disarm(&enrolment->client->reactor, &enrolment->timer);
    else
        reactor_arm(&enrolment->client->reactor, &enrolment->timer, next_us);
}

/* ---- lifecycle ---- */

static void on_enrolment_timer(struct timer *timer)
{
    enrolment_pump(CONTAINER_OF(timer, struct enrolment, timer));
}

/* Parses partition.assignment.strategy.  The group uses an assignor that all its members support. */
static pst_err_t read_strategies(struct enrolment *enrolment, struct pst_error *error)
{
    const char *at = enrolment->client->config->text[OPTION_STRATEGY];

    enrolment->membership.config.cooperative = true;
    while (*at != '\0') {
        size_t length = strcspn(at, ", ");
        const struct strategy *strategy = strategy_find(str_of_bytes(at, length));

        if (length > 0 && (strategy == NULL || enrolment->offered_count == STRATEGY_COUNT))
            return error_set(error, PST_ERR_INVALID_CONFIG,
                             "partition.assignment.strategy: %.*s is not range, roundrobin, sticky or "
                             "cooperative-sticky, or there are too many",
                             (int)length, at);
        if (length > 0) {
            enrolment->offered[enrolment->offered_count++] = strategy;
            enrolment->membership.config.cooperative &= strategy->cooperative;
        }
        at += length + (at[length] != '\0');
    }
    return enrolment->offered_count > 0
               ? PST_ERR_NONE
               : error_set(error, PST_ERR_INVALID_CONFIG, "partition.assignment.strategy is empty");
}

static void init_membership(struct enrolment *enrolment)
{
    const struct pst_config *config = enrolment->client->config;
    struct membership_config membership = {
        .classic = config->number[OPTION_GROUP_PROTOCOL] == 0,
        .heartbeat_interval_us = config->number[OPTION_HEARTBEAT_INTERVAL] * 1000,
        .retry_us = config->number[OPTION_RETRY] * 1000,
        .retry_us_max = config->number[OPTION_RETRY_MAX] * 1000,
    };
    struct uuid id = uuid_random();

    membership_init(&enrolment->membership, &membership);
    if (!membership.classic) /* in the consumer protocol, the member generates its own id */
        uuid_format(&id, enrolment->membership.id);
}

pst_err_t enrolment_new(struct pst_consumer *consumer, struct enrolment **ret, struct pst_error *error)
{
    const struct pst_config *config = consumer->client->config;
    struct enrolment *enrolment;
    pst_err_t code;

    *ret = NULL;
    if (config->text[OPTION_GROUP_ID][0] == '\0')
        return PST_ERR_NONE;
    enrolment = calloc(1, sizeof *enrolment);
    if (enrolment == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    enrolment->consumer = consumer;
    enrolment->client = consumer->client;
    enrolment->group_id = config->text[OPTION_GROUP_ID];
    if (config->text[OPTION_GROUP_INSTANCE][0] != '\0')
        enrolment->instance_id = config->text[OPTION_GROUP_INSTANCE];
    list_init(&enrolment->under_way);
    enrolment->coordinator = (struct coordinator){.client = enrolment->client,
                                                  .kind = COORDINATES_GROUP,
                                                  .key = enrolment->group_id,
                                                  .under_way = &enrolment->under_way,
                                                  .answered = group_coordinator_answered};
    list_init(&enrolment->commits);
    timer_init(&enrolment->timer, on_enrolment_timer);
    init_membership(enrolment);
    code = read_strategies(enrolment, error);
    if (code != PST_ERR_NONE) {
        enrolment_free(enrolment);
        return code;
    }
    *ret = enrolment;
    return PST_ERR_NONE;
}

void enrolment_detach(struct enrolment *enrolment)
{
    enrolment->closing = true;
    reactor_disarm(&enrolment->client->reactor, &enrolment->timer);
    enrolment_forget_recall(enrolment);
    request_withdraw_all(&enrolment->under_way);
    enrolment_settle_commits(enrolment);
    channel_free(enrolment->channel);
    enrolment->channel = NULL;
}

void enrolment_free(struct enrolment *enrolment)
{
    if (enrolment == NULL)
        return;
    enrolment_forget_pattern(enrolment);
    membership_free(&enrolment->membership);
    plan_free(enrolment->plan);
    free(enrolment->topics);
    free(enrolment->watched);
    free(enrolment->wanted);
    free(enrolment);
}
