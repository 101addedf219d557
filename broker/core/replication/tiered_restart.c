#include "broker/core/replication/tiered_restart.h"

#include "broker/core/log/upload/remote_source.h"
#include "broker/core/partition/partition_restart.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>

struct tiered_restart {
    _Atomic unsigned references; /* the fetcher's and the request's */
    struct tail_request request;
    struct tiered_range range;
};

static void apply_downloaded_tail(const struct tiered_restart *restart)
{
    const struct tail_request *request = &restart->request;
    struct partition *partition = request->partition;
    struct tier_tail tail;
    enum pst_status status = tier_tail_decode(&request->object, buf_view(&request->tail), &tail);

    if (status == PST_OK)
        partition_restart_from_tail(partition, &restart->range.refused, restart->range.start_offset, &tail);
    else
        LOG_ERROR(
            "replication.tail.unreadable",
            "topic=%s partition=%" PRId32 " end_offset=%" PRId64
            " reason=\"%s\" help=\"run penstock bucket verify; the leader's next upload also ends this\"",
            partition->topic, partition->index, request->next_offset, pst_status_text(status));
    tier_tail_free(&tail);
}

static void finish_tiered_restart(struct tail_request *request)
{
    struct tiered_restart *restart = CONTAINER_OF(request, struct tiered_restart, request);

    if (request->status == PST_OK)
        apply_downloaded_tail(restart);
    buf_free(&request->tail);
    partition_unref(request->partition);
    tiered_restart_release(restart);
}

struct tiered_restart *tiered_restart_begin(struct partition *partition, const struct tiered_range *range)
{
    struct tiered_restart *restart = malloc(sizeof *restart);

    if (restart == NULL)
        return NULL;
    atomic_init(&restart->references, 2);
    restart->range = *range;
    restart->request = (struct tail_request){.partition = partition_ref(partition),
                                             .next_offset = range->last_offset + 1,
                                             .last_epoch = range->last_epoch,
                                             .done = finish_tiered_restart};
    partition->remote_source->fetch_tail(&restart->request);
    return restart;
}

bool tiered_restart_is_running(const struct tiered_restart *restart)
{
    return restart != NULL && atomic_load(&restart->references) > 1;
}

void tiered_restart_release(struct tiered_restart *restart)
{
    if (restart != NULL && atomic_fetch_sub(&restart->references, 1) == 1)
        free(restart);
}
