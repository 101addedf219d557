/* The share consumer's sessions. It fetches only while a poll waits and no record is left, because the lock
 * on a record runs from the moment of its acquisition. Thread: the reactor's. */
#include "client/share/share_client.h"

#include "common/compare.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/share_acknowledge.h"
#include "msg/share_fetch.h"

#define EPOCH_CLOSE       (-1)
#define MODE_RECORD_LIMIT 1
#define HEAD_START_US     100000

struct session_request {
    struct request request;
    struct pst_share_consumer *consumer;
    struct share_client_session *session;
    int32_t epoch;
    int32_t max_records;
    unsigned earlier_failures;
    struct buf acks;
    struct share_failure *failure; /* owned; if it is not NULL, `acks` has only its range */
    struct buf before;             /* the session's partitions before this request */
};

#define SESSION(at) CONTAINER_OF(at, struct share_client_session, link)

/* ---- errors ---- */

static void fail_share_acks(struct pst_share_consumer *consumer, pst_err_t code, struct str text)
{
    struct pst_error failure;

    if (code == PST_ERR_TIMED_OUT) /* it would ask for a repeat of the commit, which would then succeed */
        code = KAFKA_REQUEST_TIMED_OUT;
    error_set(&failure, code, "an acknowledgement failed, so its record may come again: %.*s",
              STR_FORMAT(text.length > 0 ? text : str_of(pst_err_text(code))));
    events_emit(&consumer->client->events, (struct pst_event){.type = PST_EVENT_COMMIT_FAILED, .code = code},
                "%s", failure.text);
    if (consumer->ack_failure.code == PST_ERR_NONE)
        consumer->ack_failure = failure;
}

/* An error that a retry will not cure goes to the next poll. */
static void back_off_share_session(const struct session_request *sent, pst_err_t code, const char *topic)
{
    struct pst_share_consumer *consumer = sent->consumer;

    if (error_action(code) != ERROR_RETRY)
        share_client_report(consumer, code, topic, str_null());
    sent->session->failures = sent->earlier_failures + 1;
    sent->session->fetch_at_us =
        client_now_us(consumer->client) + config_backoff_us(consumer->client->config, sent->earlier_failures);
    cluster_refresh(&consumer->client->cluster);
}

static void free_share_failures(struct list *failures)
{
    LIST_FOR_EACH (link, failures)
        free(CONTAINER_OF(link, struct share_failure, link));
    list_init(failures);
}

static bool has_queued_acks(const struct share_client_session *session)
{
    return session->acks.length > 0 || !list_is_empty(&session->failed_records);
}

static void lose_share_session(struct share_client_session *session)
{
    free_share_failures(&session->failed_records);
    session->epoch = 0;
    session->generation++;
    buf_reset(&session->targets);
    buf_reset(&session->acks);
}

/* Handles the outcome of a request as a whole. Returns true if it has succeeded. */
static bool end_session_request(const struct session_request *sent, pst_err_t code, struct str text)
{
    struct share_client_session *session = sent->session;

    session->current = NULL;
    session->awaits_acks = false;
    session->failures = 0;
    share_client_pump_at(sent->consumer, 0);
    if (code != PST_ERR_NONE && (sent->acks.length > 0 || has_queued_acks(session)))
        fail_share_acks(sent->consumer, code, text);
    if (code != PST_ERR_NONE && sent->epoch != EPOCH_CLOSE)
        back_off_share_session(sent, code, NULL);
    if (code != PST_ERR_NONE || sent->epoch == EPOCH_CLOSE)
        lose_share_session(session);
    else
        session->epoch = sent->epoch == INT32_MAX ? 1 : sent->epoch + 1;
    return code == PST_ERR_NONE;
}

/* ---- ShareFetch ---- */

