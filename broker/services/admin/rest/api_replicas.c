#include "broker/services/admin/rest/api_replicas.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/stats/health_checks.h"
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

/* The item's name is unique, so it can serve as a paging cursor, and is zero-padded, so partitions sort by
 * number. Returns false if out of memory. */
static bool list_troubled_partitions(struct http_call *call, const struct cluster_health *health,
                                     struct api_list *list)
{
    for (size_t i = 0; i < health->troubled_count; i++) {
        const struct judged_partition *item = &health->troubled[i];
        const char *name;

        if (!api_list_wants(list, item->topic) || !api_may(call, ACL_DESCRIBE, ACL_TOPIC, item->topic))
            continue;
        name = arena_printf(call->arena, "%.*s/%010d", STR_FORMAT(item->topic), (int)item->index);
        if (name == NULL || !api_list_add(call, list, item->problem, str_of(name), item))
            return false;
    }
    return true;
}

void handle_get_problem_partitions(struct http_call *call)
{
    struct buf *to = &call->response_body;
    struct health_scan scan;
    struct api_list list;

    if (!api_list_begin(call, true, &list))
        return;
    health_scan_partitions(call->admin->api, &scan);
    if (!list_troubled_partitions(call, &scan.health, &list)) {
        health_scan_free(&scan);
        api_no_memory(call);
        return;
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_open(to, "partitions", '[');
    for (size_t i = 0; i < list.page_count; i++) {
        const struct judged_partition *item = list.page[i].item;

        json_open(to, NULL, '{');
        json_put_text(to, "topic", item->topic);
        json_put_number(to, "partition", item->index);
        json_put_text(to, "problem", str_of(partition_problem_name(item->problem)));
        put_replicas(call, scan.image, metadata_topic_find(scan.image, item->topic), item->index);
        json_close(to, '}');
    }
    json_close(to, ']');
    health_scan_free(&scan);
    api_list_end(call);
}
