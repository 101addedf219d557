/* CreatePartitions for filtered topics (penstock.copy.of). The position of a copy is kept in the derived
 * partition, so a source partition that moved to another one would be copied again from its start. The
 * controllers do not know that, so the broker refuses such topics before it forwards, and also
 * the built-in registry's _schemas and the mirror's copies. Thread: the call's. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_DERIVED_GROWTH_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_DERIVED_GROWTH_H

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"

/* Returns NULL, or a static text that says why the topic must not grow to `count` partitions. */
const char *derived_growth_fault(const struct call *call, const struct metadata_image *image, struct str name,
                                 int32_t count);
/* Returns the error that goes with such a text. */
enum kafka_error derived_growth_error(const char *fault);
/* Returns true for a CreatePartitions request that has such a topic, or if memory runs out. */
bool derived_growth_is_refused(struct call *call);
/* In a cluster: refuses such topics, lets the controller serve the others, and responds. */
void derived_growth_forward(struct call *call);

#endif
