#include "broker/core/group/streams/topology.h"

#include "msg/streams_group_describe.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- the copy ---- */

static bool copy_subtopology(struct topology *topology, uint32_t index, const struct message_schema *schema,
                             const void *from, struct buf *bytes)
{
    struct streams_group_topology_value_subtopology *stored = &topology->record.subtopologies[index];
    struct wire_reader reader;
    const char *copy;

    buf_reset(bytes);
    if (message_encode(schema, 0, from, bytes) != PST_OK)
        return false;
    copy = arena_str_dup(topology->memory, buf_view(bytes));
    if (copy == NULL)
        return false;
    reader = wire_reader_of(copy, bytes->length);
    if (message_decode(&streams_group_topology_value_subtopology_schema, 0, &reader, topology->memory,
                       stored) != PST_OK)
        return false;
    topology->subtopologies[index] = (struct subtopology){
        .id = stored->subtopology_id, .stored = stored, .encoded = {copy, bytes->length}};
    return true;
}

static bool copy_subtopologies(struct topology *topology, const struct message_schema *schema,
                               const char *from)
{
    uint32_t count = topology->subtopology_count;
    struct buf bytes;
    bool ok = true;

    topology->record.subtopologies =
        arena_array(topology->memory, count, sizeof *topology->record.subtopologies);
    topology->subtopologies = arena_array(topology->memory, count, sizeof *topology->subtopologies);
    if (topology->record.subtopologies == NULL || topology->subtopologies == NULL)
        return false;
    buf_init(&bytes, INT32_MAX);
    for (uint32_t i = 0; ok && i < count; i++)
        ok = copy_subtopology(topology, i, schema, from + i * message_struct_size(schema), &bytes);
    buf_free(&bytes);
    qsort(topology->subtopologies, count, sizeof *topology->subtopologies, str_compare_elements);
    return ok;
}

/* ---- the index of topics ---- */

/* A place where a subtopology names a topic. */
struct mention {
    struct str name;
    struct topology_topic **place;
};

static bool allocate_topic_list(struct topology *topology, struct topology_topics *list, int32_t count)
{
    list->items = arena_array(topology->memory, (size_t)count, sizeof *list->items);
    return list->items != NULL;
}

static struct mention add_mention(struct topology_topics *list, struct str name)
{
    return (struct mention){name, &list->items[list->count++]};
}

/* Returns the end of the mentions that it has added, or NULL if out of memory. */
static struct mention *list_mentions(struct topology *topology, struct subtopology *sub, struct mention *next)
{
    const struct streams_group_topology_value_subtopology *stored = sub->stored;

    if (!allocate_topic_list(topology, &sub->inputs,
                             stored->source_topics_count + stored->repartition_source_topics_count) ||
        !allocate_topic_list(topology, &sub->sinks, stored->repartition_sink_topics_count) ||
        !allocate_topic_list(topology, &sub->changelogs, stored->state_changelog_topics_count))
        return NULL;
    for (int32_t i = 0; i < stored->source_topics_count; i++)
        *next++ = add_mention(&sub->inputs, stored->source_topics[i]);
    for (int32_t i = 0; i < stored->repartition_source_topics_count; i++)
        *next++ = add_mention(&sub->inputs, stored->repartition_source_topics[i].name);
    for (int32_t i = 0; i < stored->repartition_sink_topics_count; i++)
        *next++ = add_mention(&sub->sinks, stored->repartition_sink_topics[i]);
    for (int32_t i = 0; i < stored->state_changelog_topics_count; i++)
        *next++ = add_mention(&sub->changelogs, stored->state_changelog_topics[i].name);
    return next;
}

static size_t count_mentions(const struct topology *topology)
{
    size_t count = 0;

    for (uint32_t i = 0; i < topology->subtopology_count; i++) {
        const struct streams_group_topology_value_subtopology *stored = topology->subtopologies[i].stored;

        count += (size_t)stored->source_topics_count + (size_t)stored->repartition_source_topics_count +
                 (size_t)stored->repartition_sink_topics_count + (size_t)stored->state_changelog_topics_count;
    }
    return count;
}

static bool resolve_mentions(struct topology *topology, struct mention *mentions, size_t count)
{
    topology->topics = arena_array(topology->memory, count, sizeof *topology->topics);
    topology->existing = arena_array(topology->memory, count, sizeof *topology->existing);
    if (topology->topics == NULL || topology->existing == NULL)
        return false;
    qsort(mentions, count, sizeof *mentions, str_compare_elements);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !str_equal(mentions[i - 1].name, mentions[i].name))
            topology->topics[topology->topic_count++].name = mentions[i].name;
        *mentions[i].place = &topology->topics[topology->topic_count - 1];
    }
    return true;
}

static bool index_topology_topics(struct topology *topology)
{
    size_t count = count_mentions(topology);
    struct mention *mentions = calloc(count + 1, sizeof *mentions);
    struct mention *next = mentions;
    bool ok;

    for (uint32_t i = 0; next != NULL && i < topology->subtopology_count; i++)
        next = list_mentions(topology, &topology->subtopologies[i], next);
    ok = next != NULL && resolve_mentions(topology, mentions, count);
    free(mentions);
    return ok;
}

struct topology *topology_new(int32_t epoch, const struct message_schema *schema, const void *subtopologies,
                              int32_t count)
{
    struct arena *memory = arena_new(SIZE_MAX); /* the size of the request or record bounds it */
    struct topology *topology = memory == NULL ? NULL : arena_alloc(memory, sizeof *topology);

    if (topology != NULL) {
        *topology = (struct topology){.record = {.epoch = epoch, .subtopologies_count = count},
                                      .subtopology_count = (uint32_t)count,
                                      .status = TOPOLOGY_UNCONFIGURED,
                                      .memory = memory};
        if (copy_subtopologies(topology, schema, subtopologies) && index_topology_topics(topology) &&
            topology_analyze(topology))
            return topology;
    }
    arena_free(memory);
    return NULL;
}

