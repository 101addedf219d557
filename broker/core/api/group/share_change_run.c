#include "broker/core/api/group/share_change_run.h"

#include "broker/core/coordinator/coordinator.h"
#include "protocol/error_codes.h"

#define STATE_TIMEOUT_MS     15000 /* half of the clients' default request.timeout.ms */
#define INITIALIZE_BYTES_MAX (256u << 20)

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
    struct arena *arena = arena_new(INITIALIZE_BYTES_MAX);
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
