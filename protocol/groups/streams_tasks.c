#include "protocol/groups/streams_tasks.h"

#include "protocol/message_names.h"

#include <stdlib.h>

bool streams_topics_accepted(const struct message_schema *schema, const void *message,
                             bool (*accepts)(void *arg, struct str topic), void *arg)
{
    static const char *const fields[] = {"sourceTopics", "repartitionSinkTopics", "name"};

    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (!message_names_accepted(schema, message, &(struct name_test){fields[i], 0, accepts, arg}))
            return false;
    }
    return true;
}

const char *described_task_id(const struct described_task *task, struct arena *arena)
{
    return arena_printf(arena, "%.*s_%d", STR_FORMAT(task->subtopology), task->partition);
}

const char *described_role_name(enum described_role role)
{
    return role == DESCRIBED_ACTIVE ? "active" : role == DESCRIBED_STANDBY ? "standby" : "warmup";
}

struct described_task_list {
    struct described_task *tasks; /* NULL: only count them */
    size_t count;
};

static void list_tasks_in_role(struct described_task_list *list, int32_t member, enum described_role role,
                               const struct streams_group_describe_response_task_ids *ids, int32_t id_count)
{
    for (int32_t i = 0; i < id_count; i++) {
        for (int32_t k = 0; k < ids[i].partitions_count; k++, list->count++) {
            if (list->tasks != NULL)
                list->tasks[list->count] = (struct described_task){.subtopology = ids[i].subtopology_id,
                                                                   .partition = ids[i].partitions[k],
                                                                   .role = role,
                                                                   .member = member};
        }
    }
}

static size_t list_described_tasks(const struct streams_group_describe_response_described_group *group,
                                   struct described_task *tasks)
{
    struct described_task_list list = {tasks, 0};

    for (int32_t i = 0; i < group->members_count; i++) {
        const struct streams_group_describe_response_assignment *from = &group->members[i].assignment;

        list_tasks_in_role(&list, i, DESCRIBED_ACTIVE, from->active_tasks, from->active_tasks_count);
        list_tasks_in_role(&list, i, DESCRIBED_STANDBY, from->standby_tasks, from->standby_tasks_count);
        list_tasks_in_role(&list, i, DESCRIBED_WARMUP, from->warmup_tasks, from->warmup_tasks_count);
    }
    return list.count;
}

/* Kafka Streams numbers its subtopologies, so "2" comes before "10". */
static int compare_task_subtopologies(const void *a, const void *b)
{
    const struct described_task *left = a, *right = b;

    if (left->subtopology.length != right->subtopology.length)
        return left->subtopology.length < right->subtopology.length ? -1 : 1;
    return str_compare(left->subtopology, right->subtopology);
}

static int compare_described_tasks(const void *a, const void *b)
{
    const struct described_task *left = a, *right = b;
    int order = compare_task_subtopologies(a, b);

    if (order != 0)
        return order;
    if (left->partition != right->partition)
        return left->partition < right->partition ? -1 : 1;
    return left->role != right->role ? (int)left->role - (int)right->role : left->member - right->member;
}

static bool set_task_topics(struct described_task *tasks, size_t count,
                            const struct streams_group_describe_response_subtopology *from,
                            struct arena *arena)
{
    const struct described_task wanted = {.subtopology = from->subtopology_id};
    struct described_task *task = bsearch(&wanted, tasks, count, sizeof wanted, compare_task_subtopologies);
    int32_t sources = from->source_topics_count,
            topic_count = sources + from->repartition_source_topics_count;
    struct str *topics;

    if (task == NULL || task->topics != NULL)
        return true;
    topics = arena_array(arena, (size_t)topic_count, sizeof *topics);
    if (topics == NULL)
        return false;
    for (int32_t i = 0; i < topic_count; i++)
        topics[i] = i < sources ? from->source_topics[i] : from->repartition_source_topics[i - sources].name;
    while (task > tasks && compare_task_subtopologies(task - 1, &wanted) == 0)
        task--;
    for (; task < tasks + count && compare_task_subtopologies(task, &wanted) == 0; task++) {
        task->topics = topics;
        task->topic_count = topic_count;
    }
    return true;
}

struct described_task *described_tasks(const struct streams_group_describe_response_described_group *group,
                                       struct arena *arena, size_t *ret_count)
{
    struct described_task *tasks = arena_array(arena, list_described_tasks(group, NULL), sizeof *tasks);
    size_t count;

    if (tasks == NULL)
        return NULL;
    count = list_described_tasks(group, tasks);
    qsort(tasks, count, sizeof *tasks, compare_described_tasks);
    for (int32_t i = 0; group->topology != NULL && i < group->topology->subtopologies_count; i++) {
        if (!set_task_topics(tasks, count, &group->topology->subtopologies[i], arena))
            return NULL;
    }
    *ret_count = count;
    return tasks;
}
