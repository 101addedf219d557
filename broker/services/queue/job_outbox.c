#include "broker/services/queue/job_outbox.h"

#include "broker/core/replication/internal_producer.h"
#include "broker/services/http/other_brokers.h"
#include "common/hashmap.h"
#include "protocol/api.h"
#include "protocol/record_batch_builder.h"

#include <stdlib.h>

#define OUTBOX_THREADS_PER_USER 4u
#define OUTBOX_PRODUCE_VERSION  9
#define OUTBOX_TIMEOUT_MS       (INTERNAL_PRODUCE_TIMEOUT_MS + 5000)
#define OUTBOX_RETRY_MS         100
#define OUTBOX_RETRIES_END_MS   5000
#define OUTBOX_ARENA_BYTES_MAX  (16u << 20)
#define OUTBOX_BATCHES_MAX      32u          /* in a request */
#define OUTBOX_REQUEST_BYTES    (256u << 10) /* a request of this size takes no further job */
#define OUTBOX_BATCH_JOBS_MAX   100u         /* a receive reads a whole batch, even for one job */
#define JOB_OVERHEAD_BYTES      8u

struct job_outbox {
    struct http_queues *queues;
    pthread_mutex_t lock;         /* guards the rest, the producers' lists, and the sends */
    struct user_workers *workers; /* NULL until the first send */
    struct hashmap *producers;    /* struct job_producer, by its key */
};

struct outgoing_batch {
    struct list jobs;
    uint32_t count;
    uint32_t count_max;
    struct record_batch_builder *builder;
    struct produce_request_partition_produce_data data;
};

/* Sends the jobs of one user and host to one leader. It exists while it has jobs. */
struct job_producer {
    struct job_outbox *outbox;
    struct principal *user; /* a reference */
    int32_t leader;
    struct list waiting;
    struct user_job step;

    /* the request that is under way; topics[i] has batches[i] */
    struct arena *arena;
    struct produce_request request;
    struct produce_response response;
    struct produce_request_topic_produce_data topics[OUTBOX_BATCHES_MAX];
    struct outgoing_batch batches[OUTBOX_BATCHES_MAX];
    struct peer_call call;
    struct peer_calls calls;

    struct str key;
    char text[];
};

#define OUTGOING_JOB(at) CONTAINER_OF(at, struct outgoing_job, link)

static void retry_job_send(struct user_job *retry);
static void produce_waiting_jobs(struct user_job *step);

static size_t outgoing_job_bytes(const struct outgoing_job *job)
{
    size_t bytes = JOB_OVERHEAD_BYTES + job->key.length + job->value.length;

    for (int32_t i = 0; i < job->header_count; i++)
        bytes += 2 + job->headers[i].key.length + job->headers[i].value.length;
    return bytes;
}

static bool is_job_for(const struct outgoing_job *job, const struct produce_request_topic_produce_data *topic)
{
    return job->partition == topic->partition_data->index && str_equal(job->topic, topic->name);
}

/* ---- results; the caller holds the lock ---- */

