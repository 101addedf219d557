#include "broker/core/coordinator/for_each_shard.h"

#include "broker/core/coordinator/coordinator.h"
#include "common/os/completion.h"
#include "protocol/error_codes.h"

struct shard_call {
    struct shard_request request;
    void (*fn)(void *arg, struct shard *shard);
    void *arg;
    struct completion done;
};

/* No caller waits for what the call writes, so it ends at once. With shard_done it would wait for the shard's
 * earlier writes, which takes seconds just when replicas are in trouble. */
static void run_shard_call(struct shard *shard, struct shard_request *request)
{
    const struct shard_call *call = CONTAINER_OF(request, struct shard_call, request);

    call->fn(call->arg, shard);
    request->sent(request, KAFKA_NONE);
}

static void shard_call_done(struct shard_request *request, enum kafka_error error)
{
    (void)error;
    completion_signal(&CONTAINER_OF(request, struct shard_call, request)->done);
}

void coordinator_for_each_shard(struct coordinator *coordinator, void (*fn)(void *arg, struct shard *shard),
                                void *arg)
{
    for (int32_t i = 0; i < coordinator_partition_count(coordinator); i++) {
        struct shard_call call = {
            .request = {.run = run_shard_call, .sent = shard_call_done}, .fn = fn, .arg = arg};

        completion_init(&call.done);
        if (coordinator_submit(coordinator, i, &call.request) == KAFKA_NONE)
            completion_wait(&call.done);
    }
}
