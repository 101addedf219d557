#include "broker/server/leader_epochs.h"

#include "broker/metadata/metadata.h"
#include "broker/partition/registry.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define SETTLED_AT_ONCE 1000u

struct later {
    struct metadata_intent intent;
    struct registry *registry;
    struct metadata *metadata;
    void (*settled)(void *arg);
    void *arg;
    unsigned count;
    struct metadata_leader_epoch at[SETTLED_AT_ONCE];
};

static void find_later(struct partition *partition, void *arg)
{
    struct later *later = arg;
    int32_t known = partition_leader_epoch(partition);
    int32_t latest = partition_log(partition) == NULL ? -1 : log_latest_epoch(partition_log(partition));

    if (latest <= known || later->count == SETTLED_AT_ONCE)
        return;
    LOG_WARN("partition.epoch",
             "topic=%s partition=%" PRId32 " metadata=%" PRId32 " records=%" PRId32
             " reason=\"the metadata is older than the records; a new leader epoch begins\"",
             partition->topic, partition->index, known, latest);
    later->at[later->count++] = (struct metadata_leader_epoch){partition->topic_id, partition->index,
                                                               latest < INT32_MAX ? latest + 1 : latest};
}

static void report_epoch_failure(const char *reason)
{
    LOG_ERROR("partition.epoch",
              "reason=\"%s\" effect=\"the partitions named above reject writes until a restart can record "
              "their leader epochs\"",
              reason);
}

static void end_settling(struct later *later)
{
    later->settled(later->arg);
    free(later);
}

static void settle_next(struct later *later)
{
    later->count = 0;
    registry_each(later->registry, find_later, later);
    if (later->count > 0)
        metadata_raise_leader_epochs(later->metadata, later->at, later->count, &later->intent);
    else
        end_settling(later);
}

static void epochs_raised(struct metadata_intent *intent)
{
    struct later *later = CONTAINER_OF(intent, struct later, intent);

    if (intent->error != KAFKA_NONE)
        report_epoch_failure(intent->error_text);
    if (intent->error == KAFKA_NONE && later->count == SETTLED_AT_ONCE)
        settle_next(later);
    else
        end_settling(later);
}

void leader_epochs_settle(struct registry *registry, struct metadata *metadata, void (*settled)(void *arg),
                          void *arg)
{
    struct later *later = malloc(sizeof *later);

    if (later == NULL) {
        report_epoch_failure(pst_status_text(PST_NOMEM));
        settled(arg);
        return;
    }
    later->intent.done = epochs_raised;
    later->registry = registry;
    later->metadata = metadata;
    later->settled = settled;
    later->arg = arg;
    settle_next(later);
}
