/* Notices that the disk's bandwidth limits the journal.
 *
 * A journaled byte is written twice, by a round and by a checkpoint. On a disk at its limit, a checkpoint
 * therefore takes half the time between two switches of the files, or more. Large appends then get twice as
 * far without the journal. That ends the evidence, so the verdict expires, and the journal is tried again.
 *
 * Threads: the journal's writer, except where a function says otherwise. Times are monotonic. A zeroed struct
 * is a valid start. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SIZING_CHECKPOINT_LOAD_H
#define PENSTOCK_BROKER_CORE_LOG_SIZING_CHECKPOINT_LOAD_H

#include <stdbool.h>
#include <stdint.h>

struct checkpoint_load {
    int64_t began_us;    /* the latest checkpoint */
    int64_t interval_us; /* from the beginning of the one before it */
    unsigned slow_count; /* checkpoints in a row */
    _Atomic int64_t saturated_until_us;
};

void checkpoint_load_note_begin(struct checkpoint_load *load, int64_t now_us);
void checkpoint_load_note_end(struct checkpoint_load *load, int64_t now_us);
/* Any thread. */
bool checkpoint_load_is_saturated(const struct checkpoint_load *load, int64_t now_us);

#endif
