/* The links along which the broker moves records between topics, to find cycles. Thread: the owner. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_RELAY_LINKS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_RELAY_LINKS_H

#include "broker/core/metadata/configs/topic_links.h"

struct relay_link {
    enum extra_config setting; /* EXTRA_TOPIC_DELIVER_TO of `from`, or EXTRA_TOPIC_COPY_OF of `to` */
    struct str from;           /* names of topics, which need not exist; borrowed */
    struct str to;
    enum link_state state; /* a link that is not allowed moves nothing, so it closes no cycle */
    bool is_in_cycle;      /* set by relay_links_find_cycles */
    bool lacks_room;       /* set by relay_room_decide */
    bool lacks_tasks;      /* set by the relay's plan, which then starts them */

    /* private; the arrays have an element for each direction of a search */
    bool is_followed;
    unsigned leads_to[2]; /* the index of a topic */
    unsigned next[2];     /* the next link that leaves the same topic, counted from 1 */
};

struct relay_links { /* begins zeroed */
    struct relay_link *at;
    unsigned count;

    /* private */
    size_t capacity;
    struct linked_topic *topics;
    size_t topic_capacity;
    unsigned topic_count;
    struct hashmap *by_name; /* the index of a topic, plus 1 */
    unsigned search;
    unsigned cursor; /* in the image's settings */
};

static inline struct str relay_link_owner(const struct relay_link *link)
{
    return link->setting == EXTRA_TOPIC_DELIVER_TO ? link->from : link->to;
}

/* Appends the image's next link. Returns PST_EOF after the last, or PST_NOMEM. */
MUST_CHECK enum pst_status relay_links_read_next(struct relay_links *links,
                                                 const struct metadata_image *image,
                                                 const struct authorizer *authorizer);
/* Applies a setting of the topic `owner`. An empty value removes the link. The old link stays in `at`, but no
 * search follows it. Returns false if out of memory. */
MUST_CHECK bool relay_links_set(struct relay_links *links, enum extra_config setting, struct str owner,
                                struct str value);
void relay_links_free(struct relay_links *links);

/* Returns true if `from` is `to`, or if records of `from` can reach `to`. It searches from both ends in turn,
 * so its time follows the end that has fewer links behind it. */
bool relay_links_reach(struct relay_links *links, struct str from, struct str to);
/* Sets is_in_cycle of all links, in linear time. */
void relay_links_find_cycles(struct relay_links *links);

#endif
