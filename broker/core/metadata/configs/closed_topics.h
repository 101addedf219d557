/* The settings that close a topic to its clients (log_config.is_closed). Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CLOSED_TOPICS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CLOSED_TOPICS_H

#include "broker/core/metadata/configs/extra_configs.h"

#include <stdio.h>

/* A cluster can store a delay topic's link only after the topic. So the request first stores a mark: a
 * cluster-wide broker setting whose name is this prefix, the topic's name, a slash and a random id. A topic
 * with a mark and without a link is closed. Each change of its penstock.deliver.to removes its marks. */
#define LINK_MARK_PREFIX "penstock.config.topic.unlinked/"
#define LINK_MARK_ADVICE                                                                                     \
    "its creation as a delay topic has not finished; set its penstock.deliver.to, or delete that setting "   \
    "to open it as a plain topic"

/* Returns the topic's name, or a null string if the key is not that of a mark. */
static inline struct str link_mark_topic(struct str key)
{
    struct str topic;

    return str_take_prefix(&key, LINK_MARK_PREFIX) && str_take_until(&key, '/', &topic) ? topic : str_null();
}

/* Iterates, like extra_config_next, over the keys of a topic's marks, or with a null string over all. */
static inline bool link_mark_next(const struct metadata_image *image, struct str topic, unsigned *cursor,
                                  struct str *ret_key)
{
    const struct metadata_configs *all =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
    char prefix[EXTRA_KEY_BYTES_MAX] = LINK_MARK_PREFIX;

    if (all == NULL)
        return false;
    if (!str_is_null(topic))
        snprintf(prefix, sizeof prefix, LINK_MARK_PREFIX "%.*s/", STR_FORMAT(topic));
    if (*cursor == 0)
        *cursor = metadata_config_index(all, str_of(prefix));
    if (*cursor >= all->count)
        return false;
    *ret_key = all->configs[(*cursor)++].name;
    return str_starts_with(*ret_key, prefix);
}

static inline bool topic_awaits_link(const struct metadata_image *image, struct str topic)
{
    unsigned cursor = 0;
    struct str key;

    return link_mark_next(image, topic, &cursor, &key) &&
           str_is_null(extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, topic));
}

static inline bool extra_topic_is_closed(const struct metadata_image *image, struct str topic)
{
    struct str state = extra_config_text(image, EXTRA_TOPIC_UNDELETE, topic);

    return state.length > 0 && !str_starts_with(state, "done");
}

static inline bool extra_topic_is_being_filled(const struct metadata_image *image, struct str topic)
{
    return str_starts_with(extra_config_text(image, EXTRA_TOPIC_UNDELETE, topic), "filling");
}

#endif
