#include "broker/services/admin/stats/remote_logs.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/topic_config.h"
#include "broker/core/request/leader_offsets.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/partition/partition_gaps.h"
#include "broker/core/peers/in_cluster.h"
#include "msg/describe_log_dirs.h"

#define DIRS_VERSION 3 /* the first with a top-level error */

typedef void (*replica_size_fn)(void *arg, struct str topic,
                                const struct describe_log_dirs_response_partition *replica);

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
                    fn(arg, topic->name, &topic->partitions[p]);
            }
        }
    }
    return true;
}

/* ---- brokers ---- */

static void add_replica_size(void *arg, struct str topic,
                             const struct describe_log_dirs_response_partition *replica)
{
    (void)topic;
    *(int64_t *)arg += replica->partition_size;
}

void remote_broker_bytes(const struct api_env *api, const struct principal *user, struct arena *arena,
                         const int32_t *ids, size_t count, int64_t *ret)
{
    const struct describe_log_dirs_request all_topics = {.topics_count = -1};
    struct describe_log_dirs_response *responses = arena_array(arena, count, sizeof *responses);
    struct peer_calls calls = {.api = api,
                               .user = user,
                               .at = arena_array(arena, count, sizeof *calls.at),
                               .timeout_ms = PEER_CALL_MS};

    calls.count = responses == NULL || calls.at == NULL ? 0 : count;
    for (size_t i = 0; i < calls.count; i++)
        calls.at[i] = (struct peer_call){.broker_id = ids[i],
                                         .api_key = API_DESCRIBE_LOG_DIRS,
                                         .version = DIRS_VERSION,
                                         .request = &all_topics,
                                         .response = &responses[i]};
    peer_calls_run(&calls, arena);
    for (size_t i = 0; i < count; i++) {
        ret[i] = 0;
        if (calls.count == 0 || !each_replica_size(&calls.at[i], add_replica_size, &ret[i]))
            ret[i] = -1;
    }
}

/* ---- topics ---- */

static bool build_sizes_request(struct leaders *leaders, const struct leader_request *request, void *body)
{
    struct describe_log_dirs_request *dirs = body;

    dirs->topics = arena_array(leaders->arena, (size_t)request->topic_count, sizeof *dirs->topics);
    dirs->topics_count = request->topic_count;
    for (int32_t i = 0; dirs->topics != NULL && i < request->topic_count; i++) {
        dirs->topics[i].topic = request->topics[i].name;
        dirs->topics[i].partitions = request->topics[i].partitions;
        dirs->topics[i].partitions_count = request->topics[i].count;
    }
    return dirs->topics != NULL;
}

static void note_leader_size(void *request, struct str topic,
                             const struct describe_log_dirs_response_partition *replica)
{
    int32_t index = replica->partition_index;
    size_t count;
    const struct leader_item *items = leader_items_of(request, topic, index, &count);

    for (size_t i = 0; i < count; i++) {
        struct remote_topic *remote = items[i].result;

        if (remote->logs != NULL)
            remote->logs[index].bytes = replica->partition_size;
        if (remote->bucket != NULL)
            remote->bucket[index] = (struct bucket_sizes){.remote_bytes = replica->remote_bytes,
                                                          .backlog_bytes = replica->backlog_bytes};
    }
}

static void take_leader_sizes(struct leaders *leaders, const struct leader_request *request,
                              const struct peer_call *call)
{
    struct leader_request sent = *request;

    (void)leaders;
    (void)each_replica_size(call, note_leader_size, &sent); /* the sizes stay unknown */
}

static void want_remote_logs(const struct remote_topic *remote, unsigned details,
                             struct leader_offsets *offsets)
{
    struct str name = metadata_topic_name(remote->topic);

    for (int32_t i = 0; remote->logs != NULL && i < remote->topic->partition_count; i++) {
        struct reported_log *log = &remote->logs[i];

        if (!log->is_remote)
            continue;
        if ((details & REMOTE_OFFSETS) != 0)
            leader_offsets_want_range(offsets, name, i, &log->range);
        if ((details & REMOTE_TIMES) != 0)
            leader_offsets_want(offsets, name, i, TIME_MAX_TIMESTAMP, &log->newest_ms);
    }
}

static void want_remote_sizes(const struct api_env *api, struct remote_topic *remote, unsigned details,
                              struct leaders *sizes)
{
    for (int32_t i = 0; i < remote->topic->partition_count; i++) {
        int32_t leader = remote->topic->partitions[i]->leader;
        bool lacks_bytes = (details & REMOTE_BYTES) != 0 && remote->logs != NULL && remote->logs[i].is_remote;
        bool lacks_bucket = remote->bucket != NULL && remote->bucket[i].remote_bytes < 0;

        if ((lacks_bytes || lacks_bucket) && leader != METADATA_NO_LEADER && leader != api->node_id)
            leaders_add(sizes, &(struct leader_item){.leader = leader,
                                                     .partition = i,
                                                     .topic = metadata_topic_name(remote->topic),
                                                     .result = remote});
    }
}

