/* The sampling interval of the time series, and how many samples are kept: one hour. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SERIES_STEPS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_SERIES_STEPS_H

enum {
    SERIES_STEP_S = 10, /* seconds */
    SERIES_STEPS = 360,
};

#endif
