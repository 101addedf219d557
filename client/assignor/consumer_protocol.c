#include "client/assignor/consumer_protocol.h"

#include "protocol/message.h"

#define VERSION_MAX 3 /* of subscriptions and assignments, which both start with their version */

static bool is_strategy(const struct strategy *strategy, const char *name)
{
    return strcmp(strategy->name, name) == 0;
}

/* Groups partitions by topic.  The sticky assignor's user data uses the result too. */
static struct consumer_protocol_subscription_topic_partition *
group_by_topic(const struct partition_list *list, struct arena *arena, int32_t *ret_count)
{
    struct consumer_protocol_subscription_topic_partition *topics =
        arena_array(arena, list->count, sizeof *topics);
    int32_t *numbers = arena_array(arena, list->count, sizeof *numbers);
    int32_t count = 0;

    if (topics == NULL || numbers == NULL)
        return NULL;
    for (size_t i = 0; i < list->count; i++) {
        if (i == 0 || strcmp(list->items[i].topic, list->items[i - 1].topic) != 0) {
            message_init(&consumer_protocol_subscription_topic_partition_schema, &topics[count]);
            topics[count].topic = str_of(list->items[i].topic);
            topics[count++].partitions = &numbers[i];
        }
        numbers[i] = list->items[i].partition;
        topics[count - 1].partitions_count++;
    }
    *ret_count = count;
    return topics;
}

/* The sticky assignor is older than the subscription's fields for this, so it uses the user data. */
static void put_sticky_data(const struct consumer_protocol_subscription *from, int32_t generation,
                            struct buf *out)
{
    buf_put_be32(out, (uint32_t)from->owned_partitions_count);
    for (int32_t i = 0; i < from->owned_partitions_count; i++) {
        const struct consumer_protocol_subscription_topic_partition *topic = &from->owned_partitions[i];

        buf_put_be16(out, (uint16_t)topic->topic.length);
        buf_append_str(out, topic->topic);
        buf_put_be32(out, (uint32_t)topic->partitions_count);
        for (int32_t k = 0; k < topic->partitions_count; k++)
            buf_put_be32(out, (uint32_t)topic->partitions[k]);
    }
    buf_put_be32(out, (uint32_t)generation);
}

/* Reads the owned partitions and the generation after them, which old clients omit. */
static bool read_sticky_data(struct str data, struct arena *arena, struct consumer_protocol_subscription *to)
{
    struct wire_reader reader =
        data.length > 0 ? wire_reader_of(data.at, data.length) : wire_reader_of("", 0);
    uint32_t count = wire_read_u32(&reader);

    to->owned_partitions_count = 0;
    to->generation_id = -1;
    if (reader.status != PST_OK || count > wire_left(&reader) / 6)
        return false;
    to->owned_partitions = arena_array(arena, count, sizeof *to->owned_partitions);
    for (uint32_t i = 0; to->owned_partitions != NULL && i < count; i++) {
        struct consumer_protocol_subscription_topic_partition *topic = &to->owned_partitions[i];
        uint16_t length = wire_read_u16(&reader);
        uint32_t partitions;

        topic->topic = str_of_bytes(wire_read_bytes(&reader, length), length);
        partitions = wire_read_u32(&reader);
        if (reader.status != PST_OK || partitions > wire_left(&reader) / 4)
            return false;
        topic->partitions = arena_array(arena, partitions, sizeof *topic->partitions);
        if (topic->partitions == NULL)
            return false;
        for (uint32_t k = 0; k < partitions; k++)
            topic->partitions[k] = (int32_t)wire_read_u32(&reader);
        topic->partitions_count = (int32_t)partitions;
        to->owned_partitions_count++;
    }
    if (wire_left(&reader) >= 4)
        to->generation_id = (int32_t)wire_read_u32(&reader);
    return to->owned_partitions != NULL;
}

enum pst_status subscription_encode(const struct subscription *subscription, const struct strategy *strategy,
                                    struct arena *arena, struct buf *out)
{
    struct consumer_protocol_subscription message;
    struct buf data;
    enum pst_status status;

