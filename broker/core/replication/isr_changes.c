#include "broker/core/replication/isr_changes.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_partition.h"

#include <pthread.h>
#include <stdlib.h>

#define PROPOSALS_MAX     1000u
#define BACKOFF_US        50000
#define REQUEST_BYTES_MAX (256u << 20)
#define TIMEOUT_MS        60000 /* after a timeout the request is retried, without limit */
#define ALTER_VERSION     3

struct wanted {
    struct list link;
    struct uuid topic_id;
    int32_t index;
};

/* A partition of the request in flight. */
struct proposed {
    struct uuid topic_id;
    int32_t index;
    struct isr_proposal proposal;
    bool has_response;
    enum kafka_error error;
    struct isr_committed committed;
};

struct isr_changes {
    const struct fetcher_env *fetching;
    pthread_mutex_t lock; /* guards the next two fields */
    struct list wanted;
    bool busy; /* an AlterPartition request is queued or in flight */

    /* owned in turn by a worker and the peers' thread */
    struct worker_job job;
    struct mail pausing;
    struct timer timer;
    struct arena *arena;
    struct peer_request request;
    struct alter_partition_request body;
    struct proposed *proposed;
    unsigned count;
    unsigned after_found; /* where find_proposed starts its next search */
};

/* ---- the request ---- */

/* Takes up to PROPOSALS_MAX queued partitions. Returns false if there are none; the next proposal then
 * restarts the job. */
static bool take_wanted(struct isr_changes *changes)
{
    unsigned count = 0;

    pthread_mutex_lock(&changes->lock);
    while (!list_is_empty(&changes->wanted) && count < PROPOSALS_MAX) {
        struct wanted *wanted = CONTAINER_OF(changes->wanted.next, struct wanted, link);

        list_remove(&wanted->link);
        changes->proposed[count++] = (struct proposed){.topic_id = wanted->topic_id, .index = wanted->index};
        free(wanted);
    }
    changes->count = count;
    changes->busy = count > 0;
    pthread_mutex_unlock(&changes->lock);
    return count > 0;
}

/* Returns false if the partition no longer has a proposal. */
static bool get_proposal(const struct isr_changes *changes, struct proposed *proposed)
{
    struct partition *partition;
    bool wants;

    if (partition_table_find_by_id(changes->fetching->partition_table, &proposed->topic_id, proposed->index,
                                   &partition) != PST_OK)
        return false;
    wants = partition_isr_proposal(partition, &proposed->proposal);
    partition_unref(partition);
    return wants;
}

static bool fill_partition(struct isr_changes *changes, const struct proposed *proposed,
                           struct alter_partition_request_topic_data *topic)
{
    const struct isr_proposal *proposal = &proposed->proposal;
    struct alter_partition_request_partition_data *data = arena_alloc(changes->arena, sizeof *data);

    message_init(&alter_partition_request_topic_data_schema, topic);
    if (data == NULL)
        return false;
    topic->topic_id = proposed->topic_id;
    topic->partitions = data;
    topic->partitions_count = 1;
    message_init(&alter_partition_request_partition_data_schema, data);
    data->partition_index = proposed->index;
    data->leader_epoch = proposal->leader_epoch;
    data->partition_epoch = proposal->partition_epoch;
    data->leader_recovery_state = proposal->recovery_state;
    data->new_isr_with_epochs =
        arena_array(changes->arena, proposal->count, sizeof *data->new_isr_with_epochs);
    if (data->new_isr_with_epochs == NULL)
        return false;
    data->new_isr_with_epochs_count = (int32_t)proposal->count;
    for (unsigned i = 0; i < proposal->count; i++) {
        data->new_isr_with_epochs[i].broker_id = proposal->members[i].id;
        data->new_isr_with_epochs[i].broker_epoch = proposal->members[i].broker_epoch;
    }
    return true;
}

