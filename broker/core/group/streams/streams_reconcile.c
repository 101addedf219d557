/* Reconciliation: a member first gives up the tasks that are not in its target. Then it reaches the target's
 * epoch, and takes each new task as soon as that is free. A task that only changes its role stays with the
 * member throughout, so that the client need not close its state stores. */
#include "broker/core/group/streams/streams_internal.h"

/* The next state of a member. The sets borrow their ids from its present state. */
struct task_step {
    enum streams_state state;
    int32_t epoch;
    struct member_tasks assigned;
    struct member_tasks revoking;
};

/* Returns true if the member reports one of the tasks, or may have one because it reports nothing. */
static bool may_own_some(const struct member_tasks *owned, const struct member_tasks *tasks)
{
    if (owned == NULL)
        return member_tasks_count(tasks) > 0;
    return task_set_touches(&owned->of[TASK_ACTIVE], &tasks->of[TASK_ACTIVE]) ||
           task_set_touches(&owned->of[TASK_STANDBY], &tasks->of[TASK_STANDBY]);
}

static bool has_task(const struct task_set *set, const struct streams_task *task)
{
    return task_set_find(set, task->subtopology, task->partition) != NULL;
}

/* Divides the assigned tasks into those that stay and those to revoke. A standby that is to become active
 * stays. Returns false if the arena is exhausted. */
static bool divide_tasks(const struct streams_member *member, enum task_role role, struct arena *arena,
                         struct task_step *step)
{
    const struct task_set *assigned = &member->assigned.of[role], *target = &member->target.of[role];
    struct task_set *keep = &step->assigned.of[role], *revoke = &step->revoking.of[role];

    keep->items = arena_array(arena, target->count + assigned->count, sizeof *keep->items);
    revoke->items = arena_array(arena, assigned->count, sizeof *revoke->items);
    if (keep->items == NULL || revoke->items == NULL)
        return false;
    for (size_t i = 0; i < assigned->count; i++) {
        const struct streams_task *task = &assigned->items[i];
        bool stays = has_task(target, task) || has_task(&member->target.of[TASK_ACTIVE], task);
        struct task_set *to = stays ? keep : revoke;

        to->items[to->count++] = *task;
    }
    return true;
}

static void add_free_tasks(struct shard *shard, const struct streams_member *member, enum task_role role,
                           struct task_step *step)
{
    const struct task_set *target = &member->target.of[role];
    struct task_set *to = &step->assigned.of[role];

    for (size_t i = 0; i < target->count; i++) {
        struct streams_task task = target->items[i];

        if (has_task(&member->assigned.of[role], &task))
            continue;
        task.epoch = role == TASK_ACTIVE ? step->epoch : 0;
        if (streams_member_may_take(shard, member, &task, role))
            to->items[to->count++] = task;
        else
            step->state = STREAMS_UNRELEASED;
    }
    task_set_sort(to);
}

/* An active task that is to become a standby does so in the step that revokes it. */
static void add_demoted_tasks(struct shard *shard, const struct streams_member *member,
                              struct task_step *step)
{
    const struct task_set *target = &member->target.of[TASK_STANDBY];
    struct task_set *to = &step->assigned.of[TASK_STANDBY];

    for (size_t i = 0; i < target->count; i++) {
        const struct streams_task *task = &target->items[i];

        if (has_task(&step->revoking.of[TASK_ACTIVE], task) &&
            streams_member_may_take(shard, member, task, TASK_STANDBY))
            to->items[to->count++] = *task;
    }
    task_set_sort(to);
}

static void drop_promoted_standbys(struct member_tasks *tasks)
{
    struct task_set *standby = &tasks->of[TASK_STANDBY];
    size_t kept = 0;

    for (size_t i = 0; i < standby->count; i++)
        if (!has_task(&tasks->of[TASK_ACTIVE], &standby->items[i]))
            standby->items[kept++] = standby->items[i];
    standby->count = kept;
}

/* Returns true if the member's assignment has changed. */
static bool take_task_step(struct shard *shard, struct streams_member *member, const struct task_step *step)
{
    bool changed = !member_tasks_same(&member->assigned, &step->assigned);

    if (!changed && member->state == step->state && member->epoch == step->epoch &&
        member->previous_epoch == member->epoch)
        return false;
    member->state = step->state;
    member->previous_epoch = member->epoch;
    member->epoch = step->epoch;
    if (changed || member_tasks_count(&member->revoking) > 0)
        streams_member_set_tasks(shard, member, &step->assigned, &step->revoking);
    streams_write_current(shard, member);
    if (member->state == STREAMS_UNREVOKED)
        shard_timer_start(shard, &member->rebalance, member->details->rebalance_timeout_ms);
    else
        shard_timer_stop(shard, &member->rebalance);
    return changed;
}

bool streams_reconcile(struct shard *shard, struct streams_member *member, const struct member_tasks *owned)
{
    struct task_step step = {.state = STREAMS_STABLE, .epoch = member->streams->epochs.assignment};

    if ((member->state == STREAMS_STABLE && member->epoch == step.epoch) ||
        may_own_some(owned, &member->revoking))
        return false;
    if (!divide_tasks(member, TASK_ACTIVE, shard->scratch, &step) ||
        !divide_tasks(member, TASK_STANDBY, shard->scratch, &step)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    if (may_own_some(owned, &step.revoking)) {
        /* A finished revocation ends its epoch, even if another one follows. */
        step.epoch = member->epoch + (member->state == STREAMS_UNREVOKED && member->epoch < step.epoch);
        step.state = STREAMS_UNREVOKED;
        add_demoted_tasks(shard, member, &step);
    } else {
        step.revoking = (struct member_tasks){0};
        add_free_tasks(shard, member, TASK_ACTIVE, &step);
        add_free_tasks(shard, member, TASK_STANDBY, &step);
        drop_promoted_standbys(&step.assigned);
    }
    return take_task_step(shard, member, &step);
}
