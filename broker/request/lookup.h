/* What several handlers take from the metadata image. */
#ifndef PENSTOCK_BROKER_REQUEST_LOOKUP_H
#define PENSTOCK_BROKER_REQUEST_LOOKUP_H

#include "broker/metadata/metadata.h"
#include "broker/request/call.h"

/* The image, held until the call's arena is cleared.  NULL: out of memory. */
const struct metadata_image *call_image(struct call *call);

/* Where clients reach a broker on the listener this call came in by; NULL: it has no such listener. */
const struct metadata_endpoint *call_endpoint(const struct call *call, const struct metadata_broker *broker);

/* The brokers that clients reach on that listener. */
struct reach {
    int32_t *ids; /* ascending */
    uint32_t count;
};

/* In the arena.  False: out of memory. */
MUST_CHECK bool call_reach(const struct call *call, const struct metadata_image *image, struct reach *ret);
bool reach_has(const struct reach *reach, int32_t broker_id);
/* The replicas on other brokers, and those whose log directory has failed, in the arena; usually none. False:
 * out of memory. */
MUST_CHECK bool reach_offline_replicas(const struct reach *reach, const struct metadata_image *image,
                                       const struct metadata_partition *partition, struct arena *arena,
                                       int32_t **ret, int32_t *ret_count);

/* Whom clients shall take for the controller: any live broker, as each can speak for it.  -1: there is none.
 */
int32_t call_controller(const struct call *call, const struct metadata_image *image);

/* What the metadata says of a topic, for a caller that may do this to it.  KAFKA_NONE;
 * TOPIC_AUTHORIZATION_FAILED, whether or not there is such a topic; UNKNOWN_TOPIC_OR_PARTITION. */
MUST_CHECK int16_t call_topic(const struct call *call, const struct metadata_image *image,
                              enum acl_operation operation, struct str name,
                              const struct metadata_topic **ret);
/* The same; UNKNOWN_TOPIC_ID: no topic has this id. */
MUST_CHECK int16_t call_topic_by_id(const struct call *call, const struct metadata_image *image,
                                    enum acl_operation operation, const struct uuid *topic_id,
                                    const struct metadata_topic **ret);

#endif
