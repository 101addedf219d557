/* What follows from a topology's structure alone: the roles of its topics, its faults, and the order in which
 * partition counts propagate.
 *
 * Kafka passes over the subtopologies again and again, in the order of a Java HashMap. A subtopology sizes
 * the repartition topics that it writes as soon as the count of one input is known, so the result depends on
 * that order. Penstock must reach the same counts, or one broker would refuse the topics that the other has
 * created. A priority queue finds the same sequence without the repeated passes. */
#include "broker/core/group/streams/topology.h"

#include "common/heap.h"
#include "common/list.h"

#include <stdlib.h>

struct flow_node {
    struct subtopology *sub;
    uint32_t bucket; /* in Java's table */
    bool reached;
    struct heap_node visit; /* the key is pass × subtopologies + position */
};

struct flow_edge {
    struct flow_node *reader;
    struct flow_edge *next;
};

struct flow {
    struct topology *topology;
    struct arena *scratch;
    struct flow_node *nodes;    /* in Kafka's order */
    struct flow_edge **waiting; /* for each topic: its readers, while its count is unknown */
    struct heap visits;
};

/* ---- Kafka's order ---- */

/* Matches Java for ASCII. The ids of Kafka Streams are decimal numbers. */
static uint32_t java_bucket(struct str id, uint32_t entries)
{
    uint32_t buckets = 16;
    uint32_t hash = 0;

    while (entries > buckets / 4 * 3)
        buckets *= 2;
    for (size_t i = 0; i < id.length; i++)
        hash = hash * 31 + (uint8_t)id.at[i];
    return (hash ^ hash >> 16) & (buckets - 1);
}

/* Within a bucket, the order is that of the record. */
static int compare_flow_nodes(const void *left, const void *right)
{
    const struct flow_node *a = left;
    const struct flow_node *b = right;

    if (a->bucket != b->bucket)
        return a->bucket < b->bucket ? -1 : 1;
    return (a->sub->stored > b->sub->stored) - (a->sub->stored < b->sub->stored);
}

static void order_like_kafka(struct topology *topology, struct flow_node *nodes)
{
    uint32_t count = topology->subtopology_count;

    for (uint32_t i = 0; i < count; i++)
        nodes[i] = (struct flow_node){.sub = &topology->subtopologies[i],
                                      .bucket = java_bucket(topology->subtopologies[i].id, count),
                                      .visit.index = HEAP_NOWHERE};
    qsort(nodes, count, sizeof *nodes, compare_flow_nodes);
    for (uint32_t i = 0; i < count; i++)
        topology->kafka_order[i] = nodes[i].sub;
}

/* ---- roles and faults ---- */

static void note_topic_roles(const struct subtopology *sub)
{
    uint32_t sources = (uint32_t)sub->stored->source_topics_count;

    for (uint32_t i = 0; i < sub->changelogs.count; i++)
        sub->changelogs.items[i]->internal = &sub->stored->state_changelog_topics[i];
    for (uint32_t i = 0; i < sub->inputs.count; i++) {
        struct topology_topic *topic = sub->inputs.items[i];

        topic->reader = sub;
        if (i < sources) {
            topic->is_source = true;
        } else {
            topic->is_repartition = true;
            topic->internal = &sub->stored->repartition_source_topics[i - sources];
        }
    }
}

static bool check_internal_topics(struct topology *topology, const struct subtopology *sub)
{
    const struct streams_group_topology_value_subtopology *stored = sub->stored;

    for (uint32_t i = 0; i < sub->changelogs.count; i++) {
        const struct topology_topic *topic = sub->changelogs.items[i];

        if (stored->state_changelog_topics[i].partitions != 0)
            return topology_fail(topology, TOPOLOGY_INVALID,
                                 "The changelog %.*s must leave its partition count to the broker.",
                                 STR_FORMAT(topic->name));
        if (topic->is_repartition)
            return topology_fail(topology, TOPOLOGY_INVALID,
                                 "The topic %.*s cannot be both a changelog and a repartition topic.",
                                 STR_FORMAT(topic->name));
    }
    for (int32_t i = 0; i < stored->repartition_source_topics_count; i++) {
        const struct topology_topic *topic = sub->inputs.items[stored->source_topics_count + i];
        int32_t partitions = stored->repartition_source_topics[i].partitions;

        if (partitions < 0 || partitions != topic->internal->partitions)
            return topology_fail(
                topology, TOPOLOGY_INVALID, "The repartition topic %.*s has %s.", STR_FORMAT(topic->name),
                partitions < 0 ? "a negative partition count" : "two different partition counts");
    }
    return true;
}

static bool indexes_are_below(const int16_t *indexes, int32_t count, int32_t end)
{
    for (int32_t i = 0; i < count; i++)
        if (indexes[i] < 0 || indexes[i] >= end)
            return false;
    return true;
}

