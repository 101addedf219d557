#include "broker/core/group/consumer/consumer_protocol.h"

#include "broker/core/metadata/image/image.h"
#include "protocol/message.h"

#include "msg/consumer_protocol_assignment.h"
#include "msg/consumer_protocol_subscription.h"

#define ASSIGNMENT_BYTES_MAX (64u << 20)

/* Decodes the version and then the fields. Newer versions only append fields, which are ignored. */
static enum pst_status read_message(struct str bytes, const struct message_schema *schema,
                                    struct arena *arena, void *ret, int16_t *ret_version)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);

    if (reader.status != PST_OK || version < 0)
        return PST_INVALID;
    if (version > message_version_max(schema))
        version = message_version_max(schema);
    *ret_version = version;
    return message_decode(schema, version, &reader, arena, ret);
}

static void add_embedded_partitions(struct partition_set *set, const struct metadata_image *image,
                                    struct str name, const int32_t *partitions, int32_t count)
{
    const struct metadata_topic *topic = image == NULL ? NULL : metadata_topic_find(image, name);

    for (int32_t i = 0; i < count && topic != NULL; i++)
        set->items[set->count++] =
            (struct owned_partition){.topic_id = topic->id, .partition = partitions[i], .epoch = 0};
}

enum pst_status consumer_protocol_read_subscription(struct str bytes, const struct metadata_image *image,
                                                    struct arena *arena, struct classic_subscription *ret)
{
    struct consumer_protocol_subscription subscription;
    size_t total = 0;
    enum pst_status status =
        read_message(bytes, &consumer_protocol_subscription_schema, arena, &subscription, &ret->version);

    if (status != PST_OK)
        return status;
    ret->topics = subscription.topics;
    ret->topic_count = subscription.topics_count;
    ret->rack_id = subscription.rack_id.length == 0 ? str_null() : subscription.rack_id;
    for (int32_t i = 0; i < subscription.owned_partitions_count; i++)
        total += (size_t)subscription.owned_partitions[i].partitions_count;
    ret->owned = (struct partition_set){arena_array(arena, total, sizeof *ret->owned.items), 0};
    if (ret->owned.items == NULL)
        return PST_FULL;
    for (int32_t i = 0; i < subscription.owned_partitions_count; i++)
        add_embedded_partitions(&ret->owned, image, subscription.owned_partitions[i].topic,
                                subscription.owned_partitions[i].partitions,
                                subscription.owned_partitions[i].partitions_count);
    partition_set_sort(&ret->owned);
    return PST_OK;
}

enum pst_status consumer_protocol_read_assignment(struct str bytes, const struct metadata_image *image,
                                                  struct arena *arena, struct partition_set *ret)
{
    struct consumer_protocol_assignment assignment;
    size_t total = 0;
    int16_t version;
    enum pst_status status;

    *ret = (struct partition_set){NULL, 0};
    if (bytes.length == 0) /* a member that joined and never fetched its assignment */
        return PST_OK;
    status = read_message(bytes, &consumer_protocol_assignment_schema, arena, &assignment, &version);
    if (status != PST_OK)
        return status;
    if (assignment.user_data.length > 0)
        return PST_UNSUPPORTED;
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++)
        total += (size_t)assignment.assigned_partitions[i].partitions_count;
    ret->items = arena_array(arena, total, sizeof *ret->items);
    if (ret->items == NULL)
        return PST_FULL;
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++)
        add_embedded_partitions(ret, image, assignment.assigned_partitions[i].topic,
                                assignment.assigned_partitions[i].partitions,
                                assignment.assigned_partitions[i].partitions_count);
    partition_set_sort(ret);
    return PST_OK;
}

struct str consumer_protocol_write_assignment(const struct partition_set *set, int16_t version,
                                              const struct metadata_image *image, struct arena *arena)
{
    struct consumer_protocol_assignment assignment = {.user_data = str_null()};
    int32_t count;
    struct topic_partitions *topics = partition_set_by_topic(set, arena, &count);
    struct str copy = str_null();
    struct buf bytes;

    assignment.assigned_partitions =
        topics == NULL ? NULL : arena_array(arena, (size_t)count, sizeof *assignment.assigned_partitions);
    if (assignment.assigned_partitions == NULL)
        return copy;
    for (int32_t i = 0; i < count && image != NULL; i++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &topics[i].topic_id);

        if (topic != NULL)
            assignment.assigned_partitions[assignment.assigned_partitions_count++] =
                (struct consumer_protocol_assignment_topic_partition){metadata_topic_name(topic),
                                                                      topics[i].partitions, topics[i].count};
    }
    buf_init(&bytes, ASSIGNMENT_BYTES_MAX);
    buf_put_be16(&bytes, (uint16_t)version);
    if (message_encode(&consumer_protocol_assignment_schema, version, &assignment, &bytes) == PST_OK)
        copy = str_of_bytes(arena_alloc(arena, bytes.length), bytes.length);
    if (!str_is_null(copy))
        memcpy((char *)(uintptr_t)copy.at, bytes.at, bytes.length);
    buf_free(&bytes);
    return copy;
}
