#include "broker/core/group/core/offsets.h"

#include "common/array.h"
#include "common/bisect.h"

#include <stdlib.h>
#include <string.h>

void offsets_free(struct offsets *offsets)
{
    for (uint32_t i = 0; i < offsets->count; i++) {
        struct offsets_topic *topic = &offsets->topics[i];

        for (uint32_t k = 0; k < topic->count; k++)
            free((char *)topic->partitions[k].metadata.at);
        free(topic->partitions);
        free((char *)topic->name.at);
    }
    free(offsets->topics);
    *offsets = (struct offsets){0};
}

/* Returns the topic's index, or the index at which to insert it if *ret_found is false. */
static uint32_t find_topic_position(const struct offsets *offsets, struct str name, bool *ret_found)
{
    size_t at;

    BISECT(at, offsets->count, str_compare(offsets->topics[at].name, name) < 0);
    *ret_found = at < offsets->count && str_equal(offsets->topics[at].name, name);
    return (uint32_t)at;
}

static uint32_t find_partition_position(const struct offsets_topic *topic, int32_t partition, bool *ret_found)
{
    size_t at;

    BISECT(at, topic->count, topic->partitions[at].partition < partition);
    *ret_found = at < topic->count && topic->partitions[at].partition == partition;
    return (uint32_t)at;
}

struct offsets_topic *offsets_topic_find(const struct offsets *offsets, struct str name)
{
    bool found;
    uint32_t at = find_topic_position(offsets, name, &found);

    return found ? &offsets->topics[at] : NULL;
}

const struct committed *offsets_find(const struct offsets *offsets, struct str name, int32_t partition)
{
    const struct offsets_topic *topic = offsets_topic_find(offsets, name);
    bool found = false;
    uint32_t at = topic == NULL ? 0 : find_partition_position(topic, partition, &found);

    return found ? &topic->partitions[at] : NULL;
}

static struct offsets_topic *topic_get(struct offsets *offsets, struct str name)
{
    bool found;
    uint32_t at = find_topic_position(offsets, name, &found);
    struct offsets_topic *topics;
    char *copy;

    if (found)
        return &offsets->topics[at];
    if (!ARRAY_RESERVE(offsets->topics, offsets->capacity, offsets->count + 1))
        return NULL;
    topics = offsets->topics;
    copy = str_dup(name);
    if (copy == NULL)
        return NULL;
    memmove(&topics[at + 1], &topics[at], (offsets->count - at) * sizeof *topics);
    topics[at] = (struct offsets_topic){.name = str_of_bytes(copy, name.length)};
    offsets->count++;
    return &topics[at];
}

static void drop_topic(struct offsets *offsets, struct offsets_topic *topic)
{
    free(topic->partitions);
    free((char *)topic->name.at);
    offsets->count--;
    memmove(topic, topic + 1, (size_t)(&offsets->topics[offsets->count] - topic) * sizeof *topic);
}

enum pst_status offsets_put(struct offsets *offsets, struct str name, const struct committed *committed)
{
    struct offsets_topic *topic = topic_get(offsets, name);
    struct committed *partitions;
    char *metadata = NULL;
    bool found;
    uint32_t at;

    if (topic == NULL)
        return PST_NOMEM;
    if (committed->metadata.length > 0) {
        metadata = str_dup(committed->metadata);
        if (metadata == NULL)
            goto fail;
    }
    at = find_partition_position(topic, committed->partition, &found);
    if (!found) {
        if (!ARRAY_RESERVE(topic->partitions, topic->capacity, topic->count + 1))
            goto fail;
        partitions = topic->partitions;
        memmove(&partitions[at + 1], &partitions[at], (topic->count - at) * sizeof *partitions);
        topic->count++;
    } else {
        free((char *)topic->partitions[at].metadata.at);
        if (committed->offset > topic->partitions[at].offset)
            topic->advanced += (uint64_t)(committed->offset - topic->partitions[at].offset);
    }
    topic->partitions[at] = *committed;
    topic->partitions[at].metadata = str_of_bytes(metadata, committed->metadata.length);
    return PST_OK;

fail:
    free(metadata);
    if (topic->count == 0)
        drop_topic(offsets, topic);
    return PST_NOMEM;
}

void offsets_remove(struct offsets *offsets, struct str name, int32_t partition)
{
    struct offsets_topic *topic = offsets_topic_find(offsets, name);
    bool found;
    uint32_t at;

    if (topic == NULL)
        return;
    at = find_partition_position(topic, partition, &found);
    if (!found)
        return;
    free((char *)topic->partitions[at].metadata.at);
    topic->count--;
    memmove(&topic->partitions[at], &topic->partitions[at + 1],
            (topic->count - at) * sizeof *topic->partitions);
    if (topic->count == 0)
        drop_topic(offsets, topic);
}

bool offsets_is_empty(const struct offsets *offsets)
{
    return offsets->count == 0;
}
