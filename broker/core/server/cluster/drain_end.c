#include "broker/core/server/cluster/drain_end.h"

#include "broker/core/metadata/configs/drained_brokers.h"
#include "common/array_length.h"
#include "common/os/logger.h"
#include "protocol/drain_settings.h"
#include "protocol/error_codes.h"

#include <stdio.h>

#define ERROR_ARENA_BYTES (1u << 20)

static void note_uncordoned(struct metadata_op *op)
{
    struct drain_end *end = CONTAINER_OF(op, struct drain_end, op);

    arena_free(end->arena);
    end->arena = NULL;
    if (op->error == KAFKA_NONE) {
        const struct metadata_image *image = metadata_acquire(end->metadata);

        LOG_INFO("cluster.uncordoned", "node=%s", end->node_name);
        drain_end_follow(end, image, NULL);
        metadata_release(image);
    } else {
        LOG_WARN("cluster.still_drained",
                 "node=%s reason=\"%s\" effect=\"a new broker with this id gets no partitions\"",
                 end->node_name, kafka_error_name(op->error));
    }
}

static void remove_cordon(struct worker_job *job)
{
    struct drain_end *end = CONTAINER_OF(job, struct drain_end, job);

    end->removals[0] = (struct metadata_config){STR_LITERAL(DRAINED_KEY), str_null()};
    end->removals[1] = (struct metadata_config){STR_LITERAL(CORDON_KEY), str_null()};
    end->op = (struct metadata_op){.done = note_uncordoned};
    metadata_store_configs(end->metadata, METADATA_RESOURCE_BROKER, str_of(end->node_name), end->removals,
                           ARRAY_LENGTH(end->removals), end->arena, &end->op);
}

void drain_end_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct drain_end *end = arg;
    int32_t id;

    if (end->arena != NULL || (delta != NULL && !delta->brokers_changed))
        return;
    id = find_removed_drained_broker(image);
    if (id < 0 || (end->arena = arena_new(ERROR_ARENA_BYTES)) == NULL)
        return;
    snprintf(end->node_name, sizeof end->node_name, "%d", (int)id);
    end->job.run = remove_cordon;
    workers_submit_unless_queued(end->control, &end->job); /* a subscriber must not submit an operation */
}

void drain_end_start(struct drain_end *end, struct metadata *md, int32_t node_id, void (*done)(void *arg),
                     void *arg)
{
    (void)end, (void)md, (void)node_id;
    done(arg);
}
