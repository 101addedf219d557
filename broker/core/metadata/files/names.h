/* Where a data directory keeps the metadata, and which of its folders belong to topics. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_NAMES_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_NAMES_H

#include <stdbool.h>

#define METADATA_DIR_NAME  "__cluster_metadata-0"
#define METADATA_COPY_FILE "metadata.copy" /* beside that folder, on a standalone broker */

/* Whether `name` is that of a topic's partition, such as orders-0. */
bool data_is_partition(const char *name);

#endif
