/* Creates __share_group_state when it is first needed. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_TOPIC_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_TOPIC_H

#include "broker/core/metadata/own_topics.h"

struct shares;

/* Starts the creation on the control thread, unless one is in progress, and returns at once. A failure is
 * logged, and the next call tries again. Call it on a loop or on the share thread. */
void share_state_topic_create(struct shares *shares);
/* The same for any topic of share groups. The flag is set while the creation is in progress. */
void share_topic_create(struct shares *shares, enum own_topic_kind kind, struct str name,
                        _Atomic bool *is_creating);

#endif
