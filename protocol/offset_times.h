/* The special timestamps of a ListOffsets request. */
#ifndef PENSTOCK_PROTOCOL_OFFSET_TIMES_H
#define PENSTOCK_PROTOCOL_OFFSET_TIMES_H

enum offset_time {
    TIME_LATEST = -1,
    TIME_EARLIEST = -2,
    TIME_MAX_TIMESTAMP = -3,
    TIME_EARLIEST_LOCAL = -4,
    TIME_LATEST_TIERED = -5,
    TIME_EARLIEST_PENDING = -6,
};

#endif
