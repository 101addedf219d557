/* Creates the internal topics of a streams group in the name of one of its members.
 *
 * The broker serves a CreateTopics request as if the member had sent it, so the same permissions, quotas and
 * limits apply. No heartbeat waits for it: a later one reports its failure. Thread: the call's loop. */
#ifndef PENSTOCK_BROKER_CORE_API_GROUP_STREAMS_CREATION_H
#define PENSTOCK_BROKER_CORE_API_GROUP_STREAMS_CREATION_H

#include "broker/core/request/call.h"

#include "msg/create_topics.h"

#define STREAMS_CREATION_VERSION 7 /* of CreateTopics */

/* Starts an attempt, unless this user's last attempt at these topics is still running or has just ended.
 * Returns why the topics are not created, as a sentence in the call's arena, or NULL if nothing
 * has failed. */
const char *streams_create_topics(struct call *call, const struct create_topics_request *topics);

#endif
