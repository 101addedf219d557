#include "broker/services/queue/job_fetch.h"

#include "broker/core/quota/quotas.h"
#include "broker/services/http/http_call.h"
#include "broker/services/queue/receipt.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#define FETCH_ARENA_BYTES_MAX (300u << 20)
#define MODE_RECORD_LIMIT     1

/* ---- the end ---- */

static void destroy_job_fetch(struct job_fetch *fetch)
{
    struct http_queues *queues = fetch->queues;

    principal_unref(fetch->query.user);
    quota_client_unref(fetch->query.quota);
    memory_claim_drop(&fetch->claim, &fetch->claimed_bytes);
    arena_free(fetch->arena);
    queues_note_ended(queues);
}

/* After an error, the locks expire. */
static void unsent_jobs_returned(struct job_acks *acks)
{
    destroy_job_fetch(CONTAINER_OF(acks, struct job_fetch, returned));
}

static void add_returned_job(struct job_fetch *fetch, const struct fetched_job *job)
{
    struct job_acks *acks = &fetch->returned;

    if (acks->at == NULL)
        acks->at = arena_array(fetch->arena, fetch->job_count, sizeof *acks->at);
    if (acks->at != NULL)
        acks->at[acks->count++] = (struct job_ack){.key = {fetch->topic_id, job->batches->partition},
                                                   .leader = fetch->query.leader,
                                                   .offset = job->offset,
                                                   .lock_owner = fetch->lock_owner,
                                                   .type = job->outcome == JOB_ABSENT ? ACK_GAP : ACK_UNDO};
}

void job_fetch_free(struct job_fetch *fetch)
{
    if (fetch == NULL)
        return;
    for (uint32_t i = 0; i < fetch->local.part_count; i++)
        segment_unref(fetch->local.parts[i].acquired.slice.segment);
    /* The broker returns the jobs as itself, because the user may have lost the permission. */
    fetch->returned = (struct job_acks){.queues = fetch->queues,
                                        .arena = fetch->arena,
                                        .group = fetch->query.group,
                                        .done = unsent_jobs_returned};
    for (uint32_t i = 0; i < fetch->job_count; i++) {
        if (fetch->jobs[i].outcome != JOB_SENT)
            add_returned_job(fetch, &fetch->jobs[i]);
    }
    if (fetch->returned.count > 0)
        job_acks_send(&fetch->returned);
    else
        destroy_job_fetch(fetch);
}

/* ---- results ---- */

static void note_fetch_error(struct job_fetch *fetch, enum kafka_error error)
{
    if (fetch->error == KAFKA_NONE)
        fetch->error = error;
}

static void add_job_range(struct job_fetch *fetch, const struct job_batches *batches,
                          const struct share_fetch_response_acquired_records *range)
{
    for (int64_t offset = range->first_offset; offset <= range->last_offset && offset < INT64_MAX; offset++) {
        if (fetch->job_count == (uint32_t)fetch->query.jobs_max)
            return;
        fetch->jobs[fetch->job_count++] =
            (struct fetched_job){batches, offset, range->delivery_count, JOB_UNSENT};
    }
}

static void add_fetched_jobs(struct job_fetch *fetch, struct job_batches batches,
                             const struct share_fetch_response_acquired_records *ranges, int32_t range_count)
{
    struct job_batches *kept;

    if (range_count <= 0)
        return;
    kept = arena_alloc(fetch->arena, sizeof *kept);
    if (kept == NULL) {
        note_fetch_error(fetch, QUEUE_NO_MEMORY);
        return;
    }
    *kept = batches;
    fetch->batch_bytes += batches.slice != NULL ? batches.slice->length_bytes : batches.copy.length;
    for (int32_t i = 0; i < range_count; i++)
        add_job_range(fetch, kept, &ranges[i]);
}

static struct job_batches local_job_batches(const struct share_part *part)
{
    struct str copies = part->acquired.copies;

