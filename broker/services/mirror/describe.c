#include "broker/services/mirror/describe.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/replication/mirrored_position.h"
#include "broker/core/request/call.h"
#include "broker/services/mirror/access.h"
#include "broker/services/mirror/ends.h"
#include "broker/services/mirror/groups.h"
#include "broker/services/mirror/inherited.h"
#include "broker/services/mirror/notes.h"
#include "broker/services/mirror/partition_rows.h"
#include "broker/services/mirror/settings.h"
#include "broker/services/mirror/topics.h"
#include "common/array.h"
#include "protocol/message_array.h"
#include "protocol/mirror_setting.h"

#include "msg/describe_log_dirs.h"

#include <stdlib.h>

typedef struct describe_log_dirs_response_mirror_partition partition_row;

struct mirror_description {
    struct mirror *mirror;
    const struct describe_log_dirs_request *request;
    struct describe_log_dirs_response *response;
    struct arena *arena;
    const struct metadata_image *image;
    struct describe_log_dirs_response_mirror_refused_topic *refused; /* malloc'ed */
    size_t refused_capacity;
    bool has_failed; /* for lack of memory */
};

static struct str keep_mirror_text(struct mirror_description *description, struct str text)
{
    const char *copy = text.length == 0 ? "" : arena_str_dup(description->arena, text);

    description->has_failed |= copy == NULL;
    return str_of(copy);
}

/* ---- partitions ---- */

/* A filtered topic's position is in its producer state, which a copy gets only from the batches. */
static bool lacks_copy_position(struct partition *partition, const struct log_producer *producers,
                                unsigned count)
{
    struct log_offsets offsets;

    for (unsigned i = 0; i < count; i++)
        if (producers[i].producer_id >= PRODUCER_IDS_PERMANENT)
            return false;
    return partition_offsets(partition, &offsets) && offsets.start > 0;
}

static bool may_skip_copies(const struct metadata_image *image, const struct metadata_topic *topic,
                            struct partition *partition)
{
    struct str link = source_settings_link(image, metadata_topic_name(topic));
    const struct metadata_topic *source = link.length == 0 ? NULL : metadata_topic_find(image, link);
    struct mirrored_position position;

    for (int32_t i = partition->index; source != NULL && i < source->partition_count;
         i += topic->partition_count)
        if (mirrored_position_read(image, partition, &(struct copy_source){source->id, i}, &position) !=
                PST_OK ||
            position.is_unknown)
            return true;
    return false;
}

/* A partition whose producers cannot be listed gets an unknown end, so that no promotion passes over them. */
static void list_open_transactions(struct mirror_description *description, partition_row *row)
{
    const struct metadata_topic *topic = metadata_topic_find(description->image, row->topic);
    struct log_producer *producers = NULL;
    struct partition *partition = NULL;
    unsigned count = 0, open = 0;

    if (partition_table_find(description->mirror->api->partition_table, row->topic, row->partition_index,
                             &partition) != PST_OK) {
        row->end_offset = -1;
        return;
    }
    if (partition_is_stalled(partition) || partition_producers(partition, &producers, &count) != PST_OK) {
        row->end_offset = -1;
    } else if (description->request->wants_settings && topic != NULL) {
        row->lacks_copy_position = lacks_copy_position(partition, producers, count);
        row->may_skip_copies = may_skip_copies(description->image, topic, partition);
        row->needs_reset = partition_may_need_reset(
            partition, mirror_shared_producers(description->mirror, description->image, &topic->id,
                                               row->partition_index));
    }
    partition_unref(partition);
    for (unsigned i = 0; i < count; i++)
        if (producers[i].txn_first_offset >= 0)
            producers[open++] = producers[i];
    description->has_failed |= !MESSAGE_ARRAY(description->arena, row->open_transactions, open);
    for (int32_t i = 0; i < row->open_transactions_count; i++)
        row->open_transactions[i] = (struct describe_log_dirs_response_mirror_transaction){
            .producer_id = producers[i].producer_id, .first_offset = producers[i].txn_first_offset};
    free(producers);
}

/* ---- the source ---- */

static bool add_topic_unless_listed(void *arg, const struct metadata_topic *topic)
{
    struct mirror_description *description = arg;
    struct describe_log_dirs_response *response = description->response;
    struct str name = metadata_topic_name(topic);
    const struct source_topic *theirs = source_find_topic(description->mirror->source, name);

    if (!metadata_name_is_internal(name) &&
        (theirs == NULL || theirs->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION))
        response->mirror_own_topics[response->mirror_own_topics_count++] = name;
    return true;
}

