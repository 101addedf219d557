/* Totals over the local partitions of a topic, from memory. Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_TOPIC_FACTS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_TOPIC_FACTS_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/partition/partition_log.h"

struct partition_table;

struct topic_facts {
    int64_t bytes;
    int64_t records_at_most; /* offsets in use, including the gaps from compaction and transactions */
    int64_t end_total;       /* the sum of the end offsets */
    int32_t offline;         /* partitions without a working log directory */
};

/* Calls fn for each local log of the topic. Returns the number of partitions that have no log here and are
 * not served by another broker. */
int32_t topic_each_log(struct partition_table *partition_table, const struct metadata_topic *topic,
                       void (*fn)(void *arg, struct partition *partition, const struct log_summary *log),
                       void *arg);

struct topic_facts topic_facts(struct partition_table *partition_table, const struct metadata_topic *topic);
/* Returns the topic's newest record timestamp, or -1 if there is none. */
int64_t topic_written_ms(struct partition_table *partition_table, const struct metadata_topic *topic);
/* Gets the log settings in effect. Returns false if no partition has a local log. */
bool topic_log_config(struct partition_table *partition_table, const struct metadata_topic *topic,
                      struct log_config *ret);

/* Returns the offset of the first record at or after time_ms, or end_offset if there is none below that.
 * Returns -1 if the search fails. Reads from disk, and passes wait_us to store_wait. */
int64_t topic_offset_at(struct partition_table *partition_table, struct str topic, int32_t partition,
                        int64_t time_ms, int64_t end_offset, int64_t *wait_us);

#endif
