#include "protocol/ops/queue/names.h"

#include "common/minmax.h"
#include "common/murmur2.h"

#include <ctype.h>

static const char *const topic_suffixes[QUEUE_TOPIC_COUNT] = {"", QUEUE_DELAY_SUFFIX, QUEUE_DEAD_SUFFIX};

const char *queue_name_fault(struct str name)
{
    if (name.length == 0 || name.length > QUEUE_NAME_BYTES_MAX)
        return "a queue's name has 1 to 200 characters";
    for (size_t i = 0; i < name.length; i++) {
        unsigned char c = (unsigned char)name.at[i];

        if (c > 127 || (!isalnum(c) && (i == 0 || (c != '.' && c != '_' && c != '-'))))
            return "a queue's name begins with an ASCII letter or a digit, and may also have . _ and -";
    }
    if (str_ends_with(name, QUEUE_DELAY_SUFFIX) || str_ends_with(name, QUEUE_DEAD_SUFFIX))
        return "a queue's name cannot end with .later or .dead, because its own topics do";
    return NULL;
}

struct str queue_topic_name(struct str queue, enum queue_topic which, char room[QUEUE_TOPIC_BYTES])
{
    size_t length = min_size(queue.length, QUEUE_TOPIC_BYTES - 1);
    size_t suffix_length = min_size(strlen(topic_suffixes[which]), QUEUE_TOPIC_BYTES - 1 - length);

    if (length > 0)
        memcpy(room, queue.at, length);
    memcpy(room + length, topic_suffixes[which], suffix_length);
    room[length + suffix_length] = '\0';
    return str_of(room);
}

struct str queue_name_of_topic(struct str topic)
{
    for (enum queue_topic which = QUEUE_DELAYED; which < QUEUE_TOPIC_COUNT; which++)
        if (str_ends_with(topic, topic_suffixes[which]))
            return str_of_bytes(topic.at, topic.length - strlen(topic_suffixes[which]));
    return topic;
}

bool queue_topic_is_named(struct str queue, enum queue_topic which, struct str topic)
{
    return queue.length > 0 && topic.length == queue.length + strlen(topic_suffixes[which]) &&
           str_has_prefix(topic, queue) && str_ends_with(topic, topic_suffixes[which]);
}

int32_t queue_partition_of(struct str key, int32_t partition_count, uint32_t turn)
{
    uint32_t number = str_is_null(key) ? turn : murmur2(key.at, key.length) & 0x7fffffff;

    return (int32_t)(number % (uint32_t)partition_count);
}

/* A job without a delay never passes the delay topic, where a later job with its key could overtake it. */
struct job_route queue_route_job(struct str id, struct str key, int64_t delay_ms, int32_t partition_count,
                                 uint32_t turn)
{
    if (delay_ms > 0)
        return (struct job_route){QUEUE_DELAYED, 0, false};
    return (struct job_route){QUEUE_JOBS, queue_partition_of(key, partition_count, turn), !str_is_null(id)};
}
