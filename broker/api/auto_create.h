/* Topics that clients wish for by asking for them: where there are controllers, these make them in the
 * client's name. */
#ifndef PENSTOCK_BROKER_API_AUTO_CREATE_H
#define PENSTOCK_BROKER_API_AUTO_CREATE_H

#include "broker/metadata/metadata.h"
#include "broker/request/call.h"

/* Of the topics the names count.  done(call, errors) is called when the controller has answered, or has not
 * within a second; the metadata here may hold the topics a moment later, so clients have to ask again.  Any
 * thread. */
void wished_topics_create(struct call *call, const struct metadata_new_topic *topics, unsigned count,
                          void (*done)(struct call *call, const int16_t *errors), const int16_t *errors);

#endif
