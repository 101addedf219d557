/* Collects what the leader of a classic group needs to assign partitions: the topics' partition counts and
 * the racks of their replicas. */
#include "client/consumer/group_client.h"

#include "common/hashmap.h"

#include <stdlib.h>

/* Maps the brokers' racks to numbers from 1.  Returns NULL if memory runs out. */
static struct hashmap *number_racks(const struct cluster *cluster)
{
    struct hashmap *numbers = hashmap_new();

    for (size_t i = cluster->bootstrap_count; numbers != NULL && i < cluster->node_count; i++) {
        struct str rack = str_of(cluster->nodes[i]->rack);

        if (str_is_null(rack) || hashmap_get(numbers, rack) != NULL)
            continue;
        if (hashmap_put(numbers, rack, (void *)(uintptr_t)(hashmap_count(numbers) + 1)) != PST_OK) {
            hashmap_free(numbers);
            numbers = NULL;
        }
    }
    return numbers;
}

static uint32_t rack_number(const struct hashmap *numbers, struct str rack)
{
    return (uint32_t)(uintptr_t)hashmap_get(numbers, rack) - 1;
}

/* Returns NULL if memory runs out. */
static const struct strategy_racks *racks_of(struct cluster *cluster, const struct topic *topic,
                                             const struct hashmap *numbers, struct arena *arena)
{
    struct strategy_racks *racks = arena_array(arena, (size_t)topic->partition_count, sizeof *racks);

    for (int32_t p = 0; racks != NULL && p < topic->partition_count; p++) {
        uint32_t count;
        const int32_t *brokers = replicas_of(&topic->replicas, p, &count);
        uint32_t *found = arena_array(arena, count, sizeof *found);

        if (found == NULL)
            return NULL;
        racks[p].racks = found;
        for (uint32_t i = 0; i < count; i++) {
            const struct node *node = cluster_node(cluster, brokers[i]);

            if (node != NULL && node->rack != NULL)
                found[racks[p].count++] = rack_number(numbers, str_of(node->rack));
        }
    }
    return racks;
}

/* If memory runs out, the partitions are assigned without regard to racks. */
static void find_racks(struct group_client *group)
{
    struct cluster *cluster = &group->client->cluster;
    struct plan *plan = group->plan;
    struct hashmap *numbers = plan->racks == NULL ? NULL : number_racks(cluster);

    if (numbers == NULL)
        return;
    plan->group.rack_count = (uint32_t)hashmap_count(numbers);
    for (size_t m = 0; m < plan->group.member_count; m++)
        if (plan->racks[m].length > 0) /* a rack without brokers matches no replica */
            plan->group.members[m].rack = hashmap_get(numbers, plan->racks[m]) == NULL
                                              ? plan->group.rack_count
                                              : rack_number(numbers, plan->racks[m]);
    for (size_t t = 0; t < plan->group.topic_count; t++)
        if (group->watched[t].partition_count > 0)
            plan->topics[t].racks = racks_of(cluster, group->watched[t].topic, numbers, plan->group.arena);
    hashmap_free(numbers);
}

bool group_client_complete_plan(struct group_client *group)
{
    struct plan *plan = group->plan;
    size_t count = plan->group.topic_count;
    struct watched_topic *watched = realloc(group->watched, (count + 1) * sizeof *watched);
    bool complete = true;

    if (watched == NULL)
        return false;
    group->watched = watched;
    group->watched_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct topic *topic = cluster_topic(&group->client->cluster, plan->topics[i].name, false);

        if (topic == NULL)
            return false;
        complete &= topic->known || (topic->response_count > 0 && topic->error != 0);
        plan->topics[i].partition_count = topic->known ? topic->partition_count : 0;
        watched[i] = (struct watched_topic){topic, plan->topics[i].partition_count, topic->racks};
    }
    if (!complete && client_now_us(group->client) < group->plan_until_us)
        return false;
    group->watched_count = count;
    find_racks(group);
    return true;
}