struct topology *topology_of_record(const struct streams_group_topology_value *stored)
{
    return topology_new(stored->epoch, &streams_group_topology_value_subtopology_schema,
                        stored->subtopologies, stored->subtopologies_count);
}

void topology_free(struct topology *topology)
{
    if (topology != NULL)
        arena_free(topology->memory);
}

bool topology_fail(struct topology *topology, enum topology_status status, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(topology->detail, sizeof topology->detail, format, arguments);
    va_end(arguments);
    topology->status = status;
    return false;
}

/* ---- queries ---- */

bool topology_equal(const struct topology *a, const struct topology *b)
{
    if (a->record.epoch != b->record.epoch || a->subtopology_count != b->subtopology_count)
        return false;
    for (uint32_t i = 0; i < a->subtopology_count; i++)
        if (!str_equal(a->subtopologies[i].encoded, b->subtopologies[i].encoded))
            return false;
    return true;
}

const struct subtopology *topology_find_subtopology(const struct topology *topology, struct str id)
{
    return bsearch(&id, topology->subtopologies, topology->subtopology_count, sizeof *topology->subtopologies,
                   str_compare_elements);
}

const struct topology_topic *topology_find_topic(const struct topology *topology, struct str name)
{
    return bsearch(&name, topology->topics, topology->topic_count, sizeof *topology->topics,
                   str_compare_elements);
}

int32_t topology_task_number(const struct topology *topology, struct str subtopology, int32_t partition)
{
    const struct subtopology *sub = topology_find_subtopology(topology, subtopology);

    return sub == NULL || partition < 0 || partition >= sub->task_count
               ? -1
               : (int32_t)sub->first_task + partition;
}

/* ---- the description ---- */

static struct str *describe_topic_names(const struct str *names, int32_t count, struct arena *arena)
{
    struct str *sorted = arena_array(arena, (size_t)count, sizeof *sorted);

    if (sorted != NULL && count > 0) {
        memcpy(sorted, names, (size_t)count * sizeof *sorted);
        qsort(sorted, (size_t)count, sizeof *sorted, str_compare_elements);
    }
    return sorted;
}

static struct streams_group_describe_response_topic_info *
describe_internal_topics(const struct topology *topology,
                         const struct streams_group_topology_value_topic_info *stored, int32_t count,
                         struct arena *arena)
{
    struct streams_group_describe_response_topic_info *topics =
        arena_array(arena, (size_t)count, sizeof *topics);

    if (topics == NULL)
        return NULL;
    for (int32_t i = 0; i < count; i++) {
        const struct streams_group_topology_value_topic_info *from = &stored[i];
        struct streams_group_describe_response_topic_info *to = &topics[i];

        to->name = from->name;
        to->partitions = topology->status == TOPOLOGY_READY
                             ? topology_find_topic(topology, from->name)->decided
                             : from->partitions;
        to->replication_factor = from->replication_factor;
        to->topic_configs_count = from->topic_configs_count;
        to->topic_configs = arena_array(arena, (size_t)from->topic_configs_count, sizeof *to->topic_configs);
        if (to->topic_configs == NULL)
            return NULL;
        for (int32_t c = 0; c < from->topic_configs_count; c++) {
            to->topic_configs[c].key = from->topic_configs[c].key;
            to->topic_configs[c].value = from->topic_configs[c].value;
        }
    }
    qsort(topics, (size_t)count, sizeof *topics, str_compare_elements);
    return topics;
}

static bool describe_subtopology(const struct topology *topology,
                                 const struct streams_group_topology_value_subtopology *from,
                                 struct arena *arena, struct streams_group_describe_response_subtopology *to)
{
    *to = (struct streams_group_describe_response_subtopology){
        .subtopology_id = from->subtopology_id,
        .source_topics = describe_topic_names(from->source_topics, from->source_topics_count, arena),
        .source_topics_count = from->source_topics_count,
        .repartition_sink_topics =
            describe_topic_names(from->repartition_sink_topics, from->repartition_sink_topics_count, arena),
        .repartition_sink_topics_count = from->repartition_sink_topics_count,
        .state_changelog_topics = describe_internal_topics(topology, from->state_changelog_topics,
                                                           from->state_changelog_topics_count, arena),
        .state_changelog_topics_count = from->state_changelog_topics_count,
        .repartition_source_topics = describe_internal_topics(topology, from->repartition_source_topics,
                                                              from->repartition_source_topics_count, arena),
        .repartition_source_topics_count = from->repartition_source_topics_count,
    };
    return to->source_topics != NULL && to->repartition_sink_topics != NULL &&
           to->state_changelog_topics != NULL && to->repartition_source_topics != NULL;
}

struct streams_group_describe_response_topology *topology_describe(const struct topology *topology,
                                                                   struct arena *arena)
{
    struct streams_group_describe_response_topology *described = arena_alloc(arena, sizeof *described);
    struct streams_group_describe_response_subtopology *subs =
        arena_array(arena, topology->subtopology_count, sizeof *subs);

    if (described == NULL || subs == NULL)
        return NULL;
    for (uint32_t i = 0; i < topology->subtopology_count; i++)
        if (!describe_subtopology(topology, topology->subtopologies[i].stored, arena, &subs[i]))
            return NULL;
    described->epoch = topology->record.epoch;
    described->subtopologies = subs;
    described->subtopologies_count = topology->record.subtopologies_count;
    return described;
}
