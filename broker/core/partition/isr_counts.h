/* Counts the ISR changes of partitions that this broker leads, since the process started. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_ISR_COUNTS_H
#define PENSTOCK_BROKER_CORE_PARTITION_ISR_COUNTS_H

#include <stdint.h>

struct isr_counts {
    uint64_t shrinks;
    uint64_t expands;
    uint64_t failures; /* changes that the controller rejected */
};

struct isr_counts isr_counts(void);
/* Takes the ISR size before and after a change. A size of 0 means that this broker is not the leader. */
void isr_counts_note(int32_t before, int32_t after);
void isr_counts_note_failure(void);

#endif
