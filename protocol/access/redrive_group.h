/* The consumer groups in which redrives store their progress by default. Their offsets never expire, and
 * ACLs for their two topics give access to them (acl_rules.h). Thread: any. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_REDRIVE_GROUP_H
#define PENSTOCK_PROTOCOL_ACCESS_REDRIVE_GROUP_H

#include "common/str.h"

#define REDRIVE_GROUP_PREFIX "penstock-redrive:" /* DEAD_LETTER_TOPIC:TOPIC follows */

/* Returns false for any other group. The results point into `group`. */
static inline bool redrive_group_parse(struct str group, struct str *ret_dead_letter_topic,
                                       struct str *ret_topic)
{
    const char *colon =
        str_take_prefix(&group, REDRIVE_GROUP_PREFIX) ? memchr(group.at, ':', group.length) : NULL;

    if (colon == NULL)
        return false;
    *ret_dead_letter_topic = str_of_bytes(group.at, (size_t)(colon - group.at));
    *ret_topic = str_of_bytes(colon + 1, group.length - ret_dead_letter_topic->length - 1);
    return true;
}

#endif
