/* AlterShareGroupOffsets, DeleteShareGroupOffsets: changes to the start offsets of a share group without
 * members. */
#include "broker/core/api/group/group_feature.h"
#include "broker/core/api/group/queue_reset.h"
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/delete_share_group_offsets.h"

#include <stdlib.h>

typedef struct alter_share_group_offsets_response_topic altered_topic;
typedef struct alter_share_group_offsets_response_partition altered_partition;
typedef struct delete_share_group_offsets_response_topic deleted_topic;

struct offsets_change {
    struct share_change_run run;
    struct call *call;
    void *topics; /* of the response, one for each topic of the request */
    struct leaders leaders;
};

static struct str share_error_text(enum kafka_error error)
{
    return error == KAFKA_NONE ? str_null() : str_of(kafka_error_text(error));
}

static struct str share_change_error_text(const struct share_change_run *run, enum kafka_error error)
{
    return error == KAFKA_POLICY_VIOLATION
               ? str_of(queue_guard_progress_refusal(run->change.group_id, run->arena))
               : share_error_text(error);
}

/* Returns the error for the whole request. */
static enum kafka_error check_offsets_change(struct call *call, struct str group_id)
{
    enum kafka_error error = call_check_feature(call, SHARE_FEATURE);

    if (error == KAFKA_NONE)
        error = call_authorize(call, call->row->operation, ACL_GROUP, group_id);
    return error == KAFKA_NONE && group_id.length == 0 ? KAFKA_INVALID_GROUP_ID : error;
}

/* Returns NULL if memory runs out. */
static struct offsets_change *
offsets_change_new(struct call *call, enum share_change_kind kind, struct str group_id, int32_t topic_count,
                   size_t topic_bytes, void (*done)(struct share_change_run *run, enum kafka_error error))
{
    struct offsets_change *change = arena_alloc(call->arena, sizeof *change);

    if (change == NULL)
        return NULL;
    *change = (struct offsets_change){.run = {.change = {.kind = kind, .group_id = group_id},
                                              .env = call->env,
                                              .arena = call->arena,
                                              .done = done},
                                      .call = call,
                                      .topics = arena_array(call->arena, (size_t)topic_count, topic_bytes)};
    return change->topics == NULL ? NULL : change;
}

static void start_offsets_change(struct offsets_change *change)
{
    enum kafka_error error = share_change_start(&change->run);

    if (error != KAFKA_NONE)
        change->run.done(&change->run, error);
}

/* ---- AlterShareGroupOffsets ---- */

/* The items are in the order of the response's partitions that have no error yet. */
static void respond_with_altered_offsets(struct share_change_run *run, enum kafka_error error)
{
    const struct offsets_change *change = CONTAINER_OF(run, struct offsets_change, run);
    const struct alter_share_group_offsets_request *request = change->call->request;
    const struct share_state_item *item = run->change.items;
    struct audit_text group, name;

    CALL_RESPONSE(alter_share_group_offsets_response, response);
    response.error_code = error;
    response.error_message = share_change_error_text(run, error);
    response.responses = change->topics;
    response.responses_count = error == KAFKA_NONE ? request->topics_count : 0;
    for (int32_t i = 0; i < response.responses_count; i++) {
        const altered_topic *topic = &response.responses[i];
        int32_t altered = 0;

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            altered_partition *partition = &topic->partitions[k];

            if (partition->error_code == KAFKA_NONE)
                partition->error_code = item++->error;
            partition->error_message = share_error_text(partition->error_code);
            if (partition->error_code == QUEUE_RESET_UNCONFIRMED)
                partition->error_message = STR_LITERAL(
                    "The reset may be stored, but the partition's leader has not confirmed it, and "
                    "can still delete the jobs as finished. Repeat the reset.");
            if (partition->error_code == KAFKA_NONE || partition->error_code == QUEUE_RESET_UNCONFIRMED)
                altered++;
        }
        if (altered > 0)
            audit_change(change->call->principal, "group.share.offsets.altered",
                         "group=\"%s\" topic=\"%s\" partitions=%d", audit_escape(request->group_id, &group),
                         audit_escape(topic->topic_name, &name), altered);
    }
    call_respond(change->call, &response);
}

static void end_confirmed_reset(void *run)
{
    respond_with_altered_offsets(run, KAFKA_NONE);
}

static void share_offsets_altered(struct share_change_run *run, enum kafka_error error)
{
    if (error == KAFKA_NONE)
        queue_reset_confirm(&CONTAINER_OF(run, struct offsets_change, run)->leaders, run->env, &run->change,
                            end_confirmed_reset, run);
    else
        respond_with_altered_offsets(run, error);
}

/* Fills the response's topic, and adds an item for each partition without an error. Returns false if memory
 * runs out. */
static bool plan_altered_topic(struct call *call, const struct metadata_image *image,
                               const struct alter_share_group_offsets_request_topic *want, altered_topic *ret,
                               struct share_change *change)
{
    const struct metadata_topic *topic = NULL;
    enum kafka_error error = call_topic(call, image, ACL_READ, want->topic_name, &topic);

