/* How often the replicas in sync have changed in partitions that this process leads, since its start.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_PARTITION_ISR_COUNTS_H
#define PENSTOCK_BROKER_PARTITION_ISR_COUNTS_H

#include <stdint.h>

struct isr_counts {
    uint64_t shrinks;
    uint64_t expands;
    uint64_t failures; /* changes that controllers have refused */
};

struct isr_counts isr_counts(void);
/* How many were in sync and are; 0: the partition is not led here. */
void isr_counts_note(int32_t before, int32_t after);
void isr_counts_note_failure(void);

#endif