static bool job_needs_leader(const struct outgoing_job *job)
{
    return job->error == KAFKA_LEADER_NOT_AVAILABLE || job->error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
           job->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static bool should_retry_send(const struct job_send *send)
{
    for (uint32_t i = 0; i < send->count; i++) {
        if (job_needs_leader(&send->jobs[i]))
            return send->outbox->queues->stopped_ms == 0 &&
                   queue_time_ms() - send->begun_ms < OUTBOX_RETRIES_END_MS;
    }
    return false;
}

static void end_send_attempt(struct job_send *send)
{
    send->retry.run = retry_job_send;
    if (should_retry_send(send))
        user_workers_submit(send->outbox->workers, send->user->name, OUTBOX_RETRY_MS, &send->retry);
    else
        send->done(send);
}

static void end_outgoing_job(struct outgoing_job *job, enum kafka_error error, struct str detail)
{
    list_remove(&job->link);
    job->error = error;
    job->detail = detail.length == 0 ? NULL : arena_str_dup(job->send->arena, detail);
    if (--job->send->open_count == 0)
        end_send_attempt(job->send);
}

/* A leader refuses a whole batch for one bad record. Halving the batch finds that record. */
static void split_refused_batch(struct job_producer *producer, struct outgoing_batch *batch)
{
    while (!list_is_empty(&batch->jobs)) {
        struct outgoing_job *job = OUTGOING_JOB(batch->jobs.previous);

        job->batch_jobs_max = batch->count / 2;
        list_remove(&job->link);
        list_push_front(&producer->waiting, &job->link);
    }
}

static bool is_error_of_a_record(enum kafka_error error)
{
    return error == KAFKA_INVALID_RECORD || error == KAFKA_MESSAGE_TOO_LARGE ||
           error == KAFKA_RECORD_LIST_TOO_LARGE || error == KAFKA_INVALID_TIMESTAMP;
}

static void end_outgoing_batch(struct job_producer *producer, int32_t index, enum kafka_error error,
                               struct str detail)
{
    struct outgoing_batch *batch = &producer->batches[index];

    if (is_error_of_a_record(error) && batch->count > 1) {
        split_refused_batch(producer, batch);
        return;
    }
    /* Later jobs must not overtake a retry, and should not wait for one timeout after another. */
    if (error != KAFKA_NONE && !is_error_of_a_record(error)) {
        LIST_FOR_EACH (link, &producer->waiting) {
            if (is_job_for(OUTGOING_JOB(link), &producer->topics[index]))
                end_outgoing_job(OUTGOING_JOB(link), error, detail);
        }
    }
    LIST_FOR_EACH (link, &batch->jobs) {
        struct outgoing_job *job = OUTGOING_JOB(link);

        if (producer->leader != producer->outbox->queues->admin->api->node_id)
            job->send->forwarded_bytes += outgoing_job_bytes(job);
        end_outgoing_job(job, error, detail);
    }
}

static void note_job_offsets(struct outgoing_batch *batch, int64_t offset)
{
    LIST_FOR_EACH (link, &batch->jobs)
        OUTGOING_JOB(link)->offset = offset++;
}

static void take_batch_result(struct job_producer *producer, int32_t index)
{
    const struct outgoing_job *job = OUTGOING_JOB(producer->batches[index].jobs.next);

    for (int32_t t = 0; t < producer->response.responses_count; t++) {
        const struct produce_response_topic_produce_response *topic = &producer->response.responses[t];

        for (int32_t p = 0; p < topic->partition_responses_count; p++) {
            const struct produce_response_partition_produce_response *part = &topic->partition_responses[p];

            if (part->index == job->partition && str_equal(topic->name, job->topic)) {
                note_job_offsets(&producer->batches[index], part->base_offset);
                end_outgoing_batch(producer, index, part->error_code, part->error_message);
                return;
            }
        }
    }
    end_outgoing_batch(producer, index, KAFKA_NETWORK_EXCEPTION, str_null());
}

/* ---- a producer's steps ---- */

static void free_job_producer(struct job_producer *producer)
{
    principal_unref(producer->user);
    arena_free(producer->arena);
    free(producer);
}

static void submit_producer_step(struct job_producer *producer, void (*run)(struct user_job *step))
{
    producer->step.run = run;
    user_workers_submit(producer->outbox->workers, producer->user->name, 0, &producer->step);
}

static void end_job_request(struct job_producer *producer, enum pst_status status)
{
    struct job_outbox *outbox = producer->outbox;
    enum kafka_error error = error_of_send(outbox->queues->admin->api, API_PRODUCE, status);
    bool is_idle;

    pthread_mutex_lock(&outbox->lock);
    for (int32_t i = 0; i < producer->request.topic_data_count; i++) {
        record_batch_builder_free(producer->batches[i].builder);
        if (error == KAFKA_NONE)
            take_batch_result(producer, i);
        else
            end_outgoing_batch(producer, i, error, str_null());
    }
    is_idle = list_is_empty(&producer->waiting);
    if (is_idle)
        hashmap_remove(outbox->producers, producer->key);
    pthread_mutex_unlock(&outbox->lock);
    if (is_idle)
        free_job_producer(producer);
    else
        submit_producer_step(producer, produce_waiting_jobs);
}

static void read_forwarded_jobs_response(struct user_job *step)
{
    struct job_producer *producer = CONTAINER_OF(step, struct job_producer, step);

    peer_calls_decode(&producer->calls, producer->arena);
    end_job_request(producer, producer->call.status);
}

static void forwarded_jobs_answered(void *producer)
{
    submit_producer_step(producer, read_forwarded_jobs_response);
}

/* No thread waits for another broker, which may be down. */
static void forward_job_request(struct job_producer *producer)
{
    producer->call = (struct peer_call){producer->leader, API_PRODUCE, OUTBOX_PRODUCE_VERSION,
                                        &producer->request, .response = &producer->response};
    producer->calls = (struct peer_calls){.api = producer->outbox->queues->admin->api,
                                          .user = producer->user,
                                          .at = &producer->call,
                                          .count = 1,
                                          .timeout_ms = OUTBOX_TIMEOUT_MS,
                                          .skips_audit = true};
    peer_calls_send(&producer->calls, forwarded_jobs_answered, producer);
}

/* Returns NULL if the job has to wait for the next request. */
static struct outgoing_batch *batch_for_job(struct job_producer *producer, const struct outgoing_job *job)
{
    int32_t count = producer->request.topic_data_count;
    struct outgoing_batch *batch = producer->batches;

    for (int32_t i = 0; i < count; i++, batch++) {
        if (is_job_for(job, &producer->topics[i]))
            return batch->count < batch->count_max ? batch : NULL;
    }
    if (count == OUTBOX_BATCHES_MAX)
        return NULL;
    *batch = (struct outgoing_batch){.count_max = job->batch_jobs_max, .data.index = job->partition};
    list_init(&batch->jobs);
    producer->topics[producer->request.topic_data_count++] = (struct produce_request_topic_produce_data){
        .name = job->topic, .partition_data = &batch->data, .partition_data_count = 1};
    return batch;
}

static void take_waiting_jobs(struct job_producer *producer)
{
    size_t bytes = 0;

    producer->request = (struct produce_request){
        .acks = -1, .timeout_ms = INTERNAL_PRODUCE_TIMEOUT_MS, .topic_data = producer->topics};
    pthread_mutex_lock(&producer->outbox->lock);
    while (bytes < OUTBOX_REQUEST_BYTES && !list_is_empty(&producer->waiting)) {
        struct outgoing_job *job = OUTGOING_JOB(producer->waiting.next);
        struct outgoing_batch *batch = batch_for_job(producer, job);

        if (batch == NULL)
            break;
        list_remove(&job->link);
        list_push_back(&batch->jobs, &job->link);
        batch->count++;
        bytes += outgoing_job_bytes(job);
    }
    pthread_mutex_unlock(&producer->outbox->lock);
}

static enum pst_status build_outgoing_batch(struct outgoing_batch *batch)
{
    static const struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                                          .producer_id = NO_PRODUCER_ID,
                                                          .producer_epoch = -1,
                                                          .base_sequence = NO_SEQUENCE,
                                                          .size_max = INT32_MAX};
    struct str bytes = str_null();
    enum pst_status status;

    batch->builder = record_batch_builder_new();
    if (batch->builder == NULL)
        return PST_NOMEM;
    record_batch_builder_reset(batch->builder, &settings);
    LIST_FOR_EACH (link, &batch->jobs) {
        const struct outgoing_job *job = OUTGOING_JOB(link);

        status = record_batch_builder_add(batch->builder, job->send->time_ms, job->key, job->value,
                                          job->headers, job->header_count);
        if (status != PST_OK)
            return status;
    }
    status = record_batch_builder_finish(batch->builder, &bytes);
    batch->data.records = (struct wire_records){.at = (const uint8_t *)bytes.at, .length = bytes.length};
    return status;
}

