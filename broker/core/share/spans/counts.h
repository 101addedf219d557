/* What has happened to the records of share groups since the broker started. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SPANS_COUNTS_H
#define PENSTOCK_BROKER_CORE_SHARE_SPANS_COUNTS_H

#include <stdint.h>

struct share_counts {
    uint64_t delivered;
    uint64_t redelivered; /* also counted as delivered */
    uint64_t accepted;
    uint64_t released; /* by the member, or because its session ended */
    uint64_t rejected;
    uint64_t timed_out; /* their acquisition lock ran out */
    uint64_t exhausted; /* they reached the delivery count limit */
    uint64_t filtered;
    uint64_t expired;
    uint64_t removed;      /* unfinished offsets that retention or DeleteRecords has removed */
    uint64_t dead_letters; /* written to their topic */
};

#endif