    ret->topic_name = want->topic_name;
    if (error == KAFKA_NONE)
        ret->topic_id = topic->id;
    ret->partitions = arena_array(call->arena, (size_t)want->partitions_count, sizeof *ret->partitions);
    ret->partitions_count = want->partitions_count;
    for (int32_t i = 0; i < want->partitions_count && ret->partitions != NULL; i++) {
        int32_t index = want->partitions[i].partition_index;
        int64_t offset = want->partitions[i].start_offset;

        ret->partitions[i] = (altered_partition){.partition_index = index, .error_code = error};
        if (error != KAFKA_NONE)
            continue;
        if (index < 0 || index >= topic->partition_count)
            ret->partitions[i].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        else if (offset < -1) /* -1 leaves it to share.auto.offset.reset */
            ret->partitions[i].error_code = KAFKA_INVALID_REQUEST;
        else
            change->items[change->item_count++] =
                (struct share_state_item){.topic_id = topic->id, .partition = index, .start_offset = offset};
    }
    return ret->partitions != NULL;
}

static void alter_share_offsets(struct call *call)
{
    const struct alter_share_group_offsets_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct offsets_change *change =
        offsets_change_new(call, SHARE_CHANGE_RESET, request->group_id, request->topics_count,
                           sizeof(altered_topic), share_offsets_altered);
    size_t total = 0;
    bool fits = image != NULL && change != NULL;

    for (int32_t i = 0; i < request->topics_count; i++)
        total += (size_t)request->topics[i].partitions_count;
    if (fits)
        change->run.change.items = arena_array(call->arena, total, sizeof(struct share_state_item));
    fits = fits && change->run.change.items != NULL;
    for (int32_t i = 0; i < request->topics_count && fits; i++)
        fits = plan_altered_topic(call, image, &request->topics[i], (altered_topic *)change->topics + i,
                                  &change->run.change);
    if (fits)
        start_offsets_change(change);
    else
        call_fail(call, "out of memory");
}

void api_handle_alter_share_group_offsets(struct call *call)
{
    const struct alter_share_group_offsets_request *request = call->request;
    enum kafka_error error = check_offsets_change(call, request->group_id);

    if (error == KAFKA_NONE)
        call_with_feature(call, SHARE_FEATURE, alter_share_offsets);
    else
        call_refuse(call, error);
}

/* ---- DeleteShareGroupOffsets ---- */

static int compare_item_topic(const void *id, const void *item)
{
    return memcmp(id, &((const struct share_state_item *)item)->topic_id, sizeof(struct uuid));
}

/* The items are sorted by topic id, and hold each topic's partitions from 0 on. */
static void set_deleted_topic_result(const struct share_change *change, deleted_topic *topic)
{
    const struct share_state_item *end = change->items + change->item_count;
    const struct share_state_item *item =
        bsearch(&topic->topic_id, change->items, change->item_count, sizeof *item, compare_item_topic);

    if (item == NULL) {
        *topic = (deleted_topic){.topic_name = topic->topic_name,
                                 .error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                 .error_message = STR_LITERAL("the group has no offsets for this topic")};
        return;
    }
    for (item -= item->partition; item < end && uuid_equal(&item->topic_id, &topic->topic_id); item++)
        if (item->error != KAFKA_NONE)
            topic->error_code = item->error;
    topic->error_message = share_error_text(topic->error_code);
}

static void share_offsets_deleted(struct share_change_run *run, enum kafka_error error)
{
    const struct offsets_change *change = CONTAINER_OF(run, struct offsets_change, run);
    const struct delete_share_group_offsets_request *request = change->call->request;
    struct audit_text group, name;

    CALL_RESPONSE(delete_share_group_offsets_response, response);
    response.error_code = error;
    response.error_message = share_change_error_text(run, error);
    response.responses = change->topics;
    response.responses_count = error == KAFKA_NONE ? request->topics_count : 0;
    for (int32_t i = 0; i < response.responses_count; i++) {
        deleted_topic *topic = &response.responses[i];

        if (topic->error_code == KAFKA_NONE)
            set_deleted_topic_result(&run->change, topic);
        if (topic->error_code == KAFKA_NONE)
            audit_change(change->call->principal, "group.share.offsets.deleted", "group=\"%s\" topic=\"%s\"",
                         audit_escape(request->group_id, &group), audit_escape(topic->topic_name, &name));
    }
    call_respond(change->call, &response);
}

static void delete_share_offsets(struct call *call)
{
    const struct delete_share_group_offsets_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct offsets_change *change =
        offsets_change_new(call, SHARE_CHANGE_DELETE_TOPICS, request->group_id, request->topics_count,
                           sizeof(deleted_topic), share_offsets_deleted);
    struct partition_set topics = {
        arena_array(call->arena, (size_t)request->topics_count, sizeof *topics.items), 0};

    if (image == NULL || change == NULL || topics.items == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        deleted_topic *result = (deleted_topic *)change->topics + i;
        const struct metadata_topic *topic = NULL;

        result->topic_name = request->topics[i].topic_name;
        result->error_code = call_topic(call, image, ACL_READ, result->topic_name, &topic);
        result->error_message = share_error_text(result->error_code);
        if (result->error_code == KAFKA_NONE)
            result->topic_id = topics.items[topics.count++].topic_id = topic->id;
    }
    partition_set_sort(&topics);
    change->run.change.topics = topics;
    start_offsets_change(change);
}

void api_handle_delete_share_group_offsets(struct call *call)
{
    const struct delete_share_group_offsets_request *request = call->request;
    enum kafka_error error = check_offsets_change(call, request->group_id);

    if (error == KAFKA_NONE)
        delete_share_offsets(call);
    else
        call_refuse(call, error);
}