static bool check_subtopology(struct topology *topology, const struct subtopology *sub)
{
    const struct streams_group_topology_value_subtopology *stored = sub->stored;

    if (sub->id.length > TOPOLOGY_ID_BYTES_MAX)
        return topology_fail(topology, TOPOLOGY_INVALID, "A subtopology's id has more than %d bytes.",
                             TOPOLOGY_ID_BYTES_MAX);
    if (sub != topology->subtopologies && str_equal(sub[-1].id, sub->id))
        return topology_fail(topology, TOPOLOGY_INVALID, "Two subtopologies have the id %.*s.",
                             STR_FORMAT(sub->id));
    if (sub->inputs.count == 0)
        return topology_fail(topology, TOPOLOGY_INVALID, "Subtopology %.*s reads no topic.",
                             STR_FORMAT(sub->id));
    for (int32_t i = 0; i < stored->copartition_groups_count; i++) {
        const struct streams_group_topology_value_copartition_group *group = &stored->copartition_groups[i];

        if (!indexes_are_below(group->source_topics, group->source_topics_count,
                               stored->source_topics_count) ||
            !indexes_are_below(group->repartition_source_topics, group->repartition_source_topics_count,
                               stored->repartition_source_topics_count))
            return topology_fail(topology, TOPOLOGY_INVALID,
                                 "A co-partition group of subtopology %.*s has an index outside its topics.",
                                 STR_FORMAT(sub->id));
    }
    return check_internal_topics(topology, sub);
}

static bool check_topology_parts(struct topology *topology)
{
    if (topology->record.epoch < 0)
        return topology_fail(topology, TOPOLOGY_INVALID, "The topology's epoch is negative.");
    for (uint32_t i = 0; i < topology->subtopology_count; i++)
        if (!check_subtopology(topology, &topology->subtopologies[i]))
            return false;
    return true;
}

/* ---- the flow of partition counts; these functions return false if out of memory ---- */

/* Queues the node's first visit at or after the key `now`. */
static bool reach_flow_node(struct flow *flow, struct flow_node *node, int64_t now)
{
    int64_t count = flow->topology->subtopology_count;
    int64_t in_this_pass = now - now % count + (node - flow->nodes);

    if (node->reached)
        return true;
    node->reached = true;
    return heap_add(&flow->visits, &node->visit, in_this_pass >= now ? in_this_pass : in_this_pass + count) ==
           PST_OK;
}

static bool await_inputs(struct flow *flow, struct flow_node *node)
{
    const struct subtopology *sub = node->sub;
    bool knows_one = sub->stored->source_topics_count > 0;

    for (uint32_t i = (uint32_t)sub->stored->source_topics_count; i < sub->inputs.count; i++) {
        struct flow_edge **waiting = &flow->waiting[sub->inputs.items[i] - flow->topology->topics];
        struct flow_edge *edge;

        if (sub->inputs.items[i]->internal->partitions > 0) {
            knows_one = true;
            continue;
        }
        edge = arena_alloc(flow->scratch, sizeof *edge);
        if (edge == NULL)
            return false;
        *edge = (struct flow_edge){node, *waiting};
        *waiting = edge;
    }
    return !knows_one || reach_flow_node(flow, node, 0);
}

static bool reach_readers_of_sinks(struct flow *flow, const struct flow_node *node)
{
    for (uint32_t i = 0; i < node->sub->sinks.count; i++) {
        struct flow_edge **waiting = &flow->waiting[node->sub->sinks.items[i] - flow->topology->topics];

        for (; *waiting != NULL; *waiting = (*waiting)->next)
            if (!reach_flow_node(flow, (*waiting)->reader, node->visit.key))
                return false;
    }
    return true;
}

static bool order_by_flow(struct flow *flow)
{
    struct topology *topology = flow->topology;

    for (uint32_t i = 0; i < topology->subtopology_count; i++)
        if (!await_inputs(flow, &flow->nodes[i]))
            return false;
    for (uint32_t i = 0; flow->visits.count > 0; i++) {
        struct flow_node *node = CONTAINER_OF(heap_first(&flow->visits), struct flow_node, visit);

        heap_remove(&flow->visits, &node->visit);
        topology->flow_order[i] = node->sub;
        if (!reach_readers_of_sinks(flow, node))
            return false;
    }
    for (uint32_t i = 0; i < topology->topic_count && topology->status != TOPOLOGY_INVALID; i++)
        if (flow->waiting[i] != NULL)
            topology_fail(
                topology, TOPOLOGY_INVALID,
                "The repartition topic %.*s needs a partition count, because no source topic leads to it.",
                STR_FORMAT(topology->topics[i].name));
    return true;
}

static bool analyze_flow(struct flow *flow)
{
    struct topology *topology = flow->topology;
    uint32_t count = topology->subtopology_count;

    flow->nodes = arena_array(flow->scratch, count, sizeof *flow->nodes);
    flow->waiting = arena_array(flow->scratch, topology->topic_count, sizeof *flow->waiting);
    topology->kafka_order = arena_array(topology->memory, count, sizeof *topology->kafka_order);
    topology->flow_order = arena_array(topology->memory, count, sizeof *topology->flow_order);
    if (flow->nodes == NULL || flow->waiting == NULL || topology->kafka_order == NULL ||
        topology->flow_order == NULL)
        return false;
    order_like_kafka(topology, flow->nodes);
    for (uint32_t i = 0; i < count; i++)
        note_topic_roles(topology->kafka_order[i]);
    return !check_topology_parts(topology) || order_by_flow(flow);
}

bool topology_analyze(struct topology *topology)
{
    struct flow flow = {.topology = topology, .scratch = arena_new(SIZE_MAX)};
    bool ok = flow.scratch != NULL && analyze_flow(&flow);

    heap_free(&flow.visits);
    arena_free(flow.scratch);
    return ok;
}
