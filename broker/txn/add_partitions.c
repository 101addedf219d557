#include "broker/txn/add_partitions.h"

#include "broker/metadata/metadata.h"
#include "broker/options/options.h"
#include "broker/peers/peers.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/add_partitions_to_txn.h"

#include <pthread.h>
#include <stdlib.h>

#define VERSION_OF_BATCHES   4    /* has several transactions per request, and verify_only */
#define VERSION_OF_ABORTABLE 5    /* knows TRANSACTION_ABORTABLE */
#define QUESTIONS_MAX        1000 /* per request */
#define REQUEST_BYTES_MAX    (64u << 20)
#define ANSWER_TIMEOUT_MS    30000 /* as long as clients wait for their response */

typedef struct add_partitions_to_txn_request_transaction asked_txn;
typedef struct add_partitions_to_txn_response_result answered_txn;

/* The queue for one remote coordinator, guarded by the manager's lock. While is_busy is set, `request`,
 * `arena` and `sent` belong to the peers' thread. */
struct txn_line {
    struct txn_line *next;
    struct txn_desk *desk;
    int32_t broker_id;
    bool is_busy;
    struct list waiting; /* struct txn_question */
    struct list sent;
    struct arena *arena;
    struct add_partitions_to_txn_request body;
    struct peer_request request;
};

struct txn_desk {
    struct txn_desk_settings settings;
    pthread_mutex_t lock;
    struct txn_line *lines;
    /* owned by the peers' thread */
    struct list resting; /* struct txn_question, waiting for a retry */
    bool is_stopped;
};

struct txn_desk *txn_desk_new(const struct txn_desk_settings *settings)
{
    struct txn_desk *desk = calloc(1, sizeof *desk);

    if (desk == NULL)
        return NULL;
    desk->settings = *settings;
    pthread_mutex_init(&desk->lock, NULL);
    list_init(&desk->resting);
    return desk;
}

void txn_desk_free(struct txn_desk *desk)
{
    struct txn_line *next;

    if (desk == NULL)
        return;
    for (struct txn_line *line = desk->lines; line != NULL; line = next) {
        next = line->next;
        arena_free(line->arena);
        free(line);
    }
    pthread_mutex_destroy(&desk->lock);
    free(desk);
}

/* ---- results and retries ---- */

static bool meets_end(const struct txn_question *question, int16_t error)
{
    for (uint32_t i = 0; i < question->wanted.count && error == KAFKA_NONE; i++)
        error = question->wanted.partitions[i].error;
    return error == KAFKA_CONCURRENT_TRANSACTIONS;
}

static void end_resting(struct txn_question *question)
{
    question->is_remote = true; /* tells the owner that this is the peers' thread */
    question->answered(question, KAFKA_CONCURRENT_TRANSACTIONS);
}

static void wake_question(struct timer *timer)
{
    struct txn_question *question = CONTAINER_OF(timer, struct txn_question, timer);

    list_remove(&question->link);
    for (uint32_t i = 0; i < question->wanted.count; i++)
        question->wanted.partitions[i].error = KAFKA_NONE;
    txn_ask(question->desk, question);
}

static void rest_question(struct mail *mail)
{
    struct txn_question *question = CONTAINER_OF(mail, struct txn_question, mail);
    struct txn_desk *desk = question->desk;
    struct reactor *reactor = peers_reactor(desk->settings.peers);

    if (desk->is_stopped) {
        end_resting(question);
        return;
    }
    list_push_back(&desk->resting, &question->link);
    timer_init(&question->timer, wake_question);
    reactor_arm(reactor, &question->timer,
                reactor_now_us(reactor) +
                    desk->settings.options->add_partitions_to_txn_retry_backoff_ms * 1000);
}

static void settle_question(struct txn_question *question, int16_t error)
{
    const struct txn_desk_settings *settings = &question->desk->settings;

    if (settings->peers == NULL || question->wanted.verify_only || !meets_end(question, error) ||
        reactor_now_us(peers_reactor(settings->peers)) - question->asked_us >=
            settings->options->add_partitions_to_txn_retry_backoff_max_ms * 1000) {
        question->answered(question, error);
        return;
    }
    question->mail.deliver = rest_question;
    reactor_post(peers_reactor(settings->peers), &question->mail);
}

static void end_all_resting(void *arg)
{
    struct txn_desk *desk = arg;

    desk->is_stopped = true;
    while (!list_is_empty(&desk->resting)) {
        struct txn_question *question = CONTAINER_OF(desk->resting.next, struct txn_question, link);

        list_remove(&question->link);
        reactor_disarm(peers_reactor(desk->settings.peers), &question->timer);
        end_resting(question);
    }
}

void txn_desk_stop(struct txn_desk *desk)
{
    if (desk != NULL && desk->settings.peers != NULL)
        reactor_run(peers_reactor(desk->settings.peers), end_all_resting, desk);
}