static void produce_waiting_jobs(struct user_job *step)
{
    struct job_producer *producer = CONTAINER_OF(step, struct job_producer, step);
    const struct broker_client client = http_broker_client(producer->outbox->queues->admin, producer->user,
                                                           producer->arena, OUTBOX_TIMEOUT_MS);
    enum pst_status status = PST_OK;

    arena_clear(producer->arena);
    take_waiting_jobs(producer);
    for (int32_t i = 0; i < producer->request.topic_data_count && status == PST_OK; i++)
        status = build_outgoing_batch(&producer->batches[i]);
    if (status != PST_OK)
        end_job_request(producer, status);
    else if (producer->leader != client.api->node_id)
        forward_job_request(producer);
    else
        end_job_request(producer,
                        send_to_broker(&client, producer->leader, API_PRODUCE, OUTBOX_PRODUCE_VERSION,
                                       &producer->request, &producer->response));
}

/* ---- finding a job's producer; the caller holds the lock, and NULL means out of memory ---- */

static struct job_producer *start_job_producer(const struct job_send *send, int32_t leader, struct str key)
{
    struct job_producer *producer = malloc(sizeof *producer + key.length);

    if (producer == NULL)
        return NULL;
    *producer = (struct job_producer){.outbox = send->outbox,
                                      .user = principal_ref(send->user),
                                      .leader = leader,
                                      .arena = arena_new(OUTBOX_ARENA_BYTES_MAX)};
    producer->key = str_of_bytes(memcpy(producer->text, key.at, key.length), key.length);
    list_init(&producer->waiting);
    if (producer->arena == NULL || hashmap_put(send->outbox->producers, producer->key, producer) != PST_OK) {
        free_job_producer(producer);
        return NULL;
    }
    submit_producer_step(producer, produce_waiting_jobs);
    return producer;
}

