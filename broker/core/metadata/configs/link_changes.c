#include "broker/core/metadata/configs/link_changes.h"

#include "broker/core/metadata/configs/topic_links.h"

/* Adds a changed topic to `names`. Returns false if the topic has a link of its own, or if memory
 * runs out. */
static bool add_topic_without_link(const struct metadata_image *image, struct hashmap *names, struct str name)
{
    return str_is_null(extra_config_stored(image, EXTRA_TOPIC_DELIVER_TO, name)) &&
           str_is_null(extra_config_stored(image, EXTRA_TOPIC_COPY_OF, name)) &&
           hashmap_put(names, name, names) == PST_OK;
}

/* Returns false as soon as a change may concern a link. */
static bool list_changed_topics(const struct metadata_image *image, const struct metadata_delta *delta,
                                struct hashmap *names)
{
    struct config_diff diff = extra_diff_of(image, delta);

    for (unsigned i = 0; i < delta->topic_count; i++) {
        const struct metadata_topic *topic = delta->topics[i].after;

        if (topic == NULL || !add_topic_without_link(image, names, metadata_topic_name(topic)))
            return false;
    }
    for (unsigned i = 0; i < delta->config_count; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_TOPIC &&
            !add_topic_without_link(image, names, delta->configs[i].name))
            return false;
    }
    for (struct extra_entry entry; extra_diff_next_entry_or_note(&diff, &entry);) {
        struct str owner = str_is_null(entry.group) ? extra_entry_owner(image, &entry) : str_null();

        if (entry.which == EXTRA_TOPIC_DELIVER_TO || entry.which == EXTRA_TOPIC_COPY_OF ||
            (!str_is_null(owner) && !add_topic_without_link(image, names, owner)))
            return false;
    }
    return true;
}

bool delta_may_concern_links(const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct extra_entry entry;
    struct hashmap *names;
    unsigned cursor = 0;
    bool may_concern;

    if (delta->record_count > 0 || delta_sets_broker_options(image, delta))
        return true;
    names = hashmap_new();
    may_concern = names == NULL || !list_changed_topics(image, delta, names) ||
                  (hashmap_count(names) > 0 && extra_relay_link_next_naming(image, names, &cursor, &entry));
    hashmap_free(names);
    return may_concern;
}

/* ---- chains of delay topics ---- */

static struct str delay_topic_of(const struct metadata_image *image, const struct extra_entry *link)
{
    return link->which == EXTRA_TOPIC_DELIVER_TO ? extra_entry_owner(image, link) : str_null();
}

/* Adds the topics that deliver to a key of `targets` to `found`. Returns false if memory runs out. */
static bool add_delivering_topics(const struct metadata_image *image, const struct hashmap *targets,
                                  struct hashmap *found)
{
    struct extra_entry link;

    for (unsigned cursor = 0; extra_relay_link_next_naming(image, targets, &cursor, &link);) {
        struct str topic = delay_topic_of(image, &link);

        if (!str_is_null(topic) && hashmap_put(found, topic, found) != PST_OK)
            return false;
    }
    return true;
}

/* Returns NULL if memory runs out. A pass may follow several deliveries, so the result may include topics
 * that are further away than DELIVERY_HOPS_MAX. */
static struct hashmap *list_delivering_topics(const struct metadata_image *image,
                                              const struct hashmap *topics)
{
    struct hashmap *found = hashmap_new();
    bool has_memory = found != NULL && add_delivering_topics(image, topics, found);
    size_t known = 0;

    for (int hop = 1; has_memory && hop < DELIVERY_HOPS_MAX && hashmap_count(found) > known; hop++) {
        known = hashmap_count(found);
        has_memory = add_delivering_topics(image, found, found);
    }
    if (has_memory)
        return found;
    hashmap_free(found);
    return NULL;
}

void each_topic_delivering_to(const struct metadata_image *image, const struct hashmap *topics,
                              void (*fn)(void *arg, struct str topic), void *arg)
{
    struct hashmap *found = topics == NULL ? NULL : list_delivering_topics(image, topics);
    struct extra_entry link;
    struct str topic;
    void *unused;

    for (size_t cursor = 0; found != NULL && hashmap_next(found, &cursor, &topic, &unused);)
        fn(arg, topic);
    for (unsigned cursor = 0; found == NULL && extra_relay_link_next(image, &cursor, &link);) {
        topic = delay_topic_of(image, &link);
        if (!str_is_null(topic))
            fn(arg, topic);
    }
    hashmap_free(found);
}

/* ---- the targets of delay topics ---- */

static void remove_copied_sources(const struct metadata_image *image, struct str topic,
                                  struct hashmap *targets)
{
    for (int hop = 0; hop < DELIVERY_HOPS_MAX && topic.length > 0; hop++) {
        topic = extra_config_text(image, EXTRA_TOPIC_COPY_OF, topic);
        hashmap_remove(targets, topic);
    }
}

struct hashmap *delay_targets_list(const struct metadata_image *image)
{
    struct hashmap *targets = hashmap_new();
    struct extra_entry link;

    for (unsigned cursor = 0; targets != NULL && extra_relay_link_next(image, &cursor, &link);) {
        if (str_is_null(delay_topic_of(image, &link)) || link.value.length == 0 ||
            hashmap_put(targets, link.value, targets) == PST_OK)
            continue;
        hashmap_free(targets);
        return NULL;
    }
    for (unsigned cursor = 0; targets != NULL && extra_relay_link_next(image, &cursor, &link);) {
        struct str filtered =
            link.which == EXTRA_TOPIC_COPY_OF ? extra_entry_owner(image, &link) : str_null();

        if (!str_is_null(filtered) && extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, filtered).length > 0)
            remove_copied_sources(image, filtered, targets);
    }
    return targets;
}

bool delta_may_change_delay_targets(const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);

    for (unsigned i = 0; i < delta->topic_count; i++) {
        if (delta->topics[i].after == NULL)
            return true;
    }
    for (struct extra_entry entry; extra_diff_next_entry(&diff, &entry);) {
        if (entry.which == EXTRA_TOPIC_DELIVER_TO || entry.which == EXTRA_TOPIC_COPY_OF)
            return true;
    }
    return false;
}
