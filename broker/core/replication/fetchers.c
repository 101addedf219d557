#include "broker/core/replication/fetchers.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/replication/repairs.h"
#include "common/os/logger.h"

#include <stdlib.h>

/* The fetchers for one leader. */
struct leader {
    int32_t id;
    struct fetcher **fetchers;
};

struct fetchers {
    struct fetcher_env *fetching;
    struct repairs *repairs;
    unsigned each; /* num.replica.fetchers */
    struct leader *leaders;
    unsigned count;
};

/* The versions of Fetch and ListOffsets for each metadata.version, as in Kafka's MetadataVersion. */
static const struct {
    int16_t from;
    int16_t fetch;
    int16_t ends;
} versions[] = {{29, 18, 11}, {27, 18, 10}, {25, 17, 10}, {21, 17, 9},
                {19, 16, 8},  {10, 15, 8},  {9, 14, 8},   {0, 13, 7}};

static void choose_versions(struct fetcher_env *fetching, const struct metadata_image *image)
{
    int16_t level = metadata_feature_level(image, STR_LITERAL("metadata.version"));
    size_t i = 0;

    while (versions[i].from > level)
        i++;
    atomic_store(&fetching->fetch_version, versions[i].fetch);
    atomic_store(&fetching->ends_version, versions[i].ends);
}

struct fetchers *fetchers_new(struct fetcher_env *fetching)
{
    struct fetchers *fetchers = calloc(1, sizeof *fetchers);

    if (fetchers == NULL)
        return NULL;
    fetchers->fetching = fetching;
    fetchers->each = (unsigned)fetching->options->num_replica_fetchers;
    fetchers->repairs = repairs_start(fetching);
    if (fetchers->repairs != NULL)
        return fetchers;
    free(fetchers);
    return NULL;
}

void fetchers_free(struct fetchers *fetchers)
{
    if (fetchers == NULL)
        return;
    for (unsigned i = 0; i < fetchers->count; i++) {
        for (unsigned k = 0; k < fetchers->each; k++)
            fetcher_free(fetchers->leaders[i].fetchers[k]);
        free(fetchers->leaders[i].fetchers);
    }
    repairs_free(fetchers->repairs);
    free(fetchers->leaders);
    free(fetchers);
}

/* ---- leaders ---- */

static struct leader *find_fetchers_of(const struct fetchers *fetchers, int32_t id)
{
    for (unsigned i = 0; i < fetchers->count; i++) {
        if (fetchers->leaders[i].id == id)
            return &fetchers->leaders[i];
    }
    return NULL;
}

static struct leader *add_leader(struct fetchers *fetchers, int32_t id)
{
    struct leader *grown = realloc(fetchers->leaders, (fetchers->count + 1) * sizeof *grown);

    if (grown == NULL)
        return NULL;
    fetchers->leaders = grown;
    grown[fetchers->count] = (struct leader){id, calloc(fetchers->each, sizeof(struct fetcher *))};
    return grown[fetchers->count].fetchers == NULL ? NULL : &grown[fetchers->count++];
}

/* Returns NULL if out of memory. */
static struct fetcher *fetcher_of(struct fetchers *fetchers, int32_t id, int32_t index)
{
    struct leader *leader = find_fetchers_of(fetchers, id);
    struct fetcher **fetcher;

    if (leader == NULL)
        leader = add_leader(fetchers, id);
    if (leader == NULL)
        return NULL;
    fetcher = &leader->fetchers[(unsigned)index % fetchers->each];
    if (*fetcher == NULL)
        *fetcher = fetcher_new(fetchers->fetching, id);
    return *fetcher;
}

/* ---- partitions ---- */

static bool is_followed(const struct fetchers *fetchers, const struct metadata_partition *partition)
{
    int32_t us = fetchers->fetching->node_id;

    return partition->leader != us && partition->leader != METADATA_NO_LEADER &&
           metadata_ids_have(partition->replicas, partition->replica_count, us);
}

static void notify_fetcher(struct fetchers *fetchers, const struct metadata_topic *topic,
                           const struct metadata_partition *partition)
{
    struct fetcher *fetcher;

    if (!is_followed(fetchers, partition))
        return;
    fetcher = fetcher_of(fetchers, partition->leader, partition->index);
    if (fetcher == NULL || fetcher_recheck(fetcher, &topic->id, partition->index) != PST_OK)
        LOG_ERROR("replication.partition", "topic=%s partition=%d leader=%d reason=\"out of memory\"",
                  topic->name, partition->index, partition->leader);
}

/* Also notifies the fetcher of the previous leader, so that it drops the partition. */
static void follow_topic_change(struct fetchers *fetchers, const struct metadata_topic *before,
                                const struct metadata_topic *after)
{
    for (int32_t i = 0; i < after->partition_count; i++) {
        const struct metadata_partition *was =
            before != NULL && i < before->partition_count ? before->partitions[i] : NULL;
        const struct metadata_partition *is = after->partitions[i];

        if (was == is)
            continue;
        if (was != NULL && was->leader != is->leader)
            notify_fetcher(fetchers, before, was);
        if (was == NULL || was->leader_epoch != is->leader_epoch || was->leader != is->leader ||
            is_followed(fetchers, was) != is_followed(fetchers, is))
            notify_fetcher(fetchers, after, is);
    }
}

void fetchers_follow_made(struct fetchers *fetchers, const struct metadata_topic *topic, int32_t from,
                          int32_t to)
{
    for (int32_t i = from; i < to; i++)
        notify_fetcher(fetchers, topic, topic->partitions[i]);
}

static bool follow_topic(void *arg, const struct metadata_topic *topic)
{
    follow_topic_change(arg, NULL, topic);
    return true;
}

void fetchers_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct fetchers *fetchers = arg;

    choose_versions(fetchers->fetching, image);
    if (delta == NULL) {
        metadata_topic_each(image, follow_topic, fetchers);
        return;
    }
    for (unsigned i = 0; i < delta->topic_count; i++) {
        if (delta->topics[i].after != NULL)
            follow_topic_change(fetchers, delta->topics[i].before, delta->topics[i].after);
    }
}
