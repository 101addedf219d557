/* The links along which the broker moves records between topics, to find cycles. Thread: the owner. */
#ifndef PENSTOCK_BROKER_RELAY_LINKS_H
#define PENSTOCK_BROKER_RELAY_LINKS_H

#include "broker/metadata/configs/topic_links.h"

struct relay_link {
    enum extra_config setting; /* EXTRA_TOPIC_DELIVER_TO of `from`, or EXTRA_TOPIC_COPY_OF of `to` */
    struct str from;           /* names of topics, which need not exist; borrowed */
    struct str to;
    enum link_state state; /* a link that is not allowed moves nothing, so it closes no cycle */
    unsigned search;       /* private: the last search that has followed this link */
};

struct relay_links {
    struct relay_link *at; /* sorted by `from` */
    unsigned count;
    unsigned searches;
};

static inline struct str relay_link_owner(const struct relay_link *link)
{
    return link->setting == EXTRA_TOPIC_DELIVER_TO ? link->from : link->to;
}

/* Both return false if out of memory. relay_links_free is needed in any case. */
MUST_CHECK bool relay_links_read(struct relay_links *ret, const struct metadata_image *image,
                                 const struct authorizer *authorizer);
/* Applies a setting of the topic `owner`. An empty value removes the link. */
MUST_CHECK bool relay_links_set(struct relay_links *links, enum extra_config setting, struct str owner,
                                struct str value);
void relay_links_free(struct relay_links *links);

/* Returns true if `from` is `to`, or if records of `from` can reach `to`. Also true if out of memory. */
bool relay_links_reach(struct relay_links *links, struct str from, struct str to);

#endif
