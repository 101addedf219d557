#include "broker/services/admin/stats/lag_series.h"

#include "broker/services/admin/stats/lag_snapshot.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#define MINUTE_STEPS    (60 / SERIES_STEP_S)
#define CHART_UNUSED_MS 3600000 /* so groups without members that keep committing do not take turns */

struct charted_group {
    float history[SERIES_STEPS]; /* in records; a ring indexed by sample number */
    uint64_t since;              /* the first sample that included the group */
    uint64_t seen;               /* the latest such sample */
    uint64_t moved;              /* the latest sample with a new commit or without lag */
    uint64_t committed;          /* a sum that changes whenever the group makes progress */
    int64_t used_ms;             /* see struct seen_group */
};

struct lag_series {
    pthread_mutex_t lock;
    struct hashmap *groups; /* maps a group id to struct charted_group */
    uint64_t samples;
    int64_t least_used_ms; /* no charted group has an earlier used_ms; 0: not known */
    int64_t missed_groups; /* -1: not known */
};

struct lag_series *lag_series_new(void)
{
    struct lag_series *history = calloc(1, sizeof *history);

    if (history == NULL)
        return NULL;
    history->groups = hashmap_new();
    if (history->groups == NULL) {
        free(history);
        return NULL;
    }
    history->missed_groups = -1;
    pthread_mutex_init(&history->lock, NULL);
    return history;
}

void lag_series_free(struct lag_series *history)
{
    if (history == NULL)
        return;
    hashmap_free_with_values(history->groups);
    pthread_mutex_destroy(&history->lock);
    free(history);
}

/* ---- sampling ---- */

/* Removes the longest unused group, if it was used before this time. The caller holds the lock. */
static bool drop_unused_chart(struct lag_series *history, int64_t before_ms)
{
    struct str id, oldest = str_null();
    void *value;

    if (before_ms <= history->least_used_ms)
        return false;
    history->least_used_ms = INT64_MAX;
    for (size_t cursor = 0; hashmap_next(history->groups, &cursor, &id, &value);) {
        if (((struct charted_group *)value)->used_ms < history->least_used_ms) {
            history->least_used_ms = ((struct charted_group *)value)->used_ms;
            oldest = id;
        }
    }
    if (before_ms <= history->least_used_ms)
        return false;
    free(hashmap_remove(history->groups, oldest));
    return true;
}

/* The caller holds the lock. Returns NULL if there are too many groups or memory runs out. */
static struct charted_group *chart_group(struct lag_series *history, const struct seen_group *seen)
{
    struct str id = seen->id;
    struct charted_group *group = hashmap_get(history->groups, id);

    if (group != NULL || (hashmap_count(history->groups) >= GROUPS_CHARTED_MAX &&
                          !drop_unused_chart(history, seen->used_ms - CHART_UNUSED_MS)))
        return group;
    group = calloc(1, sizeof *group);
    if (group != NULL && hashmap_put(history->groups, id, group) != PST_OK) {
        free(group);
        return NULL;
    }
    if (group != NULL)
        group->since = history->samples;
    return group;
}

/* The caller holds the lock. */
static void sample_group(struct lag_series *history, const struct seen_group *seen)
{
    struct charted_group *group = seen->topic_count == 0 ? NULL : chart_group(history, seen);
    uint64_t committed = 0;
    int64_t lag = -1;

    if (group == NULL)
        return;
    for (uint32_t i = 0; i < seen->topic_count; i++) {
        const struct group_lag *lags = &seen->topics[i].lags;

        if (lags->total.records >= 0)
            lag = max_i64(lag, 0) + lags->total.records;
        /* A share group finishes records while one of them holds its start offset back. */
        for (const struct partition_lag *row = lags->at; row < lags->at + lags->count; row++)
            committed += (uint64_t)(row->has_share_lag ? row->offsets.end - partition_lag_records(row)
                                                       : row->offsets.committed);
    }
    /* a gap: its coordinator was loading */
    while (group->seen >= group->since && group->seen + 1 < history->samples)
        group->history[++group->seen % SERIES_STEPS] = NAN;
    group->history[history->samples % SERIES_STEPS] = lag < 0 ? NAN : (float)lag;
    group->seen = history->samples;
    if (group->moved == 0 || group->committed != committed || lag <= 0)
        group->moved = group->seen;
    group->committed = committed;
    group->used_ms = seen->used_ms;
    history->least_used_ms = min_i64(history->least_used_ms, seen->used_ms);
}