    message_init(&consumer_protocol_subscription_schema, &message);
    message.topics = arena_array(arena, subscription->topic_count, sizeof *message.topics);
    message.owned_partitions = group_by_topic(subscription->owned, arena, &message.owned_partitions_count);
    if (message.topics == NULL || message.owned_partitions == NULL)
        return PST_NOMEM;
    for (size_t i = 0; i < subscription->topic_count; i++)
        message.topics[i] = str_of(subscription->topics[i]);
    message.topics_count = (int32_t)subscription->topic_count;
    message.generation_id = subscription->generation;
    if (subscription->rack[0] != '\0')
        message.rack_id = str_of(subscription->rack);
    buf_init(&data, INT32_MAX);
    if (is_strategy(strategy, "cooperative-sticky"))
        buf_put_be32(&data, (uint32_t)subscription->generation);
    else if (is_strategy(strategy, "sticky") && subscription->generation >= 0)
        put_sticky_data(&message, subscription->generation, &data);
    if (data.length > 0)
        message.user_data = buf_view(&data);
    if (!strategy->cooperative) /* an eager member has already revoked everything */
        message.owned_partitions_count = 0;
    buf_put_be16(out, VERSION_MAX);
    status = data.status != PST_OK
                 ? data.status
                 : message_encode(&consumer_protocol_subscription_schema, VERSION_MAX, &message, out);
    buf_free(&data);
    return status;
}

/* Later versions only append fields. */
static int16_t read_version(struct wire_reader *reader)
{
    int16_t version = (int16_t)wire_read_u16(reader);

    return version > VERSION_MAX ? VERSION_MAX : version;
}

enum pst_status subscription_decode(struct str bytes, const struct strategy *strategy, struct arena *arena,
                                    struct consumer_protocol_subscription *ret)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = read_version(&reader);
    enum pst_status status =
        message_decode(&consumer_protocol_subscription_schema, version, &reader, arena, ret);

    if (status != PST_OK)
        return status;
    if (is_strategy(strategy, "sticky") && !read_sticky_data(ret->user_data, arena, ret))
        ret->owned_partitions_count = 0;
    if (is_strategy(strategy, "cooperative-sticky") && version < 2 && ret->user_data.length >= 4)
        ret->generation_id = (int32_t)load_be32(ret->user_data.at);
    return PST_OK;
}

enum pst_status assignment_encode(const struct strategy_topic *topics,
                                  const struct strategy_partition *partitions, size_t count,
                                  struct arena *arena, struct buf *out)
{
    struct consumer_protocol_assignment message;
    int32_t *numbers = arena_array(arena, count, sizeof *numbers);

    message_init(&consumer_protocol_assignment_schema, &message);
    message.assigned_partitions = arena_array(arena, count, sizeof *message.assigned_partitions);
    if (message.assigned_partitions == NULL || numbers == NULL)
        return PST_NOMEM;
    for (size_t i = 0; i < count; i++) {
        struct consumer_protocol_assignment_topic_partition *topic;

        if (i == 0 || partitions[i].topic != partitions[i - 1].topic) {
            topic = &message.assigned_partitions[message.assigned_partitions_count++];
            message_init(&consumer_protocol_assignment_topic_partition_schema, topic);
            topic->topic = str_of(topics[partitions[i].topic].name);
            topic->partitions = &numbers[i];
        }
        topic = &message.assigned_partitions[message.assigned_partitions_count - 1];
        numbers[i] = partitions[i].partition;
        topic->partitions_count++;
    }
    buf_put_be16(out, VERSION_MAX);
    return message_encode(&consumer_protocol_assignment_schema, VERSION_MAX, &message, out);
}

enum pst_status assignment_decode(struct str bytes, struct arena *arena,
                                  struct consumer_protocol_assignment *ret)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);

    message_init(&consumer_protocol_assignment_schema, ret);
    if (bytes.length == 0)
        return PST_OK;
    return message_decode(&consumer_protocol_assignment_schema, read_version(&reader), &reader, arena, ret);
}
