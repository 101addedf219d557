/* What an image's feature levels allow a writer to put into the metadata log. Apache Kafka does not start
 * on a record or a feature that is newer than its own release. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_RECORD_VERSIONS_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_RECORD_VERSIONS_H

#include "broker/core/metadata/image/image.h"

/* Returns whether records may name log directories, which they do from metadata.version 3.7-IV2 on. */
bool records_have_directories(const struct metadata_image *image);
/* Returns the version of RegisterBrokerRecord to write. */
int16_t registration_record_version(const struct metadata_image *image);
/* Returns the version of PartitionRecord and PartitionChangeRecord to write. `has_eligible` says that the
 * record has eligible leader replicas. */
int16_t partition_record_version(const struct metadata_image *image, bool has_eligible);
/* Releases up to 0.6.0 named log directories at every level, beginning with their registration. Returns
 * whether the framed record is such a registration. */
bool is_too_new_registration(const struct metadata_image *image, struct str value);
/* Returns whether the levels are those of Kafka 3, which knows no feature but metadata.version. */
bool image_has_kafka3_levels(const struct metadata_image *image);

#endif