/* The key has the host, because ACLs can depend on it. */
static struct job_producer *job_producer_for(const struct job_send *send, int32_t leader)
{
    struct job_producer *producer = NULL;
    struct buf key;

    buf_init(&key, OUTBOX_ARENA_BYTES_MAX);
    buf_put_be32(&key, (uint32_t)leader);
    buf_append_str(&key, send->user->host);
    buf_put_u8(&key, ' ');
    buf_append_str(&key, send->user->name);
    if (key.status == PST_OK && (producer = hashmap_get(send->outbox->producers, buf_view(&key))) == NULL)
        producer = start_job_producer(send, leader, buf_view(&key));
    buf_free(&key);
    return producer;
}

/* *producer is that of the send's previous job, or NULL. */
static enum kafka_error enqueue_outgoing_job(struct outgoing_job *job, const struct metadata_image *image,
                                             struct job_producer **producer)
{
    const struct metadata_topic *topic = metadata_topic_find(image, job->topic);
    struct job_outbox *outbox = job->send->outbox;
    int32_t leader;

    if (outbox->workers == NULL && user_workers_new(OUTBOX_THREADS_PER_USER, &outbox->workers) != PST_OK)
        return QUEUE_NO_MEMORY;
    if (topic == NULL || job->partition >= topic->partition_count)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    leader = topic->partitions[job->partition]->leader;
    if (leader == METADATA_NO_LEADER)
        return KAFKA_LEADER_NOT_AVAILABLE;
    if (*producer == NULL || (*producer)->leader != leader)
        *producer = job_producer_for(job->send, leader);
    if (*producer == NULL)
        return QUEUE_NO_MEMORY;
    list_push_back(&(*producer)->waiting, &job->link);
    job->send->open_count++;
    return KAFKA_NONE;
}

/* ---- sends ---- */

static void begin_send_attempt(struct job_send *send)
{
    struct job_outbox *outbox = send->outbox;
    const struct metadata_image *image = metadata_acquire(outbox->queues->admin->api->metadata);
    struct job_producer *producer = NULL;

    pthread_mutex_lock(&outbox->lock);
    for (struct outgoing_job *job = send->jobs; job < send->jobs + send->count; job++) {
        if (!job_needs_leader(job))
            continue;
        job->detail = NULL;
        job->error = enqueue_outgoing_job(job, image, &producer);
    }
    metadata_release(image);
    if (send->open_count == 0)
        end_send_attempt(send);
    pthread_mutex_unlock(&outbox->lock);
}

static void retry_job_send(struct user_job *retry)
{
    begin_send_attempt(CONTAINER_OF(retry, struct job_send, retry));
}

void job_outbox_send(struct job_outbox *outbox, struct job_send *send)
{
    send->outbox = outbox;
    send->begun_ms = queue_time_ms();
    send->open_count = 0;
    for (struct outgoing_job *job = send->jobs; job < send->jobs + send->count; job++) {
        job->send = send;
        job->error = KAFKA_LEADER_NOT_AVAILABLE;
        job->batch_jobs_max = OUTBOX_BATCH_JOBS_MAX;
    }
    begin_send_attempt(send);
}

struct job_outbox *job_outbox_new(struct http_queues *queues)
{
    struct job_outbox *outbox = malloc(sizeof *outbox);

    if (outbox == NULL)
        return NULL;
    *outbox = (struct job_outbox){.queues = queues, .producers = hashmap_new()};
    pthread_mutex_init(&outbox->lock, NULL);
    if (outbox->producers != NULL)
        return outbox;
    job_outbox_free(outbox);
    return NULL;
}

void job_outbox_free(struct job_outbox *outbox)
{
    if (outbox == NULL)
        return;
    user_workers_free(outbox->workers);
    hashmap_free(outbox->producers);
    pthread_mutex_destroy(&outbox->lock);
    free(outbox);
}