static bool fill_share_fetch(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct session_request *sent = CONTAINER_OF(request, struct session_request, request);
    const struct pst_client *client = sent->consumer->client;
    struct share_fetch_request *it = message;

    it->group_id = str_of(sent->consumer->member.coordinator.key);
    it->member_id = str_of(sent->consumer->member.id);
    it->share_session_epoch = sent->epoch;
    it->max_wait_ms = (int32_t)client_option(client, OPTION_FETCH_WAIT);
    it->min_bytes = (int32_t)client_option(client, OPTION_FETCH_MIN_BYTES);
    it->max_bytes = (int32_t)client_option(client, OPTION_FETCH_MAX_BYTES);
    it->max_records = it->batch_size = sent->max_records;
    it->share_acquire_mode = version >= 2 ? MODE_RECORD_LIMIT : 0;
    it->wants_undo = true;
    return share_fetch_fill(it, &sent->session->targets, &sent->before, &sent->acks, arena);
}

static void take_share_partition(const struct session_request *sent, const struct uuid *topic_id,
                                 const struct share_fetch_response_partition_data *from,
                                 const struct share_fetch_response *response)
{
    struct pst_share_consumer *consumer = sent->consumer;
    const struct topic *topic = cluster_topic_by_id(&consumer->client->cluster, topic_id);
    struct share_delivery *delivery;

    if (from->acknowledge_error_code != KAFKA_NONE)
        fail_share_acks(consumer, from->acknowledge_error_code, from->acknowledge_error_message);
    if (topic == NULL) /* it has been deleted */
        return;
    if (from->error_code != KAFKA_NONE)
        back_off_share_session(sent, from->error_code, topic->name);
    if (from->error_code != KAFKA_NONE || from->acquired_records_count <= 0)
        return;
    delivery = share_delivery_new(from, sent->request.frame);
    if (delivery == NULL) {
        back_off_share_session(sent, PST_ERR_BAD_RESPONSE, topic->name);
        return;
    }
    delivery->session = sent->session;
    delivery->generation = sent->session->generation;
    delivery->topic = topic->name;
    delivery->topic_id = *topic_id;
    delivery->arrived_us = client_now_us(consumer->client);
    delivery->can_undo = response->can_undo;
    delivery->can_delay = response->can_delay;
    list_push_back(&consumer->arrived, &delivery->link);
    channel_set_in_use(sent->session->channel, true);
}

static void on_share_fetch_response(struct request *request, pst_err_t code, const char *text,
                                    const void *message)
{
    const struct session_request *sent = CONTAINER_OF(request, struct session_request, request);
    const struct share_fetch_response *response = message;

    if (end_session_request(sent, response == NULL ? code : response->error_code,
                            response == NULL ? str_of(text) : response->error_message) &&
        response != NULL) {
        sent->consumer->can_undo |= response->can_undo;
        if (response->acquisition_lock_timeout_ms > 0)
            sent->consumer->lock_ms = response->acquisition_lock_timeout_ms;
        for (int32_t i = 0; i < response->responses_count; i++)
            for (int32_t k = 0; k < response->responses[i].partitions_count; k++)
                take_share_partition(sent, &response->responses[i].topic_id,
                                     &response->responses[i].partitions[k], response);
    }
    share_client_notify(sent->consumer);
}

/* ---- ShareAcknowledge ---- */

static bool fill_share_acknowledge(struct request *request, int16_t version, struct arena *arena,
                                   void *message)
{
    const struct session_request *sent = CONTAINER_OF(request, struct session_request, request);
    struct share_acknowledge_request *it = message;

    (void)version;
    it->group_id = str_of(sent->consumer->member.coordinator.key);
    it->member_id = str_of(sent->consumer->member.id);
    it->share_session_epoch = sent->epoch;
    if (sent->failure != NULL) {
        if (sent->failure->reason[0] != '\0')
            it->reason = str_of(sent->failure->reason);
        it->delay_ms = sent->failure->delay_ms;
        it->undoes_delivery = sent->failure->undoes_delivery;
    }
    return share_acknowledge_fill(it, &sent->acks, arena);
}

static void on_share_acknowledge_response(struct request *request, pst_err_t code, const char *text,
                                          const void *message)
{
    const struct session_request *sent = CONTAINER_OF(request, struct session_request, request);
    const struct share_acknowledge_response *response = message;

    if (end_session_request(sent, response == NULL ? code : response->error_code,
                            response == NULL ? str_of(text) : response->error_message) &&
        response != NULL) {
        for (int32_t i = 0; i < response->responses_count; i++) {
            for (int32_t k = 0; k < response->responses[i].partitions_count; k++) {
                const struct share_acknowledge_response_partition_data *result =
                    &response->responses[i].partitions[k];

                if (result->error_code != KAFKA_NONE)
                    fail_share_acks(sent->consumer, result->error_code, result->error_message);
            }
        }
    }
    share_client_notify(sent->consumer);
}

