/* Reads what a mirror has noted about the filter that a topic had in another cluster. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_MIRRORED_FILTER_H
#define PENSTOCK_BROKER_CORE_REPLICATION_MIRRORED_FILTER_H

#include "broker/core/metadata/configs/extra_configs.h"

#include <inttypes.h>

/* The mirror stores each offset above 0 of FILTER_STARTS_KEY among its notes of the source's settings
 * (mirror/settings.h). The note's name has the source topic and its partition. */
#define SOURCE_SETTINGS_PREFIX "penstock.config.topic.source."
#define FILTER_START_NOTE      "filter start "
#define FILTER_START_FORMAT    FILTER_START_NOTE "%.*s %" PRId32
#define FILTER_START_AT_CUT    (INT64_MAX / 2) /* above every offset, so the cut limits it */
/* Two more notes have the topic that the other cluster has read, and its filter. */
#define FILTER_START_TOPIC     FILTER_START_NOTE "topic"
#define FILTER_START_TEXT      FILTER_START_NOTE "text"

/* The result points into the image, and is empty if there is no such note. */
struct str filter_start_note(const struct metadata_image *image, struct str filtered, const char *name);
/* If a promoted topic still has the other cluster's filter, returns the topic to which that cluster has
 * applied it. Returns NULL otherwise. */
const struct metadata_topic *mirrored_filter_source(const struct metadata_image *image, struct str filtered);

#endif
