#include "client/cli/core/record_counts.h"

#include "client/admin/admin_offsets.h"
#include "common/minmax.h"
#include "common/os/clock.h"

#include <stdlib.h>
#include <string.h>

/* The ends are listed before the time is looked up.  Otherwise a record that arrives between the two requests
 * would count as older than the time. */
struct record_range *record_ranges_list(const struct cli *cli, const char *topic, int32_t first, size_t count,
                                        int64_t time_ms, int64_t timeout_ms, struct pst_error *error)
{
    const int64_t times[] = {PST_TIME_EARLIEST, PST_TIME_LATEST, time_ms};
    struct pst_offset_query *queries = calloc(count + 1, sizeof *queries);
    struct offset_gaps *gaps = calloc(count + 1, sizeof *gaps);
    struct record_range *ranges = calloc(count + 1, sizeof *ranges);
    bool ok = queries != NULL && gaps != NULL && ranges != NULL;

    *error = (struct pst_error){PST_ERR_NO_MEMORY, "out of memory"};
    for (const int64_t *time = times; ok && time < times + (time_ms < 0 ? 2 : 3); time++) {
        size_t asked = 0;

        for (size_t i = 0; i < count; i++)
            if (ranges[i].code == 0)
                queries[asked++] = (struct pst_offset_query){topic, first + (int32_t)i, *time};
        ok = admin_list_uncommitted_offsets(cli->client, queries, asked, timeout_ms,
                                            *time == PST_TIME_LATEST ? gaps : NULL, error) == 0;
        for (size_t i = 0; ok && i < asked; i++) {
            struct record_range *range = &ranges[queries[i].partition - first];

            range->code = queries[i].outcome.code;
            if (*time == PST_TIME_EARLIEST) {
                range->start = queries[i].offset;
            } else if (*time == PST_TIME_LATEST) {
                range->end = range->at_time = queries[i].offset;
                range->gaps = gaps[i];
            } else if (queries[i].offset >= 0) {
                range->at_time = min_i64(queries[i].offset, range->end);
            }
        }
    }
    free(queries);
    free(gaps);
    if (ok)
        return ranges;
    free(ranges);
    return NULL;
}

static int64_t count_beyond_size(const struct record_limits *limits, const char *topic, int32_t partition,
                                 int64_t count)
{
    int64_t bytes = -1; /* of the largest replica */

    if (limits->bytes < 0 || count == 0)
        return 0;
    for (size_t i = 0; limits->sizes != NULL && i < limits->sizes->count; i++) {
        const struct pst_log_dir *dir = &limits->sizes->dirs[i];

        for (size_t k = 0; k < dir->replica_count; k++)
            if (dir->replicas[k].partition == partition && strcmp(dir->replicas[k].topic, topic) == 0)
                bytes = max_i64(bytes, dir->replicas[k].size_bytes);
    }
    if (bytes < 0)
        return RECORDS_UNKNOWN;
    return bytes <= limits->bytes ? 0
                                  : count - (int64_t)((double)count * (double)limits->bytes / (double)bytes);
}

static int64_t count_in_partitions(const struct cli *cli, const struct pst_topic_info *topic,
                                   const struct record_limits *limits)
{
    bool has_age = limits != NULL && limits->age_ms >= 0;
    int64_t time_ms = has_age ? max_i64(clock_wall_ms(&real_clock) - limits->age_ms, 0) : -1, total = 0;
    struct record_range *ranges;
    struct pst_error error;

    for (size_t i = 0; i < topic->partition_count; i++)
        if (topic->partitions[i].leader < 0)
            return RECORDS_UNKNOWN;
    ranges = record_ranges_list(cli, topic->name, 0, topic->partition_count, time_ms, CLI_CONNECT_MS, &error);
    if (ranges == NULL)
        return RECORDS_UNKNOWN;
    for (size_t i = 0; i < topic->partition_count; i++) {
        const struct record_range *range = &ranges[i];
        int64_t all = offset_gaps_count_records(&range->gaps, range->start, range->end);
        int64_t count = limits == NULL ? all : count_beyond_size(limits, topic->name, (int32_t)i, all);

        if (has_age && count >= 0)
            count = max_i64(count, offset_gaps_count_records(&range->gaps, range->start, range->at_time));
        total = records_sum(total, range->code != 0 ? RECORDS_UNKNOWN : count);
    }
    free(ranges);
    return total;
}

int64_t records_count(const struct cli *cli, const char *topic, const struct record_limits *limits,
                      pst_err_t *ret_code)
{
    const struct pst_topics *found = NULL;
    pst_err_t code = pst_describe_topics(cli->client, &topic, 1, CLI_CONNECT_MS, &found, NULL);
    int64_t count = RECORDS_UNKNOWN;

    if (code == 0 && found->count == 1 && (code = found->topics->code) == 0)
        count = count_in_partitions(cli, found->topics, limits);
    pst_result_free(found);
    if (ret_code != NULL)
        *ret_code = code;
    return count;
}
