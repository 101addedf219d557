#include "broker/core/group/streams/streams_group.h"

#include "broker/core/metadata/image/image.h"
#include "common/minmax.h"

#include <stdlib.h>

struct task_holder {
    struct task_holder *next;
    const struct streams_member *member;
    int32_t task_number;
    enum task_role role;
};

/* ---- tasks by role ---- */

bool member_tasks_same(const struct member_tasks *a, const struct member_tasks *b)
{
    return task_set_same(&a->of[TASK_ACTIVE], &b->of[TASK_ACTIVE]) &&
           task_set_same(&a->of[TASK_STANDBY], &b->of[TASK_STANDBY]);
}

size_t member_tasks_count(const struct member_tasks *tasks)
{
    return tasks->of[TASK_ACTIVE].count + tasks->of[TASK_STANDBY].count;
}

static struct member_tasks copy_member_tasks(struct shard *shard, const struct member_tasks *tasks)
{
    struct member_tasks copy = {0};

    for (enum task_role role = 0; role < TASK_ROLES; role++)
        if (task_set_assign(&copy.of[role], &tasks->of[role]) != PST_OK)
            shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    return copy;
}

static void free_member_tasks(struct member_tasks *tasks)
{
    task_set_free(&tasks->of[TASK_ACTIVE]);
    task_set_free(&tasks->of[TASK_STANDBY]);
}

/* ---- memory ---- */

static void count_streams_bytes(struct streams_group *streams, size_t *counted_bytes, size_t bytes)
{
    streams_charge_add(&streams->charge, (int64_t)bytes - (int64_t)*counted_bytes);
    *counted_bytes = bytes;
}

static size_t member_tasks_bytes(const struct member_tasks *tasks)
{
    size_t bytes = member_tasks_count(tasks) * sizeof(struct streams_task);

    for (const struct task_set *set = tasks->of; set < tasks->of + TASK_ROLES; set++)
        for (size_t i = 0; i < set->count; i++)
            if (task_set_begins_subtopology(set, i))
                bytes += set->items[i].subtopology.length;
    return bytes;
}

static size_t count_held_tasks(const struct streams_member *member)
{
    return member_tasks_count(&member->assigned) + member_tasks_count(&member->revoking);
}

static size_t held_tasks_bytes(const struct member_tasks *tasks)
{
    return member_tasks_bytes(tasks) +
           member_tasks_count(tasks) * (sizeof(struct task_holder) + sizeof(void *));
}

size_t streams_target_bytes(const struct member_tasks *target)
{
    return member_tasks_bytes(target) + held_tasks_bytes(target);
}

/* The tasks of the target count before the member takes them, because that step cannot be refused. */
static void count_member_bytes(struct streams_member *member)
{
    size_t held = held_tasks_bytes(&member->assigned) + held_tasks_bytes(&member->revoking);
    size_t tasks = member_tasks_bytes(&member->target) + max_size(held, held_tasks_bytes(&member->target));

    count_streams_bytes(member->streams, &member->counted_bytes,
                        sizeof *member + 2 * member->id.length + member_details_bytes(member->details) +
                            member->details->instance_id.length + tasks +
                            task_offsets_bytes(&member->offsets[OFFSETS_APPLIED]) +
                            task_offsets_bytes(&member->offsets[OFFSETS_END]));
}

static void count_group_bytes(struct streams_group *streams)
{
    size_t bytes = streams->description.length + streams->required_tags.length;

    if (streams->topology != NULL)
        bytes += sizeof *streams + streams->group->id_length + arena_used_bytes(streams->topology->memory);
    count_streams_bytes(streams, &streams->counted_bytes, bytes);
}

/* ---- the holders of each task ----
 * The index depends on the topology's task numbers. It is dropped when they may have changed, and built when
 * a member next wants a task. So a replay needs none, and its order does not matter. */

static void hold_tasks(struct streams_member *member, const struct task_set *set, enum task_role role)
{
    struct streams_group *streams = member->streams;

    for (size_t i = 0; i < set->count; i++) {
        int32_t number =
            topology_task_number(streams->topology, set->items[i].subtopology, set->items[i].partition);

        if (number < 0)
            continue;
        member->held[member->held_count] =
            (struct task_holder){streams->holders[number], member, number, role};
        streams->holders[number] = &member->held[member->held_count++];
    }
}

