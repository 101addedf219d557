#include "broker/core/metadata/configs/relay_links.h"

#include "common/array.h"
#include "common/hashmap.h"

#include <limits.h>
#include <stdlib.h>

#define NO_TOPIC UINT_MAX

enum link_direction { DOWNSTREAM, UPSTREAM };

/* Links are counted from 1, and 0 stands for none. */
struct linked_topic {
    unsigned first[2]; /* by direction: the first link that leaves the topic */
    unsigned delivery; /* the links of the topic's own settings */
    unsigned copy;

    /* A search needs no memory of its own. */
    unsigned seen_in[2]; /* the last search that has entered the topic */
    unsigned untried[2]; /* the next link that this search follows from here */
    unsigned parent[2];  /* the topic from which it came */
    unsigned left_after; /* the topic that the search has left before this one */
    unsigned component;  /* equal for topics whose records reach each other */
};

static unsigned find_topic_index(const struct relay_links *links, struct str name)
{
    void *found = links->by_name == NULL ? NULL : hashmap_get(links->by_name, name);

    return found == NULL ? NO_TOPIC : (unsigned)(uintptr_t)found - 1;
}

/* Returns NO_TOPIC if out of memory. */
static unsigned add_topic_index(struct relay_links *links, struct str name)
{
    unsigned index = find_topic_index(links, name);

    if (index != NO_TOPIC)
        return index;
    if (links->by_name == NULL)
        links->by_name = hashmap_new();
    if (links->by_name == NULL ||
        !ARRAY_RESERVE(links->topics, links->topic_capacity, links->topic_count + 1) ||
        hashmap_put(links->by_name, name, (void *)(uintptr_t)(links->topic_count + 1)) != PST_OK)
        return NO_TOPIC;
    links->topics[links->topic_count] = (struct linked_topic){0};
    return links->topic_count++;
}

static unsigned *link_of_setting(const struct relay_links *links, unsigned owner, enum extra_config setting)
{
    return setting == EXTRA_TOPIC_DELIVER_TO ? &links->topics[owner].delivery : &links->topics[owner].copy;
}

static bool add_relay_link(struct relay_links *links, enum extra_config setting, struct str owner,
                           struct str value, enum link_state state)
{
    bool delivers = setting == EXTRA_TOPIC_DELIVER_TO;
    struct relay_link link = {.setting = setting,
                              .from = delivers ? owner : value,
                              .to = delivers ? value : owner,
                              .state = state,
                              .is_followed = state == LINK_ALLOWED};
    unsigned from = add_topic_index(links, link.from);
    unsigned to = add_topic_index(links, link.to);

    if (from == NO_TOPIC || to == NO_TOPIC || !ARRAY_RESERVE(links->at, links->capacity, links->count + 1))
        return false;
    link.leads_to[DOWNSTREAM] = to;
    link.leads_to[UPSTREAM] = from;
    link.next[DOWNSTREAM] = links->topics[from].first[DOWNSTREAM];
    link.next[UPSTREAM] = links->topics[to].first[UPSTREAM];
    links->at[links->count++] = link;
    links->topics[from].first[DOWNSTREAM] = links->count;
    links->topics[to].first[UPSTREAM] = links->count;
    *link_of_setting(links, delivers ? from : to, setting) = links->count;
    return true;
}

enum pst_status relay_links_read_next(struct relay_links *links, const struct metadata_image *image,
                                      const struct authorizer *authorizer)
{
    struct extra_entry entry;

    while (extra_relay_link_next(image, &links->cursor, &entry)) {
        struct str value = entry.value;
        enum link_state state;
        struct str name;

        name = extra_entry_owner(image, &entry);
        /* No topic has such a name, and the two differ so that they close no cycle. */
        if (!extra_config_is_valid(entry.which, value))
            value = str_of(entry.which == EXTRA_TOPIC_DELIVER_TO ? "invalid target" : "invalid source");
        if (str_is_null(name) || value.length == 0)
            continue;
        state = topic_link_state(image, authorizer, entry.which, name);
        return add_relay_link(links, entry.which, name, value, state) ? PST_OK : PST_NOMEM;
    }
    return PST_EOF;
}

