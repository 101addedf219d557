/* The checks of a topology that a member sends. */
#include "broker/core/group/streams/topology.h"

#include "broker/core/metadata/image/image.h"
#include "common/minmax.h"
#include "common/utf8.h"
#include "protocol/access/topic_name.h"

#include "msg/streams_group_heartbeat.h"

#include <stdio.h>

#define LENGTH_BYTES      3 /* at most, for the length of a string or an array within the limits */
#define QUOTED_NAME_BYTES 300

struct topology_tally {
    size_t topics;
    size_t settings;
    size_t bytes; /* never less than the encoded size */
    size_t longest_id;
    size_t longest_setting;
    struct str forbidden; /* the first invalid or internal name; null if there is none */
};

static void tally_topic_name(struct topology_tally *tally, struct str name)
{
    tally->topics++;
    tally->bytes += LENGTH_BYTES + name.length;
    if (str_is_null(tally->forbidden) && (!topic_name_is_valid(name) || metadata_name_is_internal(name)))
        tally->forbidden = name;
}

static void tally_internal_topic(struct topology_tally *tally,
                                 const struct streams_group_heartbeat_request_topic_info *topic)
{
    tally_topic_name(tally, topic->name);
    tally->settings += (size_t)topic->topic_configs_count;
    tally->bytes += sizeof topic->partitions + sizeof topic->replication_factor + LENGTH_BYTES + 1;
    for (int32_t i = 0; i < topic->topic_configs_count; i++) {
        size_t bytes = topic->topic_configs[i].key.length + topic->topic_configs[i].value.length;

        tally->longest_setting = max_size(tally->longest_setting, bytes);
        tally->bytes += bytes + 2 * LENGTH_BYTES + 1;
    }
}

static void tally_subtopology(struct topology_tally *tally,
                              const struct streams_group_heartbeat_request_subtopology *sub)
{
    tally->longest_id = max_size(tally->longest_id, sub->subtopology_id.length);
    tally->bytes += sub->subtopology_id.length + 7 * LENGTH_BYTES + 1;
    for (int32_t i = 0; i < sub->source_topics_count; i++)
        tally_topic_name(tally, sub->source_topics[i]);
    for (int32_t i = 0; i < sub->repartition_sink_topics_count; i++)
        tally_topic_name(tally, sub->repartition_sink_topics[i]);
    for (int32_t i = 0; i < sub->repartition_source_topics_count; i++)
        tally_internal_topic(tally, &sub->repartition_source_topics[i]);
    for (int32_t i = 0; i < sub->state_changelog_topics_count; i++)
        tally_internal_topic(tally, &sub->state_changelog_topics[i]);
    for (int32_t i = 0; i < sub->copartition_groups_count; i++) {
        const struct streams_group_heartbeat_request_copartition_group *group = &sub->copartition_groups[i];
        size_t indexes = (size_t)group->source_topics_count + (size_t)group->source_topic_regex_count +
                         (size_t)group->repartition_source_topics_count;

        tally->topics += indexes;
        tally->bytes += indexes * sizeof(int16_t) + 3 * LENGTH_BYTES + 1;
    }
}

static bool is_over_limit(size_t count, size_t limit, const char *what, char *message)
{
    if (count <= limit)
        return false;
    snprintf(message, TOPOLOGY_TEXT_BYTES,
             "The topology has %zu %s, and the limit is %zu. Make it smaller, or use group.protocol=classic.",
             count, what, limit);
    return true;
}

enum kafka_error topology_check_request(const struct streams_group_heartbeat_request_topology *sent,
                                        char message[TOPOLOGY_TEXT_BYTES])
{
    struct topology_tally tally = {.bytes = sizeof sent->epoch + LENGTH_BYTES + 1};

    if (is_over_limit((size_t)sent->subtopologies_count, TOPOLOGY_SUBTOPOLOGIES_MAX, "subtopologies",
                      message))
        return KAFKA_STREAMS_INVALID_TOPOLOGY;
    for (int32_t i = 0; i < sent->subtopologies_count; i++)
        tally_subtopology(&tally, &sent->subtopologies[i]);
    if (is_over_limit(tally.longest_id, TOPOLOGY_ID_BYTES_MAX, "bytes in a subtopology's id", message) ||
        is_over_limit(tally.longest_setting, INT16_MAX, "bytes in a topic setting", message) ||
        is_over_limit(tally.topics, TOPOLOGY_TOPICS_MAX, "references to topics", message) ||
        is_over_limit(tally.settings, TOPOLOGY_SETTINGS_MAX, "topic settings", message) ||
        is_over_limit(tally.bytes, TOPOLOGY_BYTES_MAX, "bytes", message))
        return KAFKA_STREAMS_INVALID_TOPOLOGY;
    if (str_is_null(tally.forbidden))
        return KAFKA_NONE;
    snprintf(message, TOPOLOGY_TEXT_BYTES, "The topology cannot use the topic '%.*s': %s.",
             (int)utf8_cut_length(tally.forbidden, QUOTED_NAME_BYTES), tally.forbidden.at,
             topic_name_is_valid(tally.forbidden)
                 ? "it is internal to the broker"
                 : "a name consists of 1 to 249 letters, digits, '.', '_' and '-'");
    return KAFKA_STREAMS_INVALID_TOPOLOGY;
}

static enum kafka_error reject_topology(enum kafka_error error, const char *reason, char *message)
{
    snprintf(message, TOPOLOGY_TEXT_BYTES, "%s", reason);
    return error;
}

enum kafka_error topology_of_request(const struct streams_group_heartbeat_request_topology *sent,
                                     struct topology **ret, char message[TOPOLOGY_TEXT_BYTES])
{
    enum kafka_error error = topology_check_request(sent, message);
    struct topology *topology;

    *ret = NULL;
    if (error != KAFKA_NONE)
        return error;
    for (int32_t i = 0; i < sent->subtopologies_count; i++)
        if (sent->subtopologies[i].source_topic_regex_count > 0)
            return reject_topology(KAFKA_INVALID_REQUEST,
                                   "A Streams group cannot subscribe to a pattern. List the topics, or use "
                                   "group.protocol=classic.",
                                   message);
    topology = topology_new(sent->epoch, &streams_group_heartbeat_request_subtopology_schema,
                            sent->subtopologies, sent->subtopologies_count);
    if (topology == NULL)
        return reject_topology(KAFKA_COORDINATOR_NOT_AVAILABLE, "The broker is out of memory.", message);
    if (topology->status == TOPOLOGY_INVALID) {
        error = reject_topology(KAFKA_STREAMS_INVALID_TOPOLOGY, topology->detail, message);
        topology_free(topology);
        return error;
    }
    *ret = topology;
    return KAFKA_NONE;
}