/* ---- the local coordinator ---- */

static void answered_here(struct shard_request *request, int16_t error)
{
    settle_question(CONTAINER_OF(request, struct txn_question, request), error);
}

static void ask_here(const struct txn_desk *desk, struct txn_question *question)
{
    struct coordinator *txns = desk->settings.txns;
    int16_t error;

    question->request =
        (struct shard_request){.run = txn_add_partitions, .body = &question->wanted, .sent = answered_here};
    error =
        coordinator_submit(txns, coordinator_partition_of(txns, question->wanted.txn_id), &question->request);
    if (error != KAFKA_NONE)
        question->answered(question, error);
}

/* ---- a remote coordinator: the request ---- */

/* A transactional id may appear only once in a request. */
static bool is_sent(const struct txn_line *line, struct str txn_id)
{
    LIST_FOR_EACH (link, &line->sent) {
        if (str_equal(CONTAINER_OF(link, struct txn_question, link)->wanted.txn_id, txn_id))
            return true;
    }
    return false;
}

static int32_t take_questions(struct txn_line *line)
{
    int32_t count = 0;

    LIST_FOR_EACH (link, &line->waiting) {
        if (count == QUESTIONS_MAX)
            break;
        if (is_sent(line, CONTAINER_OF(link, struct txn_question, link)->wanted.txn_id))
            continue;
        list_remove(link);
        list_push_back(&line->sent, link);
        count++;
    }
    return count;
}

static void clear_names(void *names)
{
    partition_names_clear(names);
}

/* Returns false if out of memory. */
static bool fill_asked_txn(struct arena *arena, const struct txn_partitions_wanted *wanted, asked_txn *ret)
{
    struct partition_names *names = arena_alloc_zero(arena, sizeof *names);
    struct named_topic *topics;

    if (names == NULL || arena_on_clear(arena, clear_names, names) != PST_OK)
        return false;
    for (uint32_t i = 0; i < wanted->count; i++)
        if (partition_names_add(names, wanted->partitions[i].topic, wanted->partitions[i].index) != PST_OK)
            return false;
    message_init(&add_partitions_to_txn_request_transaction_schema, ret);
    ret->transactional_id = wanted->txn_id;
    ret->producer_id = wanted->producer_id;
    ret->producer_epoch = wanted->producer_epoch;
    ret->verify_only = wanted->verify_only;
    ret->topics = arena_array(arena, names->count, sizeof *ret->topics);
    topics = partition_names_by_topic(names, arena, &ret->topics_count);
    if (ret->topics == NULL || topics == NULL)
        return false;
    for (int32_t i = 0; i < ret->topics_count; i++) {
        ret->topics[i].name = topics[i].name;
        ret->topics[i].partitions = topics[i].partitions;
        ret->topics[i].partitions_count = topics[i].count;
    }
    return true;
}

static bool fill_question_request(struct txn_line *line, int32_t count)
{
    struct add_partitions_to_txn_request *body = &line->body;

    if (line->arena == NULL)
        line->arena = arena_new(REQUEST_BYTES_MAX);
    if (line->arena == NULL)
        return false;
    arena_clear(line->arena);
    message_init(&add_partitions_to_txn_request_schema, body);
    body->transactions = arena_array(line->arena, (size_t)count, sizeof *body->transactions);
    if (body->transactions == NULL)
        return false;
    LIST_FOR_EACH (link, &line->sent) {
        const struct txn_question *question = CONTAINER_OF(link, struct txn_question, link);

        if (!fill_asked_txn(line->arena, &question->wanted, &body->transactions[body->transactions_count++]))
            return false;
    }
    return true;
}

/* ---- a remote coordinator: the response ---- */

static const answered_txn *find_answer(const struct add_partitions_to_txn_response *response,
                                       struct str txn_id)
{
    for (int32_t i = 0; response != NULL && i < response->results_by_transaction_count; i++)
        if (str_equal(response->results_by_transaction[i].transactional_id, txn_id))
            return &response->results_by_transaction[i];
    return NULL;
}

