#include "tests/sim/broker/queue_clients.h"

#include "protocol/ops/queue/queue.h"
#include "tests/sim/broker/jobs.h"
#include "tests/sim/broker/scheduler.h"

#include "msg/metadata.h"
#include "msg/share_acknowledge.h"
#include "msg/share_fetch.h"
#include "msg/share_group_heartbeat.h"

#include <stdio.h>

#define QUEUE        "mail"
#define DELAY_MAX_MS 3000

static struct {
    bool exists;
    struct uuid topic_id;
} * queue;
LASTING(queue)

static struct queue_client operator_of(struct client *client)
{
    return (struct queue_client){.sender = &client->sender, .arena = client->arena, .timeout_ms = 1000};
}

static bool create_queue(struct client *client)
{
    struct queue_client operation = operator_of(client);
    struct queue_rules rules = {.values[QUEUE_PARTITIONS] = "1",
                                .values[QUEUE_FINISHED_RETENTION_MS] = "1000"};
    struct metadata_request request = {.topics = &(struct metadata_request_topic){.name = STR_LITERAL(QUEUE)},
                                       .topics_count = 1};
    struct metadata_response response;
    bool is_new;

    snprintf(rules.values[QUEUE_MAX_ATTEMPTS], QUEUE_RULE_BYTES, "%d", JOB_ATTEMPTS_MAX);
    snprintf(rules.values[QUEUE_BACKOFF_MS], QUEUE_RULE_BYTES, "%d", JOB_BACKOFF_MS);
    snprintf(rules.values[QUEUE_LOCK_MS], QUEUE_RULE_BYTES, "%d", JOB_LOCK_MS);
    if (!queue_put(&operation, STR_LITERAL(QUEUE), &rules, &is_new))
        return succeeded("creating the queue", operation.error);
    if (!ASK_PATIENTLY(client, API_METADATA, 12, request, response, response.topics->error_code))
        return false;
    queue->topic_id = response.topics->topic_id;
    queue->exists = true;
    return true;
}

bool send_jobs(struct client *client)
{
    static const uint32_t delays_ms[] = {0, 0, 0, 10, 100, DELAY_MAX_MS};
    uint32_t delay_ms = PICK(&client->dice, delays_ms);
    struct outgoing_batch batch = {.topic = delay_ms > 0 ? QUEUE ".later" : QUEUE,
                                   .producer_id = -1,
                                   .epoch = -1,
                                   .sequence = -1,
                                   .count = 1 + dice_roll(&client->dice, BATCH_RECORDS_MAX)};
    int64_t offset;

    if (!queue->exists && !create_queue(client))
        return false;
    for (unsigned i = 0; i < batch.count; i++)
        batch.contents[i] =
            jobs_add(delay_ms > 0 ? 1 + (int)dice_roll(&client->dice, delay_ms) : 0, &client->dice);
    if (produce_batch(client, &batch, &offset) != KAFKA_NONE)
        return false;
    for (unsigned i = 0; i < batch.count; i++)
        jobs_stored(batch.contents[i].id);
    return true;
}

/* A response has whole batches. This keeps only the records that the worker has acquired. */
static void take_acquired(struct client *client, const struct share_fetch_response_partition_data *data,
                          struct fetched *held)
{
    unsigned count = 0;

    decode_batches(client, data->records, held);
    for (const struct fetched_record *got = held->records; got < held->records + held->count; got++) {
        for (int32_t i = 0; i < data->acquired_records_count; i++) {
            const struct share_fetch_response_acquired_records *range = &data->acquired_records[i];

            if (got->offset < range->first_offset || got->offset > range->last_offset)
                continue;
            jobs_delivered(got, range->delivery_count, held->began_us);
            held->records[count++] = *got;
        }
    }
    held->count = count;
}

/* If a power cut has taken the group's state, a worker that joins the group makes a new one. */
static void join_group(struct client *client)
{
    struct str topic = STR_LITERAL(QUEUE);
    struct share_group_heartbeat_request request = {.group_id = topic,
                                                    .member_id = STR_LITERAL("worker"),
                                                    .subscribed_topic_names = &topic,
                                                    .subscribed_topic_names_count = 1};
    struct share_group_heartbeat_response response;

    (void)ASK_PATIENTLY(client, API_SHARE_GROUP_HEARTBEAT, 1, request, response, response.error_code);
}

