/* Reads a share partition's batches for its record notes, in steps and within the user's quota. Thread: the
 * share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_NOTE_TAKING_H
#define PENSTOCK_BROKER_CORE_SHARE_NOTE_TAKING_H

#include "broker/core/share/share_partition.h"

/* Takes notes until the in-flight records are full, with the partition, view and step of `like`. Returns
 * PST_TIMEOUT if the step ends first, and otherwise fails as a batch_reader does at notes.end. If memory or
 * the quota is short, it sets notes_retry_ms and succeeds. */
MUST_CHECK enum pst_status share_take_notes(struct share_partition *share, const struct batch_reader *like);

#endif
