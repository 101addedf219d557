#include "broker/core/coordinator/shard.h"

#include "broker/core/coordinator/shard_internal.h"
#include "common/os/assertions.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include <stdlib.h>

/* The limit for one decoded record or one request. It is as large as anything that could be written. */
#define SCRATCH_BYTES_MAX (1u << 30)

/* ---- lifecycle ---- */

enum pst_status shard_new(const struct shard_env *env, int32_t partition, struct shard **ret)
{
    static _Atomic uint64_t made;
    struct shard *shard = calloc(1, sizeof *shard);

    if (shard == NULL)
        return PST_NOMEM;
    shard->env = env;
    shard->serial = atomic_fetch_add(&made, 1) + 1;
    shard->partition = partition;
    outbox_init(shard);
    shard->scratch = arena_new(SCRATCH_BYTES_MAX);
    shard->builder = record_batch_builder_new();
    if (shard->scratch == NULL || shard->builder == NULL || env->kind->open(shard) != PST_OK) {
        shard_free(shard, KAFKA_NONE);
        return PST_NOMEM;
    }
    *ret = shard;
    return PST_OK;
}

void shard_free(struct shard *shard, enum kafka_error error)
{
    if (shard == NULL)
        return;
    if (shard->state != NULL)
        shard->env->kind->close(shard, error);
    outbox_send(shard, UINT64_MAX, error);
    heap_free(&shard->timers);
    buf_free(&shard->records);
    record_batch_builder_free(shard->builder);
    arena_free(shard->scratch);
    free(shard);
}

/* ---- replay ---- */

enum pst_status shard_replay(struct shard *shard, const struct record_batch_info *batch,
                             const struct record *record)
{
    enum pst_status status = shard->env->kind->replay(shard, batch, record);

    arena_clear(shard->scratch);
    return status;
}

void shard_loaded(struct shard *shard)
{
    shard->env->kind->loaded(shard);
    shard_end_operation(shard);
}

/* ---- events ---- */

void shard_run(struct shard *shard, struct shard_request *request)
{
    ASSERT_OWNER(shard->env);
    request->error = KAFKA_NONE;
    request->run(shard, request);
    shard_end_operation(shard);
}

void shard_end_task(struct shard *shard, struct shard_task *task)
{
    ASSERT_OWNER(shard->env);
    task->done(shard, task);
    shard_end_operation(shard);
}

void shard_set_image(struct shard *shard, const struct metadata_image *image)
{
    shard->image = image;
    if (shard->env->kind->image_changed != NULL)
        shard->env->kind->image_changed(shard);
    shard_end_operation(shard);
}

void shard_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count)
{
    if (shard->env->kind->topics_deleted != NULL)
        shard->env->kind->topics_deleted(shard, topics, count);
}

int64_t shard_now_ms(const struct shard *shard)
{
    return clock_wall_ms(shard->env->clock);
}

int64_t shard_time_ms(const struct shard *shard)
{
    return clock_monotonic_us(shard->env->clock) / 1000;
}

/* ---- commits ---- */

void shard_await(struct shard *shard, int64_t end_offset)
{
    shard->awaited_end = end_offset;
}

void shard_committed(struct shard *shard, int64_t end_offset, uint64_t turn)
{
    ASSERT_OWNER(shard->env);
    if (shard->awaited_end <= end_offset) { /* later turns wrote nothing */
        shard->awaited_end = NOTHING_AWAITED;
        turn = shard_flushed_turn(shard);
    }
    shard->committed_turn = turn;
}

void shard_fail_responses(struct shard *shard, uint64_t turn, enum kafka_error error)
{
    outbox_send(shard, turn, error);
}

/* ---- timers ---- */

void shard_timer_init(struct shard_timer *timer,
                      void (*expired)(struct shard *shard, struct shard_timer *timer))
{
    timer->node = (struct heap_node){.index = HEAP_NOWHERE};
    timer->expired = expired;
}

void shard_timer_start(struct shard *shard, struct shard_timer *timer, int64_t delay_ms)
{
    heap_remove(&shard->timers, &timer->node);
    if (heap_add(&shard->timers, &timer->node, shard_time_ms(shard) + delay_ms) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

void shard_timer_stop(struct shard *shard, struct shard_timer *timer)
{
    heap_remove(&shard->timers, &timer->node);
}

bool shard_timer_is_running(const struct shard_timer *timer)
{
    return timer->node.index != HEAP_NOWHERE;
}

int64_t shard_next_due_ms(const struct shard *shard)
{
    const struct heap_node *first = heap_first(&shard->timers);

    return first == NULL ? INT64_MAX : first->key;
}

void shard_tick(struct shard *shard)
{
    int64_t now_ms = shard_time_ms(shard);
    struct heap_node *first;

    /* The bound keeps timers that restart with delay 0 from running forever. */
    for (size_t left = shard->timers.count; left > 0; left--) {
        struct shard_timer *timer;

        first = heap_first(&shard->timers);
        if (first == NULL || first->key > now_ms || shard->failure != KAFKA_NONE)
            return;
        timer = CONTAINER_OF(first, struct shard_timer, node);
        heap_remove(&shard->timers, first);
        timer->expired(shard, timer);
        shard_end_operation(shard);
    }
}
