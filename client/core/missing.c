#include "client/core/missing.h"

#include "protocol/error_codes.h"

bool partition_is_missing(struct cluster *cluster, const char *name, int32_t partition)
{
    const struct topic *topic = cluster_topic(cluster, name, false);
    bool missing = false;

    if (topic != NULL) {
        pthread_mutex_lock(&cluster->lock);
        missing = topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                  (topic->known && partition >= topic->partition_count);
        pthread_mutex_unlock(&cluster->lock);
    }
    if (!missing)
        cluster_refresh(cluster);
    return missing;
}
