/* The application's side of the share consumer. */
#include "client/share/share_client.h"

#include "client/core/call.h"
#include "client/share/share_worker.h"
#include "common/minmax.h"
#include "common/os/monotonic_cond.h"
#include "common/utf8.h"

#define CLOSE_MS           5000  /* for closing in pst_share_consumer_free */
#define RECORDS_MAX        10000 /* in one fetch: no broker locks more offsets of a partition */
#define LOCK_MS_MIN        1000  /* the shortest that a queue can have */
#define SHARE_REASON_BYTES 1000  /* a broker keeps no more */
#define RENEWAL_MS_MAX     5000
#define DELIVERY(at)       CONTAINER_OF(at, struct share_delivery, link)

/* ---- on the reactor's thread ---- */

void share_client_pump_at(struct pst_share_consumer *consumer, int64_t due_us)
{
    if (due_us >= consumer->pump_at_us)
        return;
    consumer->pump_at_us = due_us;
    reactor_arm(&consumer->client->reactor, &consumer->timer, due_us);
}

void share_client_notify(struct pst_share_consumer *consumer)
{
    pthread_mutex_lock(&consumer->lock);
    consumer->change_count++;
    ready_fd_set(&consumer->ready, true);
    pthread_cond_signal(&consumer->changed);
    pthread_mutex_unlock(&consumer->lock);
}

void share_client_report(struct pst_share_consumer *consumer, pst_err_t code, const char *topic,
                         struct str text)
{
    struct pst_event event = {.type = pst_err_is_fatal(code) ? PST_EVENT_FATAL : PST_EVENT_REFUSED,
                              .code = code,
                              .topic = topic,
                              .partition = -1};

    if (pst_err_is_fatal(consumer->failure.code))
        return;
    error_set(&consumer->failure, code, "%s%.150s: %.*s", topic == NULL ? "share group " : "",
              topic == NULL ? consumer->member.coordinator.key : topic,
              STR_FORMAT(text.length > 0 ? text : str_of(pst_err_text(code))));
    events_emit(&consumer->client->events, event, "%s", consumer->failure.text);
}

static void pump_share_consumer(struct pst_share_consumer *consumer)
{
    share_client_member_pump(consumer);
    share_client_sessions_pump(consumer);
}

static void on_share_timer(struct timer *timer)
{
    struct pst_share_consumer *consumer = CONTAINER_OF(timer, struct pst_share_consumer, timer);

    consumer->pump_at_us = INT64_MAX;
    pump_share_consumer(consumer);
}

static void share_metadata_changed(struct cluster_listener *listener)
{
    share_client_pump_at(CONTAINER_OF(listener, struct pst_share_consumer, listener), 0);
}

static void share_connection_refused(struct cluster_listener *listener, pst_err_t code, const char *text)
{
    struct pst_share_consumer *consumer = CONTAINER_OF(listener, struct pst_share_consumer, listener);

    if (!pst_err_is_fatal(consumer->failure.code))
        error_set(&consumer->failure, code, "%s", text);
    share_client_notify(consumer);
}

static void attach_share_consumer(void *arg)
{
    struct pst_share_consumer *consumer = arg;

    list_push_back(&consumer->client->cluster.listeners, &consumer->listener.link);
}

static void detach_share_consumer(void *arg)
{
    struct pst_share_consumer *consumer = arg;

    list_remove(&consumer->listener.link);
    request_withdraw_all(&consumer->in_flight);
    share_client_sessions_free(consumer);
    reactor_disarm(&consumer->client->reactor, &consumer->timer);
}

/* ---- visits: the application's thread waits while the reactor works on the state of both ---- */

enum visit_purpose { VISIT_POLL, VISIT_COMMIT, VISIT_CLOSE };

struct share_visit {
    struct pst_share_consumer *consumer;
    enum visit_purpose purpose;
    bool has_acks; /* the application may have acknowledged records since the last visit */
    int32_t room;  /* of a poll */

    bool is_done;
    uint64_t change_count;
    struct pst_error error;
};

static bool is_delivery_settled(const struct share_delivery *delivery)
{
    for (size_t i = delivery->count; i > 0; i--)
        if (!delivery->records[i - 1].is_settled)
            return false;
    return true;
}

static bool has_records_to_return(struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->taken)
        if (!DELIVERY(link)->is_read || DELIVERY(link)->returned < DELIVERY(link)->count)
            return true;
    return false;
}

