/* Makes a usable image out of a log that has lost changes.
 *
 * Thread: any. The functions fail with PST_NOMEM, and those that read folders also with their errors. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SALVAGE_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SALVAGE_H

#include "broker/core/metadata/image/image_change.h"
#include "common/buf.h"

/* Like record_apply, for a record that may depend on a lost one. It first makes a deletion that the record
 * proves, and skips a record about something that is unknown. */
MUST_CHECK enum pst_status salvage_record(struct image_change *change, struct str value);
/* Adds the topics and partitions that have folders in `dirs`, and a line for each new topic to `text`. Such
 * a topic keeps its records forever, unless its retention is known. */
MUST_CHECK enum pst_status salvage_folders(struct image_change *change, int32_t node_id,
                                           const char *const *dirs, unsigned dir_count, struct buf *text);
/* Fills the holes that the loss has left, pauses cleanup and suspends the ACLs. `change` must be new. */
MUST_CHECK enum pst_status salvage_finish(struct image_change *change, int32_t node_id);

#endif