    if (copies.length == 0)
        return (struct job_batches){part->key.index, .slice = &part->acquired.slice};
    return (struct job_batches){part->key.index,
                                .copy = {(const uint8_t *)copies.at, (uint32_t)copies.length, NULL}};
}

static void take_local_jobs(struct mail *mail)
{
    struct job_fetch *fetch = CONTAINER_OF(mail, struct job_fetch, mail);

    fetch->error = fetch->local.error;
    fetch->lock_duration_ms = fetch->local.lock_duration_ms;
    for (uint32_t i = 0; i < fetch->local.part_count; i++) {
        const struct share_part *part = &fetch->local.parts[i];

        note_fetch_error(fetch, part->error);
        add_fetched_jobs(fetch, local_job_batches(part), part->acquired.ranges, part->acquired.range_count);
    }
    fetch->done(fetch, fetch->arg);
}

static void read_job_response(struct job_fetch *fetch)
{
    const struct share_fetch_response *response = &fetch->response;

    fetch->error = response->error_code;
    fetch->lock_duration_ms = response->acquisition_lock_timeout_ms;
    for (int32_t i = 0; response->responses_count == 1 && i < response->responses->partitions_count; i++) {
        const struct share_fetch_response_partition_data *data = &response->responses->partitions[i];

        note_fetch_error(fetch, data->error_code);
        add_fetched_jobs(fetch, (struct job_batches){data->partition_index, .copy = data->records},
                         data->acquired_records, data->acquired_records_count);
    }
}

static void take_remote_jobs(struct mail *mail)
{
    struct job_fetch *fetch = CONTAINER_OF(mail, struct job_fetch, mail);

    peer_calls_decode(&fetch->remote, fetch->arena);
    if (fetch->call.status == PST_OK)
        read_job_response(fetch);
    else
        fetch->error = queue_peer_error(fetch->call.status);
    /* The reader reports batches that can never fit. */
    if (memory_claim_set(&fetch->claim, &fetch->claimed_bytes, arena_used_bytes(fetch->arena)) == PST_BUSY)
        fetch->error = QUEUE_NO_MEMORY;
    fetch->done(fetch, fetch->arg);
}

static void post_job_fetch(void *arg)
{
    struct job_fetch *fetch = arg;

    http_server_post(fetch->queues->server, &fetch->mail);
}

static void local_job_fetch_done(struct share_request *request)
{
    post_job_fetch(CONTAINER_OF(request, struct job_fetch, local));
}

/* ---- requests ---- */

static bool fetch_local_jobs(struct job_fetch *fetch, const struct metadata_topic *topic)
{
    const struct job_query *query = &fetch->query;
    struct share_request *request = &fetch->local;

    *request = (struct share_request){.arena = fetch->arena,
                                      .user = query->user->name,
                                      .quota = query->quota,
                                      .is_fetch = true,
                                      .by_receipt = true,
                                      .lock_owner = fetch->lock_owner,
                                      .group_id = query->group,
                                      .member_id = query->member_id,
                                      .wait_ms = query->wait_ms,
                                      .bytes_max = query->bytes_max,
                                      .records_max = query->jobs_max,
                                      .is_strict = true,
                                      .find = queue_find_partition,
                                      .done = local_job_fetch_done};
    request->parts = arena_array(fetch->arena, (size_t)topic->partition_count, sizeof *request->parts);
    if (request->parts == NULL)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i]->leader == query->leader)
            request->parts[request->part_count++].key = (struct partition_key){topic->id, i};
    }
    fetch->mail.deliver = take_local_jobs;
    share_request_submit(fetch->queues->admin->api->shares, request);
    return true;
}

