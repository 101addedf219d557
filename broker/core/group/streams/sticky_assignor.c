/* Active tasks are placed first, and then standbys. In each of the two rounds, members keep what they had up
 * to their quota, and the rest goes to the least loaded members. */
#include "broker/core/group/streams/sticky_assignor.h"

#include "broker/core/group/streams/topology.h"
#include "common/bug.h"
#include "common/heap.h"
#include "common/list.h"
#include "common/minmax.h"

#include <stdlib.h>

/* The parts of a process's key in the queue. */
#define LOAD_BITS     17
#define FRACTION_BITS 10
#define TIE_BITS      19
_Static_assert(TOPOLOGY_TASKS_MAX < 1 << LOAD_BITS,
               "a process has each task at most once, and its load must fit");

struct stream_process {
    struct heap_node node;
    struct heap threads;              /* by load */
    uint32_t load;                    /* tasks in both roles */
    const struct placed_task *marked; /* a task that it has; see mark_holders */
    struct stream_process *next_skipped;
};

struct stream_thread {
    struct heap_node node;
    struct sticky_member *member;
    struct stream_process *process;
    uint32_t load; /* tasks in both roles */
};

struct former_standby {
    struct stream_thread *thread;
    struct former_standby *next;
};

/* A thread that reports an offset for a task. */
struct state_copy {
    struct stream_thread *thread;
    int64_t offset;
    struct state_copy *next;
};

struct placed_task {
    struct stream_thread *former_owner;
    struct former_standby *former_standbys;
    struct state_copy *state_copies;
    struct stream_thread **holders; /* the owner, then the standbys */
    uint32_t holder_count;
    uint32_t copies; /* the holders that it needs in the end */
};

struct sticky_plan {
    const struct topology *topology;
    struct arena *arena;
    struct stream_thread *threads; /* sorted by process id and member id */
    uint32_t thread_count;
    struct stream_process *processes;
    uint32_t process_count;
    struct heap queue;         /* of processes */
    struct placed_task *tasks; /* by task number */
    uint32_t task_count;
    uint32_t *by_partition; /* the task numbers, sorted by partition and then by subtopology */
    uint32_t standbys;      /* of a stateful task */
    size_t copies;          /* of all tasks */

    /* the current round */
    bool places_standbys;
    uint32_t quota;
    int64_t extras; /* how many more members may exceed the quota by one */
};

/* ---- the input; these functions return false if the arena's budget is exhausted ---- */

static int compare_stream_threads(const void *left, const void *right)
{
    const struct sticky_member *a = ((const struct stream_thread *)left)->member;
    const struct sticky_member *b = ((const struct stream_thread *)right)->member;
    int order = str_compare(a->process_id, b->process_id);

    return order != 0 ? order : str_compare(a->id, b->id);
}

