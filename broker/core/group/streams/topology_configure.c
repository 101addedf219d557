/* Decides the numbers of partitions and tasks. A step that returns false has set the status. */
#include "broker/core/group/streams/topology.h"

#include "broker/core/group/core/topic_hash.h"
#include "broker/core/metadata/image/image.h"
#include "common/minmax.h"

#include "msg/create_topics.h"

#include <stdio.h>

#define MISSING_NAMES_MAX 3 /* in a status detail */

static void look_up_topology_topics(struct topology *topology, const struct metadata_image *image)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < topology->topic_count; i++) {
        struct topology_topic *topic = &topology->topics[i];
        const struct metadata_topic *found = image == NULL ? NULL : metadata_topic_find(image, topic->name);

        topic->partitions = found == NULL ? 0 : found->partition_count;
        topic->decided = topic->internal == NULL ? 0 : topic->internal->partitions;
        if (found != NULL && (topic->is_source || topic->internal != NULL))
            topology->existing[count++] = found;
    }
    topology->topics_hash = topic_hash_all(image, topology->existing, count);
}

/* ---- missing topics ---- */

static bool is_missing_as(const struct topology_topic *topic, enum topology_status status)
{
    return topic->partitions == 0 &&
           (status == TOPOLOGY_MISSING_SOURCE_TOPICS ? topic->is_source : topic->internal != NULL);
}

static bool require_topics(struct topology *topology, enum topology_status status, const char *kind)
{
    char names[TOPOLOGY_TEXT_BYTES] = "";
    uint32_t count = 0;

    for (uint32_t i = 0; i < topology->topic_count; i++) {
        if (is_missing_as(&topology->topics[i], status) && ++count <= MISSING_NAMES_MAX) {
            size_t used = strlen(names);

            snprintf(names + used, sizeof names - used, "%s%.*s", count > 1 ? ", " : "",
                     STR_FORMAT(topology->topics[i].name));
        }
    }
    if (count > MISSING_NAMES_MAX)
        return topology_fail(topology, status, "%s topics are missing: %s and %u more", kind, names,
                             count - MISSING_NAMES_MAX);
    return count == 0 || topology_fail(topology, status, "%s topics are missing: %s", kind, names);
}

/* ---- repartition topics ---- */

static void size_repartition_sinks(const struct subtopology *sub)
{
    int64_t largest = 0;

    for (int32_t i = 0; i < (int32_t)sub->inputs.count; i++) {
        const struct topology_topic *input = sub->inputs.items[i];

        largest = max_i64(largest, i < sub->stored->source_topics_count ? input->partitions : input->decided);
    }
    for (uint32_t i = 0; i < sub->sinks.count; i++)
        if (sub->sinks.items[i]->decided == 0)
            sub->sinks.items[i]->decided = (int32_t)largest;
}

/* Returns the partitions that the topic has, or will have when it is created. */
static int32_t topic_width(const struct topology_topic *topic)
{
    return topic->partitions > 0 ? topic->partitions : topic->decided;
}

static bool has_fixed_width(const struct topology_topic *topic)
{
    return topic->is_repartition && topic->internal->partitions > 0;
}

/* Some topics that should have the same number of partitions. */
struct equal_widths {
    const struct topology_topic *first;
    const struct topology_topic *different; /* NULL if all agree */
};

static void note_topic_width(struct equal_widths *widths, const struct topology_topic *topic)
{
    if (widths->first == NULL)
        widths->first = topic;
    else if (topic_width(topic) != topic_width(widths->first))
        widths->different = topic;
}

static struct topology_topic *
copartitioned_topic(const struct subtopology *sub,
                    const struct streams_group_topology_value_copartition_group *group, int32_t i)
{
    if (i < group->source_topics_count)
        return sub->inputs.items[group->source_topics[i]];
    return sub->inputs.items[sub->stored->source_topics_count +
                             group->repartition_source_topics[i - group->source_topics_count]];
}

static bool impose_width(struct topology *topology, struct topology_topic *topic, int32_t width)
{
    if (!has_fixed_width(topic))
        topic->decided = width;
    else if (topic_width(topic) != width) /* Kafka Streams' own tests expect this text */
        return topology_fail(topology, TOPOLOGY_INCORRECTLY_PARTITIONED,
                             "Number of partitions [%d] of repartition topic [%.*s] doesn't match number of "
                             "partitions [%d] of the source topic.",
                             topic_width(topic), STR_FORMAT(topic->name), width);
    return true;
}

/* The group's source topics decide. Without any, the repartition topics with a fixed count decide: as in
 * Kafka, those of the whole topology. Without those, the group's largest topic decides. */
static bool copartition(struct topology *topology, const struct subtopology *sub,
                        const struct streams_group_topology_value_copartition_group *group,
                        struct equal_widths fixed)
{
    int32_t count = group->source_topics_count + group->repartition_source_topics_count;
    struct equal_widths deciding = {0};
    int32_t width = 0;

    for (int32_t i = 0; i < count; i++) {
        const struct topology_topic *topic = copartitioned_topic(sub, group, i);

        width = (int32_t)max_i64(width, topic_width(topic));
        if (!topic->is_repartition)
            note_topic_width(&deciding, topic);
    }
    if (deciding.first == NULL && count > 0)
        deciding = fixed;
    if (deciding.first != NULL) {
        width = topic_width(deciding.first);
        if (deciding.different != NULL)
            return topology_fail(
                topology, TOPOLOGY_INCORRECTLY_PARTITIONED,
                "The topics %.*s and %.*s must have the same number of partitions, but have %d and %d.",
                STR_FORMAT(deciding.first->name), STR_FORMAT(deciding.different->name), width,
                topic_width(deciding.different));
    }
    for (int32_t i = 0; i < count; i++) {
        struct topology_topic *topic = copartitioned_topic(sub, group, i);

        if (topic->is_repartition && !impose_width(topology, topic, width))
            return false;
    }
    return true;
}

