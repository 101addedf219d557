/* Whether the built-in registry owns the topic _schemas. The core must know, because every node of a cluster
 * protects the topic before it forwards a change. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_SCHEMAS_TOPIC_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_SCHEMAS_TOPIC_H

#include "broker/core/metadata/image/image.h"
#include "protocol/access/topic_name.h"

#define SCHEMAS_TOPIC_REFUSAL                                                                                \
    "The topic _schemas holds the schemas of the built-in registry, without which records cannot be "        \
    "decoded. "

struct broker_options;

/* Whether _schemas has a flush.messages=1 of its own, which other registries do not set. */
bool schemas_topic_is_marked(const struct metadata_image *image);
/* Whether `topic` is _schemas, has that mark, and the registry is enabled. */
bool is_owned_schemas_topic(const struct metadata_image *image, const struct broker_options *options,
                            struct str topic);

#endif
