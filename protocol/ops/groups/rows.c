#include "protocol/ops/groups/rows.h"

#include "common/bisect.h"
#include "common/compare.h"
#include "common/minmax.h"

#include <string.h>

static size_t place_of_row(const struct group_lag *lags, struct str topic, int32_t partition)
{
    size_t at;

    BISECT(at, (size_t)lags->count,
           compare_numbered_names(lags->at[at].topic, lags->at[at].partition, topic, partition) < 0);
    return at;
}

const struct partition_lag *group_lag_find(const struct group_lag *lags, struct str topic, int32_t partition)
{
    size_t at = place_of_row(lags, topic, partition);

    return at < (size_t)lags->count && lags->at[at].partition == partition &&
                   str_equal(lags->at[at].topic, topic)
               ? &lags->at[at]
               : NULL;
}

struct partition_lag *group_lag_add(struct group_lag *lags, struct arena *arena, struct str topic,
                                    int32_t partition)
{
    size_t at = place_of_row(lags, topic, partition), count = (size_t)lags->count;

    if (group_lag_find(lags, topic, partition) != NULL)
        return &lags->at[at];
    if (lags->count >= lags->capacity) {
        struct partition_lag *more = arena_array(arena, 2 * count + 1, sizeof *more);

        if (more == NULL)
            return NULL;
        lags->at = count == 0 ? more : memcpy(more, lags->at, count * sizeof *more);
        lags->capacity = 2 * lags->count + 1;
    }
    memmove(&lags->at[at + 1], &lags->at[at], (count - at) * sizeof *lags->at);
    lags->count++;
    lags->at[at] = (struct partition_lag){topic, partition, -1, {.committed = -1, .start = -1, .end = -1}};
    return &lags->at[at];
}

void partition_lag_set_share(struct partition_lag *row, enum kafka_error error, int64_t start_offset,
                             int64_t lag)
{
    row->offsets.committed = error == KAFKA_NONE ? start_offset : -1;
    row->has_share_lag = error != KAFKA_NONE || start_offset >= 0;
    row->share_lag = error == KAFKA_NONE ? lag : -1;
}

/* Where offsets after the commit are finished too, this lowers the end, so that only the lag remains. */
static struct consumer_offsets offsets_for_lag(const struct partition_lag *row)
{
    struct consumer_offsets offsets = row->offsets;
    int64_t lag = row->has_share_lag ? consumer_share_lag(offsets, row->share_lag) : 0;

    if (lag < 0)
        offsets.end = -1;
    else if ((row->has_only_markers || row->has_share_lag) && consumer_lag(offsets) > lag)
        offsets.end -= consumer_lag(offsets) - lag;
    return offsets;
}

int64_t partition_lag_records(const struct partition_lag *row)
{
    return consumer_lag(offsets_for_lag(row));
}

void group_lag_total(struct group_lag *lags)
{
    lags->total = LAG_TOTAL_INIT;
    lags->total.unknown = lags->error != KAFKA_NONE;
    for (int32_t i = 0; i < lags->count; i++)
        if (!lags->at[i].is_left)
            lag_total_add(&lags->total, offsets_for_lag(&lags->at[i]));
}

/* Applications commit the last record's offset + 1, which is the offset of its transaction's marker. */
void partition_lag_set_next(struct partition_lag *row, struct next_record next)
{
    row->has_next = true;
    row->has_only_markers = !row->has_share_lag && next.offset >= row->offsets.end;
    row->age_ms = next.age_ms;
}

bool partition_lag_lacks_next(const struct partition_lag *row, int64_t lag_max)
{
    int64_t lag = partition_lag_records(row);

    return !row->has_next && lag > 0 && lag <= lag_max;
}

int64_t partition_lag_age_ms(const struct partition_lag *row)
{
    int64_t lag = partition_lag_records(row);

    return lag <= 0 ? lag : row->has_next ? row->age_ms : -1;
}

struct group_age group_lag_age(const struct group_lag *lags)
{
    struct group_age age = {.oldest_ms = -1, .is_complete = true};

    for (int32_t i = 0; i < lags->count; i++) {
        if (lags->at[i].is_left || partition_lag_records(&lags->at[i]) <= 0)
            continue;
        age.is_complete &= partition_lag_age_ms(&lags->at[i]) >= 0;
        age.oldest_ms = max_i64(age.oldest_ms, partition_lag_age_ms(&lags->at[i]));
    }
    if (lags->total.records == 0 && lags->total.unknown == 0)
        age.oldest_ms = 0;
    return age;
}

int64_t group_lag_held(const struct group_lag *lags)
{
    int64_t held = 0;

    for (int32_t i = 0; i < lags->count; i++)
        held += lags->at[i].held;
    return held;
}