/* The heaps get their full capacity from the arena, so they never grow and need no heap_free. */
static bool group_by_process(struct sticky_plan *plan, struct sticky_member *members)
{
    uint32_t count = plan->thread_count;
    struct heap_node **nodes = arena_array(plan->arena, count, 2 * sizeof *nodes);

    plan->threads = arena_array(plan->arena, count, sizeof *plan->threads);
    plan->processes = arena_array(plan->arena, count, sizeof *plan->processes);
    if (nodes == NULL || plan->threads == NULL || plan->processes == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        plan->threads[i] = (struct stream_thread){.node.index = HEAP_NOWHERE, .member = &members[i]};
    qsort(plan->threads, count, sizeof *plan->threads, compare_stream_threads);
    for (uint32_t i = 0; i < count; i++) {
        struct stream_thread *thread = &plan->threads[i];

        if (i == 0 || !str_equal(thread[-1].member->process_id, thread->member->process_id))
            plan->processes[plan->process_count++] =
                (struct stream_process){.node.index = HEAP_NOWHERE, .threads.nodes = &nodes[i]};
        thread->process = &plan->processes[plan->process_count - 1];
        thread->process->threads.capacity++;
    }
    plan->queue = (struct heap){.nodes = &nodes[count], .capacity = count};
    return true;
}

static bool list_placed_tasks(struct sticky_plan *plan, int32_t standby_replicas)
{
    plan->standbys = (uint32_t)clamp_i64(standby_replicas, 0, plan->process_count - 1);
    plan->tasks = arena_array(plan->arena, plan->task_count, sizeof *plan->tasks);
    if (plan->tasks == NULL)
        return false;
    for (uint32_t s = 0; s < plan->topology->subtopology_count; s++) {
        const struct subtopology *sub = &plan->topology->subtopologies[s];
        uint32_t copies = sub->changelogs.count > 0 ? 1 + plan->standbys : 1;
        size_t count = (size_t)sub->task_count;
        struct stream_thread **holders = arena_array(plan->arena, count, copies * sizeof *holders);

        if (holders == NULL)
            return false;
        for (size_t p = 0; p < count; p++)
            plan->tasks[sub->first_task + p] =
                (struct placed_task){.holders = &holders[p * copies], .copies = copies};
        plan->copies += count * copies;
    }
    return true;
}

/* Members keep tasks in this order, so that what they give up comes from all subtopologies. */
static bool order_tasks_by_partition(struct sticky_plan *plan)
{
    uint32_t count = plan->topology->subtopology_count;
    const struct subtopology **unfinished = arena_array(plan->arena, count, sizeof *unfinished);
    uint32_t next = 0;

    plan->by_partition = arena_array(plan->arena, plan->task_count, sizeof *plan->by_partition);
    if (unfinished == NULL || plan->by_partition == NULL)
        return false;
    for (uint32_t s = 0; s < count; s++)
        unfinished[s] = &plan->topology->subtopologies[s];
    for (int32_t p = 0; count > 0; p++) {
        uint32_t kept = 0;

        for (uint32_t s = 0; s < count; s++) {
            if (p < unfinished[s]->task_count) {
                plan->by_partition[next++] = unfinished[s]->first_task + (uint32_t)p;
                unfinished[kept++] = unfinished[s];
            }
        }
        count = kept;
    }
    return true;
}

static struct placed_task *find_placed_task(const struct sticky_plan *plan, const struct streams_task *task)
{
    int32_t number = topology_task_number(plan->topology, task->subtopology, task->partition);

    return number < 0 ? NULL : &plan->tasks[number];
}

static bool note_former_tasks(struct sticky_plan *plan, struct stream_thread *thread)
{
    const struct sticky_member *member = thread->member;
    struct former_standby *links = arena_array(plan->arena, member->previous_standby.count, sizeof *links);

    if (links == NULL)
        return false;
    for (size_t i = 0; i < member->previous_active.count; i++) {
        struct placed_task *task = find_placed_task(plan, &member->previous_active.items[i]);

        if (task != NULL)
            task->former_owner = thread;
    }
    for (size_t i = 0; i < member->previous_standby.count; i++) {
        struct placed_task *task = find_placed_task(plan, &member->previous_standby.items[i]);

        if (task != NULL) {
            links[i] = (struct former_standby){thread, task->former_standbys};
            task->former_standbys = &links[i];
        }
    }
    return true;
}

static bool note_state_copies(struct sticky_plan *plan, struct stream_thread *thread)
{
    const struct task_offsets *offsets = &thread->member->offsets;
    struct state_copy *links = arena_array(plan->arena, (size_t)offsets->count, sizeof *links);

    if (links == NULL)
        return false;
    for (int32_t i = 0; i < offsets->count; i++) {
        const task_offset *one = &offsets->items[i];
        struct placed_task *task = find_placed_task(
            plan, &(struct streams_task){
                      .subtopology = one->subtopology_id, .partition = one->partition, .epoch = 0});

        if (task != NULL) {
            links[i] = (struct state_copy){thread, one->offset, task->state_copies};
            task->state_copies = &links[i];
        }
    }
    return true;
}

/* ---- keeping tasks where their state is ---- */

static bool needs_holder(const struct sticky_plan *plan, const struct placed_task *task)
{
    return task->holder_count < (plan->places_standbys ? task->copies : 1);
}

/* Afterwards a process has the task if and only if its `marked` is the task. */
static void mark_holders(const struct placed_task *task)
{
    for (uint32_t i = 0; i < task->holder_count; i++)
        task->holders[i]->process->marked = task;
}

static void add_task_holder(struct placed_task *task, struct stream_thread *thread)
{
    if (task->holder_count == 0)
        thread->member->active.count++;
    task->holders[task->holder_count++] = thread;
    thread->load++;
    thread->process->load++;
    thread->process->marked = task;
}

static bool may_take_within_quota(const struct sticky_plan *plan, const struct placed_task *task,
                                  const struct stream_thread *thread)
{
    return thread->process->marked != task && thread->load < plan->quota + (plan->extras > 0);
}

/* `thread` may be NULL. */
static void offer_within_quota(struct sticky_plan *plan, struct placed_task *task,
                               struct stream_thread *thread)
{
    if (thread == NULL || !may_take_within_quota(plan, task, thread))
        return;
    plan->extras -= thread->load == plan->quota;
    add_task_holder(task, thread);
}

/* Considers only processes that lack the task. Returns NULL if there is none. */
static struct stream_thread *least_loaded_former_standby(const struct placed_task *task)
{
    struct stream_thread *best = NULL;

    for (const struct former_standby *former = task->former_standbys; former != NULL; former = former->next)
        if (former->thread->process->marked != task && (best == NULL || former->thread->load < best->load))
            best = former->thread;
    return best;
}

static struct stream_thread *former_owner_of(const struct placed_task *task)
{
    return task->former_owner;
}

/* Offers each task that has at most `holders` holders to one candidate. The rounds go in opposite directions,
 * so that members give up different tasks in each, and a new member can take them all. */
static void keep_tasks_with(struct sticky_plan *plan, uint32_t holders,
                            struct stream_thread *(*candidate)(const struct placed_task *task))
{
    for (uint32_t i = 0; i < plan->task_count; i++) {
        uint32_t position = plan->places_standbys ? plan->task_count - 1 - i : i;
        struct placed_task *task = &plan->tasks[plan->by_partition[position]];

        if (task->holder_count <= holders && needs_holder(plan, task)) {
            mark_holders(task);
            offer_within_quota(plan, task, candidate(task));
        }
    }
}

/* Offers each task that still needs a holder to the thread that has the least to restore. */
static void keep_tasks_with_their_state(struct sticky_plan *plan)
{
    for (uint32_t i = 0; i < plan->task_count; i++) {
        struct placed_task *task = &plan->tasks[plan->by_partition[i]];
        const struct state_copy *best = NULL;

        if (!needs_holder(plan, task))
            continue;
        mark_holders(task);
        for (const struct state_copy *copy = task->state_copies; copy != NULL; copy = copy->next)
            if (may_take_within_quota(plan, task, copy->thread) &&
                (best == NULL || copy->offset > best->offset))
                best = copy;
        if (best != NULL)
            offer_within_quota(plan, task, best->thread);
    }
}

/* ---- placing the rest ---- */

/* Among equals, active tasks go round in a fixed order, which spreads each subtopology evenly. Standbys go
 * round in changing orders, so that a member's standbys are on many members, whose quotas allow
 * a takeover. */
static uint32_t break_load_tie(const struct sticky_plan *plan, ptrdiff_t index, uint32_t load, size_t count)
{
    return ((uint32_t)index + (plan->places_standbys ? load : 0)) % (uint32_t)count % (1u << TIE_BITS);
}

static void set_queue_key(struct heap *heap, struct heap_node *node, int64_t key)
{
    enum pst_status status;

    heap_remove(heap, node);
    status = heap_add(heap, node, key);
    BUG_ON(status != PST_OK);
}

static struct stream_thread *least_loaded_thread(const struct stream_process *process)
{
    return CONTAINER_OF(heap_first(&process->threads), struct stream_thread, node);
}

static void queue_stream_thread(const struct sticky_plan *plan, struct stream_thread *thread)
{
    set_queue_key(
        &thread->process->threads, &thread->node,
        (int64_t)thread->load << TIE_BITS |
            break_load_tie(plan, thread - plan->threads, thread->load, thread->process->threads.capacity));
}

/* Processes are ordered by the load of their least loaded thread, and then by their tasks per thread. */
static void queue_stream_process(struct sticky_plan *plan, struct stream_process *process)
{
    int64_t least = least_loaded_thread(process)->load;
    uint32_t average = (process->load << FRACTION_BITS) / (uint32_t)process->threads.count;
    int64_t load = least << (LOAD_BITS + FRACTION_BITS) | average;

    set_queue_key(&plan->queue, &process->node,
                  load << TIE_BITS |
                      break_load_tie(plan, process - plan->processes, (uint32_t)least, plan->process_count));
}

/* The queue cannot run empty, because a task has no more copies than there are processes. */
static void place_on_least_loaded(struct sticky_plan *plan, struct placed_task *task)
{
    struct stream_process *skipped = NULL;

    mark_holders(task);
    while (needs_holder(plan, task)) {
        struct stream_process *process = CONTAINER_OF(heap_first(&plan->queue), struct stream_process, node);
        struct stream_thread *thread = least_loaded_thread(process);
        struct stream_thread *former;

        if (process->marked == task) {
            heap_remove(&plan->queue, &process->node);
            process->next_skipped = skipped;
            skipped = process;
            continue;
        }
        former = least_loaded_former_standby(task);
        if (former != NULL && former->load == thread->load)
            thread = former;
        add_task_holder(task, thread);
        queue_stream_thread(plan, thread);
        queue_stream_process(plan, thread->process);
    }
    for (; skipped != NULL; skipped = skipped->next_skipped)
        queue_stream_process(plan, skipped);
}

/* `total` is the sum of the members' loads after the round. */
static void run_placing_round(struct sticky_plan *plan, size_t total)
{
    plan->quota = (uint32_t)(total / plan->thread_count);
    plan->extras = (int64_t)(total % plan->thread_count);
    for (uint32_t i = 0; i < plan->thread_count; i++)
        plan->extras -= plan->threads[i].load > plan->quota;
    keep_tasks_with(plan, 1, former_owner_of);
    /* One copy of each task at a time: a new process cannot take over two standbys of the same task. */
    for (uint32_t holders = 1; holders <= (plan->places_standbys ? plan->standbys : 1); holders++)
        keep_tasks_with(plan, holders, least_loaded_former_standby);
    for (uint32_t copy = 0; copy < (plan->places_standbys ? plan->standbys : 1); copy++)
        keep_tasks_with_their_state(plan);
    for (uint32_t i = 0; i < plan->thread_count; i++)
        queue_stream_thread(plan, &plan->threads[i]);
    for (uint32_t i = 0; i < plan->process_count; i++)
        queue_stream_process(plan, &plan->processes[i]);
    for (uint32_t i = 0; i < plan->task_count; i++)
        place_on_least_loaded(plan, &plan->tasks[i]);
}

/* ---- the result ---- */

static void append_to_holders(const struct placed_task *placed, struct streams_task task)
{
    for (uint32_t i = 0; i < placed->holder_count; i++) {
        struct sticky_member *member = placed->holders[i]->member;
        struct task_set *set = i == 0 ? &member->active : &member->standby;

        set->items[set->count++] = task;
    }
}

static enum pst_status collect_task_sets(const struct sticky_plan *plan)
{
    struct streams_task *items = arena_array(plan->arena, plan->copies, sizeof *items);

    if (items == NULL)
        return PST_FULL;
    for (uint32_t i = 0; i < plan->thread_count; i++) {
        struct sticky_member *member = plan->threads[i].member;

        member->standby = (struct task_set){items + member->active.count, 0};
        member->active = (struct task_set){items, 0};
        items += plan->threads[i].load;
    }
    for (uint32_t s = 0; s < plan->topology->subtopology_count; s++) {
        const struct subtopology *sub = &plan->topology->subtopologies[s];

        for (int32_t p = 0; p < sub->task_count; p++)
            append_to_holders(&plan->tasks[sub->first_task + (uint32_t)p],
                              (struct streams_task){.subtopology = sub->id, .partition = p, .epoch = 0});
    }
    return PST_OK;
}

enum pst_status sticky_assign(const struct topology *topology, struct sticky_member *members,
                              uint32_t member_count, int32_t standby_replicas, struct arena *arena)
{
    struct sticky_plan plan = {.topology = topology,
                               .arena = arena,
                               .thread_count = member_count,
                               .task_count = topology->task_count};

    for (uint32_t i = 0; i < member_count; i++)
        members[i].active = members[i].standby = (struct task_set){0};
    if (member_count == 0 || plan.task_count == 0)
        return PST_OK;
    if (!group_by_process(&plan, members) || !list_placed_tasks(&plan, standby_replicas) ||
        !order_tasks_by_partition(&plan))
        return PST_FULL;
    for (uint32_t i = 0; i < member_count; i++)
        if (!note_former_tasks(&plan, &plan.threads[i]) || !note_state_copies(&plan, &plan.threads[i]))
            return PST_FULL;
    run_placing_round(&plan, plan.task_count);
    if (plan.copies > plan.task_count) {
        plan.places_standbys = true;
        run_placing_round(&plan, plan.copies);
    }
    return collect_task_sets(&plan);
}
