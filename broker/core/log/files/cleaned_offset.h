/* A partition's CLEANED_OFFSET_FILE, which says how far compaction may have come.
 *
 * Kafka's checkpoint of the cleaner names only finished rounds, and is written some time after them. This
 * file is written before a round replaces its first segment. It has the round's end as a decimal number,
 * and the CRC-32C of that line as a second line.
 * After a truncation the number may be too high, so neither recovery nor the next round relies on it.
 *
 * Threads: one thread at a time for each folder. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_CLEANED_OFFSET_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_CLEANED_OFFSET_H

#include "common/os/file_ops.h"
#include "common/status.h"

#include <stdint.h>

/* Replaces the file durably. On a full disk it reuses the old file's block. */
MUST_CHECK enum pst_status cleaned_offset_save(const struct file_ops *files, const char *dir_path,
                                               int64_t offset);
/* Warns and returns INT64_MAX if the file is damaged or cannot be read, because compaction may have come any
 * distance.
 */
int64_t cleaned_offset_load(const char *dir_path);

#endif
