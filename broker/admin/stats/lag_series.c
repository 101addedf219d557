#include "broker/admin/stats/lag_series.h"

#include "broker/admin/stats/lag_snapshot.h"
#include "common/hashmap.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#define MINUTE_STEPS (60 / SERIES_STEP_S)

struct charted_group {
    float lags[SERIES_STEPS]; /* in records; a ring indexed by sample number */
    uint64_t since;           /* the first sample that included the group */
    uint64_t seen;            /* the latest such sample */
    uint64_t moved;           /* the latest sample with a new commit or without lag */
    uint64_t committed;       /* the sum of all committed offsets */
};

struct lag_series {
    pthread_mutex_t lock;
    struct hashmap *groups; /* maps a group id to struct charted_group */
    uint64_t looks;
};

struct lag_series *lag_series_new(void)
{
    struct lag_series *lags = calloc(1, sizeof *lags);

    if (lags == NULL)
        return NULL;
    lags->groups = hashmap_new();
    if (lags->groups == NULL) {
        free(lags);
        return NULL;
    }
    pthread_mutex_init(&lags->lock, NULL);
    return lags;
}

void lag_series_free(struct lag_series *lags)
{
    size_t cursor = 0;
    void *value;

    if (lags == NULL)
        return;
    while (hashmap_next(lags->groups, &cursor, NULL, &value))
        free(value);
    hashmap_free(lags->groups);
    pthread_mutex_destroy(&lags->lock);
    free(lags);
}

/* ---- sampling ---- */

/* The caller holds the lock. Returns NULL if there are too many groups or memory runs out. */
static struct charted_group *chart_group(struct lag_series *lags, struct str id)
{
    struct charted_group *group = hashmap_get(lags->groups, id);

    if (group != NULL || hashmap_count(lags->groups) >= GROUPS_CHARTED_MAX)
        return group;
    group = calloc(1, sizeof *group);
    if (group != NULL && hashmap_put(lags->groups, id, group) != PST_OK) {
        free(group);
        return NULL;
    }
    if (group != NULL)
        group->since = lags->looks;
    return group;
}

/* The caller holds the lock. */
static void look_at_group(struct lag_series *lags, const struct seen_group *seen)
{
    struct charted_group *group = seen->topic_count == 0 ? NULL : chart_group(lags, seen->id);
    uint64_t committed = 0;
    int64_t lag = -1;

    if (group == NULL)
        return;
    for (uint32_t i = 0; i < seen->topic_count; i++) {
        const struct group_places *places = &seen->topics[i].places;

        if (places->total.records >= 0)
            lag = (lag < 0 ? 0 : lag) + places->total.records;
        for (int32_t k = 0; k < places->count; k++)
            committed += (uint64_t)places->at[k].offsets.committed;
    }
    /* a gap: its coordinator was loading */
    while (group->seen >= group->since && group->seen + 1 < lags->looks)
        group->lags[++group->seen % SERIES_STEPS] = NAN;
    group->lags[lags->looks % SERIES_STEPS] = lag < 0 ? NAN : (float)lag;
    group->seen = lags->looks;
    if (group->moved == 0 || group->committed != committed || lag <= 0)
        group->moved = group->seen;
    group->committed = committed;
}

/* Removes groups that were deleted or have had no offsets for a minute. */
static void forget_groups(struct lag_series *lags)
{
    bool found = true;

    while (found) { /* the map must not change during an iteration */
        size_t cursor = 0;
        struct str id;
        void *value;

        found = false;
        while (!found && hashmap_next(lags->groups, &cursor, &id, &value))
            found = ((struct charted_group *)value)->seen + MINUTE_STEPS < lags->looks;
        if (found)
            free(hashmap_remove(lags->groups, id));
    }
}

void lag_series_look(struct lag_series *lags, const struct api_env *env)
{
    struct group_look *look = group_look_new(env);

    pthread_mutex_lock(&lags->lock);
    lags->looks++;
    for (const struct seen_group *seen = look == NULL ? NULL : look->first; seen != NULL; seen = seen->next)
        look_at_group(lags, seen);
    forget_groups(lags);
    pthread_mutex_unlock(&lags->lock);
    group_look_free(look);
}

/* ---- reading ---- */

unsigned lag_series_read(struct lag_series *lags, struct str id, unsigned steps, double to[SERIES_STEPS])
{
    const struct charted_group *group;
    unsigned count = 0;

    pthread_mutex_lock(&lags->lock);
    group = hashmap_get(lags->groups, id);
    if (group != NULL) {
        uint64_t known = group->seen - group->since + 1;

        count = steps > SERIES_STEPS ? SERIES_STEPS : steps;
        count = count > known ? (unsigned)known : count;
        for (unsigned i = 0; i < count; i++)
            to[i] = (double)group->lags[(group->seen - count + 1 + i) % SERIES_STEPS];
    }
    pthread_mutex_unlock(&lags->lock);
    return count;
}

struct group_course lag_series_course(struct lag_series *lags, struct str id)
{
    struct group_course course = {0};
    const struct charted_group *group;

    pthread_mutex_lock(&lags->lock);
    group = hashmap_get(lags->groups, id);
    if (group != NULL) {
        uint64_t known = group->seen - group->since;
        float now = group->lags[group->seen % SERIES_STEPS];
        float before =
            group->lags[(group->seen - (known < MINUTE_STEPS ? known : MINUTE_STEPS)) % SERIES_STEPS];

        course.still_s = (int64_t)(group->seen - group->moved) * SERIES_STEP_S;
        course.trend = (now > before) - (now < before);
    }
    pthread_mutex_unlock(&lags->lock);
    return course;
}

static bool is_behind(const struct charted_group *group)
{
    float before = group->lags[(group->seen - MINUTE_STEPS) % SERIES_STEPS];

    if (group->seen - group->since < MINUTE_STEPS || !(before > 0))
        return false;
    for (unsigned i = 0; i < MINUTE_STEPS; i++) {
        if (!(group->lags[(group->seen - i) % SERIES_STEPS] > 0))
            return false;
    }
    return group->lags[group->seen % SERIES_STEPS] >= before;
}

int64_t lag_series_count_behind(struct lag_series *lags)
{
    size_t cursor = 0;
    int64_t count = 0;
    void *value;

    pthread_mutex_lock(&lags->lock);
    while (hashmap_next(lags->groups, &cursor, NULL, &value))
        count += is_behind(value);
    if (lags->looks <= MINUTE_STEPS)
        count = -1;
    pthread_mutex_unlock(&lags->lock);
    return count;
}