/* ---- sending ---- */

static void free_session_request(struct request *request)
{
    struct session_request *sent = CONTAINER_OF(request, struct session_request, request);

    buf_free(&sent->acks);
    buf_free(&sent->before);
    free(sent->failure);
    free(sent);
}

static int compare_ack_ranges(const void *a, const void *b)
{
    const struct share_ack_range *left = a, *right = b;
    const struct share_target targets[] = {{left->topic_id, left->partition},
                                           {right->topic_id, right->partition}};
    int order = share_target_compare(&targets[0], &targets[1]);

    return order != 0 ? order : compare_i64(left->first, right->first);
}

static bool has_share_renewal(const struct buf *acks)
{
    const struct share_ack_range *ack = (const void *)acks->at;

    for (size_t i = 0; i < acks->length / sizeof *ack; i++)
        if (ack[i].type == PST_ACK_RENEW)
            return true;
    return false;
}

/* Sends the session's acknowledgements. With `targets`, which it takes over, the request also fetches. */
static void send_session_request(struct pst_share_consumer *consumer, struct share_client_session *session,
                                 struct buf *targets, int32_t max_records)
{
    static const struct request fetch = {
        .api_key = API_SHARE_FETCH, .fill = fill_share_fetch, .on_response = on_share_fetch_response};
    static const struct request acknowledge = {.api_key = API_SHARE_ACKNOWLEDGE,
                                               .fill = fill_share_acknowledge,
                                               .on_response = on_share_acknowledge_response};
    struct pst_client *client = consumer->client;
    struct session_request *sent = calloc(1, sizeof *sent);

    if (sent == NULL) {
        share_client_pump_at(consumer,
                             client_now_us(client) + client_option(client, OPTION_RETRY_MAX) * 1000);
        return;
    }
    *sent = (struct session_request){.request = targets != NULL ? fetch : acknowledge,
                                     .consumer = consumer,
                                     .session = session,
                                     .epoch = consumer->is_closing && list_is_empty(&session->failed_records)
                                                  ? EPOCH_CLOSE
                                                  : session->epoch,
                                     .max_records = max_records,
                                     .earlier_failures = session->failures,
                                     .acks = session->acks};
    if (sent->acks.length == 0 && !list_is_empty(&session->failed_records)) {
        sent->failure = CONTAINER_OF(session->failed_records.next, struct share_failure, link);
        list_remove(&sent->failure->link);
        buf_append(&sent->acks, &sent->failure->range, sizeof sent->failure->range);
        if (sent->acks.status != PST_OK)
            fail_share_acks(consumer, PST_ERR_NO_MEMORY, str_null());
    }
    sent->request.version_min = has_share_renewal(&sent->acks) ? 2 : 1;
    sent->request.version_max = 2;
    sent->request.free_request = free_session_request;
    buf_init(&session->acks, SHARE_LIST_BYTES_MAX);
    if (sent->acks.length > 0)
        qsort(sent->acks.at, sent->acks.length / sizeof(struct share_ack_range),
              sizeof(struct share_ack_range), compare_ack_ranges);
    if (targets != NULL) {
        sent->before = session->targets;
        session->targets = *targets;
        buf_init(targets, SHARE_LIST_BYTES_MAX);
    }
    session->current = &sent->request;
    session->awaits_acks = sent->acks.length > 0 || consumer->is_closing;
    channel_move(session->channel, session->node->host, session->node->port);
    request_send(client, &sent->request, session->channel, &consumer->in_flight,
                 client_option(client, OPTION_REQUEST_TIMEOUT) + client_option(client, OPTION_FETCH_WAIT));
}