static int16_t error_of_partition(const answered_txn *answer, const struct txn_named_partition *partition)
{
    for (int32_t i = 0; i < answer->topic_results_count; i++) {
        const struct add_partitions_to_txn_response_topic_result *topic = &answer->topic_results[i];

        if (!str_equal(topic->name, partition->topic))
            continue;
        for (int32_t k = 0; k < topic->results_by_partition_count; k++)
            if (topic->results_by_partition[k].partition_index == partition->index)
                return topic->results_by_partition[k].partition_error_code;
    }
    return KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void answer_question(struct txn_question *question, const answered_txn *answer, int16_t error)
{
    if (error == KAFKA_NONE && answer == NULL)
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    for (uint32_t i = 0; i < question->wanted.count && error == KAFKA_NONE; i++)
        question->wanted.partitions[i].error = error_of_partition(answer, &question->wanted.partitions[i]);
    question->is_remote = true;
    settle_question(question, error);
}

static void answer_sent(struct txn_line *line, const struct add_partitions_to_txn_response *response,
                        int16_t error)
{
    while (!list_is_empty(&line->sent)) {
        struct txn_question *question = CONTAINER_OF(line->sent.next, struct txn_question, link);

        list_remove(&question->link);
        answer_question(question, find_answer(response, question->wanted.txn_id), error);
    }
}

/* Sends the waiting calls. If `error` is set, fails them all with it instead. */
static void go_on_with_line(struct txn_line *line, int16_t error)
{
    struct txn_desk *desk = line->desk;
    int32_t count;

    for (;;) {
        pthread_mutex_lock(&desk->lock);
        count = take_questions(line);
        line->is_busy = count > 0;
        pthread_mutex_unlock(&desk->lock);
        if (count == 0)
            return;
        if (error == KAFKA_NONE && fill_question_request(line, count))
            break;
        answer_sent(line, NULL, error == KAFKA_NONE ? KAFKA_COORDINATOR_NOT_AVAILABLE : error);
    }
    peers_ask(desk->settings.peers, line->broker_id, &line->request);
}

/* Runs on the peers' thread. */
static void questions_answered(struct peer_request *request, link_err_t code, const char *text,
                               const void *body)
{
    struct txn_line *line = CONTAINER_OF(request, struct txn_line, request);
    const struct add_partitions_to_txn_response *response = body;
    int16_t error = KAFKA_NONE;

    if (code != 0) {
        LOG_WARN("txn.ask", "coordinator=%d reason=\"%s\"", line->broker_id, text);
        error = KAFKA_NETWORK_EXCEPTION;
    } else if (response->error_code != KAFKA_NONE) {
        LOG_ERROR("txn.ask", "coordinator=%d reason=%s", line->broker_id,
                  kafka_error_name(response->error_code));
        error = response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? KAFKA_INVALID_TXN_STATE
                                                                           : response->error_code;
    }
    answer_sent(line, response, error);
    /* LINK_ERR_CLOSED means that the broker is stopping. */
    go_on_with_line(line, code == LINK_ERR_CLOSED ? error : KAFKA_NONE);
}

/* ---- finding the coordinator ---- */

/* The caller holds the manager's lock. Returns NULL if out of memory. */
static struct txn_line *line_to(struct txn_desk *desk, int32_t broker_id)
{
    struct txn_line *line = desk->lines;

    while (line != NULL && line->broker_id != broker_id)
        line = line->next;
    if (line != NULL)
        return line;
    line = calloc(1, sizeof *line);
    if (line == NULL)
        return NULL;
    line->next = desk->lines;
    desk->lines = line;
    line->desk = desk;
    line->broker_id = broker_id;
    list_init(&line->waiting);
    list_init(&line->sent);
    line->request = (struct peer_request){.api_key = API_ADD_PARTITIONS_TO_TXN,
                                          .version_min = VERSION_OF_BATCHES,
                                          .version_max = VERSION_OF_ABORTABLE,
                                          .body = &line->body,
                                          .timeout_ms = ANSWER_TIMEOUT_MS,
                                          .answered = questions_answered};
    return line;
}

static void ask_broker(struct txn_desk *desk, int32_t broker_id, struct txn_question *question)
{
    struct txn_line *line;
    bool is_first = false;

    pthread_mutex_lock(&desk->lock);
    line = line_to(desk, broker_id);
    if (line != NULL) {
        list_push_back(&line->waiting, &question->link);
        is_first = !line->is_busy;
        line->is_busy = true;
    }
    pthread_mutex_unlock(&desk->lock);
    if (line == NULL)
        answer_question(question, NULL, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else if (is_first)
        go_on_with_line(line, KAFKA_NONE);
}

/* Returns METADATA_NO_LEADER if there is no coordinator now. */
static int32_t find_coordinator(const struct txn_desk *desk, struct str txn_id)
{
    const struct metadata_image *image = metadata_acquire(desk->settings.metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, STR_LITERAL(TXN_TOPIC));
    int32_t leader =
        topic == NULL
            ? METADATA_NO_LEADER
            : topic->partitions[coordinator_partition_among(txn_id, topic->partition_count)]->leader;

    metadata_release(image);
    return leader;
}

void txn_ask(struct txn_desk *desk, struct txn_question *question)
{
    int32_t leader = desk->settings.node_id;

    question->desk = desk;
    question->is_remote = false;
    if (desk->settings.peers != NULL) {
        leader = find_coordinator(desk, question->wanted.txn_id);
        if (question->asked_us == 0)
            question->asked_us = reactor_now_us(peers_reactor(desk->settings.peers));
    }
    if (leader == desk->settings.node_id)
        ask_here(desk, question);
    else if (leader == METADATA_NO_LEADER)
        answer_question(question, NULL, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else
        ask_broker(desk, leader, question);
}
