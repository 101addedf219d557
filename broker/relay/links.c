#include "broker/relay/links.h"

#include <stdlib.h>

static bool add_relay_link(struct relay_links *links, enum extra_config setting, struct str owner,
                           struct str value, enum link_state state)
{
    bool delivers = setting == EXTRA_TOPIC_DELIVER_TO;
    struct relay_link *grown;

    if (value.length == 0)
        return true;
    grown = reallocarray(links->at, links->count + 1, sizeof *grown);
    if (grown == NULL)
        return false;
    links->at = grown;
    grown[links->count++] = (struct relay_link){
        .setting = setting, .from = delivers ? owner : value, .to = delivers ? value : owner, .state = state};
    return true;
}

static int compare_relay_links(const void *a, const void *b)
{
    return str_compare(((const struct relay_link *)a)->from, ((const struct relay_link *)b)->from);
}

static bool sort_relay_links(struct relay_links *links)
{
    if (links->count > 1)
        qsort(links->at, links->count, sizeof *links->at, compare_relay_links);
    return true;
}

bool relay_links_read(struct relay_links *ret, const struct metadata_image *image,
                      const struct authorizer *authorizer)
{
    struct extra_entry entry;

    *ret = (struct relay_links){0};
    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        struct str name;
        struct str value;

        if (entry.which != EXTRA_TOPIC_DELIVER_TO && entry.which != EXTRA_TOPIC_COPY_OF)
            continue;
        name = extra_entry_owner(image, &entry);
        if (str_is_null(name))
            continue;
        value = entry.value;
        /* No topic has such a name, and the two differ so that they close no cycle. */
        if (!extra_config_is_valid(entry.which, value))
            value = str_of(entry.which == EXTRA_TOPIC_DELIVER_TO ? "invalid target" : "invalid source");
        if (!add_relay_link(ret, entry.which, name, value,
                            topic_link_state(image, authorizer, entry.which, name)))
            return false;
    }
    return sort_relay_links(ret);
}

bool relay_links_set(struct relay_links *links, enum extra_config setting, struct str owner, struct str value)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < links->count; i++) {
        if (links->at[i].setting != setting || !str_equal(relay_link_owner(&links->at[i]), owner))
            links->at[kept++] = links->at[i];
    }
    links->count = kept;
    return add_relay_link(links, setting, owner, value, LINK_ALLOWED) && sort_relay_links(links);
}

void relay_links_free(struct relay_links *links)
{
    free(links->at);
    *links = (struct relay_links){0};
}

static unsigned first_link_from(const struct relay_links *links, struct str topic)
{
    unsigned low = 0;
    unsigned high = links->count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (str_compare(links->at[middle].from, topic) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool relay_links_reach(struct relay_links *links, struct str from, struct str to)
{
    struct str *pending = malloc((links->count + 1) * sizeof *pending);
    unsigned count = 0;
    bool reaches = pending == NULL;

    links->searches++;
    if (pending != NULL)
        pending[count++] = from;
    while (count > 0 && !reaches) {
        struct str topic = pending[--count];

        reaches = str_equal(topic, to);
        for (unsigned i = first_link_from(links, topic);
             i < links->count && str_equal(links->at[i].from, topic); i++) {
            if (links->at[i].search != links->searches && links->at[i].state == LINK_ALLOWED)
                pending[count++] = links->at[i].to;
            links->at[i].search = links->searches;
        }
    }
    free(pending);
    return reaches;
}
