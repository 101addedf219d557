#include "broker/core/metadata/configs/queue_configs.h"

#include "broker/core/metadata/configs/extra_configs.h"

bool topic_is_of_queue(const struct metadata_image *image, struct str topic, enum queue_topic which)
{
    return queue_topic_is_named(extra_config_stored(image, EXTRA_TOPIC_QUEUE, topic), which, topic);
}

struct str queue_of_topic(const struct metadata_image *image, struct str topic)
{
    struct str name = queue_name_of_topic(topic);

    return queue_name_fault(name) == NULL &&
                   str_equal(extra_config_stored(image, EXTRA_TOPIC_QUEUE, topic), name)
               ? name
               : str_null();
}

struct str queue_listed_by_topic(const struct metadata_image *image, struct str topic)
{
    struct str name = queue_of_topic(image, topic);
    char room[QUEUE_TOPIC_BYTES];

    if (str_is_null(name))
        return name;
    for (enum queue_topic which = QUEUE_JOBS; !queue_topic_is_named(name, which, topic); which++)
        if (topic_is_of_queue(image, queue_topic_name(name, which, room), which))
            return str_null();
    return name;
}

bool queue_next(const struct metadata_image *image, unsigned *cursor, struct str *ret_name)
{
    for (struct extra_entry entry; extra_config_next(image, cursor, &entry);) {
        struct str topic = entry.which == EXTRA_TOPIC_QUEUE ? extra_entry_owner(image, &entry) : str_null();

        *ret_name = str_is_null(topic) ? topic : queue_listed_by_topic(image, topic);
        if (!str_is_null(*ret_name))
            return true;
    }
    return false;
}

bool queue_is_in_service(const struct metadata_image *image, struct str name)
{
    return queue_name_fault(name) == NULL &&
           str_equal_text(extra_config_stored(image, EXTRA_GROUP_QUEUE_STATE, name), "ready") &&
           topic_is_of_queue(image, name, QUEUE_JOBS);
}

bool queue_is_ready(const struct metadata_image *image, struct str name)
{
    char room[QUEUE_TOPIC_BYTES];

    if (!queue_is_in_service(image, name))
        return false;
    for (enum queue_topic which = QUEUE_DELAYED; which < QUEUE_TOPIC_COUNT; which++)
        if (!topic_is_of_queue(image, queue_topic_name(name, which, room), which))
            return false;
    return str_equal(
        extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, queue_topic_name(name, QUEUE_DELAYED, room)),
        name);
}

bool queue_keeps_dead_letters(const struct metadata_image *image, struct str name)
{
    return queue_is_ready(image, name) &&
           queue_topic_is_named(name, QUEUE_DEAD,
                                extra_config_text(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, name)) &&
           extra_config_number(image, EXTRA_GROUP_DEAD_LETTERS_COPY, name) != 0;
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
