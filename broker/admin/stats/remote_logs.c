#include "broker/admin/stats/remote_logs.h"

#include "broker/metadata/metadata.h"
#include "broker/partition/topic_config.h"
#include "broker/peers/peer_calls.h"
#include "broker/request/env.h"
#include "broker/request/leader_offsets.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_log_dirs.h"

#include <stdlib.h>

#define DIRS_VERSION 3 /* the first with a top-level error */

struct dirs_exchange {
    struct describe_log_dirs_request request;
    struct describe_log_dirs_response response;
};

typedef void (*replica_size_fn)(void *arg, int32_t broker_id, struct str topic, int32_t index, int64_t bytes);

/* Returns calls whose requests name no topic, or NULL if out of memory. */
static struct peer_call *new_dirs_calls(struct arena *arena, size_t count, struct dirs_exchange **ret)
{
    struct peer_call *calls = arena_array(arena, count, sizeof *calls);

    *ret = arena_array(arena, count, sizeof **ret);
    if (calls == NULL || *ret == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        calls[i] = (struct peer_call){.api_key = API_DESCRIBE_LOG_DIRS,
                                      .version = DIRS_VERSION,
                                      .request = &(*ret)[i].request,
                                      .response = &(*ret)[i].response};
    return calls;
}

/* Returns false if the broker has not described its directories. */
static bool each_replica_size(const struct peer_call *call, replica_size_fn fn, void *arg)
{
    const struct describe_log_dirs_response *response = call->response;

    if (call->status != PST_OK || response->error_code != KAFKA_NONE)
        return false;
    for (int32_t d = 0; d < response->results_count; d++) {
        for (int32_t t = 0; t < response->results[d].topics_count; t++) {
            const struct describe_log_dirs_response_topic *topic = &response->results[d].topics[t];

            for (int32_t p = 0; p < topic->partitions_count; p++) {
                if (!topic->partitions[p].is_future_key)
                    fn(arg, call->broker_id, topic->name, topic->partitions[p].partition_index,
                       topic->partitions[p].partition_size);
            }
        }
    }
    return true;
}

/* ---- brokers ---- */

static void add_replica_size(void *arg, int32_t broker_id, struct str topic, int32_t index, int64_t bytes)
{
    (void)broker_id, (void)topic, (void)index;
    *(int64_t *)arg += bytes;
}

void remote_broker_bytes(const struct api_env *api, struct arena *arena, const int32_t *ids, size_t count,
                         int64_t *ret)
{
    struct dirs_exchange *exchanges;
    struct peer_call *calls = api->peers == NULL ? NULL : new_dirs_calls(arena, count, &exchanges);

    for (size_t i = 0; calls != NULL && i < count; i++) {
        calls[i].broker_id = ids[i];
        exchanges[i].request.topics_count = -1; /* all */
    }
    if (calls != NULL)
        peer_calls_run(api->peers, calls, count, PEER_CALL_MS, arena);
    for (size_t i = 0; i < count; i++) {
        ret[i] = 0;
        if (calls == NULL || !each_replica_size(&calls[i], add_replica_size, &ret[i]))
            ret[i] = -1;
    }
}

/* ---- topics ---- */

/* The topics that have remote partitions, sorted by name. */
struct remote_set {
    struct remote_topic *at;
    size_t count;
};

static int compare_remote_topics(const void *a, const void *b)
{
    const struct remote_topic *one = a, *other = b;

    return str_compare(metadata_topic_name(one->topic), metadata_topic_name(other->topic));
}

static int compare_name_to_remote_topic(const void *name, const void *remote)
{
    return str_compare(*(const struct str *)name,
                       metadata_topic_name(((const struct remote_topic *)remote)->topic));
}

static void note_leader_size(void *arg, int32_t broker_id, struct str topic, int32_t index, int64_t bytes)
{
    const struct remote_set *set = arg;
    const struct remote_topic *remote =
        bsearch(&topic, set->at, set->count, sizeof *set->at, compare_name_to_remote_topic);

    if (remote != NULL && index >= 0 && index < remote->topic->partition_count &&
        remote->topic->partitions[index]->leader == broker_id)
        remote->logs[index].bytes = bytes;
}

static bool is_remote_on(const struct remote_topic *remote, int32_t index, int32_t broker_id)
{
    return remote->logs[index].is_remote && remote->topic->partitions[index]->leader == broker_id;
}

/* Lists the remote partitions that the broker leads. Returns false if out of memory. */
static bool list_led_partitions(struct arena *arena, const struct remote_set *set, int32_t broker_id,
                                struct describe_log_dirs_request *request)
{
    request->topics = arena_array(arena, set->count, sizeof *request->topics);
    for (size_t t = 0; t < set->count && request->topics != NULL; t++) {
        struct describe_log_dirs_request_describable_log_dir_topic *to =
            &request->topics[request->topics_count];
        const struct remote_topic *remote = &set->at[t];
        size_t count = 0;

        for (int32_t i = 0; i < remote->topic->partition_count; i++)
            count += is_remote_on(remote, i, broker_id);
        if (count == 0)
            continue;
        to->topic = metadata_topic_name(remote->topic);
        to->partitions = arena_array(arena, count, sizeof *to->partitions);
        if (to->partitions == NULL)
            return false;
        for (int32_t i = 0; i < remote->topic->partition_count; i++) {
            if (is_remote_on(remote, i, broker_id))
                to->partitions[to->partitions_count++] = i;
        }
        request->topics_count++;
    }
    return request->topics != NULL;
}

static bool read_remote_sizes(const struct api_env *api, struct arena *arena, struct remote_set *set)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct dirs_exchange *exchanges;
    struct peer_call *calls = new_dirs_calls(arena, metadata_broker_count(image), &exchanges);
    bool fits = calls != NULL;
    size_t count = 0;

