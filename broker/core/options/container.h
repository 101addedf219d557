/* Tells whether the process runs in Penstock's container image.  Any thread. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_CONTAINER_H
#define PENSTOCK_BROKER_CORE_OPTIONS_CONTAINER_H

#include <stdbool.h>
#include <stdlib.h>

static inline bool environment_is_container(void)
{
    return getenv("PENSTOCK_IMAGE_ROOT") != NULL;
}

#endif