/* Returns NULL if the leader is not known yet. */
static struct node *share_target_leader(struct cluster *cluster, const struct share_target *target)
{
    struct topic *topic = cluster_topic_by_id(cluster, &target->topic_id);
    int32_t epoch;
    struct node *leader = topic == NULL ? NULL : cluster_leader(cluster, topic, target->partition, &epoch);

    if (leader == NULL && (topic == NULL || !cluster_seeks_leader(topic, target->partition)))
        cluster_refresh(cluster);
    return leader;
}

static bool are_acks_within(const struct buf *acks, const struct buf *targets)
{
    const struct share_ack_range *ack = (const void *)acks->at;

    for (size_t i = 0; i < acks->length / sizeof *ack; i++)
        if (!share_targets_have(targets, &ack[i].topic_id, ack[i].partition))
            return false;
    return true;
}

static void pump_share_session(struct pst_share_consumer *consumer, struct share_client_session *session,
                               int32_t wanted)
{
    if (session->current != NULL)
        return;
    if (wanted > 0 && client_now_us(consumer->client) < session->fetch_at_us) {
        share_client_pump_at(consumer, session->fetch_at_us);
        wanted = 0;
    }
    /* A fetch would add the partition of an acknowledgement to the session, and let a commit wait. */
    if (wanted > 0 && session->led.length > 0 && are_acks_within(&session->acks, &session->led) &&
        list_is_empty(&session->failed_records) && !(consumer->is_committing && session->acks.length > 0))
        send_session_request(consumer, session, &session->led, wanted);
    else if (has_queued_acks(session) || (consumer->is_closing && session->epoch != 0))
        send_session_request(consumer, session, NULL, 0);
}

/* Returns NULL if memory runs out. */
static struct share_client_session *get_share_session(struct pst_share_consumer *consumer, struct node *node)
{
    struct share_client_session *session;

    LIST_FOR_EACH (link, &consumer->sessions)
        if (SESSION(link)->node == node)
            return SESSION(link);
    session = calloc(1, sizeof *session);
    if (session != NULL)
        session->channel = channel_new(&consumer->client->cluster.env, node->host, node->port);
    if (session == NULL || session->channel == NULL) {
        free(session);
        return NULL;
    }
    session->node = node;
    buf_init(&session->targets, SHARE_LIST_BYTES_MAX);
    buf_init(&session->led, SHARE_LIST_BYTES_MAX);
    buf_init(&session->acks, SHARE_LIST_BYTES_MAX);
    list_init(&session->failed_records);
    list_push_back(&consumer->sessions, &session->link);
    return session;
}

/* A worker that gives spare records back would always run those of the fastest broker, and the others would
 * starve. So the session that was skipped first fetches before the rest. */
static void give_share_head_start(struct pst_share_consumer *consumer)
{
    struct share_client_session *first = NULL;
    int64_t now_us = client_now_us(consumer->client);

    LIST_FOR_EACH (link, &consumer->sessions) {
        struct share_client_session *session = SESSION(link);

        if (session->passed_over_us != 0 && session->led.length > 0 && session->fetch_at_us <= now_us &&
            (first == NULL || session->passed_over_us < first->passed_over_us))
            first = session;
    }
    if (first == NULL)
        return;
    first->passed_over_us = 0;
    LIST_FOR_EACH (other, &consumer->sessions)
        if (SESSION(other) != first)
            SESSION(other)->fetch_at_us = max_i64(SESSION(other)->fetch_at_us, now_us + HEAD_START_US);
}

static void add_led_share_target(struct pst_share_consumer *consumer, const struct share_target *target)
{
    struct node *leader = share_target_leader(&consumer->client->cluster, target);
    struct share_client_session *session = leader == NULL ? NULL : get_share_session(consumer, leader);

    if (session != NULL)
        buf_append(&session->led, target, sizeof *target);
}