bool relay_links_set(struct relay_links *links, enum extra_config setting, struct str owner, struct str value)
{
    unsigned topic = find_topic_index(links, owner);
    unsigned old = topic == NO_TOPIC ? 0 : *link_of_setting(links, topic, setting);

    if (value.length > 0 && !add_relay_link(links, setting, owner, value, LINK_ALLOWED))
        return false;
    if (old != 0)
        links->at[old - 1].is_followed = false;
    return true;
}

void relay_links_free(struct relay_links *links)
{
    free(links->at);
    free(links->topics);
    hashmap_free(links->by_name);
    *links = (struct relay_links){0};
}

/* ---- depth-first searches ---- */

static bool has_seen_topic(const struct relay_links *links, enum link_direction direction, unsigned topic)
{
    return links->topics[topic].seen_in[direction] == links->search;
}

static unsigned enter_linked_topic(struct relay_links *links, enum link_direction direction, unsigned parent,
                                   unsigned index)
{
    struct linked_topic *topic = &links->topics[index];

    topic->seen_in[direction] = links->search;
    topic->untried[direction] = topic->first[direction];
    topic->parent[direction] = parent;
    return index;
}

/* Tries one link of the topic, or goes back if none is left. Returns where the search is then: NO_TOPIC at
 * its end. */
static unsigned advance_link_search(struct relay_links *links, enum link_direction direction, unsigned index)
{
    struct linked_topic *topic = &links->topics[index];
    const struct relay_link *link;

    if (topic->untried[direction] == 0)
        return topic->parent[direction];
    link = &links->at[topic->untried[direction] - 1];
    topic->untried[direction] = link->next[direction];
    if (!link->is_followed || has_seen_topic(links, direction, link->leads_to[direction]))
        return index;
    return enter_linked_topic(links, direction, index, link->leads_to[direction]);
}

bool relay_links_reach(struct relay_links *links, struct str from, struct str to)
{
    unsigned down = find_topic_index(links, from);
    unsigned up = find_topic_index(links, to);

    if (down == NO_TOPIC || up == NO_TOPIC)
        return str_equal(from, to);
    links->search++;
    enter_linked_topic(links, DOWNSTREAM, NO_TOPIC, down);
    enter_linked_topic(links, UPSTREAM, NO_TOPIC, up);
    while (down != NO_TOPIC && up != NO_TOPIC) {
        if (has_seen_topic(links, UPSTREAM, down) || has_seen_topic(links, DOWNSTREAM, up))
            return true;
        down = advance_link_search(links, DOWNSTREAM, down);
        up = advance_link_search(links, UPSTREAM, up);
    }
    return false;
}

/* Searches downstream from all topics. Returns the one that was left last, which begins the list
 * `left_after`. */
static unsigned order_linked_topics(struct relay_links *links)
{
    unsigned last = NO_TOPIC;

    for (unsigned root = 0; root < links->topic_count; root++) {
        if (has_seen_topic(links, DOWNSTREAM, root))
            continue;
        for (unsigned at = enter_linked_topic(links, DOWNSTREAM, NO_TOPIC, root); at != NO_TOPIC;
             at = advance_link_search(links, DOWNSTREAM, at)) {
            if (links->topics[at].untried[DOWNSTREAM] == 0) {
                links->topics[at].left_after = last;
                last = at;
            }
        }
    }
    return last;
}

/* Kosaraju's algorithm: in that order, each search upstream finds one strongly connected component. */
void relay_links_find_cycles(struct relay_links *links)
{
    links->search++;
    for (unsigned root = order_linked_topics(links); root != NO_TOPIC;
         root = links->topics[root].left_after) {
        if (has_seen_topic(links, UPSTREAM, root))
            continue;
        for (unsigned at = enter_linked_topic(links, UPSTREAM, NO_TOPIC, root); at != NO_TOPIC;
             at = advance_link_search(links, UPSTREAM, at))
            links->topics[at].component = root;
    }
    for (unsigned i = 0; i < links->count; i++) {
        struct relay_link *link = &links->at[i];

        link->is_in_cycle = link->is_followed && links->topics[link->leads_to[DOWNSTREAM]].component ==
                                                     links->topics[link->leads_to[UPSTREAM]].component;
    }
}
