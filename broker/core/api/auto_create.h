/* Topic auto-creation in a cluster: the controller creates the topics on the client's behalf. */
#ifndef PENSTOCK_BROKER_CORE_API_AUTO_CREATE_H
#define PENSTOCK_BROKER_CORE_API_AUTO_CREATE_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

/* Uses only the names in `topics`. Calls done(call, errors) when the controller has responded, or after
 * one second without a response. The topics may reach this broker's metadata a moment later, so clients
 * have to retry. Thread: any. */
void auto_create_topics(struct call *call, const struct metadata_new_topic *topics, unsigned count,
                        void (*done)(struct call *call, const enum kafka_error *errors),
                        const enum kafka_error *errors);

#endif