static void list_topics_only_here(struct mirror_description *description)
{
    struct describe_log_dirs_response *response = description->response;

    response->mirror_own_topics = arena_array(description->arena, metadata_topic_count(description->image),
                                              sizeof *response->mirror_own_topics);
    response->knows_source_topics = response->mirror_own_topics != NULL;
    if (response->knows_source_topics)
        metadata_topic_each(description->image, add_topic_unless_listed, description);
}

/* Thread: the reactor's. */
static void describe_source(void *arg)
{
    struct mirror_description *description = arg;
    struct describe_log_dirs_response *response = description->response;
    struct mirror_source *source = description->mirror->source;

    if (description->mirror->is_stopping || description->mirror->image == NULL)
        return;
    response->mirror_source_problem = keep_mirror_text(description, str_of(source_problem(source)));
    for (int32_t i = 0; i < response->mirror_partitions_count; i++) {
        const struct source_topic *topic = source_find_topic(source, response->mirror_partitions[i].topic);

        if (topic != NULL && topic->error == KAFKA_NONE)
            response->mirror_partitions[i].source_partition_count = topic->partition_count;
    }
    if (description->request->wants_settings && source_listing(source) > 0 &&
        source_cluster_id(source) != NULL)
        list_topics_only_here(description);
    response->mirror_topics_age_ms = mirror_topics_age_ms(description->mirror->topics);
    if (description->request->refreshes_mirror) {
        mirror_topics_refresh(description->mirror->topics, description->request->wants_attachable);
        source_refresh(source, str_null());
    }
}

static void add_refused_topic(void *arg, struct str topic, enum mirror_refusal kind, const char *reason,
                              const char *delivers_to)
{
    struct mirror_description *description = arg;
    int32_t *count = &description->response->mirror_refused_topics_count;

    if (!ARRAY_RESERVE(description->refused, description->refused_capacity, (size_t)*count + 1)) {
        description->has_failed = true;
        return;
    }
    description->refused[(*count)++] = (struct describe_log_dirs_response_mirror_refused_topic){
        .name = keep_mirror_text(description, topic),
        .reason = keep_mirror_text(description, str_of(reason)),
        .kind = (int8_t)kind,
        .delivers_to = keep_mirror_text(description, str_of(delivers_to != NULL ? delivers_to : ""))};
    description->response->mirror_refused_topics = description->refused;
}

static void describe_whole_mirror(struct mirror_description *description)
{
    struct describe_log_dirs_response *response = description->response;
    struct mirror *mirror = description->mirror;

    for (int32_t i = 0; i < response->mirror_partitions_count; i++)
        list_open_transactions(description, &response->mirror_partitions[i]);
    if (description->request->wants_settings)
        description->has_failed |=
            !source_settings_describe(description->image, description->arena, response) ||
            !mirror_describe_inherited(mirror->api, description->image, description->arena, response);
    if (mirror->source == NULL)
        return;
    response->mirror_source = str_of(source_address(mirror->source));
    reactor_run(&mirror->reactor, describe_source, description);
    mirror_topics_each_problem(mirror->topics, add_refused_topic, description);
    if (description->request->wants_attachable)
        description->has_failed |=
            !mirror_topics_list_attachable(mirror->topics, description->arena, response);
    if (description->request->refreshes_mirror)
        mirror_groups_refresh(mirror->groups);
    /* A promotion asks for new rounds, and must not rely on the rows of one that has failed. */
    description->has_failed |= !mirror_groups_describe(mirror->groups, description->request->refreshes_mirror,
                                                       description->arena, response);
}

void mirror_describe(struct call *call)
{
    struct mirror_description description = {mirror_of(call->env), call->request, .arena = call->arena};

    CALL_RESPONSE(describe_log_dirs_response, response);
    response.reports_mirror = true;
    description.response = &response;
    description.image = metadata_acquire(call->env->metadata);
    if (description.mirror != NULL) {
        description.has_failed = !mirror_list_partition_rows(description.mirror, call->arena, &response);
        if (!description.has_failed && !description.request->only_mirror_partitions)
            describe_whole_mirror(&description);
    }
    if (description.request->wants_cuts)
        description.has_failed |= !topic_ends_describe_cuts(description.image, call->arena, &response);
    if (description.request->wants_source_access)
        mirror_access_describe(description.mirror, call->arena, &response);
    if (description.has_failed)
        call_fail(call, "out of memory");
    else
        call_respond(call, &response);
    free(description.refused);
    metadata_release(description.image);
}
