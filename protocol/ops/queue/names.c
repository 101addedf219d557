#include "protocol/ops/queue/names.h"

#include "common/murmur2.h"

#include <ctype.h>

const char *queue_name_fault(struct str name)
{
    if (name.length == 0 || name.length > QUEUE_NAME_BYTES_MAX)
        return "a queue's name has 1 to 200 characters";
    for (size_t i = 0; i < name.length; i++) {
        unsigned char c = (unsigned char)name.at[i];

        if (c > 127 || (!isalnum(c) && (i == 0 || (c != '.' && c != '_' && c != '-'))))
            return "a queue's name begins with an ASCII letter or a digit, and may also have . _ and -";
    }
    if (queue_name_of_topic(name).length != name.length)
        return "a queue's name cannot end with .later or .dead, because its own topics do";
    return NULL;
}

struct str queue_topic_name(struct str queue, enum queue_topic which, char room[QUEUE_TOPIC_BYTES])
{
    return part_name_in((enum part_id)which, queue, room, QUEUE_TOPIC_BYTES);
}

struct str queue_name_of_topic(struct str topic)
{
    for (enum queue_topic which = QUEUE_DELAYED; which < QUEUE_TOPIC_COUNT; which++) {
        struct str queue = part_owner_name((enum part_id)which, topic);

        if (!str_is_null(queue))
            return queue;
    }
    return topic;
}

bool queue_topic_is_named(struct str queue, enum queue_topic which, struct str topic)
{
    return queue.length > 0 && str_equal(part_owner_name((enum part_id)which, topic), queue);
}

int32_t queue_partition_of(struct str key, int32_t partition_count, uint32_t turn)
{
    uint32_t number = str_is_null(key) ? turn : murmur2(key.at, key.length) & 0x7fffffff;

    return (int32_t)(number % (uint32_t)partition_count);
}

/* A job without a delay never passes the delay topic, where a later job with its key could overtake it. */
struct job_route queue_route_job(struct str id, struct str key, bool is_delayed, int32_t partition_count,
                                 uint32_t turn)
{
    if (is_delayed)
        return (struct job_route){QUEUE_DELAYED, 0, false};
    return (struct job_route){QUEUE_JOBS, queue_partition_of(key, partition_count, turn), !str_is_null(id)};
}