/* Uses one topic entry per partition: the controller accepts a topic several times. */
static bool make_body(struct isr_changes *changes)
{
    struct alter_partition_request *body = &changes->body;
    unsigned kept = 0;

    arena_clear(changes->arena);
    message_init(&alter_partition_request_schema, body);
    body->broker_id = changes->fetching->node_id;
    body->broker_epoch = metadata_broker_epoch(changes->fetching->metadata);
    body->topics = arena_array(changes->arena, changes->count, sizeof *body->topics);
    if (body->topics == NULL)
        return false;
    for (unsigned i = 0; i < changes->count; i++) {
        if (!get_proposal(changes, &changes->proposed[i]))
            continue;
        changes->proposed[kept] = changes->proposed[i];
        if (!fill_partition(changes, &changes->proposed[kept], &body->topics[kept]))
            return false;
        kept++;
    }
    changes->count = kept;
    body->topics_count = (int32_t)kept;
    return true;
}

/* ---- responses, on a worker ---- */

static void want(struct isr_changes *changes, const struct uuid *topic_id, int32_t index)
{
    struct wanted *wanted = malloc(sizeof *wanted);
    bool start;

    if (wanted == NULL) { /* the proposal then stays pending until the metadata changes */
        LOG_ERROR("replication.isr", "partition=%d reason=\"out of memory\"", index);
        return;
    }
    wanted->topic_id = *topic_id;
    wanted->index = index;
    pthread_mutex_lock(&changes->lock);
    list_push_back(&changes->wanted, &wanted->link);
    start = !changes->busy && !atomic_load(&changes->fetching->stopping);
    changes->busy |= start;
    pthread_mutex_unlock(&changes->lock);
    if (start)
        workers_submit(changes->fetching->workers, &changes->job);
}

static void take_proposed(struct isr_changes *changes, const struct proposed *proposed)
{
    struct partition *partition;

    if (!proposed->has_response) {
        want(changes, &proposed->topic_id, proposed->index);
        return;
    }
    if (partition_table_find_by_id(changes->fetching->partition_table, &proposed->topic_id, proposed->index,
                                   &partition) != PST_OK)
        return;
    partition_handle_isr_response(partition, &proposed->proposal, proposed->error, &proposed->committed);
    partition_unref(partition);
}

static void run_isr_changes(struct worker_job *job)
{
    struct isr_changes *changes = CONTAINER_OF(job, struct isr_changes, job);
    bool made;

    for (unsigned i = 0; i < changes->count; i++)
        take_proposed(changes, &changes->proposed[i]);
    changes->count = 0;
    do {
        if (atomic_load(&changes->fetching->stopping) || !take_wanted(changes))
            return;
        made = make_body(changes);
    } while (made && changes->count == 0);
    if (made) {
        peers_send_to_controller(changes->fetching->peers, CONNECTION_PARTITIONS, &changes->request);
        return;
    }
    LOG_ERROR("replication.isr", "reason=\"out of memory\"");
    peers_post(changes->fetching->peers, &changes->pausing);
}

/* ---- the peers' thread ---- */

static void isr_pause_over(struct timer *timer)
{
    struct isr_changes *changes = CONTAINER_OF(timer, struct isr_changes, timer);

    workers_submit(changes->fetching->workers, &changes->job);
}

static void pause_isr_changes(struct mail *mail)
{
    struct isr_changes *changes = CONTAINER_OF(mail, struct isr_changes, pausing);
    struct reactor *reactor = peers_reactor(changes->fetching->peers);

    reactor_arm(reactor, &changes->timer, reactor_now_us(reactor) + BACKOFF_US);
}

/* The response is in request order, so each search starts after the previous match. */
static struct proposed *find_proposed(struct isr_changes *changes, const struct uuid *topic_id, int32_t index)
{
    for (unsigned i = 0; i < changes->count; i++) {
        unsigned at = (changes->after_found + i) % changes->count;
        struct proposed *proposed = &changes->proposed[at];

        if (proposed->has_response || proposed->index != index || !uuid_equal(&proposed->topic_id, topic_id))
            continue;
        changes->after_found = at + 1;
        return proposed;
    }
    return NULL;
}

/* Copies the ISR into the arena, because the response is about to be freed. If memory runs out, the
 * partition is treated as having no response. */