/* Fills each session's `led`. The assignment may have a partition that the metadata still lacks. */
static void list_led_share_targets(struct pst_share_consumer *consumer)
{
    const struct share_target *target = (const void *)consumer->member.assignment.at;
    size_t count = consumer->member.assignment.length / sizeof *target;
    bool takes_all = consumer->wants_all && consumer->can_undo;
    int32_t next = 0; /* the topic's partitions below this one are listed */

    for (size_t i = 0; i < count; i++) {
        if (takes_all && (i == 0 || !uuid_equal(&target[i].topic_id, &target[i - 1].topic_id))) {
            const struct topic *topic = cluster_topic_by_id(&consumer->client->cluster, &target[i].topic_id);

            for (next = 0; topic != NULL && next < topic->partition_count; next++)
                add_led_share_target(consumer, &(struct share_target){target[i].topic_id, next});
        }
        if (target[i].partition >= next)
            add_led_share_target(consumer, &target[i]);
    }
}

void share_client_sessions_pump(struct pst_share_consumer *consumer)
{
    int32_t wanted = list_is_empty(&consumer->arrived) && !consumer->is_closing ? consumer->wanted : 0;

    consumer->is_committing = consumer->is_committing && !share_client_sessions_are_settled(consumer);
    if (wanted > 0)
        list_led_share_targets(consumer);
    give_share_head_start(consumer);
    LIST_FOR_EACH (link, &consumer->sessions) {
        pump_share_session(consumer, SESSION(link), wanted);
        buf_reset(&SESSION(link)->led);
    }
}

/* ---- for the public functions ---- */

void share_client_queue_acks(struct pst_share_consumer *consumer, struct share_delivery *delivery,
                             size_t release_count)
{
    struct share_client_session *session = delivery->session;
    bool is_lost = delivery->generation != session->generation;
    struct list lost;
    struct buf acks;

    list_init(&lost);
    buf_init(&acks, SHARE_LIST_BYTES_MAX);
    share_delivery_take_failures(delivery, is_lost ? &lost : &session->failed_records);
    share_delivery_list_acks(delivery, release_count, &acks);
    if (is_lost && (acks.length > 0 || !list_is_empty(&lost)))
        fail_share_acks(consumer, KAFKA_SHARE_SESSION_NOT_FOUND,
                        STR_LITERAL("the session with the leader was lost"));
    else if (acks.length > 0)
        buf_append(&session->acks, acks.at, acks.length);
    if (acks.status != PST_OK || session->acks.status != PST_OK)
        fail_share_acks(consumer, PST_ERR_NO_MEMORY, str_null());
    free_share_failures(&lost);
    buf_free(&acks);
}

/* Makes the records list their renewal again, unless they have a newer acknowledgement. */
static void restore_share_renewal(struct pst_share_consumer *consumer, const struct share_ack_range *renewal)
{
    LIST_FOR_EACH (link, &consumer->taken) {
        struct share_delivery *delivery = CONTAINER_OF(link, struct share_delivery, link);

        if (delivery->partition != renewal->partition || !uuid_equal(&delivery->topic_id, &renewal->topic_id))
            continue;
        for (int64_t offset = renewal->first; offset <= renewal->last; offset++) {
            struct share_held_record *record = share_delivery_find(delivery, offset);

            if (record != NULL && record->ack == 0)
                record->ack = PST_ACK_RENEW;
        }
    }
}

void share_client_take_back_renewals(struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->sessions) {
        struct buf *acks = &SESSION(link)->acks;
        struct share_ack_range *ack = (void *)acks->at;
        size_t kept = 0;

        for (size_t i = 0; i < acks->length / sizeof *ack; i++)
            if (ack[i].type != PST_ACK_RENEW)
                ack[kept++] = ack[i];
            else
                restore_share_renewal(consumer, &ack[i]);
        acks->length = kept * sizeof *ack;
    }
}

/* A session whose fetch still waits ends with its connection. */
bool share_client_sessions_are_settled(const struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->sessions) {
        const struct share_client_session *session = SESSION(link);

        if (has_queued_acks(session) || session->awaits_acks ||
            (consumer->is_closing && session->epoch != 0 && session->current == NULL))
            return false;
    }
    return true;
}

void share_client_sessions_free(struct pst_share_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->sessions) {
        struct share_client_session *session = SESSION(link);

        channel_free(session->channel);
        buf_free(&session->targets);
        buf_free(&session->led);
        buf_free(&session->acks);
        free_share_failures(&session->failed_records);
        free(session);
    }
    list_init(&consumer->sessions);
}
