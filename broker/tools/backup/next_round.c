#include "broker/tools/backup/next_round.h"

#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "common/minmax.h"
#include "common/os/clock.h"

#include <stdlib.h>

#define ROUND_POLL_US 900000
/* With a short interval, a round can take longer than the silence that its broker has announced. */
#define SLOW_ROUND_MS 60000

/* Whether the series has the last manifest of a run: a head, or the empty one that precedes the first round.
 */
static bool is_end_of_run(const struct manifest_series *series)
{
    return manifest_series_is_head(series) ||
           (series->header.is_empty && series->header.ancestors.count == 0 &&
            series->replaced_ms == MANIFEST_NOT_REPLACED);
}

/* Only the copy of a log shows a clean stop, so a broker without one counts as running. */
static bool shows_clean_stop(const struct manifest_index *index, const struct manifest_series *series)
{
    struct bucket_manifest manifest;
    struct store_error error;
    bool is_final = false;

    if (manifest_index_get(index, series->last->name.id, &manifest, &error) == PST_OK)
        for (size_t i = 0; i < manifest.log_count; i++)
            is_final |= manifest.logs[i].is_final;
    bucket_manifest_free(&manifest);
    return is_final;
}

static bool have_all_brokers_stopped(const struct manifest_index *index)
{
    size_t count = 0;

    for (size_t i = 0; i < index->series_count; i++) {
        if (!is_end_of_run(&index->series[i]))
            continue;
        if (!shows_clean_stop(index, &index->series[i]))
            return false;
        count++;
    }
    return count > 0;
}

static bool may_any_broker_publish(const struct manifest_index *index, int64_t now_ms)
{
    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *series = &index->series[i];

        if (is_end_of_run(series) &&
            llabs(now_ms - series->last->stored_ms) - SLOW_ROUND_MS < series->header.silence_ms)
            return true;
    }
    return false;
}

static bool has_head_after(const struct manifest_index *index, int64_t time_ms)
{
    for (size_t i = 0; i < index->series_count; i++)
        if (manifest_series_is_head(&index->series[i]) && index->series[i].last->name.time_ms > time_ms)
            return true;
    return false;
}

/* A round's time is that of its beginning, by its broker's clock. That clock may be ahead of ours, so the
 * round must also be newer than all that the bucket has now. */
static int64_t latest_known_time_ms(const struct manifest_index *index)
{
    int64_t time_ms = clock_wall_ms(&real_clock);

    for (size_t i = 0; i < index->series_count; i++)
        if (manifest_series_is_head(&index->series[i]))
            time_ms = max_i64(time_ms, index->series[i].last->name.time_ms);
    return time_ms;
}

bool bucket_await_next_round(struct bucket_contents *bucket, bool *ret_is_current)
{
    struct manifest_index *index = &bucket->index;
    int64_t after_ms = latest_known_time_ms(index);
    bool is_announced = bucket->cli->quiet;
    struct store_error error;

    *ret_is_current = have_all_brokers_stopped(index);
    while (!*ret_is_current && may_any_broker_publish(index, clock_wall_ms(&real_clock))) {
        if (!is_announced)
            cli_error(bucket->cli,
                      "waiting for the next round, which a running broker makes every ten minutes by "
                      "default; if no broker runs, use --no-wait");
        is_announced = true;
        cli_sender_wait(NULL, ROUND_POLL_US);
        if (manifest_index_read(index, &error) != PST_OK)
            return bucket_fail(bucket, &error);
        *ret_is_current = has_head_after(index, after_ms);
    }
    if (!*ret_is_current)
        cli_error(bucket->cli,
                  "warning: no broker has made a new round, so the bucket may not know of the latest "
                  "deletions; if a broker comes back, run the command again");
    return true;
}