static bool size_repartition_topics(struct topology *topology)
{
    struct equal_widths fixed = {0};

    for (uint32_t i = 0; i < topology->subtopology_count; i++)
        size_repartition_sinks(topology->flow_order[i]);
    for (uint32_t i = 0; i < topology->topic_count; i++)
        if (has_fixed_width(&topology->topics[i]))
            note_topic_width(&fixed, &topology->topics[i]);
    for (uint32_t i = 0; i < topology->subtopology_count; i++) {
        const struct subtopology *sub = topology->kafka_order[i];

        for (int32_t g = 0; g < sub->stored->copartition_groups_count; g++)
            if (!copartition(topology, sub, &sub->stored->copartition_groups[g], fixed))
                return false;
    }
    return true;
}

/* ---- tasks and changelogs ---- */

static bool size_tasks_and_changelogs(struct topology *topology)
{
    long long partitions = 0;
    long long tasks = 0;

    for (uint32_t s = 0; s < topology->subtopology_count; s++) {
        struct subtopology *sub = topology->kafka_order[s];

        sub->task_count = 0;
        for (uint32_t i = 0; i < sub->inputs.count; i++) {
            sub->task_count = (int32_t)max_i64(sub->task_count, topic_width(sub->inputs.items[i]));
            partitions += topic_width(sub->inputs.items[i]);
        }
        for (uint32_t i = 0; i < sub->changelogs.count; i++) {
            sub->changelogs.items[i]->decided = sub->task_count;
            partitions += sub->task_count;
        }
        tasks += sub->task_count;
    }
    if (tasks > TOPOLOGY_TASKS_MAX || partitions > TOPOLOGY_PARTITIONS_MAX)
        return topology_fail(topology, TOPOLOGY_INCORRECTLY_PARTITIONED,
                             "The topology needs %lld tasks and %lld partitions, and the limits are %d and "
                             "%d. Use fewer partitions, or group.protocol=classic.",
                             tasks, partitions, TOPOLOGY_TASKS_MAX, TOPOLOGY_PARTITIONS_MAX);
    return true;
}

static bool check_existing_widths(struct topology *topology)
{
    for (uint32_t i = 0; i < topology->topic_count; i++) {
        const struct topology_topic *topic = &topology->topics[i];

        if (topic->internal != NULL && topic_width(topic) != topic->decided)
            return topology_fail(topology, TOPOLOGY_INCORRECTLY_PARTITIONED,
                                 "The topic %.*s has %d partitions, but the topology needs %d. Check whether "
                                 "a source topic has changed its partition count.",
                                 STR_FORMAT(topic->name), topic->partitions, topic->decided);
    }
    return true;
}

static void number_tasks(struct topology *topology)
{
    topology->task_count = 0;
    for (uint32_t i = 0; i < topology->subtopology_count; i++) {
        struct subtopology *sub = &topology->subtopologies[i];

        if (topology->status != TOPOLOGY_READY)
            sub->task_count = 0;
        sub->first_task = topology->task_count;
        topology->task_count += (uint32_t)sub->task_count;
    }
}

void topology_configure(struct topology *topology, const struct metadata_image *image)
{
    look_up_topology_topics(topology, image);
    if (topology->status == TOPOLOGY_INVALID)
        return;
    if (require_topics(topology, TOPOLOGY_MISSING_SOURCE_TOPICS, "Source") &&
        size_repartition_topics(topology) && size_tasks_and_changelogs(topology) &&
        check_existing_widths(topology) &&
        require_topics(topology, TOPOLOGY_MISSING_INTERNAL_TOPICS, "Internal")) {
        topology->status = TOPOLOGY_READY;
        topology->detail[0] = '\0';
    }
    number_tasks(topology);
}

/* ---- the topics to create ---- */

static bool fill_creatable_topic(const struct topology_topic *topic, struct arena *arena,
                                 struct create_topics_request_creatable_topic *to)
{
    const struct streams_group_topology_value_topic_info *from = topic->internal;

    to->name = topic->name;
    to->num_partitions = topic->decided;
    to->replication_factor = from->replication_factor == 0 ? -1 : from->replication_factor;
    to->configs_count = from->topic_configs_count;
    to->configs = arena_array(arena, (size_t)to->configs_count, sizeof *to->configs);
    if (to->configs == NULL)
        return false;
    for (int32_t i = 0; i < to->configs_count; i++) {
        to->configs[i].name = from->topic_configs[i].key;
        to->configs[i].value = from->topic_configs[i].value;
    }
    return true;
}

bool topology_missing_topics(const struct topology *topology, struct arena *arena,
                             struct create_topics_request *ret)
{
    size_t count = 0;

    ret->topics = NULL;
    ret->topics_count = 0;
    if (topology->status != TOPOLOGY_MISSING_INTERNAL_TOPICS)
        return true;
    for (uint32_t i = 0; i < topology->topic_count; i++)
        count += is_missing_as(&topology->topics[i], topology->status);
    ret->topics = arena_array(arena, count, sizeof *ret->topics);
    if (ret->topics == NULL)
        return false;
    for (uint32_t i = 0; i < topology->topic_count; i++)
        if (is_missing_as(&topology->topics[i], topology->status) &&
            !fill_creatable_topic(&topology->topics[i], arena, &ret->topics[ret->topics_count++]))
            return false;
    return true;
}
