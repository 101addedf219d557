/* The feature levels that this broker supports and reports to the controllers. They reject its registration
 * if a feature that is missing here is finalized above level 0. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_SERVED_LEVELS_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_SERVED_LEVELS_H

#include <stdint.h>

struct served_level {
    const char *name;
    int16_t min;
    int16_t max;
};

extern const struct served_level served_levels[];
extern const unsigned served_level_count;

#endif
