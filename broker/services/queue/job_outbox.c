#include "broker/services/queue/job_outbox.h"

#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/user_workers.h"
#include "broker/services/queue/produce_attempt.h"
#include "common/bytes.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_batch_builder.h"

#include <event2/event.h>
#include <stdlib.h>

#define OUTBOX_THREADS_PER_USER 4u
#define OUTBOX_RETRY_MS         100
#define OUTBOX_RETRIES_END_MS   5000
#define OUTBOX_WATCH_SECONDS    1
#define OUTBOX_ARENA_BYTES_MAX  (16u << 20)
#define OUTBOX_BATCHES_MAX      100u         /* in a request */
#define OUTBOX_REQUEST_BYTES    (256u << 10) /* a request of this size takes no further job */
#define OUTBOX_BATCH_JOBS_MAX   100u         /* a receive reads a whole batch, even for one job */
#define OUTBOX_SPARE_IDS_MAX    256u
#define JOB_OVERHEAD_BYTES      8u

/* In a cluster, the batches of a request have this producer id and epoch, and the sequence number 0, so a new
 * leader recognizes a retry. Each request has a higher epoch, which spares a sequence for each partition. */
struct outbox_identity {
    int64_t producer_id; /* 0: none yet */
    int16_t epoch;
};

struct job_outbox {
    struct http_queues *queues;
    bool is_watched;              /* only the HTTP server's thread uses it */
    pthread_mutex_t lock;         /* guards the rest, the producers' lists, and the sends */
    struct user_workers *workers; /* NULL until the first send */
    struct hashmap *producers;    /* struct job_producer, by its key */
    struct list all_producers;    /* the same */
    /* Those of producers that have ended. Logs keep a state for each id, so the ids are used again. */
    struct outbox_identity spare_ids[OUTBOX_SPARE_IDS_MAX];
    unsigned spare_count;
};

/* A job with an idempotency key has a batch of its own. The other jobs for a partition share one. */
struct outgoing_batch {
    struct list link;
    struct list jobs;
    uint32_t count;
    bool is_in_doubt; /* an earlier attempt may have stored it */
};

/* Sends the jobs of one user and host that had the same leader when they arrived. It exists while it has
 * jobs. */
struct job_producer {
    struct job_outbox *outbox;
    struct list link;
    struct principal *user; /* a reference */
    struct list waiting;
    struct mail start;
    struct user_job step;
    struct outbox_identity identity;
    struct disk_pause disk_pause;

    /* the request that is under way */
    struct arena *arena;
    struct list batches; /* those without a result, in the order of the attempt's */
    uint32_t batch_count;
    struct produce_attempt attempt;
    struct arena *attempt_arena;
    _Atomic int64_t
        attempt_began_ms; /* 0 while no attempt is under way; otherwise no thread reads the jobs */
    bool is_abandoned;    /* the jobs have timed out, and only the attempt keeps the producer */

    struct str key;
    char text[];
};

#define OUTGOING_JOB(at)   CONTAINER_OF(at, struct outgoing_job, link)
#define OUTGOING_BATCH(at) CONTAINER_OF(at, struct outgoing_batch, link)

static void produce_waiting_jobs(struct user_job *step);
static void attempt_job_request(struct user_job *step);

static size_t outgoing_job_bytes(const struct outgoing_job *job)
{
    size_t bytes = JOB_OVERHEAD_BYTES + job->key.length + job->value.length;

    for (int32_t i = 0; i < job->header_count; i++)
        bytes += 2 + job->headers[i].key.length + job->headers[i].value.length;
    return bytes;
}

static bool have_same_partition(const struct outgoing_job *a, const struct outgoing_job *b)
{
    return a->partition == b->partition && str_equal(a->topic, b->topic);
}

static const struct outgoing_job *first_job_of(const struct outgoing_batch *batch)
{
    return OUTGOING_JOB(batch->jobs.next);
}

/* Returns when the newest job of the batch has arrived. */
static int64_t batch_begun_ms(const struct outgoing_batch *batch)
{
    return OUTGOING_JOB(batch->jobs.previous)->send->begun_ms;
}