static void keep_committed(struct isr_changes *changes, struct proposed *proposed,
                           const struct alter_partition_response_partition_data *data)
{
    int32_t *isr = arena_array(changes->arena, (size_t)data->isr_count, sizeof *isr);

    if (isr == NULL)
        return;
    for (int32_t i = 0; i < data->isr_count; i++)
        isr[i] = data->isr[i];
    proposed->error = data->error_code;
    proposed->committed = (struct isr_committed){.leader = data->leader_id,
                                                 .leader_epoch = data->leader_epoch,
                                                 .partition_epoch = data->partition_epoch,
                                                 .recovery_state = data->leader_recovery_state,
                                                 .isr = isr,
                                                 .isr_count = data->isr_count};
    /* NOT_CONTROLLER means that this broker's epochs are ahead of that controller's. */
    proposed->has_response = data->error_code != KAFKA_NOT_CONTROLLER;
}

/* Returns true if a proposal was rejected or got no response. It may be queued again at once, so the
 * sender backs off. */
static bool is_to_pause(const struct isr_changes *changes)
{
    for (unsigned i = 0; i < changes->count; i++) {
        if (!changes->proposed[i].has_response || changes->proposed[i].error != KAFKA_NONE)
            return true;
    }
    return false;
}

static void on_alter_partition_response(struct peer_request *request, link_err_t error, const char *text,
                                        const void *body)
{
    struct isr_changes *changes = CONTAINER_OF(request, struct isr_changes, request);
    const struct alter_partition_response *response = body;
    bool has_failed = error != LINK_ERR_NONE || response->error_code != KAFKA_NONE;

    if (atomic_load(&changes->fetching->stopping))
        return;
    if (has_failed)
        LOG_WARN("replication.isr", "partitions=%u reason=\"%s\"", changes->count,
                 error != LINK_ERR_NONE ? text : kafka_error_name(response->error_code));
    for (int32_t i = 0; !has_failed && i < response->topics_count; i++) {
        const struct alter_partition_response_topic_data *topic = &response->topics[i];

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            struct proposed *proposed =
                find_proposed(changes, &topic->topic_id, topic->partitions[k].partition_index);

            if (proposed != NULL)
                keep_committed(changes, proposed, &topic->partitions[k]);
        }
    }
    if (is_to_pause(changes))
        pause_isr_changes(&changes->pausing);
    else
        workers_submit(changes->fetching->workers, &changes->job);
}

/* ---- lifecycle ---- */

struct isr_changes *isr_changes_new(const struct fetcher_env *fetching)
{
    struct isr_changes *changes = calloc(1, sizeof *changes);

    if (changes == NULL)
        return NULL;
    changes->fetching = fetching;
    pthread_mutex_init(&changes->lock, NULL);
    list_init(&changes->wanted);
    timer_init(&changes->timer, isr_pause_over);
    changes->pausing.deliver = pause_isr_changes;
    changes->job.run = run_isr_changes;
    changes->arena = arena_new(REQUEST_BYTES_MAX);
    changes->proposed = calloc(PROPOSALS_MAX, sizeof *changes->proposed);
    changes->request = (struct peer_request){.api_key = API_ALTER_PARTITION,
                                             .version_min = ALTER_VERSION,
                                             .version_max = ALTER_VERSION,
                                             .body = &changes->body,
                                             .timeout_ms = TIMEOUT_MS,
                                             .on_response = on_alter_partition_response};
    if (changes->arena == NULL || changes->proposed == NULL) {
        isr_changes_free(changes);
        return NULL;
    }
    return changes;
}

void isr_changes_free(struct isr_changes *changes)
{
    if (changes == NULL)
        return;
    while (!list_is_empty(&changes->wanted)) {
        struct wanted *wanted = CONTAINER_OF(changes->wanted.next, struct wanted, link);

        list_remove(&wanted->link);
        free(wanted);
    }
    reactor_disarm(peers_reactor(changes->fetching->peers), &changes->timer);
    pthread_mutex_destroy(&changes->lock);
    arena_free(changes->arena);
    free(changes->proposed);
    free(changes);
}

void isr_changes_want(struct isr_changes *changes, struct partition *partition)
{
    want(changes, &partition->topic_id, partition->index);
}
