/* Computes the target of a group offset reset, for both the command line and the JSON API. The rules are
 * those of kafka-consumer-groups.sh. Pure functions; any thread. */
#ifndef PENSTOCK_PROTOCOL_GROUPS_OFFSET_RESET_H
#define PENSTOCK_PROTOCOL_GROUPS_OFFSET_RESET_H

#include "protocol/groups/consumer_lag.h"

enum offset_reset {
    RESET_EARLIEST,
    RESET_LATEST,
    RESET_CURRENT, /* the committed offset, or the end if there is none */
    RESET_OFFSET,  /* value: the offset */
    RESET_TIME,    /* value: the offset that ListOffsets found for the time; -1: no record is that late */
    RESET_SHIFT,   /* value: how many offsets forward, or back if negative */
};

/* Sets *ret to the new offset and returns NULL, or returns a static message that says why the partition
 * cannot be reset. Offsets and shifts are clamped to the partition's range. */
const char *offset_reset_target(enum offset_reset reset, int64_t value, struct consumer_offsets offsets,
                                int64_t *ret);

#endif
