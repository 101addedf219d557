/* Tells the dispatcher which DeleteTopics requests must not go to the controller as they are.
 * Thread: the call's. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_DELETE_TOPICS_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_DELETE_TOPICS_H

#include "broker/core/request/call.h"

/* Returns true for a DeleteTopics request that names the built-in registry's topic or a topic that a queue
 * needs, or if memory runs out. */
bool deletion_names_owned_topic(struct call *call);

#endif
