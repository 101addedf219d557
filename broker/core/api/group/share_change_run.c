#include "broker/core/api/group/share_change_run.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/lookup.h"
#include "broker/core/share/share_config.h"
#include "protocol/error_codes.h"

#define STATE_TIMEOUT_MS     15000 /* half of the clients' default request.timeout.ms */
#define INITIALIZE_BYTES_MAX (256u << 20)
#define SHARE_VERSION        "share.version"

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

/* ---- share.version ---- */

enum kafka_error call_check_share_version(struct call *call)
{
    const struct metadata_image *image = call_image(call);

    if (image == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    return share_groups_enabled(image, in_cluster(call->env->peers)) ? KAFKA_NONE : KAFKA_UNSUPPORTED_VERSION;
}

struct share_version_change {
    struct metadata_op op;
    struct call *call;
    api_handler next;
};

/* After an error the groups are served all the same, and the next member that joins tries again. */
static void share_version_finalized(struct metadata_op *op)
{
    const struct share_version_change *change = CONTAINER_OF(op, struct share_version_change, op);

    change->next(change->call);
}

static void finalize_share_version(struct call *call)
{
    static const struct metadata_feature_update update = {
        {SHARE_VERSION, sizeof SHARE_VERSION - 1}, METADATA_SHARE_VERSION, METADATA_FEATURE_UPGRADE};
    struct share_version_change *change = call->state;

    metadata_update_features(call->env->metadata, &update, 1, false, call->arena, &change->op);
}

void call_with_share_version(struct call *call, api_handler next)
{
    const struct metadata_image *image = in_cluster(call->env->peers) ? NULL : call_image(call);
    struct share_version_change *change = NULL;

    if (image != NULL && metadata_feature_level(image, STR_LITERAL(SHARE_VERSION)) == 0)
        change = arena_alloc(call->arena, sizeof *change);
    if (change == NULL) {
        next(call);
        return;
    }
    *change = (struct share_version_change){.op.done = share_version_finalized, .call = call, .next = next};
    call->state = change;
    call_on_control(call, finalize_share_version);
}
