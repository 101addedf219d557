/* Record batches of the metadata log, as they appear in its files and in the controllers' Fetch responses. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_BATCH_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_BATCH_H

#include "common/status.h"
#include "protocol/record_batch.h"

#include <stdbool.h>
#include <stddef.h>

/* The types in the keys of KRaft's control records, and the size of such a key. */
#define CONTROL_LEADER_CHANGE   2
#define CONTROL_SNAPSHOT_HEADER 3
#define CONTROL_SNAPSHOT_FOOTER 4
#define CONTROL_KRAFT_VERSION   5
#define CONTROL_KRAFT_VOTERS    6
#define CONTROL_KEY_BYTES       4u

#define METADATA_REASON_MAX     1024u

/* Receives batches in order, after their CRC and offsets were checked. `batch` is borrowed. Any status
 * other than PST_OK stops the reading with that status; the callback may explain it in `reason`
 * (METADATA_REASON_MAX bytes). */
typedef enum pst_status (*metadata_batch_reader)(void *arg, const void *batch,
                                                 const struct record_batch_info *info, bool from_snapshot,
                                                 char *reason);

/* Returns true if the batch at `at` is complete and its CRC matches. */
static inline bool metadata_batch_is_intact(const void *at, size_t left, struct record_batch_info *ret)
{
    return record_batch_read_header(at, left, ret) == PST_OK && ret->size_bytes <= left &&
           ret->last_offset_delta >= 0 && record_batch_crc_matches(at, ret->size_bytes);
}

#endif
