/* The topics that the broker creates for itself, and the defaults of every new topic. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_OWN_TOPICS_H
#define PENSTOCK_BROKER_CORE_METADATA_OWN_TOPICS_H

#include "broker/core/metadata/metadata.h"

enum own_topic_kind {
    OWN_TOPIC_OFFSETS,
    OWN_TOPIC_TRANSACTIONS,
    OWN_TOPIC_SHARE_STATES,
    OWN_TOPIC_DEAD_LETTERS,
    OWN_TOPIC_SCHEMAS,
};

struct own_topic {
    enum own_topic_kind kind;
    struct str name;
    struct metadata *metadata;
    const struct broker_options *options;
    struct workers *control; /* NULL if the caller runs on the control thread */
    /* Called on the control thread, also after a failure, which is logged. It is no failure if the topic
     * exists already. */
    void (*done)(void *arg);
    void *arg;
};

/* Begins the creation, and copies what it needs. Returns false, and never calls `done`, if out of memory. */
MUST_CHECK bool own_topic_create(const struct own_topic *wanted);

/* Return the partitions and the replicas of a topic whose creator names none: this broker's num.partitions
 * and default.replication.factor if they are above 1, and otherwise -1, which leaves the choice to the
 * controllers. */
int32_t new_topic_partitions(const struct broker_options *options);
int16_t new_topic_replicas(const struct broker_options *options);

#endif