/* Also frees the deliveries that a poll has finished with. */
static void hand_over_share_acks(struct pst_share_consumer *consumer, enum visit_purpose purpose)
{
    share_client_take_back_renewals(consumer);
    LIST_FOR_EACH (link, &consumer->taken) {
        struct share_delivery *delivery = DELIVERY(link);

        if (!delivery->is_read)
            continue;
        share_client_queue_acks(consumer, delivery,
                                purpose == VISIT_COMMIT || consumer->keeps_records ? 0 : delivery->returned);
        if (purpose == VISIT_POLL && is_delivery_settled(delivery))
            share_delivery_free(delivery);
    }
}

/* The leader has already released the records of a lost session. */
static void take_share_deliveries(struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->arrived) {
        list_remove(link);
        list_push_back(&consumer->taken, link);
    }
    LIST_FOR_EACH (taken, &consumer->taken)
        if (DELIVERY(taken)->generation != DELIVERY(taken)->session->generation)
            share_delivery_free(DELIVERY(taken));
}

static bool has_locked_delivery(struct list *deliveries, const struct share_client_session *session)
{
    LIST_FOR_EACH (link, deliveries) {
        const struct share_delivery *delivery = DELIVERY(link);

        if (delivery->session == session && delivery->generation == session->generation &&
            (!delivery->is_read || !is_delivery_settled(delivery)))
            return true;
    }
    return false;
}

/* Locks end with their connection, so a channel is in use from the arrival of a record until all
 * are settled. */
static void let_share_channels_idle(struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->sessions) {
        struct share_client_session *session = CONTAINER_OF(link, struct share_client_session, link);

        if (!has_locked_delivery(&consumer->arrived, session) &&
            !has_locked_delivery(&consumer->taken, session))
            channel_set_in_use(session->channel, false);
    }
}

static void run_share_visit(void *arg)
{
    struct share_visit *visit = arg;
    struct pst_share_consumer *consumer = visit->consumer;
    struct pst_error *failure = visit->purpose == VISIT_POLL ? &consumer->failure : &consumer->ack_failure;

    if (visit->has_acks)
        hand_over_share_acks(consumer, visit->purpose);
    consumer->is_committing |= visit->purpose == VISIT_COMMIT;
    consumer->is_closing = visit->purpose == VISIT_CLOSE;
    if (visit->purpose == VISIT_POLL) {
        take_share_deliveries(consumer);
        visit->is_done = has_records_to_return(consumer) || failure->code != PST_ERR_NONE;
        consumer->wanted = visit->is_done ? 0 : visit->room;
    }
    visit->change_count = consumer->change_count; /* only this thread writes it */
    pump_share_consumer(consumer);
    let_share_channels_idle(consumer);
    if (visit->purpose != VISIT_POLL)
        visit->is_done = share_client_sessions_are_settled(consumer) &&
                         (visit->purpose == VISIT_COMMIT || !consumer->member.has_asked);
    if (visit->is_done) {
        visit->error = *failure;
        if (!pst_err_is_fatal(failure->code))
            failure->code = PST_ERR_NONE;
    }
}

