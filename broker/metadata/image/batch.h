/* Batches of the metadata log, as its files and the controllers' answers hold them. */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_BATCH_H
#define PENSTOCK_BROKER_METADATA_IMAGE_BATCH_H

#include "common/status.h"
#include "protocol/record_batch.h"

#include <stdbool.h>
#include <stddef.h>

#define MD_REASON_MAX 1024u

/* Gets batches in order, after their CRC and offsets were checked.  `batch` is borrowed.  Anything but PST_OK
 * ends the reading with that status; `reason` (of MD_REASON_MAX bytes) may say why. */
typedef enum pst_status (*md_batch_reader)(void *arg, const void *batch, const struct record_batch_info *info,
                                           bool from_snapshot, char *reason);

/* Whether the batch at `at` is complete and intact. */
static inline bool md_batch_is_good(const void *at, size_t left, struct record_batch_info *ret)
{
    return record_batch_read_header(at, left, ret) == PST_OK && ret->size_bytes <= left &&
           ret->last_offset_delta >= 0 && record_batch_crc_fits(at, ret->size_bytes);
}

#endif
