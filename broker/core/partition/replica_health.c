#include "broker/core/partition/replica_health.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"

struct problem_search {
    struct replica_problems *problems;
    int32_t node_id;
};

static bool grow_problems(struct replica_problems *problems)
{
    size_t capacity = problems->capacity == 0 ? 16 : 2 * problems->capacity;
    struct replica_problem *grown = arena_array(problems->arena, capacity, sizeof *grown);

    if (grown == NULL)
        return false;
    if (problems->count > 0)
        memcpy(grown, problems->at, problems->count * sizeof *grown);
    problems->at = grown;
    problems->capacity = capacity;
    return true;
}

static void note_replica_problem(const struct problem_search *search, const struct partition *partition,
                                 enum health_check check)
{
    struct replica_problems *problems = search->problems;
    const char *topic = arena_str_dup(problems->arena, partition_topic(partition));

    if (topic == NULL || (problems->count == problems->capacity && !grow_problems(problems)))
        problems->is_incomplete = true;
    else
        problems->at[problems->count++] =
            (struct replica_problem){check, str_of(topic), partition->index, search->node_id};
}

static void find_replica_problems(struct partition *partition, void *arg)
{
    const struct problem_search *search = arg;
    bool is_damaged = (atomic_load(&partition->faults) & (PARTITION_DAMAGED | PARTITION_HAS_GAPS)) != 0;
    unsigned txn_troubles = atomic_load(&partition->txn_troubles);
    bool is_online = false;
    struct log_offsets offsets;
    unsigned pin;
    struct log *log = partition_pin_any_log(partition, &pin);

    if (log != NULL) {
        is_online = !log_is_offline(log) && !log_is_short(log);
        is_damaged = is_damaged || log_has_damage(log);
        partition_unpin_log(partition, pin);
    }
    if ((txn_troubles & TXN_HANGS) != 0)
        note_replica_problem(search, partition, CHECK_TXN_HANGING);
    else if (txn_troubles != 0 && partition_offsets(partition, &offsets) &&
             offsets.last_stable < offsets.high_watermark) /* the watch notices an end only seconds later */
        note_replica_problem(search, partition, CHECK_TXN_OPEN);
    if (is_damaged)
        note_replica_problem(search, partition, CHECK_DAMAGED);
    if (!is_online && partition_leader(partition) == search->node_id)
        note_replica_problem(search, partition, CHECK_NO_LEADER);
}

void replica_problems_find(struct replica_problems *problems, struct partition_table *partition_table,
                           int32_t node_id)
{
    partition_table_each(partition_table, find_replica_problems, &(struct problem_search){problems, node_id});
}

struct disk_facts disk_facts_of(struct log_dir *dir)
{
    struct disk_facts disk = {.has_failed = log_dir_is_offline(dir),
                              .is_stalled = log_dir_is_stalled(dir),
                              .is_full = log_dir_is_full(dir),
                              .set_aside_bytes = set_aside_committed_bytes(dir)};

    if (disk.has_failed || disk.is_stalled ||
        log_dir_space(dir, &disk.total_bytes, &disk.free_bytes) != PST_OK)
        disk.total_bytes = disk.free_bytes = -1;
    return disk;
}