static bool build_job_request(struct job_fetch *fetch, const struct metadata_topic *topic)
{
    const struct job_query *query = &fetch->query;
    struct share_fetch_request_fetch_topic *sent = &fetch->request_topic;

    sent->topic_id = topic->id;
    sent->partitions = arena_array(fetch->arena, (size_t)topic->partition_count, sizeof *sent->partitions);
    if (sent->partitions == NULL)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i]->leader == query->leader)
            sent->partitions[sent->partitions_count++].partition_index = i;
    }
    fetch->request = (struct share_fetch_request){.group_id = query->group,
                                                  .member_id = query->member_id,
                                                  .share_session_epoch = QUEUE_SESSION_EPOCH,
                                                  .max_wait_ms = query->wait_ms,
                                                  .max_bytes = query->bytes_max,
                                                  .max_records = query->jobs_max,
                                                  .batch_size = query->jobs_max,
                                                  .share_acquire_mode = MODE_RECORD_LIMIT,
                                                  .topics = sent,
                                                  .topics_count = sent->partitions_count > 0,
                                                  .by_receipt = true,
                                                  .lock_owner = (int64_t)fetch->lock_owner,
                                                  .worker_user = query->user->name,
                                                  .worker_client_id = STR_LITERAL(HTTP_CLIENT_ID)};
    return true;
}

static bool fetch_remote_jobs(struct job_fetch *fetch, const struct metadata_topic *topic)
{
    const struct job_query *query = &fetch->query;

    if (!build_job_request(fetch, topic))
        return false;
    fetch->call = (struct peer_call){.broker_id = query->leader,
                                     .api_key = API_SHARE_FETCH,
                                     .version = QUEUE_SHARE_VERSION,
                                     .request = &fetch->request,
                                     .response = &fetch->response,
                                     .dedicated = query->connection};
    fetch->remote = (struct peer_calls){.api = fetch->queues->admin->api,
                                        .user = query->user,
                                        .at = &fetch->call,
                                        .count = 1,
                                        .timeout_ms = query->wait_ms + queue_peer_timeout_ms(fetch->queues)};
    fetch->mail.deliver = take_remote_jobs;
    peer_calls_send(&fetch->remote, post_job_fetch, fetch);
    return true;
}

static bool keep_fetch_text(struct job_fetch *fetch, struct str *text)
{
    text->at = arena_str_dup(fetch->arena, *text);
    return text->at != NULL;
}

static bool send_job_fetch(struct job_fetch *fetch, const struct metadata_topic *topic)
{
    struct job_query *query = &fetch->query;

    fetch->topic_id = topic->id;
    fetch->secret = receipt_new_secret();
    fetch->jobs = arena_array(fetch->arena, (size_t)query->jobs_max, sizeof *fetch->jobs);
    if (fetch->jobs == NULL || !keep_fetch_text(fetch, &query->group) ||
        !keep_fetch_text(fetch, &query->member_id) ||
        !receipt_lock_owner(fetch->secret, query->user->name, &fetch->lock_owner))
        return false;
    if (query->leader == fetch->queues->admin->api->node_id)
        return fetch_local_jobs(fetch, topic);
    return fetch_remote_jobs(fetch, topic);
}

bool job_fetch_start(struct http_queues *queues, const struct job_query *query,
                     const struct metadata_topic *topic, void (*done)(struct job_fetch *fetch, void *arg),
                     void *arg)
{
    static const struct metadata_topic no_topic;
    struct arena *arena = arena_new(FETCH_ARENA_BYTES_MAX);
    struct job_fetch *fetch = arena == NULL ? NULL : arena_alloc(arena, sizeof *fetch);

    if (fetch == NULL) {
        arena_free(arena);
        return false;
    }
    *fetch = (struct job_fetch){.query = *query, .queues = queues, .arena = arena, .done = done, .arg = arg};
    principal_ref(query->user);
    if (query->quota != NULL)
        quota_client_ref(query->quota);
    queues->under_way++;
    if (send_job_fetch(fetch, topic != NULL ? topic : &no_topic))
        return true;
    destroy_job_fetch(fetch);
    return false;
}
