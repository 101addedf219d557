#include "broker/group/assigned.h"

#include "broker/group/consumer/consumer.h"
#include "broker/group/consumer/consumer_group.h"
#include "broker/metadata/image/image.h"
#include "common/buf.h"
#include "protocol/wire.h"

#include "msg/consumer_protocol_assignment.h"

#define ASSIGNED_BYTES_MAX (64u << 20)

static void append_assigned(const struct metadata_topic *topic, int32_t partition, struct buf *to)
{
    if (topic != NULL && partition >= 0 && partition < topic->partition_count) {
        const struct owned_partition item = {.topic_id = topic->id, .partition = partition};

        buf_append(to, &item, sizeof item);
    }
}

static void list_consumer_assigned(const struct consumer_group *consumer, const struct metadata_image *image,
                                   struct buf *to)
{
    LIST_FOR_EACH (link, &consumer->members) {
        const struct partition_set *set = &CONSUMER_MEMBER(link)->assigned;

        for (size_t i = 0; i < set->count; i++)
            append_assigned(metadata_topic_find_by_id(image, &set->items[i].topic_id),
                            set->items[i].partition, to);
    }
}

/* Unlike consumer_protocol_read_assignment this ignores the assignor's user data.  Every version of the
 * message begins with the fields of version 0. */
static void list_classic_assigned(const struct classic_group *classic, const struct metadata_image *image,
                                  struct arena *arena, struct buf *to)
{
    LIST_FOR_EACH (link, &classic->members) {
        struct str bytes = CONTAINER_OF(link, struct classic_member, link)->assignment;
        struct consumer_protocol_assignment assignment;
        struct wire_reader reader;

        if (bytes.length == 0)
            continue;
        reader = wire_reader_of(bytes.at, bytes.length);
        if (wire_read_u16(&reader) > INT16_MAX ||
            message_decode(&consumer_protocol_assignment_schema, 0, &reader, arena, &assignment) != PST_OK)
            continue;
        for (int32_t i = 0; i < assignment.assigned_partitions_count; i++) {
            const struct metadata_topic *topic =
                metadata_topic_find(image, assignment.assigned_partitions[i].topic);

            for (int32_t k = 0; k < assignment.assigned_partitions[i].partitions_count; k++)
                append_assigned(topic, assignment.assigned_partitions[i].partitions[k], to);
        }
    }
}

bool group_assigned_partitions(const struct group *group, const struct metadata_image *image,
                               struct arena *arena, struct partition_set *ret)
{
    struct buf items;
    bool fits;

    *ret = (struct partition_set){0};
    if (group->protocol->member_count(group) == 0 ||
        !str_equal_text(group->protocol->protocol_type(group), "consumer"))
        return true;
    buf_init(&items, ASSIGNED_BYTES_MAX);
    if (group->protocol == &consumer_protocol)
        list_consumer_assigned(group->consumer, image, &items);
    else
        list_classic_assigned(group->classic, image, arena, &items);
    if (items.status == PST_OK && items.length > 0)
        ret->items = arena_alloc(arena, items.length);
    if (ret->items != NULL) {
        memcpy(ret->items, items.at, items.length);
        ret->count = items.length / sizeof *ret->items;
        partition_set_sort(ret);
    }
    fits = items.status == PST_OK && (items.length == 0 || ret->items != NULL);
    buf_free(&items);
    return fits;
}
