/* Where a data directory keeps the metadata. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_NAMES_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_NAMES_H

#define METADATA_DIR_NAME  "__cluster_metadata-0"
#define METADATA_COPY_FILE "metadata.copy" /* beside that folder, on a standalone broker */

#endif