/* Returns 0 after a change, PST_ERR_TIMED_OUT, or for a poll PST_ERR_WOKEN_UP. */
static pst_err_t await_share_change(const struct share_visit *visit, int64_t deadline_us)
{
    struct pst_share_consumer *consumer = visit->consumer;
    pst_err_t code = PST_ERR_NONE;

    pthread_mutex_lock(&consumer->lock);
    while (code == PST_ERR_NONE && consumer->change_count == visit->change_count) {
        if (visit->purpose == VISIT_POLL && consumer->wakeup_pending)
            code = PST_ERR_WOKEN_UP;
        else if (client_now_us(consumer->client) >= deadline_us)
            code = PST_ERR_TIMED_OUT;
        else
            monotonic_cond_wait(&consumer->changed, &consumer->lock, deadline_us);
    }
    if (code == PST_ERR_TIMED_OUT && visit->purpose != VISIT_COMMIT) /* a commit does not look for records */
        ready_fd_set(&consumer->ready, false);
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

/* Visits the reactor until the purpose is achieved. */
static pst_err_t visit_share_reactor(struct share_visit visit, int64_t deadline_us, struct pst_error *error)
{
    for (visit.has_acks = true;; visit.has_acks = false) {
        pst_err_t code;

        reactor_run(&visit.consumer->client->reactor, run_share_visit, &visit);
        if (visit.is_done)
            return visit.error.code == PST_ERR_NONE
                       ? PST_ERR_NONE
                       : error_set(error, visit.error.code, "%s", visit.error.text);
        code = await_share_change(&visit, deadline_us);
        if (code != PST_ERR_NONE)
            return error_set_code(error, code);
    }
}

/* ---- the public functions ---- */

static pst_err_t check_share_consumer(const struct pst_share_consumer *consumer, struct pst_error *error)
{
    if (consumer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer must be given");
    if (consumer->is_closed)
        return error_set(error, PST_ERR_CLOSED, "the share consumer is closed");
    return client_check(consumer->client, error);
}

static pst_err_t check_blocking_share_call(const struct pst_share_consumer *consumer, struct pst_error *error)
{
    pst_err_t code = check_share_consumer(consumer, error);

    return code != PST_ERR_NONE ? code : client_check_blocking(consumer->client, error);
}

/* An event loop goes on waiting for records after its poll has timed out. */
static void note_share_poll(struct pst_share_consumer *consumer)
{
    if (!consumer->ready.is_open)
        consumer->wanted = 0;
    consumer->poll_by_us =
        call_deadline_us(consumer->client, client_option(consumer->client, OPTION_POLL_INTERVAL));
}

pst_err_t pst_share_consumer_new(struct pst_client *client, struct pst_share_consumer **ret,
                                 struct pst_error *error)
{
    struct pst_share_consumer *consumer;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    code = client_check(client, error);
    if (code != PST_ERR_NONE)
        return code;
    if (pst_config_get(client->config, "group.id")[0] == '\0')
        return error_set(error, PST_ERR_INVALID_CONFIG, "a share consumer needs group.id");
    consumer = calloc(1, sizeof *consumer);
    if (consumer == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    consumer->client = client;
    consumer->pump_at_us = INT64_MAX;
    consumer->listener.changed = share_metadata_changed;
    consumer->listener.refused = share_connection_refused;
    list_init(&consumer->sessions);
    list_init(&consumer->arrived);
    list_init(&consumer->in_flight);
    list_init(&consumer->taken);
    timer_init(&consumer->timer, on_share_timer);
    pthread_mutex_init(&consumer->lock, NULL);
    monotonic_cond_init(&consumer->changed);
    share_client_member_init(consumer);
    reactor_run(&client->reactor, attach_share_consumer, consumer);
    *ret = consumer;
    return PST_ERR_NONE;
}

struct share_subscription {
    struct pst_share_consumer *consumer;
    struct arena *arena;
    struct str *topics;
    int32_t count;
};

static void change_share_subscription(void *arg)
{
    const struct share_subscription *subscription = arg;
    struct share_client_member *member = &subscription->consumer->member;

    arena_free(member->topics_arena);
    member->topics_arena = subscription->arena;
    member->topics = subscription->topics;
    member->topic_count = subscription->count;
    member->topics_are_new = true;
    member->heartbeat_at_us = 0;
    pump_share_consumer(subscription->consumer);
}

pst_err_t pst_share_subscribe(struct pst_share_consumer *consumer, const char *const *topics, size_t count,
                              struct pst_error *error)
{
    struct share_subscription subscription = {.consumer = consumer, .count = (int32_t)count};
    pst_err_t code = check_share_consumer(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (topics == NULL || count == 0 || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "give 1 to %u topics", ITEMS_MAX);
    for (size_t i = 0; i < count; i++)
        if (topics[i] == NULL || topics[i][0] == '\0')
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "topic %zu has no name", i);
    subscription.arena = arena_new(SHARE_LIST_BYTES_MAX);
    if (subscription.arena != NULL)
        subscription.topics = arena_array(subscription.arena, count, sizeof *subscription.topics);
    for (size_t i = 0; i < count; i++) {
        const struct topic *topic =
            subscription.topics == NULL ? NULL : cluster_topic(&consumer->client->cluster, topics[i], false);

        if (topic == NULL) {
            arena_free(subscription.arena);
            return error_set_code(error, PST_ERR_NO_MEMORY);
        }
        subscription.topics[i] = str_of(topic->name); /* it lives as long as the client */
    }
    consumer->is_subscribed = true;
    note_share_poll(consumer);
    reactor_run(&consumer->client->reactor, change_share_subscription, &subscription);
    return PST_ERR_NONE;
}

/* Returns the record's delivery if a poll has returned it and it has no final acknowledgement, or
 * else NULL. */
static struct share_delivery *find_holding_delivery(struct pst_share_consumer *consumer,
                                                    const struct pst_message *wanted)
{
    LIST_FOR_EACH (link, &consumer->taken) {
        struct share_delivery *delivery = DELIVERY(link);
        struct share_held_record *record =
            delivery->topic == wanted->topic && delivery->partition == wanted->partition
                ? share_delivery_find(delivery, wanted->offset)
                : NULL;

        if (record != NULL && !record->is_settled)
            return delivery;
    }
    return NULL;
}

static struct share_held_record *find_held_record(struct pst_share_consumer *consumer,
                                                  const struct pst_message *wanted)
{
    struct share_delivery *delivery = find_holding_delivery(consumer, wanted);

    return delivery == NULL ? NULL : share_delivery_find(delivery, wanted->offset);
}

/* A worker may still hold an earlier delivery of the record, whose lock has expired.  This one
 * replaces it. */
static struct pst_share_message return_share_record(struct pst_share_consumer *consumer,
                                                    struct share_delivery *delivery)
{
    const struct pst_share_message *message = &delivery->records[delivery->returned].message;
    struct share_held_record *earlier =
        consumer->keeps_records ? find_held_record(consumer, &message->record) : NULL;

    if (earlier != NULL)
        earlier->is_settled = true;
    delivery->returned++;
    return *message;
}

/* Reading a delivery decompresses it, so that happens here and not on the reactor. */
static pst_err_t return_share_records(struct pst_share_consumer *consumer, struct pst_share_message *messages,
                                      size_t room, size_t *ret_count, struct pst_error *error)
{
    LIST_FOR_EACH (link, &consumer->taken) {
        struct share_delivery *delivery = DELIVERY(link);
        pst_err_t code =
            delivery->is_read
                ? PST_ERR_NONE
                : share_delivery_read(delivery, client_option(consumer->client, OPTION_CHECK_CRCS), error);

        if (code != PST_ERR_NONE)
            return code;
    }
    LIST_FOR_EACH (next, &consumer->taken) {
        struct share_delivery *delivery = DELIVERY(next);

        while (*ret_count < room && delivery->returned < delivery->count)
            messages[(*ret_count)++] = return_share_record(consumer, delivery);
    }
    return PST_ERR_NONE;
}

static bool take_share_wakeup(struct pst_share_consumer *consumer)
{
    bool was_pending;

    pthread_mutex_lock(&consumer->lock);
    was_pending = consumer->wakeup_pending;
    consumer->wakeup_pending = false;
    pthread_mutex_unlock(&consumer->lock);
    return was_pending;
}

static pst_err_t poll_share_records(struct pst_share_consumer *consumer, int64_t timeout_ms, size_t wanted,
                                    struct pst_share_message *messages, size_t room, size_t *ret_count,
                                    struct pst_error *error)
{
    pst_err_t code =
        timeout_ms == 0 ? check_share_consumer(consumer, error) : check_blocking_share_call(consumer, error);
    int64_t deadline_us;

    if (ret_count != NULL)
        *ret_count = 0;
    if (code != PST_ERR_NONE)
        return code;
    if (messages == NULL || room == 0 || ret_count == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "messages, room and ret_count must be given");
    if (!consumer->is_subscribed)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "call pst_share_subscribe before pst_share_poll");
    if (take_share_wakeup(consumer))
        return error_set_code(error, PST_ERR_WOKEN_UP);
    deadline_us = call_deadline_us(consumer->client, timeout_ms);
    consumer->poll_by_us = INT64_MAX;
    while (code == PST_ERR_NONE && *ret_count == 0) { /* a delivery may hold only transaction markers */
        code = visit_share_reactor(
            (struct share_visit){consumer, VISIT_POLL, .room = (int32_t)min_size(wanted, RECORDS_MAX)},
            deadline_us, error);
        if (code == PST_ERR_NONE)
            code = return_share_records(consumer, messages, room, ret_count, error);
    }
    if (code == PST_ERR_WOKEN_UP)
        take_share_wakeup(consumer);
    note_share_poll(consumer);
    return code;
}

pst_err_t pst_share_poll(struct pst_share_consumer *consumer, int64_t timeout_ms,
                         struct pst_share_message *messages, size_t room, size_t *ret_count,
                         struct pst_error *error)
{
    return poll_share_records(consumer, timeout_ms, room, messages, room, ret_count, error);
}

pst_err_t pst_share_fd(struct pst_share_consumer *consumer, int *ret_fd, struct pst_error *error)
{
    pst_err_t code = check_share_consumer(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (ret_fd == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "ret_fd must be given");
    pthread_mutex_lock(&consumer->lock);
    code = ready_fd_get(&consumer->ready, ret_fd, error);
    ready_fd_set(&consumer->ready, true); /* only a poll says how many records to fetch */
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

pst_err_t share_worker_poll(struct pst_share_consumer *consumer, int64_t timeout_ms, size_t wanted,
                            struct pst_share_message *messages, size_t room, size_t *ret_count,
                            struct pst_error *error)
{
    consumer->keeps_records = true;
    return poll_share_records(consumer, timeout_ms, wanted, messages, room, ret_count, error);
}

static pst_err_t refuse_unheld_record(const struct pst_share_message *message, struct pst_error *error)
{
    return error_set(error, PST_ERR_INVALID_ARGUMENT,
                     "offset %lld is not from the last poll, or its acknowledgement has been sent",
                     (long long)message->record.offset);
}

pst_err_t pst_share_acknowledge(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                                enum pst_acknowledgement type, struct pst_error *error)
{
    struct share_held_record *record;
    pst_err_t code = check_share_consumer(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (message == NULL || type < PST_ACK_ACCEPT || type > PST_ACK_RENEW)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "give a message and one of PST_ACK_*");
    record = find_held_record(consumer, &message->record);
    if (record == NULL)
        return refuse_unheld_record(message, error);
    free(record->failure);
    record->failure = NULL;
    record->ack = (int8_t)type;
    return PST_ERR_NONE;
}

/* `how` has all but the record's position and the reason. */
static pst_err_t set_share_failure(struct pst_share_consumer *consumer,
                                   const struct pst_share_message *message, struct share_failure *how,
                                   struct str reason, struct pst_error *error)
{
    struct share_delivery *delivery = find_holding_delivery(consumer, &message->record);
    size_t reason_bytes = utf8_cut_length(reason, SHARE_REASON_BYTES);
    struct share_held_record *record;
    struct share_failure *failure;

    if (delivery == NULL)
        return refuse_unheld_record(message, error);
    if (how->delay_ms != PST_DELAY_DEFAULT && !delivery->can_delay)
        return error_set(error, PST_ERR_UNSUPPORTED,
                         "only Penstock 2 or later can delay a record; pass PST_DELAY_DEFAULT");
    failure = calloc(1, sizeof *failure + reason_bytes + 1);
    if (failure == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    how->range.topic_id = delivery->topic_id;
    how->range.partition = delivery->partition;
    how->range.first = how->range.last = message->record.offset;
    *failure = *how;
    memcpy(failure->reason, reason.at, reason_bytes);
    failure->reason[reason_bytes] = '\0';
    record = share_delivery_find(delivery, message->record.offset);
    free(record->failure);
    record->failure = failure;
    return PST_ERR_NONE;
}

pst_err_t pst_share_fail(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                         enum pst_acknowledgement type, const char *reason, int64_t delay_ms,
                         struct pst_error *error)
{
    struct share_failure how = {.range.type = (int8_t)type, .delay_ms = (int32_t)delay_ms};
    pst_err_t code = check_share_consumer(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (message == NULL || (type != PST_ACK_RELEASE && type != PST_ACK_REJECT))
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "give a message, and PST_ACK_RELEASE or PST_ACK_REJECT");
    if (delay_ms != PST_DELAY_DEFAULT &&
        (type != PST_ACK_RELEASE || delay_ms < 0 || delay_ms > PST_DELAY_MAX_MS))
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "delay_ms must be PST_DELAY_DEFAULT, or 0 to %d with PST_ACK_RELEASE",
                         PST_DELAY_MAX_MS);
    return set_share_failure(consumer, message, &how, str_of(reason != NULL ? reason : ""), error);
}

pst_err_t pst_share_commit(struct pst_share_consumer *consumer, int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = check_blocking_share_call(consumer, error);

    if (code != PST_ERR_NONE)
        return code;
    note_share_poll(consumer); /* an application that renews its locks is alive */
    return visit_share_reactor((struct share_visit){.consumer = consumer, .purpose = VISIT_COMMIT},
                               call_deadline_us(consumer->client, timeout_ms), error);
}

pst_err_t share_worker_undo(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                            int64_t timeout_ms)
{
    struct share_failure how = {
        .range.type = PST_ACK_RELEASE, .delay_ms = PST_DELAY_DEFAULT, .undoes_delivery = true};
    pst_err_t code = set_share_failure(consumer, message, &how, STR_LITERAL(""), NULL);

    return code != PST_ERR_NONE ? code : pst_share_commit(consumer, timeout_ms, NULL);
}

bool share_worker_give_back(struct pst_share_consumer *consumer, const struct pst_share_message *message,
                            int64_t held_ms, int64_t timeout_ms)
{
    const struct share_delivery *delivery = find_holding_delivery(consumer, &message->record);
    int64_t now_us = client_now_us(consumer->client);

    if (delivery == NULL || !delivery->can_undo || now_us - delivery->arrived_us < held_ms * 1000)
        return false;
    if (delivery->session->passed_over_us == 0)
        delivery->session->passed_over_us = now_us;
    share_worker_undo(consumer, message, timeout_ms);
    return true;
}

void share_worker_use_all_partitions(struct pst_share_consumer *consumer)
{
    consumer->wants_all = true;
}

bool share_worker_holds(struct pst_share_consumer *consumer, const struct pst_share_message *message)
{
    return find_held_record(consumer, &message->record) != NULL;
}

bool share_worker_has_fetched(const struct pst_share_consumer *consumer)
{
    return consumer->lock_ms > 0;
}

int32_t share_worker_renewal_ms(const struct pst_share_consumer *consumer)
{
    return (int32_t)min_i64(max_i64(consumer->lock_ms, LOCK_MS_MIN) / 4, RENEWAL_MS_MAX);
}

void pst_share_wakeup(struct pst_share_consumer *consumer)
{
    if (consumer == NULL || client_check(consumer->client, NULL) != PST_ERR_NONE)
        return;
    pthread_mutex_lock(&consumer->lock);
    consumer->wakeup_pending = true;
    ready_fd_set(&consumer->ready, true);
    pthread_cond_signal(&consumer->changed);
    pthread_mutex_unlock(&consumer->lock);
}

static void end_share_close(struct pst_share_consumer *consumer)
{
    if (!consumer->is_detached)
        reactor_run(&consumer->client->reactor, detach_share_consumer, consumer);
    consumer->is_detached = true;
}

pst_err_t pst_share_consumer_close(struct pst_share_consumer *consumer, int64_t timeout_ms,
                                   struct pst_error *error)
{
    pst_err_t code = consumer != NULL && !consumer->is_detached
                         ? client_check_blocking(consumer->client, error)
                         : check_share_consumer(consumer, error);
    struct share_visit visit = {.consumer = consumer, .purpose = VISIT_CLOSE};

    if (code != PST_ERR_NONE)
        return code;
    consumer->is_closed = true;
    code = visit_share_reactor(visit, call_deadline_us(consumer->client, timeout_ms), error);
    if (code != PST_ERR_TIMED_OUT)
        end_share_close(consumer);
    return code;
}

void pst_share_consumer_free(struct pst_share_consumer *consumer)
{
    if (consumer == NULL || client_check_blocking(consumer->client, NULL) != PST_ERR_NONE)
        return;
    if (!consumer->is_closed)
        pst_share_consumer_close(consumer, CLOSE_MS, NULL);
    end_share_close(consumer);
    LIST_FOR_EACH (link, &consumer->taken)
        share_delivery_free(DELIVERY(link));
    LIST_FOR_EACH (arrived, &consumer->arrived)
        share_delivery_free(DELIVERY(arrived));
    arena_free(consumer->member.topics_arena);
    buf_free(&consumer->member.assignment);
    ready_fd_close(&consumer->ready);
    pthread_cond_destroy(&consumer->changed);
    pthread_mutex_destroy(&consumer->lock);
    free(consumer);
}
