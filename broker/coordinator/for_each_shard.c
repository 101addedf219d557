#include "broker/coordinator/for_each_shard.h"

#include "broker/coordinator/coordinator.h"
#include "protocol/error_codes.h"

#include <semaphore.h>

struct shard_visit {
    struct shard_request request;
    void (*fn)(void *arg, struct shard *shard);
    void *arg;
    sem_t done;
};

static void visit_shard(struct shard *shard, struct shard_request *request)
{
    const struct shard_visit *visit = CONTAINER_OF(request, struct shard_visit, request);

    visit->fn(visit->arg, shard);
    shard_done(shard, request);
}

static void shard_visited(struct shard_request *request, int16_t error)
{
    (void)error;
    sem_post(&CONTAINER_OF(request, struct shard_visit, request)->done);
}

void coordinator_visit(struct coordinator *coordinator, void (*fn)(void *arg, struct shard *shard), void *arg)
{
    for (int32_t i = 0; i < coordinator_partition_count(coordinator); i++) {
        struct shard_visit visit = {
            .request = {.run = visit_shard, .sent = shard_visited}, .fn = fn, .arg = arg};

        sem_init(&visit.done, 0, 0);
        if (coordinator_submit(coordinator, i, &visit.request) == KAFKA_NONE) {
            while (sem_wait(&visit.done) != 0) /* interrupted by a signal */
                ;
        }
        sem_destroy(&visit.done);
    }
}
