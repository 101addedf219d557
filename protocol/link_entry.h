/* How DescribeConfigs lists the links into and out of a topic.
 *
 * If the request names the key LINK_ENTRY_NAME for a topic, Penstock adds a read-only entry of that name for
 * each link. Apache Kafka ignores the key. The entry's value has the fields below, separated by line feeds.
 * A field that is unknown, or that the user may not see, is empty. */
#ifndef PENSTOCK_PROTOCOL_LINK_ENTRY_H
#define PENSTOCK_PROTOCOL_LINK_ENTRY_H

#include "common/str.h"

#define LINK_ENTRY_NAME      "penstock.links"
/* The problem is normally one of permissions. If a request for one topic also names this key, the topic's own
 * links report any problem in the partitions that the broker leads. */
#define LINK_PROBLEMS_KEY    "penstock.links.problems"
/* If the request names this key, a cluster adds a read-only entry of that name to a filtered topic while a
 * partition has not confirmed the last change of its filter. */
#define LINK_UNCONFIRMED_KEY "penstock.links.unconfirmed"

enum link_entry_field {
    LINK_ENTRY_DIRECTION, /* "in" or "out" */
    LINK_ENTRY_SETTING,   /* such as "penstock.copy.of" */
    LINK_ENTRY_PROBLEM,
    LINK_ENTRY_USER,
    LINK_ENTRY_OTHER, /* the topic or group at the other end; it is last because a group id may hold a line
                         feed */
    LINK_ENTRY_FIELDS
};

/* An empty field becomes null. Returns false for another kind of entry. */
static inline bool link_entry_split(struct str name, struct str value, struct str ret[LINK_ENTRY_FIELDS])
{
    for (int i = 0; i < LINK_ENTRY_OTHER; i++) {
        if (!str_next_part(&value, '\n', &ret[i]))
            return false;
        ret[i] = str_items(ret[i]);
    }
    ret[LINK_ENTRY_OTHER] = str_items(value);
    return str_equal_text(name, LINK_ENTRY_NAME);
}

#endif
