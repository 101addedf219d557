/* What only this broker knows about the health of its replicas and log directories.
 *
 * Thread: any that may block briefly. No function waits for a lock that is held across disk I/O. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_REPLICA_HEALTH_H
#define PENSTOCK_BROKER_CORE_PARTITION_REPLICA_HEALTH_H

#include "common/arena.h"
#include "protocol/health_report.h"

struct log_dir;
struct partition_table;

/* A list in an arena. Set `arena` and leave the rest zero. */
struct replica_problems {
    struct arena *arena;
    struct replica_problem *at;
    size_t count;
    size_t capacity;
    bool is_incomplete; /* memory ran out */
};

/* Adds the problems of all replicas of this broker. */
void replica_problems_find(struct replica_problems *problems, struct partition_table *partition_table,
                           int32_t node_id);

/* The sizes are -1 if they cannot be read. A failed or stalled disk is not asked for them. */
struct disk_facts disk_facts_of(struct log_dir *dir);

#endif
