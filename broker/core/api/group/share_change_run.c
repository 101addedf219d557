#include "broker/core/api/group/share_change_run.h"

#include "broker/core/coordinator/coordinator.h"
#include "common/os/completion.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define STATE_TIMEOUT_MS 15000 /* half of the clients' default request.timeout.ms */
#define RUN_BYTES_MAX    (256u << 20)

static enum kafka_error submit_change_step(struct share_change_run *run,
                                           void (*step)(struct shard *shard, struct shard_request *request),
                                           void (*sent)(struct shard_request *request,
                                                        enum kafka_error error))
{
    struct coordinator *groups = run->env->groups;

    run->request =
        (struct shard_request){.run = step, .body = &run->change, .arena = run->arena, .sent = sent};
    return coordinator_submit(groups, coordinator_partition_of(groups, run->change.group_id), &run->request);
}

static void share_change_ended(struct shard_request *request, enum kafka_error error)
{
    struct share_change_run *run = CONTAINER_OF(request, struct share_change_run, request);

    run->done(run, run->error != KAFKA_NONE ? run->error : error);
}

static void share_state_changed(struct share_state_call *state)
{
    struct share_change_run *run = CONTAINER_OF(state, struct share_change_run, state);
    enum kafka_error error = submit_change_step(run, share_change_end, share_change_ended);

    if (error != KAFKA_NONE)
        share_change_ended(&run->request, error);
}

static void share_change_begun(struct shard_request *request, enum kafka_error error)
{
    struct share_change_run *run = CONTAINER_OF(request, struct share_change_run, request);
    const struct share_change *change = &run->change;
    bool initializes = change->kind == SHARE_CHANGE_INITIALIZE || change->kind == SHARE_CHANGE_RESET;

    run->error = error;
    run->state =
        (struct share_state_call){.operation = initializes ? SHARE_STATE_INITIALIZE : SHARE_STATE_DELETE,
                                  .group_id = change->group_id,
                                  .items = change->items,
                                  .item_count = change->item_count,
                                  .timeout_ms = STATE_TIMEOUT_MS,
                                  .done = share_state_changed};
    if (!change->has_begun)
        run->done(run, error);
    else if (error != KAFKA_NONE || change->item_count == 0) /* all items still have their initial error */
        share_state_changed(&run->state);
    else
        share_state_submit(run->env->shares, &run->state);
}

enum kafka_error share_change_start(struct share_change_run *run)
{
    return submit_change_step(run, share_change_begin, share_change_begun);
}

static void share_initialization_ended(struct share_change_run *run, enum kafka_error error)
{
    (void)error;
    arena_free(run->arena);
}

void share_change_initialize(const struct api_env *env, struct str group_id)
{
    struct arena *arena = arena_new(RUN_BYTES_MAX);
    struct share_change_run *run = arena == NULL ? NULL : arena_alloc(arena, sizeof *run);
    const char *id = run == NULL ? NULL : arena_str_dup(arena, group_id);

    if (id != NULL)
        *run = (struct share_change_run){
            .change = {.kind = SHARE_CHANGE_INITIALIZE, .group_id = str_of_bytes(id, group_id.length)},
            .env = env,
            .arena = arena,
            .done = share_initialization_ended};
    if (id == NULL || share_change_start(run) != KAFKA_NONE)
        arena_free(arena);
}

struct share_eviction_run {
    struct share_change_run run;
    struct group_eviction *eviction;
    struct completion done;
};

static void share_eviction_ended(struct share_change_run *run, enum kafka_error error)
{
    struct share_eviction_run *one = CONTAINER_OF(run, struct share_eviction_run, run);

    one->eviction->is_done = error == KAFKA_NONE;
    completion_signal(&one->done);
}

void share_change_evict(const struct api_env *env, struct group_eviction *evictions, size_t count)
{
    struct share_eviction_run *runs = calloc(count + 1, sizeof *runs);

    for (size_t i = 0; i < count && runs != NULL; i++) {
        runs[i].eviction = &evictions[i];
        runs[i].run =
            (struct share_change_run){.change = {.kind = SHARE_CHANGE_DELETE_GROUP,
                                                 .group_id = evictions[i].id,
                                                 .idle_since_ms = evictions[i].idle_since_ms},
                                      .env = env,
                                      .arena = evictions[i].is_share_group ? arena_new(RUN_BYTES_MAX) : NULL,
                                      .done = share_eviction_ended};
        completion_init(&runs[i].done);
        if (runs[i].run.arena == NULL || share_change_start(&runs[i].run) != KAFKA_NONE)
            completion_signal(&runs[i].done);
    }
    for (size_t i = 0; i < count && runs != NULL; i++) {
        completion_wait(&runs[i].done);
        arena_free(runs[i].run.arena);
    }
    free(runs);
}