/* The time at which the fetch began also serves as the owner of its locks. */
static bool fetch_jobs(struct client *client, int32_t count, struct fetched *held)
{
    struct share_fetch_request_fetch_partition partition = {0};
    struct share_fetch_request_fetch_topic topic = {
        .topic_id = queue->topic_id, .partitions = &partition, .partitions_count = 1};
    struct share_fetch_request request;
    struct share_fetch_response response;
    bool is_ok;

    message_init(&share_fetch_request_schema, &request);
    request.group_id = STR_LITERAL(QUEUE);
    request.member_id = STR_LITERAL("worker");
    request.max_wait_ms = held->wait_ms;
    request.min_bytes = 1;
    request.max_records = request.batch_size = count;
    request.share_acquire_mode = 1; /* no more than max_records */
    request.topics = &topic;
    request.topics_count = 1;
    request.by_receipt = true;
    request.lock_owner = held->began_us = now_us();
    jobs_begin_fetch();
    is_ok = ask(client, API_SHARE_FETCH, 2, &request, &response) &&
            succeeded("ShareFetch", response.error_code) &&
            (response.responses_count == 0 ||
             succeeded("ShareFetch", response.responses->partitions->error_code));
    jobs_end_fetch(is_ok);
    if (!is_ok)
        join_group(client);
    if (is_ok && response.responses_count > 0)
        take_acquired(client, response.responses->partitions, held);
    return is_ok;
}

static void acknowledge(struct client *client, const struct fetched *held, unsigned index,
                        enum verdict verdict)
{
    const struct fetched_record *job = &held->records[index];
    struct share_acknowledge_request_acknowledgement_batch batch = {.first_offset = job->offset,
                                                                    .last_offset = job->offset,
                                                                    .acknowledge_types =
                                                                        &(int8_t){(int8_t)verdict},
                                                                    .acknowledge_types_count = 1};
    struct share_acknowledge_request_acknowledge_partition partition = {
        .acknowledgement_batches = &batch, .acknowledgement_batches_count = 1, .lock_owner = held->began_us};
    struct share_acknowledge_request_acknowledge_topic topic = {
        .topic_id = queue->topic_id, .partitions = &partition, .partitions_count = 1};
    struct share_acknowledge_request request;
    struct share_acknowledge_response response;
    int64_t began_us = now_us();

    message_init(&share_acknowledge_request_schema, &request);
    request.group_id = STR_LITERAL(QUEUE);
    request.member_id = STR_LITERAL("worker");
    request.topics = &topic;
    request.topics_count = 1;
    request.by_receipt = true;
    request.release_delay_ms = -1; /* the back-off of the queue */
    jobs_begin_verdict(job->content.id, verdict);
    if (ask(client, API_SHARE_ACKNOWLEDGE, 2, &request, &response) &&
        succeeded("ShareAcknowledge", response.error_code) &&
        succeeded("ShareAcknowledge", response.responses->partitions->error_code))
        jobs_confirm_verdict(job->content.id, verdict, began_us);
}

bool work_on_jobs(struct client *client)
{
    static const enum verdict verdicts[] = {VERDICT_ACCEPT,  VERDICT_ACCEPT, VERDICT_RELEASE,
                                            VERDICT_RELEASE, VERDICT_REJECT, VERDICT_NONE};
    struct fetched held = {.wait_ms = 30};

    if (!queue->exists || !fetch_jobs(client, 1 + (int32_t)dice_roll(&client->dice, 4), &held))
        return false;
    for (unsigned i = 0; i < held.count; i++) {
        enum verdict verdict = PICK(&client->dice, verdicts);

        if (verdict != VERDICT_NONE)
            acknowledge(client, &held, i, verdict);
    }
    return true;
}

bool purge_jobs(struct client *client)
{
    struct queue_client operation = operator_of(client);
    bool is_purged;

    if (!queue->exists)
        return false;
    jobs_begin_purge();
    is_purged = queue_purge(&operation, STR_LITERAL(QUEUE));
    jobs_end_purge(is_purged);
    return is_purged;
}

static bool read_dead_letters(struct client *client)
{
    struct fetched fetched = {.bytes_max = 1 << 20};

    for (; fetch_batches(client, QUEUE ".dead", &fetched); fetched.from = fetched.next) {
        for (unsigned i = 0; i < fetched.count; i++)
            jobs_found_dead(&fetched.records[i]);
        if (fetched.next == fetched.from)
            return fetched.next == fetched.end;
    }
    return false;
}

void drain_queue(struct client *client)
{
    int64_t began_us = now_us();

    while (queue->exists) {
        struct fetched held = {.wait_ms = 1000};
        bool is_ok = fetch_jobs(client, 100, &held);

        for (unsigned i = 0; i < held.count; i++)
            acknowledge(client, &held, i, VERDICT_ACCEPT);
        if (!is_ok)
            scheduler_sleep(SECOND);
        if (held.count > 0 || now_us() < began_us + DELAY_MAX_MS * MS)
            continue;
        insist(client, read_dead_letters, "read the dead letters");
        if (is_ok && jobs_find_owed() < 0)
            return;
        if (now_us() > began_us + 60 * SECOND)
            finding(is_ok ? "job missing" : "unavailable", "job %d is neither delivered nor a dead letter",
                    jobs_find_owed());
    }
}
