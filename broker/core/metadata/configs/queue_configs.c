#include "broker/core/metadata/configs/queue_configs.h"

#include "broker/core/metadata/configs/extra_configs.h"

bool topic_is_of_queue(const struct metadata_image *image, struct str topic, enum queue_topic which)
{
    return queue_topic_is_named(extra_config_stored(image, EXTRA_TOPIC_QUEUE, topic), which, topic);
}

struct str queue_listed_by_topic(const struct metadata_image *image, struct str topic)
{
    struct str name = queue_name_of_topic(topic);
    char room[QUEUE_TOPIC_BYTES];

    if (queue_name_fault(name) != NULL ||
        !str_equal(extra_config_stored(image, EXTRA_TOPIC_QUEUE, topic), name))
        return str_null();
    for (enum queue_topic which = QUEUE_JOBS; !queue_topic_is_named(name, which, topic); which++)
        if (topic_is_of_queue(image, queue_topic_name(name, which, room), which))
            return str_null();
    return name;
}

bool queue_is_ready(const struct metadata_image *image, struct str name)
{
    char room[QUEUE_TOPIC_BYTES];

    if (queue_name_fault(name) != NULL ||
        !str_equal_text(extra_config_stored(image, EXTRA_GROUP_QUEUE_STATE, name), "ready"))
        return false;
    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT; which++)
        if (!topic_is_of_queue(image, queue_topic_name(name, which, room), which))
            return false;
    return str_equal(
        extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, queue_topic_name(name, QUEUE_DELAYED, room)),
        name);
}

const char *queue_growth_fault(const struct metadata_image *image, struct str topic)
{
    if (topic_is_of_queue(image, topic, QUEUE_DELAYED))
        return "A queue's delay topic has one partition, so that an id names one job. Add partitions to the "
               "queue instead.";
    if (topic_is_of_queue(image, topic, QUEUE_JOBS) &&
        str_equal_text(extra_config_text(image, EXTRA_GROUP_SHARE_ORDER, topic), "key"))
        return "More partitions would let jobs of this ordered queue overtake others with their key. Let the "
               "queue run empty, set ordered to false, and then set partitions and ordered together.";
    return NULL;
}