/* ---- results; the caller holds the lock ---- */

static bool is_error_of_leadership(enum kafka_error error)
{
    return error == KAFKA_LEADER_NOT_AVAILABLE || error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static bool is_error_of_a_record(enum kafka_error error)
{
    return error == KAFKA_INVALID_RECORD || error == KAFKA_MESSAGE_TOO_LARGE ||
           error == KAFKA_RECORD_LIST_TOO_LARGE || error == KAFKA_INVALID_TIMESTAMP ||
           error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

static void end_outgoing_job(struct outgoing_job *job, enum kafka_error error, struct str detail)
{
    list_remove(&job->link);
    job->batch = NULL;
    job->error = error;
    job->detail = detail.length == 0 ? NULL : arena_str_dup(job->send->arena, detail);
    if (--job->send->open_count == 0)
        job->send->done(job->send);
}

/* A leader refuses a whole batch for one bad record. Halving the batch finds that record. */
static void split_refused_batch(struct job_producer *producer, struct outgoing_batch *batch)
{
    while (!list_is_empty(&batch->jobs)) {
        struct outgoing_job *job = OUTGOING_JOB(batch->jobs.previous);

        job->batch = NULL;
        job->batch_jobs_max = batch->count / 2;
        list_remove(&job->link);
        list_push_front(&producer->waiting, &job->link);
    }
}

/* Later jobs must not overtake a failed one of their send, and should not wait for one timeout after another.
 * But each send gets its own time to find a leader. */
static void fail_following_jobs(struct job_producer *producer, const struct outgoing_batch *batch,
                                enum kafka_error error, struct str detail)
{
    int64_t begun_until_ms = is_error_of_leadership(error) ? batch_begun_ms(batch) : INT64_MAX;

    LIST_FOR_EACH (link, &producer->waiting) {
        struct outgoing_job *job = OUTGOING_JOB(link);

        if (have_same_partition(job, first_job_of(batch)) && job->send->begun_ms <= begun_until_ms)
            end_outgoing_job(job, error, detail);
    }
}

static void end_outgoing_batch(struct job_producer *producer, struct outgoing_batch *batch,
                               struct attempted_batch result)
{
    list_remove(&batch->link);
    producer->batch_count--;
    if (is_error_of_a_record(result.error) && batch->count > 1) {
        if (!batch->is_in_doubt) {
            split_refused_batch(producer, batch);
            return;
        }
        /* A leader would not recognize the halves as a retry. */
        result = (struct attempted_batch){.error = KAFKA_NOT_LEADER_OR_FOLLOWER};
    }
    if (result.error != KAFKA_NONE && !is_error_of_a_record(result.error))
        fail_following_jobs(producer, batch, result.error, result.detail);
    LIST_FOR_EACH (link, &batch->jobs) {
        struct outgoing_job *job = OUTGOING_JOB(link);

        job->offset = result.base_offset++;
        job->send->sent_bytes += outgoing_job_bytes(job);
        end_outgoing_job(job, result.error, result.detail);
    }
}

static void fail_job_request(struct job_producer *producer, enum kafka_error error)
{
    LIST_FOR_EACH (link, &producer->batches)
        end_outgoing_batch(producer, OUTGOING_BATCH(link), (struct attempted_batch){.error = error});
}

/* The batches that need another attempt stay in the request. */
static void take_attempt_results(struct job_producer *producer)
{
    const struct attempted_batch *result = producer->attempt.batches;

    LIST_FOR_EACH (link, &producer->batches) {
        struct outgoing_batch *batch = OUTGOING_BATCH(link);

        if (is_error_of_leadership(result->error) && producer->outbox->queues->stopped_ms == 0 &&
            queue_time_ms() - batch_begun_ms(batch) < OUTBOX_RETRIES_END_MS)
            batch->is_in_doubt |= result->may_be_stored;
        else
            end_outgoing_batch(producer, batch, *result);
        result++;
    }
}

/* Later jobs get another producer. */
static void retire_job_producer(struct job_producer *producer)
{
    hashmap_remove(producer->outbox->producers, producer->key);
    list_remove(&producer->link);
}

/* ---- a producer's steps ---- */

static void free_job_producer(struct job_producer *producer)
{
    principal_unref(producer->user);
    arena_free(producer->arena);
    arena_free(producer->attempt_arena);
    free(producer);
}

static void submit_producer_step(struct job_producer *producer, int32_t delay_ms,
                                 void (*run)(struct user_job *step))
{
    producer->step.run = run;
    user_workers_submit(producer->outbox->workers, producer->user->name, delay_ms, &producer->step);
}

static int32_t take_job_pause_ms(struct job_producer *producer)
{
    int64_t now_us;

    if (producer->attempt.pause_us == 0)
        return 0;
    now_us = clock_monotonic_us(producer->attempt.api->clock);
    disk_pause_extend(&producer->disk_pause, now_us, producer->attempt.pause_us);
    producer->attempt.pause_us = 0;
    return disk_pause_left_ms(&producer->disk_pause, now_us);
}

/* The caller holds the lock, and this function releases it. */
static void continue_job_producer(struct job_producer *producer)
{
    struct job_outbox *outbox = producer->outbox;
    /* A producer stays during its pause, so that the user's next jobs wait for its end. */
    int32_t pause_ms = take_job_pause_ms(producer);
    bool is_idle = producer->batch_count == 0 && list_is_empty(&producer->waiting) && pause_ms == 0;

    if (is_idle && !producer->is_abandoned)
        retire_job_producer(producer);
    if (is_idle && producer->identity.producer_id != 0 && outbox->spare_count < OUTBOX_SPARE_IDS_MAX)
        outbox->spare_ids[outbox->spare_count++] = producer->identity;
    if (producer->batch_count > 0)
        submit_producer_step(producer, OUTBOX_RETRY_MS, attempt_job_request);
    else if (!is_idle)
        submit_producer_step(producer, pause_ms, produce_waiting_jobs);
    pthread_mutex_unlock(&outbox->lock);
    if (is_idle)
        free_job_producer(producer);
}

static void job_attempt_ended(struct produce_attempt *attempt)
{
    struct job_producer *producer = CONTAINER_OF(attempt, struct job_producer, attempt);

    pthread_mutex_lock(&producer->outbox->lock);
    producer->attempt_began_ms = 0;
    take_attempt_results(producer);
    continue_job_producer(producer);
}

static struct record_batch_settings settings_of_batch(const struct job_producer *producer,
                                                      const struct outgoing_batch *batch)
{
    const struct outgoing_job *job = first_job_of(batch);
    struct record_batch_settings settings = {.codec = COMPRESS_NONE, .size_max = INT32_MAX};

    if (job->identity.producer_id != 0) {
        settings.producer_id = job->identity.producer_id;
        settings.base_sequence = key_sequence_of(job->identity, job->key, job->value, job->headers,
                                                 job->header_count, HEADER_DELAY_MS);
    } else if (producer->identity.producer_id != 0) {
        settings.producer_id = producer->identity.producer_id;
        settings.producer_epoch = producer->identity.epoch;
    } else {
        settings.producer_id = NO_PRODUCER_ID;
        settings.producer_epoch = -1;
        settings.base_sequence = NO_SEQUENCE;
    }
    return settings;
}

/* The attempt gets copies, because it may outlive the jobs. Returns false if out of memory. */
static bool build_outgoing_batch(struct job_producer *producer, const struct outgoing_batch *batch,
                                 struct record_batch_builder *builder, struct attempted_batch *ret)
{
    const struct record_batch_settings settings = settings_of_batch(producer, batch);
    const struct outgoing_job *first = first_job_of(batch);
    struct str bytes;

    record_batch_builder_reset(builder, &settings);
    LIST_FOR_EACH (link, &batch->jobs) {
        const struct outgoing_job *job = OUTGOING_JOB(link);

        if (record_batch_builder_add(builder, job->send->time_ms, job->key, job->value, job->headers,
                                     job->header_count) != PST_OK)
            return false;
    }
    if (record_batch_builder_finish(builder, &bytes) != PST_OK)
        return false;
    ret->topic = (struct str){arena_str_dup(producer->attempt_arena, first->topic), first->topic.length};
    ret->partition = first->partition;
    ret->bytes = (uint8_t *)arena_str_dup(producer->attempt_arena, bytes);
    ret->size_bytes = (uint32_t)bytes.length;
    return ret->topic.at != NULL && ret->bytes != NULL;
}

static bool build_job_attempt(struct job_producer *producer)
{
    struct produce_attempt *attempt = &producer->attempt;
    struct record_batch_builder *builder = record_batch_builder_new();
    bool is_built;

    arena_clear(producer->attempt_arena);
    *attempt = (struct produce_attempt){
        .api = producer->outbox->queues->admin->api,
        .user = producer->user,
        .arena = producer->attempt_arena,
        .batches = arena_array(producer->attempt_arena, producer->batch_count, sizeof *attempt->batches),
        .done = job_attempt_ended};
    is_built = builder != NULL && attempt->batches != NULL;
    LIST_FOR_EACH (link, &producer->batches)
        is_built = is_built && build_outgoing_batch(producer, OUTGOING_BATCH(link), builder,
                                                    &attempt->batches[attempt->count++]);
    record_batch_builder_free(builder);
    return is_built;
}

static void attempt_job_request(struct user_job *step)
{
    struct job_producer *producer = CONTAINER_OF(step, struct job_producer, step);

    if (producer->batch_count > 0 && build_job_attempt(producer)) {
        producer->attempt_began_ms = queue_time_ms();
        produce_attempt_begin(&producer->attempt);
        return;
    }
    pthread_mutex_lock(&producer->outbox->lock);
    fail_job_request(producer, QUEUE_NO_MEMORY);
    continue_job_producer(producer);
}

/* ---- a new request; the caller holds the lock ---- */

static bool is_same_name(struct str a, struct str b)
{
    return !str_is_null(a) && !str_is_null(b) && str_equal(a, b);
}

/* Each batch of a request succeeds or fails on its own, so a job must not be in another one than a job that
 * it has to follow. `batch` is NULL for a new one. */
static bool would_overtake(const struct outgoing_job *job, const struct outgoing_batch *batch)
{
    if (str_is_null(job->key) && str_is_null(job->id))
        return false;
    for (const struct outgoing_job *earlier = job->send->jobs; earlier < job; earlier++) {
        if (earlier->batch != NULL && earlier->batch != batch && have_same_partition(earlier, job) &&
            (is_same_name(earlier->key, job->key) || is_same_name(earlier->id, job->id)))
            return true;
    }
    return false;
}

static struct outgoing_batch *find_shared_batch(struct job_producer *producer, const struct outgoing_job *job)
{
    if (job->identity.producer_id != 0)
        return NULL;
    LIST_FOR_EACH (link, &producer->batches) {
        const struct outgoing_job *first = first_job_of(OUTGOING_BATCH(link));

        if (first->identity.producer_id == 0 && have_same_partition(first, job))
            return OUTGOING_BATCH(link);
    }
    return NULL;
}

/* Returns false if the job has to wait for the next request. */
static bool take_waiting_job(struct job_producer *producer, struct outgoing_job *job)
{
    struct outgoing_batch *batch = find_shared_batch(producer, job);

    if (batch != NULL ? batch->count >= first_job_of(batch)->batch_jobs_max
                      : producer->batch_count == OUTBOX_BATCHES_MAX)
        return false;
    if (would_overtake(job, batch))
        return false;
    if (batch == NULL) {
        batch = arena_alloc_zero(producer->arena, sizeof *batch);
        if (batch == NULL) {
            end_outgoing_job(job, QUEUE_NO_MEMORY, str_null());
            return true;
        }
        list_init(&batch->jobs);
        list_push_back(&producer->batches, &batch->link);
        producer->batch_count++;
    }
    list_remove(&job->link);
    list_push_back(&batch->jobs, &job->link);
    job->batch = batch;
    batch->count++;
    return true;
}

/* A single node never retries a batch that it may have stored, so it needs no producer id. */
static void advance_producer_identity(struct job_producer *producer)
{
    struct job_outbox *outbox = producer->outbox;
    struct outbox_identity *identity = &producer->identity;
    struct uuid random;

    if (!in_cluster(outbox->queues->admin->api->peers))
        return;
    if (identity->producer_id == 0 && outbox->spare_count > 0)
        *identity = outbox->spare_ids[--outbox->spare_count];
    if (identity->producer_id != 0 && ++identity->epoch < INT16_MAX)
        return;
    random = uuid_random();
    *identity = (struct outbox_identity){
        PRODUCER_IDS_OF_OUTBOXES | (int64_t)(load_be64(random.bytes + 8) & PRODUCER_ID_SENDER_MASK), 0};
}

static void produce_waiting_jobs(struct user_job *step)
{
    struct job_producer *producer = CONTAINER_OF(step, struct job_producer, step);
    size_t bytes = 0;

    arena_clear(producer->arena);
    pthread_mutex_lock(&producer->outbox->lock);
    advance_producer_identity(producer);
    while (bytes < OUTBOX_REQUEST_BYTES && !list_is_empty(&producer->waiting)) {
        struct outgoing_job *job = OUTGOING_JOB(producer->waiting.next);

        bytes += outgoing_job_bytes(job);
        if (!take_waiting_job(producer, job))
            break;
    }
    pthread_mutex_unlock(&producer->outbox->lock);
    attempt_job_request(step);
}

/* ---- on the HTTP server's thread ---- */

static void watch_job_producers(struct job_outbox *outbox);

/* The caller holds the lock. */
static void abandon_job_producer(struct job_producer *producer)
{
    fail_job_request(producer, KAFKA_REQUEST_TIMED_OUT);
    LIST_FOR_EACH (link, &producer->waiting)
        end_outgoing_job(OUTGOING_JOB(link), KAFKA_REQUEST_TIMED_OUT, str_null());
    retire_job_producer(producer);
    producer->is_abandoned = true;
}

/* An append or a sync on a stalled disk has no deadline of its own. */
static void on_outbox_watch(evutil_socket_t fd, short what, void *arg)
{
    struct job_outbox *outbox = arg;
    bool has_slow_attempt = false;
    bool has_producers;

    (void)fd;
    (void)what;
    pthread_mutex_lock(&outbox->lock);
    LIST_FOR_EACH (link, &outbox->all_producers) {
        struct job_producer *producer = CONTAINER_OF(link, struct job_producer, link);
        int64_t began_ms = producer->attempt_began_ms;
        int64_t passed_ms = began_ms == 0 ? 0 : queue_time_ms() - began_ms;

        has_slow_attempt |= passed_ms > OUTBOX_RETRIES_END_MS;
        if (passed_ms > PRODUCE_ATTEMPT_MS)
            abandon_job_producer(producer);
    }
    has_producers = !list_is_empty(&outbox->all_producers);
    pthread_mutex_unlock(&outbox->lock);
    if (has_slow_attempt)
        user_workers_replace_stuck(outbox->workers);
    outbox->is_watched = false;
    if (has_producers)
        watch_job_producers(outbox);
}

static void watch_job_producers(struct job_outbox *outbox)
{
    const struct timeval interval = {.tv_sec = OUTBOX_WATCH_SECONDS};

    if (!outbox->is_watched)
        outbox->is_watched = event_base_once(http_server_base(outbox->queues->server), -1, EV_TIMEOUT,
                                             on_outbox_watch, outbox, &interval) == 0;
}

/* The mail arrives after the other requests of the server's turn, whose jobs then share the first request. */
static void run_job_producer(struct mail *mail)
{
    struct job_producer *producer = CONTAINER_OF(mail, struct job_producer, start);

    watch_job_producers(producer->outbox);
    submit_producer_step(producer, 0, produce_waiting_jobs);
}

/* ---- finding a job's producer; the caller holds the lock, and NULL means out of memory ---- */

static struct job_producer *start_job_producer(struct job_outbox *outbox, struct principal *user,
                                               struct str key)
{
    struct job_producer *producer = malloc(sizeof *producer + key.length);

    if (producer == NULL)
        return NULL;
    *producer = (struct job_producer){.outbox = outbox,
                                      .user = principal_ref(user),
                                      .start.deliver = run_job_producer,
                                      .arena = arena_new(OUTBOX_ARENA_BYTES_MAX),
                                      .attempt_arena = arena_new(OUTBOX_ARENA_BYTES_MAX)};
    producer->key = str_of_bytes(memcpy(producer->text, key.at, key.length), key.length);
    list_init(&producer->waiting);
    list_init(&producer->batches);
    if (producer->arena == NULL || producer->attempt_arena == NULL ||
        hashmap_put(outbox->producers, producer->key, producer) != PST_OK) {
        free_job_producer(producer);
        return NULL;
    }
    list_push_back(&outbox->all_producers, &producer->link);
    http_server_post(outbox->queues->server, &producer->start);
    return producer;
}

/* The key has the host, because ACLs can depend on it. */
static struct job_producer *job_producer_for(struct job_outbox *outbox, struct principal *user,
                                             int32_t leader)
{
    struct job_producer *producer = NULL;
    struct buf key;

    if (outbox->workers == NULL && user_workers_new(OUTBOX_THREADS_PER_USER, &outbox->workers) != PST_OK)
        return NULL;
    buf_init(&key, OUTBOX_ARENA_BYTES_MAX);
    buf_put_be32(&key, (uint32_t)leader);
    buf_append_str(&key, user->host);
    buf_put_u8(&key, ' ');
    buf_append_str(&key, user->name);
    if (key.status == PST_OK && (producer = hashmap_get(outbox->producers, buf_view(&key))) == NULL)
        producer = start_job_producer(outbox, user, buf_view(&key));
    buf_free(&key);
    return producer;
}

/* ---- sends ---- */

void job_outbox_send(struct job_outbox *outbox, struct job_send *send)
{
    const struct metadata_image *image = metadata_acquire(outbox->queues->admin->api->metadata);
    struct job_producer *producer = NULL;
    int32_t previous_leader = METADATA_NO_LEADER;

    pthread_mutex_lock(&outbox->lock);
    send->begun_ms = queue_time_ms();
    send->open_count = 0;
    for (struct outgoing_job *job = send->jobs; job < send->jobs + send->count; job++) {
        int32_t leader = leader_of_partition(image, job->topic, job->partition);

        if (producer == NULL || leader != previous_leader)
            producer = job_producer_for(outbox, send->user, leader);
        previous_leader = leader;
        job->send = send;
        job->batch_jobs_max = OUTBOX_BATCH_JOBS_MAX;
        if (producer == NULL) {
            job->error = QUEUE_NO_MEMORY;
            continue;
        }
        list_push_back(&producer->waiting, &job->link);
        send->open_count++;
    }
    if (send->open_count == 0)
        send->done(send);
    pthread_mutex_unlock(&outbox->lock);
    metadata_release(image);
}

struct job_outbox *job_outbox_new(struct http_queues *queues)
{
    struct job_outbox *outbox = malloc(sizeof *outbox);

    if (outbox == NULL)
        return NULL;
    *outbox = (struct job_outbox){.queues = queues, .producers = hashmap_new()};
    list_init(&outbox->all_producers);
    pthread_mutex_init(&outbox->lock, NULL);
    if (outbox->producers != NULL)
        return outbox;
    job_outbox_free(outbox);
    return NULL;
}

void job_outbox_stop(struct job_outbox *outbox)
{
    user_workers_stop(outbox->workers);
}

/* The thread that has called the last `done` may still hold the lock. */
void job_outbox_free(struct job_outbox *outbox)
{
    if (outbox == NULL)
        return;
    user_workers_free(outbox->workers);
    pthread_mutex_lock(&outbox->lock);
    pthread_mutex_unlock(&outbox->lock);
    hashmap_free(outbox->producers);
    pthread_mutex_destroy(&outbox->lock);
    free(outbox);
}