/* Leaves the sizes unknown where another broker leads. Returns false if out of memory. */
static bool read_own_bucket_sizes(const struct api_env *api, struct arena *arena, struct remote_topic *remote)
{
    const struct metadata_topic *topic = remote->topic;

    remote->bucket = arena_array(arena, (size_t)topic->partition_count, sizeof *remote->bucket);
    for (int32_t i = 0; remote->bucket != NULL && i < topic->partition_count; i++) {
        struct partition *partition;

        if (topic->partitions[i]->leader == api->node_id &&
            partition_table_find(api->partition_table, metadata_topic_name(topic), i, &partition) == PST_OK) {
            remote->bucket[i] = bucket_sizes_of(api, partition);
            partition_unref(partition);
        } else if (api->hooks.remote != NULL) {
            remote->bucket[i] = (struct bucket_sizes){.remote_bytes = -1, .backlog_bytes = -1};
        }
    }
    return remote->bucket != NULL;
}

/* Returns false if out of memory. */
static bool mark_remote_logs(const struct api_env *api, struct arena *arena, struct remote_topic *remote)
{
    const struct metadata_topic *topic = remote->topic;

    remote->logs = NULL;
    for (int32_t i = 0; in_cluster(api->peers) && i < topic->partition_count; i++) {
        const struct metadata_partition *partition = topic->partitions[i];

        if (partition->leader == METADATA_NO_LEADER ||
            metadata_ids_have(partition->replicas, partition->replica_count, api->node_id))
            continue;
        if (remote->logs == NULL)
            remote->logs = arena_array(arena, (size_t)topic->partition_count, sizeof *remote->logs);
        if (remote->logs == NULL)
            return false;
        remote->logs[i] = (struct reported_log){
            .is_remote = true, .bytes = -1, .range = {.start = -1, .end = -1}, .newest_ms = -1};
    }
    return true;
}

bool remote_logs_read(const struct api_env *api, const struct principal *user, struct arena *arena,
                      struct remote_topic *topics, size_t count, unsigned details)
{
    static const struct leader_work work = {.api_key = API_DESCRIBE_LOG_DIRS,
                                            .version = DIRS_VERSION,
                                            .build = build_sizes_request,
                                            .take = take_leader_sizes};
    struct leader_offsets offsets;
    struct leaders sizes;

    for (size_t i = 0; i < count; i++) {
        if (!mark_remote_logs(api, arena, &topics[i]))
            return false;
        topics[i].bucket = NULL;
        if ((details & REMOTE_BUCKET) != 0 && !read_own_bucket_sizes(api, arena, &topics[i]))
            return false;
    }
    leader_offsets_begin(&offsets, api, user);
    leaders_begin(&sizes, &work, api, user);
    for (size_t i = 0; i < count; i++) {
        want_remote_logs(&topics[i], details, &offsets);
        want_remote_sizes(api, &topics[i], details, &sizes);
    }
    leader_offsets_end(&offsets);
    return leaders_run(&sizes);
}

static void subtract_gaps(void *arg, struct partition *partition, const struct log_summary *log)
{
    int64_t *records = arg;

    *records -= partition_gap_offsets(partition, log->offsets.start, log->offsets.end);
}

struct topic_facts remote_topic_facts(const struct api_env *api, const struct remote_topic *remote)
{
    struct topic_facts facts = topic_facts(api->partition_table, remote->topic);

    topic_each_log(api->partition_table, remote->topic, subtract_gaps, &facts.records_at_most);
    for (int32_t i = 0; remote->logs != NULL && i < remote->topic->partition_count; i++) {
        const struct reported_log *log = &remote->logs[i];

        if (!log->is_remote)
            continue;
        facts.bytes = facts.bytes < 0 || log->bytes < 0 ? -1 : facts.bytes + log->bytes;
        facts.end_total += log->range.end;
        if (facts.records_at_most < 0 || consumer_lag(log->range) < 0)
            facts.records_at_most = -1;
        else
            facts.records_at_most += consumer_lag(log->range);
    }
    return facts;
}

int64_t remote_topic_written_ms(const struct api_env *api, const struct remote_topic *remote)
{
    int64_t latest_ms = topic_written_ms(api->partition_table, remote->topic);

    for (int32_t i = 0; remote->logs != NULL && i < remote->topic->partition_count; i++) {
        if (remote->logs[i].is_remote && remote->logs[i].newest_ms > latest_ms)
            latest_ms = remote->logs[i].newest_ms;
    }
    return latest_ms;
}

struct config_lookup {
    const struct api_env *api;
    struct str topic;
    struct log_config *config;
};

/* Only the control thread may read the options that are strings. */
static void look_up_config(void *arg)
{
    struct config_lookup *lookup = arg;
    const struct metadata_image *image = metadata_acquire(lookup->api->metadata);
    int32_t min_in_sync;

    topic_config_resolve(metadata_configs_find(image, METADATA_RESOURCE_TOPIC, lookup->topic),
                         lookup->api->options, lookup->config, &min_in_sync);
    metadata_release(image);
}

bool remote_topic_config(const struct api_env *api, const struct remote_topic *remote, struct log_config *ret)
{
    struct config_lookup lookup = {.api = api, .topic = metadata_topic_name(remote->topic), .config = ret};

    if (topic_log_config(api->partition_table, remote->topic, ret))
        return true;
    if (remote->logs == NULL)
        return false;
    workers_call(api->control, 0, look_up_config, &lookup);
    return true;
}