static void index_held_tasks(struct shard *shard, struct streams_member *member)
{
    if (member->streams->holders == NULL || count_held_tasks(member) == 0)
        return;
    member->held = calloc(count_held_tasks(member), sizeof *member->held);
    if (member->held == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    for (enum task_role role = 0; role < TASK_ROLES; role++) {
        hold_tasks(member, &member->assigned.of[role], role);
        hold_tasks(member, &member->revoking.of[role], role);
    }
}

static void unindex_held_tasks(struct streams_member *member)
{
    for (size_t i = 0; i < member->held_count; i++) {
        struct task_holder **link = &member->streams->holders[member->held[i].task_number];

        while (*link != &member->held[i])
            link = &(*link)->next;
        *link = member->held[i].next;
    }
    free(member->held);
    member->held = NULL;
    member->held_count = 0;
}

static void drop_task_holders(struct streams_group *streams)
{
    LIST_FOR_EACH (link, &streams->members)
        unindex_held_tasks(STREAMS_MEMBER(link));
    free(streams->holders);
    streams->holders = NULL;
}

static bool build_task_holders(struct shard *shard, struct streams_group *streams)
{
    streams->holders = calloc(streams->topology->task_count, sizeof(struct task_holder *));
    if (streams->holders == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return false;
    }
    LIST_FOR_EACH (link, &streams->members)
        index_held_tasks(shard, STREAMS_MEMBER(link));
    return true;
}

bool streams_member_may_take(struct shard *shard, const struct streams_member *member,
                             const struct streams_task *task, enum task_role role)
{
    struct streams_group *streams = member->streams;
    int32_t number = topology_task_number(streams->topology, task->subtopology, task->partition);

    if (number < 0 || (streams->holders == NULL && !build_task_holders(shard, streams)))
        return false;
    for (const struct task_holder *holder = streams->holders[number]; holder != NULL; holder = holder->next) {
        if (holder->member == member && holder->role != role &&
            task_set_find(&member->assigned.of[holder->role], task->subtopology, task->partition) != NULL)
            continue; /* the task changes its role */
        if (role == TASK_ACTIVE && holder->role == TASK_ACTIVE)
            return false;
        if (str_equal(holder->member->details->process_id, member->details->process_id))
            return false;
    }
    return true;
}

/* ---- members ---- */

struct streams_member *streams_member_find(const struct streams_group *streams, struct str id)
{
    return hashmap_get(streams->by_id, id);
}

struct streams_member *streams_member_find_static(const struct streams_group *streams, struct str instance_id)
{
    return hashmap_get(streams->by_instance, instance_id);
}

/* During a replay, the successor's record may have come before the member's tombstone. */
static void release_instance_id(const struct streams_member *member)
{
    struct str instance_id = member->details->instance_id;

    if (!str_is_null(instance_id) && streams_member_find_static(member->streams, instance_id) == member)
        hashmap_remove(member->streams->by_instance, instance_id);
}

static void free_streams_member(struct streams_member *member)
{
    if (member == NULL)
        return;
    free((char *)member->id.at);
    free(member->details);
    free_member_tasks(&member->assigned);
    free_member_tasks(&member->revoking);
    free_member_tasks(&member->target);
    free(member->offsets[OFFSETS_APPLIED].items);
    free(member->offsets[OFFSETS_END].items);
    free(member);
}

struct streams_member *streams_member_add(struct shard *shard, struct streams_group *streams, struct str id)
{
    struct streams_member *member = calloc(1, sizeof *member);

    if (member != NULL)
        member->details = member_details_copy(&member_details_blank);
    if (member == NULL || member->details == NULL || group_set_text(&member->id, id) != PST_OK ||
        hashmap_put(streams->by_id, id, member) != PST_OK) {
        free_streams_member(member);
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    member->streams = streams;
    member->state = STREAMS_STABLE;
    list_push_back(&streams->members, &member->link);
    streams->member_count++;
    return member;
}

void streams_member_remove(struct shard *shard, struct streams_member *member)
{
    struct streams_group *streams = member->streams;

    shard_timer_stop(shard, &member->session);
    shard_timer_stop(shard, &member->rebalance);
    unindex_held_tasks(member);
    release_instance_id(member);
    hashmap_remove(streams->by_id, member->id);
    list_remove(&member->link);
    count_streams_bytes(streams, &member->counted_bytes, 0);
    free_streams_member(member);
    if (--streams->member_count > 0)
        return;
    drop_task_holders(streams);
    store_member_text(shard, &streams->shutdown_by, str_null());
}

void streams_member_rename(struct shard *shard, struct streams_member *member, struct str id)
{
    hashmap_remove(member->streams->by_id, member->id);
    store_member_text(shard, &member->id, id);
    if (hashmap_put(member->streams->by_id, member->id, member) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    count_member_bytes(member);
}

void streams_member_set_details(struct shard *shard, struct streams_member *member,
                                const member_details *details)
{
    member_details *copy = member_details_copy(details);

    if (copy == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    release_instance_id(member);
    free(member->details);
    member->details = copy;
    if (!str_is_null(copy->instance_id) &&
        hashmap_put(member->streams->by_instance, copy->instance_id, member) != PST_OK)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    count_member_bytes(member);
}

void streams_member_set_offsets(struct streams_member *member, enum offsets_kind kind,
                                const struct task_offsets *offsets)
{
    struct task_offsets copy = task_offsets_copy(offsets);

    free(member->offsets[kind].items);
    member->offsets[kind] = copy;
    count_member_bytes(member);
}

void streams_member_set_target(struct shard *shard, struct streams_member *member,
                               const struct member_tasks *target)
{
    struct member_tasks copy = copy_member_tasks(shard, target);

    free_member_tasks(&member->target);
    member->target = copy;
    count_member_bytes(member);
}

void streams_member_set_tasks(struct shard *shard, struct streams_member *member,
                              const struct member_tasks *assigned, const struct member_tasks *revoking)
{
    struct member_tasks assigned_copy = copy_member_tasks(shard, assigned);
    struct member_tasks revoking_copy = copy_member_tasks(shard, revoking);

    unindex_held_tasks(member);
    free_member_tasks(&member->assigned);
    free_member_tasks(&member->revoking);
    member->assigned = assigned_copy;
    member->revoking = revoking_copy;
    index_held_tasks(shard, member);
    count_member_bytes(member);
}

/* ---- the group ---- */

void streams_group_set_topology(struct streams_group *streams, struct topology *topology)
{
    drop_task_holders(streams);
    topology_free(streams->topology);
    streams->topology = topology;
    streams->epochs.hashed_offset = -1;
    count_group_bytes(streams);
}

void streams_group_set_text(struct shard *shard, struct streams_group *streams, struct str *field,
                            struct str value)
{
    store_member_text(shard, field, value);
    count_group_bytes(streams);
}

void streams_group_configure(const struct shard *shard, struct streams_group *streams)
{
    uint64_t hash;

    if (streams->topology == NULL || shard->image == NULL)
        return;
    if (streams->topology->status != TOPOLOGY_UNCONFIGURED && !group_metadata_is_new(shard, &streams->epochs))
        return;
    hash = streams->topology->topics_hash;
    topology_configure(streams->topology, shard->image);
    streams->epochs.hashed_offset = metadata_image_offset(shard->image);
    if (streams->topology->topics_hash != hash)
        drop_task_holders(streams);
}

struct streams_group *streams_group_new(struct shard *shard, struct group *group)
{
    struct streams_group *streams = calloc(1, sizeof *streams);
    struct hashmap *by_id = hashmap_new(), *by_instance = hashmap_new();

    if (streams == NULL || by_id == NULL || by_instance == NULL) {
        hashmap_free(by_id);
        hashmap_free(by_instance);
        free(streams);
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return NULL;
    }
    streams->group = group;
    streams->by_id = by_id;
    streams->by_instance = by_instance;
    streams->plugin_stored_epoch = streams->plugin_failed_epoch = -1;
    streams->epochs.group = streams->epochs.assignment = STREAMS_EPOCH_FIRST;
    streams->validated_epoch = streams->standby_replicas = -1;
    list_init(&streams->members);
    return streams;
}

void streams_group_free(struct shard *shard, struct streams_group *streams)
{
    shard_timer_stop(shard, &streams->initial_delay);
    LIST_FOR_EACH (link, &streams->members)
        streams_member_remove(shard, STREAMS_MEMBER(link));
    streams_group_set_text(shard, streams, &streams->description, str_null());
    streams_group_set_text(shard, streams, &streams->required_tags, str_null());
    streams_group_set_topology(streams, NULL);
    streams_charge_end(&streams->charge);
    hashmap_free(streams->by_id);
    hashmap_free(streams->by_instance);
    free(streams);
}