/* Removes groups that were deleted or have had no offsets for a minute. */
static void forget_groups(struct lag_series *history)
{
    bool found = true;

    while (found) { /* the map must not change during an iteration */
        size_t cursor = 0;
        struct str id;
        void *value;

        found = false;
        while (!found && hashmap_next(history->groups, &cursor, &id, &value))
            found = ((struct charted_group *)value)->seen + MINUTE_STEPS < history->samples;
        if (found)
            free(hashmap_remove(history->groups, id));
    }
}

static bool has_missed_records(const struct seen_group *seen)
{
    for (uint32_t i = 0; i < seen->topic_count; i++) {
        if (seen->topics[i].lags.total.missed > 0)
            return true;
    }
    return false;
}

void lag_series_sample(struct lag_series *history, const struct api_env *env)
{
    struct lag_snapshot *snapshot = lag_snapshot_new(env);

    pthread_mutex_lock(&history->lock);
    history->samples++;
    history->missed_groups = snapshot == NULL ? -1 : 0;
    for (const struct seen_group *seen = snapshot == NULL ? NULL : snapshot->first; seen != NULL;
         seen = seen->next) {
        sample_group(history, seen);
        history->missed_groups += has_missed_records(seen);
    }
    forget_groups(history);
    pthread_mutex_unlock(&history->lock);
    lag_snapshot_free(snapshot);
}

/* ---- reading ---- */

unsigned lag_series_read(struct lag_series *history, struct str id, unsigned steps, double to[SERIES_STEPS])
{
    const struct charted_group *group;
    unsigned count = 0;

    pthread_mutex_lock(&history->lock);
    group = hashmap_get(history->groups, id);
    if (group != NULL) {
        uint64_t known = group->seen - group->since + 1;

        count = steps > SERIES_STEPS ? SERIES_STEPS : steps;
        count = count > known ? (unsigned)known : count;
        for (unsigned i = 0; i < count; i++)
            to[i] = (double)group->history[(group->seen - count + 1 + i) % SERIES_STEPS];
    }
    pthread_mutex_unlock(&history->lock);
    return count;
}

struct lag_trend lag_series_trend(struct lag_series *history, struct str id)
{
    struct lag_trend course = {0};
    const struct charted_group *group;

    pthread_mutex_lock(&history->lock);
    group = hashmap_get(history->groups, id);
    if (group != NULL) {
        uint64_t known = group->seen - group->since;
        float now = group->history[group->seen % SERIES_STEPS];
        float before =
            group->history[(group->seen - (known < MINUTE_STEPS ? known : MINUTE_STEPS)) % SERIES_STEPS];

        course.still_s = (int64_t)(group->seen - group->moved) * SERIES_STEP_S;
        course.trend = (now > before) - (now < before);
    }
    pthread_mutex_unlock(&history->lock);
    return course;
}

static bool is_behind(const struct charted_group *group)
{
    float before = group->history[(group->seen - MINUTE_STEPS) % SERIES_STEPS];

    if (group->seen - group->since < MINUTE_STEPS || !(before > 0))
        return false;
    for (unsigned i = 0; i < MINUTE_STEPS; i++) {
        if (!(group->history[(group->seen - i) % SERIES_STEPS] > 0))
            return false;
    }
    return group->history[group->seen % SERIES_STEPS] >= before;
}

int64_t lag_series_count_missed(struct lag_series *history)
{
    int64_t count;

    pthread_mutex_lock(&history->lock);
    count = history->missed_groups;
    pthread_mutex_unlock(&history->lock);
    return count;
}

int64_t lag_series_count_behind(struct lag_series *history)
{
    size_t cursor = 0;
    int64_t count = 0;
    void *value;

    pthread_mutex_lock(&history->lock);
    while (hashmap_next(history->groups, &cursor, NULL, &value))
        count += is_behind(value);
    if (history->samples <= MINUTE_STEPS)
        count = -1;
    pthread_mutex_unlock(&history->lock);
    return count;
}
