/* The daemon's options that describe the object store. Any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_STORE_OPTIONS_H
#define PENSTOCK_BROKER_SERVICES_TIER_STORE_OPTIONS_H

#include "common/store/store.h"

struct broker_options;

/* The result borrows the options' strings. */
struct store_settings store_settings_of(const struct broker_options *options);

#endif
