#include "broker/core/api/group/share_check_run.h"

#include "broker/core/api/group/share_change_run.h"
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/share/state_check.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"

#include <stdio.h>

#define CHECK_TIMEOUT_MS  15000
#define CHECK_ARENA_BYTES (256u << 20)

/* It lives in its arena. */
struct share_check_run {
    struct share_state_check check;
    const struct api_env *env;
    struct arena *arena;
    struct shard_request request;
    struct share_state_call state;
};

/* This waits for the disk on the group's thread, but only once after a loss. */
static void report_lost_share_state(struct share_state_check *check, struct str topic, int32_t partition)
{
    const struct api_env *env = CONTAINER_OF(check, struct share_check_run, check)->env;
    char name[LOSS_NAME_BYTES];
    struct audit_text group;

    LOG_ERROR("group.share.state.lost", "group=\"%s\" topic=%.*s partition=%d effect=\"%s\"",
              audit_escape(check->group_id, &group), STR_FORMAT(topic), partition,
              "the group begins again by share.auto.offset.reset; a queue repeats the finished jobs that it "
              "still has");
    snprintf(name, sizeof name, "%.*s-%d", STR_FORMAT(topic), partition);
    for (unsigned i = 0; i < log_manager_dir_count(env->logs); i++) {
        struct log_dir *dir = log_manager_dir(env->logs, i);

        if (!log_dir_is_offline(dir) && !log_dir_is_stalled(dir) &&
            log_dir_note_loss(dir, name, LOSS_SHARE_STATE, -1, -1, clock_wall_ms(env->clock)) == PST_OK)
            return;
    }
}

static void submit_check_step(struct share_check_run *run,
                              void (*step)(struct shard *shard, struct shard_request *request),
                              void (*sent)(struct shard_request *request, enum kafka_error error))
{
    struct coordinator *groups = run->env->groups;

    run->request =
        (struct shard_request){.run = step, .body = &run->check, .arena = run->arena, .sent = sent};
    if (coordinator_submit(groups, coordinator_partition_of(groups, run->check.group_id), &run->request) !=
        KAFKA_NONE)
        arena_free(run->arena);
}

static void share_check_ended(struct shard_request *request, enum kafka_error error)
{
    struct share_check_run *run = CONTAINER_OF(request, struct share_check_run, request);

    if (error == KAFKA_NONE)
        share_change_initialize(run->env, run->check.group_id);
    arena_free(run->arena);
}

static void share_states_summarized(struct share_state_call *state)
{
    struct share_check_run *run = CONTAINER_OF(state, struct share_check_run, state);

    for (uint32_t i = 0; i < state->item_count; i++) {
        if (share_summary_is_blank(&state->items[i])) {
            submit_check_step(run, share_state_check_end, share_check_ended);
            return;
        }
    }
    arena_free(run->arena);
}

static void share_check_begun(struct shard_request *request, enum kafka_error error)
{
    struct share_check_run *run = CONTAINER_OF(request, struct share_check_run, request);

    if (error != KAFKA_NONE || run->check.item_count == 0) {
        arena_free(run->arena);
        return;
    }
    run->state = (struct share_state_call){.operation = SHARE_STATE_SUMMARIZE,
                                           .group_id = run->check.group_id,
                                           .items = run->check.items,
                                           .item_count = run->check.item_count,
                                           .timeout_ms = CHECK_TIMEOUT_MS,
                                           .done = share_states_summarized};
    share_state_submit(run->env->shares, &run->state);
}

void share_check_start(const struct api_env *env, struct str group_id)
{
    struct arena *arena = arena_new(CHECK_ARENA_BYTES);
    struct share_check_run *run = arena == NULL ? NULL : arena_alloc(arena, sizeof *run);
    const char *id = run == NULL ? NULL : arena_str_dup(arena, group_id);

    if (id == NULL) {
        arena_free(arena);
        return;
    }
    *run = (struct share_check_run){
        .check = {str_of_bytes(id, group_id.length), report_lost_share_state}, .env = env, .arena = arena};
    submit_check_step(run, share_state_check_begin, share_check_begun);
}
