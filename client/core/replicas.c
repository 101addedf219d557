#include "client/core/replicas.h"

#include <stdlib.h>
#include <string.h>

void replicas_free(struct replicas *replicas)
{
    free(replicas->brokers);
    free(replicas->starts);
    *replicas = (struct replicas){0};
}

static bool is_known_partition(const struct metadata_response_partition *partition, int32_t count)
{
    return partition->partition_index >= 0 && partition->partition_index < count;
}

void replicas_read(struct replicas *replicas, const struct metadata_response_topic *from,
                   int32_t partition_count)
{
    uint32_t total = 0, *starts = calloc((size_t)partition_count + 1, sizeof *starts);

    replicas_free(replicas);
    if (starts == NULL)
        return;
    for (int32_t i = 0; i < from->partitions_count; i++)
        if (is_known_partition(&from->partitions[i], partition_count))
            starts[from->partitions[i].partition_index] += (uint32_t)from->partitions[i].replica_nodes_count;
    for (int32_t p = 0; p <= partition_count; p++)
        starts[p] = total += starts[p]; /* the end of each range; filling moves it to the start */
    replicas->starts = starts;
    replicas->partition_count = partition_count;
    replicas->brokers = calloc((size_t)total + 1, sizeof *replicas->brokers);
    if (replicas->brokers == NULL) {
        replicas_free(replicas);
        return;
    }
    for (int32_t i = 0; i < from->partitions_count; i++) {
        const struct metadata_response_partition *partition = &from->partitions[i];
        uint32_t count = (uint32_t)partition->replica_nodes_count;

        if (!is_known_partition(partition, partition_count) || count == 0)
            continue;
        starts[partition->partition_index] -= count;
        memcpy(replicas->brokers + starts[partition->partition_index], partition->replica_nodes,
               count * sizeof *replicas->brokers);
    }
}

const int32_t *replicas_of(const struct replicas *replicas, int32_t partition, uint32_t *ret_count)
{
    *ret_count = 0;
    if (partition < 0 || partition >= replicas->partition_count)
        return NULL;
    *ret_count = replicas->starts[partition + 1] - replicas->starts[partition];
    return replicas->brokers + replicas->starts[partition];
}
