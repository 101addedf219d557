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
/* Whether `found` is the topic's id, or differs from it in one character. Ids are random, so that is damage
 * and not another topic. */
bool partition_metadata_may_name(const struct uuid *found, const struct uuid *topic_id);
/* Writes the file anew if exactly one byte differs from the text for topic_id. Returns PST_OK if there is no
 * such damage. Blocks. */
MUST_CHECK enum pst_status partition_metadata_repair(const struct file_ops *files, const char *dir_path,
                                                     const struct uuid *topic_id);
/* Writes the file durably. */
MUST_CHECK enum pst_status partition_metadata_save(const struct file_ops *files, const char *dir_path,
                                                   const struct uuid *topic_id);
/* Writes the file, which a power cut may remove until the folder is synced, but never tears. */
MUST_CHECK enum pst_status partition_metadata_create(const struct file_ops *files, const char *dir_path,
                                                     const struct uuid *topic_id);

#endif
