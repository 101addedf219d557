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
    if (!str_take_prefix(&group, REDRIVE_GROUP_PREFIX) || !str_take_until(&group, ':', ret_dead_letter_topic))
        return false;
    *ret_topic = group;
    return true;
}

#endif
