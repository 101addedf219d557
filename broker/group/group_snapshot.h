/* What all groups have committed, for whoever watches over the broker; nobody's permission is asked for.
 *
 * Thread: one that may block, and no shard's. */
#ifndef PENSTOCK_BROKER_GROUP_GROUP_SNAPSHOT_H
#define PENSTOCK_BROKER_GROUP_GROUP_SNAPSHOT_H

#include "common/str.h"

struct coordinator;
struct group;

/* fn sees one group after the other, on the threads of their shards: it must be quick, and must not call the
 * coordinator.  Groups whose partition is being loaded are left out. */
void groups_survey_all(struct coordinator *groups, void (*fn)(void *arg, const struct group *group),
                       void *arg);
/* The same for those of `ids` that there are. */
void groups_survey_named(struct coordinator *groups, const struct str *ids, int32_t count,
                         void (*fn)(void *arg, int32_t index, const struct group *group), void *arg);
/* For fn.  A topic that a stable group has left keeps its offsets, and nobody will ever read on. */
bool group_has_left(const struct group *group, struct str topic);

#endif
