/* What the partitions of a topic amount to, from memory.  Thread: any that may block for a moment. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_TOPIC_FACTS_H
#define PENSTOCK_BROKER_ADMIN_STATS_TOPIC_FACTS_H

#include "broker/log/log.h"
#include "broker/metadata/image/image.h"

struct registry;

struct topic_facts {
    int64_t bytes;
    int64_t records_at_most; /* offsets in use: compaction and transactions leave gaps */
    int64_t end_total;       /* grows with each record */
    int32_t offline;         /* partitions without a directory that works */
};

/* fn sees the log of each partition that has one here; returns how many have none anywhere. */
int32_t topic_each_log(struct registry *registry, const struct metadata_topic *topic,
                       void (*fn)(void *arg, struct log *log), void *arg);

struct topic_facts topic_facts(struct registry *registry, const struct metadata_topic *topic);
/* When the topic was written last; -1: never. */
int64_t topic_written_ms(struct registry *registry, const struct metadata_topic *topic);
/* The settings in force; false: no partition has a log. */
bool topic_log_config(struct registry *registry, const struct metadata_topic *topic, struct log_config *ret);

/* The first record at or after the time; end_offset where there is none below it.  Reads from the disk. */
int64_t topic_offset_at(struct registry *registry, struct str topic, int32_t partition, int64_t time_ms,
                        int64_t end_offset);

#endif
