#include "broker/services/admin/rest/api_replicas.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/replica_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"

#define LOST_DIRECTORY 2

/* ---- one partition ---- */

/* Returns whether the broker has lost the replica's log directory. Kafka reserves small numbers as
 * directory ids: 2 means lost, and the others mean that the directory is unknown. */
static bool has_lost_directory(const struct metadata_broker *broker, const struct uuid *directory)
{
    static const struct uuid no_directory = {.bytes = {0}};

    if (memcmp(directory->bytes, no_directory.bytes, sizeof directory->bytes - 1) == 0)
        return directory->bytes[sizeof directory->bytes - 1] == LOST_DIRECTORY;
    for (unsigned i = 0; i < broker->directory_count; i++) {
        if (uuid_equal(&broker->directories[i], directory))
            return false;
    }
    return broker->directory_count > 0;
}

static const char *replica_state(const struct metadata_image *image,
                                 const struct metadata_partition *partition, int32_t at)
{
    int32_t id = partition->replicas[at];
    const struct metadata_broker *broker = metadata_broker_find(image, id);

    if (broker == NULL || broker->fenced)
        return "down";
    if (partition->directories != NULL && has_lost_directory(broker, &partition->directories[at]))
        return "failed";
    if (id == partition->leader)
        return "leader";
    if (metadata_ids_have(partition->isr, partition->isr_count, id))
        return "in_sync";
    return metadata_ids_have(partition->adding, partition->adding_count, id) ? "copying" : "behind";
}

/* Returns NULL if this broker is not the leader, or has no progress for the follower. */
static const struct replica_progress *find_progress(const struct partition_progress *progress, int32_t id)
{
    for (int32_t i = 0; i < progress->follower_count; i++) {
        if (progress->followers[i].id == id)
            return &progress->followers[i];
    }
    return NULL;
}

void put_replicas(struct http_call *call, const struct metadata_image *image,
                  const struct metadata_topic *topic, int32_t index)
{
    const struct metadata_partition *partition = topic->partitions[index];
    const struct api_env *api = call->admin->api;
    struct partition_progress progress = {.follower_count = 0};
    int64_t now_ms = clock_wall_ms(api->clock);
    struct buf *to = &call->response_body;
    struct partition *served;

    if (partition->leader == api->node_id &&
        partition_table_find(api->partition_table, metadata_topic_name(topic), index, &served) == PST_OK) {
        partition_get_progress(served, &progress);
        partition_unref(served);
    }
    json_put_known(to, "leader", partition->leader);
    json_open(to, "replicas", '[');
    for (int32_t i = 0; i < partition->replica_count; i++) {
        const struct replica_progress *known = find_progress(&progress, partition->replicas[i]);
        bool has_time = known != NULL && known->behind_ms >= 0;

        json_open(to, NULL, '{');
        json_put_number(to, "broker", partition->replicas[i]);
        json_put_text(to, "state", str_of(replica_state(image, partition, i)));
        json_put_known(to, "lag", known == NULL ? -1 : known->lag);
        json_put_known(to, "caught_up_ms", has_time ? now_ms - known->behind_ms : -1);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_put_ids(to, "isr", partition->isr, (size_t)partition->isr_count);
    json_put_ids(to, "adding", partition->adding, (size_t)partition->adding_count);
    json_put_ids(to, "removing", partition->removing, (size_t)partition->removing_count);
}

/* ---- partitions with a problem ---- */

enum partition_problem {
    NO_PROBLEM,
    REASSIGNED,
    UNDER_REPLICATED,
    UNDER_MIN_INSYNC,
    NO_LEADER
}; /* in order of increasing severity */

static const char *const problem_names[] = {[REASSIGNED] = "reassigned",
                                            [UNDER_REPLICATED] = "under_replicated",
                                            [UNDER_MIN_INSYNC] = "under_min_insync",
                                            [NO_LEADER] = "no_leader"};

struct problem_search {
    struct http_call *call;
    const struct metadata_image *image;
    struct api_list list;
    bool failed;
};

struct problem_partition {
    const struct metadata_topic *topic;
    int32_t index;
    enum partition_problem problem;
};

static int64_t min_in_sync_of(const struct problem_search *search, const struct metadata_topic *topic)
{
    const struct metadata_configs *configs =
        metadata_configs_find(search->image, METADATA_RESOURCE_TOPIC, metadata_topic_name(topic));
    struct str own = metadata_config_get(configs, STR_LITERAL("min.insync.replicas"));
    int64_t wanted;

    if (!str_is_null(own) && str_parse_i64(own, &wanted))
        return wanted;
    return OPTION_NOW(search->call->admin->api->options, min_insync_replicas);
}

static enum partition_problem partition_problem_of(const struct problem_search *search,
                                                   const struct metadata_topic *topic,
                                                   const struct metadata_partition *partition)
{
    if (partition->leader == METADATA_NO_LEADER)
        return NO_LEADER;
    if (partition_is_under_replicated(partition))
        return partition->isr_count < min_in_sync_of(search, topic) ? UNDER_MIN_INSYNC : UNDER_REPLICATED;
    return partition_is_reassigned(partition) ? REASSIGNED : NO_PROBLEM;
}

/* The item's name is unique, so it can serve as a paging cursor, and is zero-padded, so partitions sort by
 * number. */
static bool add_problem_partition(struct problem_search *search, const struct metadata_topic *topic,
                                  int32_t index, enum partition_problem problem)
{
    struct arena *arena = search->call->arena;
    struct problem_partition *item = arena_alloc(arena, sizeof *item);
    const char *name = arena_printf(arena, "%s/%010d", topic->name, (int)index);

    if (item == NULL || name == NULL)
        return false;
    *item = (struct problem_partition){topic, index, problem};
    return api_list_add(search->call, &search->list, problem, str_of(name), item);
}

static bool consider_partitions(void *arg, const struct metadata_topic *topic)
{
    struct problem_search *search = arg;
    struct str name = metadata_topic_name(topic);

    if (!api_list_wants(&search->list, name) || !api_may(search->call, ACL_DESCRIBE, ACL_TOPIC, name))
        return true;
    for (int32_t i = 0; i < topic->partition_count && !search->failed; i++) {
        enum partition_problem problem = partition_problem_of(search, topic, topic->partitions[i]);

        search->failed = problem != NO_PROBLEM && !add_problem_partition(search, topic, i, problem);
    }
    return !search->failed;
}

void handle_get_problem_partitions(struct http_call *call)
{
    struct problem_search search = {.call = call};

    if (!api_list_begin(call, true, &search.list))
        return;
    search.image = api_image(call);
    if (search.image == NULL)
        return;
    metadata_topic_each(search.image, consider_partitions, &search);
    if (search.failed) {
        api_no_memory(call);
        return;
    }
    api_list_select_page(&search.list);
    api_list_open(call, &search.list);
    json_open(&call->response_body, "partitions", '[');
    for (size_t i = 0; i < search.list.page_count; i++) {
        const struct problem_partition *item = search.list.page[i].item;

        json_open(&call->response_body, NULL, '{');
        json_put_text(&call->response_body, "topic", metadata_topic_name(item->topic));
        json_put_number(&call->response_body, "partition", item->index);
        json_put_text(&call->response_body, "problem", str_of(problem_names[item->problem]));
        put_replicas(call, search.image, item->topic, item->index);
        json_close(&call->response_body, '}');
    }
    json_close(&call->response_body, ']');
    api_list_end(call);
}
