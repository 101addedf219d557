/* The lag of each group over the last hour, for at most GROUPS_CHARTED_MAX groups. A further group
 * takes the place of one that has been idle for an hour longer. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LAG_SERIES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LAG_SERIES_H

#include "broker/services/admin/stats/series_steps.h"
#include "common/str.h"

#include <stdint.h>

#define GROUPS_CHARTED_MAX 2000u /* 3 MB */

struct api_env;
struct lag_series;

struct lag_series *lag_series_new(void); /* returns NULL if out of memory */
void lag_series_free(struct lag_series *lags);

/* Takes a sample of all groups. Only one thread may sample at a time; others may read meanwhile. */
void lag_series_sample(struct lag_series *lags, const struct api_env *env);

/* Copies up to `steps` of the latest values, oldest first, and returns their number. Thread: any. */
unsigned lag_series_read(struct lag_series *lags, struct str group, unsigned steps, double to[SERIES_STEPS]);
struct lag_trend {
    int64_t still_s; /* how long the group has been seen with unread records and no new commit */
    int trend;       /* the lag over the last minute: -1 falling, 0 steady, 1 growing */
};

/* Returns zeros if the group is not known yet. Thread: any. */
struct lag_trend lag_series_trend(struct lag_series *lags, struct str group);
/* Counts the groups that have had lag for a whole minute without reducing it. Returns -1 during the first
 * minute. Thread: any. */
int64_t lag_series_count_behind(struct lag_series *lags);
/* Counts the groups that had missed records at the last sample. Returns -1 before the first. Thread: any. */
int64_t lag_series_count_missed(struct lag_series *lags);

#endif
