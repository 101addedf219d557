/* CreateTopics with extra settings. Their keys contain the topic id, so in a cluster they are stored after
 * the controller has created the topic, and before the response. A delay topic is closed in between
 * (metadata/configs/closed_topics.h). Thread: control, except for extra_creation_is_needed. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CREATION_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_EXTRA_CREATION_H

#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

struct create_topics_response;
struct extra_creation;
struct metadata_new_topic;

/* Returns true for a CreateTopics request that has an extra setting. */
bool extra_creation_is_needed(const struct call *call);
/* Takes the extra settings out of call->request and checks them. That may take several steps. Then it calls
 * `taken`, unless memory has run out and the call has failed. */
void extra_creation_begin(struct call *call,
                          void (*taken)(struct call *call, struct extra_creation *creation));
/* On a standalone broker: gives the request's topic with this index its extra settings, or the error for
 * which it must not be created. Returns false if out of memory. */
MUST_CHECK bool extra_creation_prepare(struct extra_creation *creation, uint32_t index,
                                       struct metadata_new_topic *topic);
/* Stores the settings of the topics that `response` reports as created, and responds. An existing topic
 * that lacks the wanted penstock.deliver.to causes a warning, in the log and in its error message. `response`
 * lives in the call's arena. */
void extra_creation_end(struct extra_creation *creation, struct create_topics_response *response);
/* In a cluster: lets the controller create the topics, and continues with extra_creation_end. */
void extra_creation_forward(struct call *call, struct extra_creation *creation);

#endif
