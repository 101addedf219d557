/* The name of the schema registry's topic, which the core keeps on the local disk. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_SCHEMAS_TOPIC_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_SCHEMAS_TOPIC_H

#define SCHEMAS_TOPIC "_schemas"

#endif
