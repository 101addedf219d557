/* How far groups were behind in the last hour, for the GROUPS_CHARTED_MAX that were there first. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_LAG_SERIES_H
#define PENSTOCK_BROKER_ADMIN_STATS_LAG_SERIES_H

#include "broker/admin/stats/series_steps.h"
#include "common/str.h"

#include <stdint.h>

#define GROUPS_CHARTED_MAX 2000u /* 3 MB */

struct api_env;
struct lag_series;

struct lag_series *lag_series_new(void); /* NULL: out of memory */
void lag_series_free(struct lag_series *lags);

/* One thread at a time; the others may read meanwhile. */
void lag_series_look(struct lag_series *lags, const struct api_env *env);

/* The last `steps` values at most, oldest first; returns how many.  Any thread. */
unsigned lag_series_read(struct lag_series *lags, struct str group, unsigned steps, double to[SERIES_STEPS]);
struct group_course {
    int64_t still_s; /* for so long, as far as we know, it has had unread records and no new commit */
    int trend;       /* of its lag within a minute: -1 falls, 1 grows */
};

/* All 0 where the group is not known yet.  Any thread. */
struct group_course lag_series_course(struct lag_series *lags, struct str group);
/* Groups that have had something to read for a minute, and no less of it than at its beginning; -1: not known
 * yet.  Any thread. */
int64_t lag_series_count_behind(struct lag_series *lags);

#endif
