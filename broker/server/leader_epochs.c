#include "broker/server/leader_epochs.h"

#include "broker/metadata/metadata.h"
#include "broker/partition/registry.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define SETTLED_AT_ONCE 1000u

struct epoch_repair {
    struct metadata_op op;
    struct registry *registry;
    struct metadata *metadata;
    void (*settled)(void *arg);
    void *arg;
    unsigned count;
    struct metadata_leader_epoch at[SETTLED_AT_ONCE];
};

static void find_newer_log_epoch(struct partition *partition, void *arg)
{
    struct epoch_repair *repair = arg;
    int32_t known = partition_leader_epoch(partition);
    int32_t latest = partition_log(partition) == NULL ? -1 : log_latest_epoch(partition_log(partition));

    if (latest <= known || repair->count == SETTLED_AT_ONCE)
        return;
    LOG_WARN("partition.epoch",
             "topic=%s partition=%" PRId32 " metadata=%" PRId32 " records=%" PRId32
             " reason=\"the metadata is older than the records; a new leader epoch begins\"",
             partition->topic, partition->index, known, latest);
    repair->at[repair->count++] = (struct metadata_leader_epoch){partition->topic_id, partition->index,
                                                                 latest < INT32_MAX ? latest + 1 : latest};
}

static void report_epoch_failure(const char *reason)
{
    LOG_ERROR("partition.epoch",
              "reason=\"%s\" effect=\"the partitions named above reject writes until a restart can record "
              "their leader epochs\"",
              reason);
}

static void end_settling(struct epoch_repair *repair)
{
    repair->settled(repair->arg);
    free(repair);
}

static void settle_next(struct epoch_repair *repair)
{
    repair->count = 0;
    registry_each(repair->registry, find_newer_log_epoch, repair);
    if (repair->count > 0)
        metadata_raise_leader_epochs(repair->metadata, repair->at, repair->count, &repair->op);
    else
        end_settling(repair);
}

static void epochs_raised(struct metadata_op *op)
{
    struct epoch_repair *repair = CONTAINER_OF(op, struct epoch_repair, op);

    if (op->error != KAFKA_NONE)
        report_epoch_failure(op->error_text);
    if (op->error == KAFKA_NONE && repair->count == SETTLED_AT_ONCE)
        settle_next(repair);
    else
        end_settling(repair);
}

void leader_epochs_settle(struct registry *registry, struct metadata *metadata, void (*settled)(void *arg),
                          void *arg)
{
    struct epoch_repair *repair = malloc(sizeof *repair);

    if (repair == NULL) {
        report_epoch_failure(pst_status_text(PST_NOMEM));
        settled(arg);
        return;
    }
    repair->op.done = epochs_raised;
    repair->registry = registry;
    repair->metadata = metadata;
    repair->settled = settled;
    repair->arg = arg;
    settle_next(repair);
}
