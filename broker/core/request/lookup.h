/* Lookups in the metadata image that several handlers share. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_LOOKUP_H
#define PENSTOCK_BROKER_CORE_REQUEST_LOOKUP_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

/* Returns the current image, which is held until the call's arena is cleared, or NULL if memory runs out. */
const struct metadata_image *call_image(struct call *call);

/* Returns the broker's endpoint on the listener that received this call, or NULL if the broker has no such
 * listener. */
const struct metadata_endpoint *call_endpoint(const struct call *call, const struct metadata_broker *broker);

/* The unfenced brokers that have an endpoint on the call's listener. */
struct reachable_brokers {
    int32_t *ids; /* ascending */
    uint32_t count;
};

/* Allocates in the call's arena. Returns false if memory runs out. */
MUST_CHECK bool call_reachable_brokers(const struct call *call, const struct metadata_image *image,
                                       struct reachable_brokers *ret);
bool reachable_has(const struct reachable_brokers *reachable, int32_t broker_id);
/* Lists, in the arena, the replicas that are on unreachable brokers or in failed log directories. Usually
 * there are none. Returns false if memory runs out. */
MUST_CHECK bool find_offline_replicas(const struct reachable_brokers *reachable,
                                      const struct metadata_image *image,
                                      const struct metadata_partition *partition, struct arena *arena,
                                      int32_t **ret, int32_t *ret_count);

/* Returns the broker to report as the controller, or -1 if there is none. Any live broker will do, because
 * each one forwards to the controller. */
int32_t call_controller(const struct call *call, const struct metadata_image *image);

/* Looks up a topic and authorizes the operation on it. Returns KAFKA_NONE, TOPIC_AUTHORIZATION_FAILED
 * (whether or not the topic exists) or UNKNOWN_TOPIC_OR_PARTITION. */
MUST_CHECK enum kafka_error call_topic(const struct call *call, const struct metadata_image *image,
                                       enum acl_operation operation, struct str name,
                                       const struct metadata_topic **ret);
/* Like call_topic, but returns UNKNOWN_TOPIC_ID if no topic has this id. */
MUST_CHECK enum kafka_error call_topic_by_id(const struct call *call, const struct metadata_image *image,
                                             enum acl_operation operation, const struct uuid *topic_id,
                                             const struct metadata_topic **ret);

/* Returns a name that lives as long as the image, or null for an unknown id. */
struct str name_of_topic_id(const struct metadata_image *image, const struct uuid *id);
/* Returns the error of a topic that call_sort_topics has not allowed. A null name stands for an
 * unknown id. */
enum kafka_error error_of_removed_topic(struct str name);

#endif