    for (unsigned i = 0; fits && i < metadata_broker_count(image); i++) {
        calls[count].broker_id = metadata_broker_at(image, i)->id;
        fits = list_led_partitions(arena, set, calls[count].broker_id, &exchanges[count].request);
        count += exchanges[count].request.topics_count > 0;
    }
    metadata_release(image);
    if (!fits)
        return false;
    peer_calls_run(api->peers, calls, count, PEER_CALL_MS, arena);
    for (size_t i = 0; i < count; i++)
        (void)each_replica_size(&calls[i], note_leader_size, set); /* the sizes stay unknown */
    return true;
}

static void read_remote_offsets(const struct api_env *api, const struct remote_set *set, unsigned details)
{
    struct leader_offsets offsets;

    leader_offsets_begin(&offsets, api);
    for (const struct remote_topic *remote = set->at; remote < set->at + set->count; remote++) {
        struct str name = metadata_topic_name(remote->topic);

        for (int32_t i = 0; i < remote->topic->partition_count; i++) {
            struct remote_log *log = &remote->logs[i];

            if (log->is_remote && (details & REMOTE_OFFSETS) != 0) {
                leader_offsets_want(&offsets, name, i, TIME_EARLIEST, &log->start);
                leader_offsets_want(&offsets, name, i, TIME_LATEST, &log->end);
            }
            if (log->is_remote && (details & REMOTE_TIMES) != 0)
                leader_offsets_want(&offsets, name, i, TIME_MAX_TIMESTAMP, &log->newest_ms);
        }
    }
    leader_offsets_end(&offsets);
}

/* Returns false if out of memory. */
static bool mark_remote_logs(const struct api_env *api, struct arena *arena, struct remote_topic *remote)
{
    const struct metadata_topic *topic = remote->topic;

    remote->logs = NULL;
    for (int32_t i = 0; api->peers != NULL && i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];

        if (partition->leader == METADATA_NO_LEADER ||
            metadata_ids_have(partition->replicas, partition->replica_count, api->node_id))
            continue;
        if (remote->logs == NULL)
            remote->logs = arena_array(arena, (size_t)topic->partition_count, sizeof *remote->logs);
        if (remote->logs == NULL)
            return false;
        remote->logs[i] =
            (struct remote_log){.is_remote = true, .bytes = -1, .start = -1, .end = -1, .newest_ms = -1};
    }
    return true;
}

bool remote_logs_read(const struct api_env *api, struct arena *arena, struct remote_topic *topics,
                      size_t count, unsigned details)
{
    struct remote_set set = {0};

    for (size_t i = 0; i < count; i++) {
        if (!mark_remote_logs(api, arena, &topics[i]))
            return false;
        if (topics[i].logs == NULL)
            continue;
        if (set.at == NULL && (set.at = arena_array(arena, count, sizeof *set.at)) == NULL)
            return false;
        set.at[set.count++] = topics[i];
    }
    if (set.count == 0)
        return true;
    qsort(set.at, set.count, sizeof *set.at, compare_remote_topics);
    read_remote_offsets(api, &set, details);
    return (details & REMOTE_BYTES) == 0 || read_remote_sizes(api, arena, &set);
}

struct topic_facts remote_topic_facts(const struct api_env *api, const struct remote_topic *remote)
{
    struct topic_facts facts = topic_facts(api->registry, remote->topic);

    for (int32_t i = 0; remote->logs != NULL && i < remote->topic->partition_count; i++) {
        const struct remote_log *log = &remote->logs[i];

        if (!log->is_remote)
            continue;
        facts.bytes = facts.bytes < 0 || log->bytes < 0 ? -1 : facts.bytes + log->bytes;
        facts.end_total += log->end;
        if (facts.records_at_most < 0 || log->start < 0 || log->end < 0)
            facts.records_at_most = -1;
        else if (log->end > log->start)
            facts.records_at_most += log->end - log->start;
    }
    return facts;
}

int64_t remote_topic_written_ms(const struct api_env *api, const struct remote_topic *remote)
{
    int64_t latest_ms = topic_written_ms(api->registry, remote->topic);

    for (int32_t i = 0; remote->logs != NULL && i < remote->topic->partition_count; i++) {
        if (remote->logs[i].is_remote && remote->logs[i].newest_ms > latest_ms)
            latest_ms = remote->logs[i].newest_ms;
    }
    return latest_ms;
}

struct config_lookup {
    struct worker_job job;
    const struct api_env *api;
    struct str topic;
    struct log_config *config;
    sem_t done;
};

/* Only the control thread may read the options that are strings. */
static void look_up_config(struct worker_job *job)
{
    struct config_lookup *lookup = CONTAINER_OF(job, struct config_lookup, job);
    const struct metadata_image *image = metadata_acquire(lookup->api->metadata);
    int32_t min_in_sync;

    topic_config_resolve(metadata_configs_find(image, METADATA_RESOURCE_TOPIC, lookup->topic),
                         lookup->api->options, lookup->config, &min_in_sync);
    metadata_release(image);
    sem_post(&lookup->done);
}

bool remote_topic_config(const struct api_env *api, const struct remote_topic *remote, struct log_config *ret)
{
    struct config_lookup lookup = {
        .job.run = look_up_config, .api = api, .topic = metadata_topic_name(remote->topic), .config = ret};

    if (topic_log_config(api->registry, remote->topic, ret))
        return true;
    if (remote->logs == NULL)
        return false;
    sem_init(&lookup.done, 0, 0);
    workers_submit(api->control, &lookup.job);
    while (sem_wait(&lookup.done) != 0)
        continue; /* a signal */
    sem_destroy(&lookup.done);
    return true;
}
