/* Reads the partitions in the assignments of classic consumers. */
#include "broker/core/group/classic/classic.h"
#include "broker/core/group/core/partition_set.h"
#include "broker/core/metadata/image/image.h"
#include "protocol/wire.h"

#include "msg/consumer_protocol_assignment.h"

static void append_classic_assignment(const struct consumer_protocol_assignment *assignment,
                                      const struct metadata_image *image, struct buf *to)
{
    for (int32_t i = 0; i < assignment->assigned_partitions_count; i++) {
        const struct metadata_topic *topic =
            metadata_topic_find(image, assignment->assigned_partitions[i].topic);

        for (int32_t k = 0; topic != NULL && k < assignment->assigned_partitions[i].partitions_count; k++) {
            const struct owned_partition item = {.topic_id = topic->id,
                                                 .partition =
                                                     assignment->assigned_partitions[i].partitions[k],
                                                 .epoch = 0};

            buf_append(to, &item, sizeof item);
        }
    }
}

/* Unlike consumer_protocol_read_assignment this ignores the assignor's user data.  Every version of the
 * message begins with the fields of version 0. */
void classic_list_assigned(const struct group *group, const struct metadata_image *image, struct arena *arena,
                           struct buf *to)
{
    if (group->classic == NULL || !str_equal_text(group->classic->protocol_type, "consumer"))
        return;
    LIST_FOR_EACH (link, &group->classic->members) {
        struct str bytes = CONTAINER_OF(link, struct classic_member, link)->assignment;
        struct consumer_protocol_assignment assignment;
        struct wire_reader reader;

        if (bytes.length == 0)
            continue;
        reader = wire_reader_of(bytes.at, bytes.length);
        if (wire_read_u16(&reader) <= INT16_MAX &&
            message_decode(&consumer_protocol_assignment_schema, 0, &reader, arena, &assignment) == PST_OK)
            append_classic_assignment(&assignment, image, to);
    }
}
