/* A partition's "partition.metadata", which holds the id of its topic. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_METADATA_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PARTITION_METADATA_H

#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#define PARTITION_METADATA_FILE "partition.metadata"

/* Parses the lines "version: 0" and "topic_id: <22 characters>". Returns PST_CORRUPT, with a static string
 * in *ret_reason, for any other form or version and for the zero id. */
MUST_CHECK enum pst_status partition_metadata_parse(struct str text, struct uuid *ret_topic_id,
                                                    const char **ret_reason);
/* Returns PST_NOT_FOUND if there is no file, PST_CORRUPT as above, or PST_IO. Blocks. */
MUST_CHECK enum pst_status partition_metadata_load(const char *dir_path, struct uuid *ret_topic_id,
                                                   const char **ret_reason);
/* Writes the file durably. */
MUST_CHECK enum pst_status partition_metadata_save(const struct file_ops *files, const char *dir_path,
                                                   const struct uuid *topic_id);

#endif
