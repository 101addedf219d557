#include "client/cli/core/record_counts.h"

#include "client/admin/admin_offsets.h"
#include "common/minmax.h"
#include "common/os/clock.h"

#include <stdlib.h>
#include <string.h>

struct range_listing {
    const struct cli *cli;
    const char *topic;
    int32_t first;
    size_t count;
    int64_t timeout_ms;
    struct record_range *ranges;
    struct pst_offset_query *queries; /* one for each partition that had no error before the last request */
    struct offset_gaps *gaps;         /* one for each query */
    size_t query_count;
    struct pst_error *error;
};

static struct record_range *range_of_query(const struct range_listing *listing, size_t i)
{
    return &listing->ranges[listing->queries[i].partition - listing->first];
}

static bool query_offsets_at(struct range_listing *listing, int64_t time, struct offset_gaps *ret_gaps)
{
    listing->query_count = 0;
    for (size_t i = 0; i < listing->count; i++)
        if (listing->ranges[i].code == 0)
            listing->queries[listing->query_count++] =
                (struct pst_offset_query){listing->topic, listing->first + (int32_t)i, time};
    if (admin_list_uncommitted_offsets(listing->cli->client, listing->queries, listing->query_count,
                                       listing->timeout_ms, ret_gaps, listing->error) != 0)
        return false;
    for (size_t i = 0; i < listing->query_count; i++)
        range_of_query(listing, i)->code = listing->queries[i].outcome.code;
    return true;
}

static bool list_range_starts(struct range_listing *listing)
{
    bool ok = query_offsets_at(listing, PST_TIME_EARLIEST, NULL);

    for (size_t i = 0; ok && i < listing->query_count; i++)
        range_of_query(listing, i)->start = listing->queries[i].offset;
    return ok;
}

static bool list_range_ends(struct range_listing *listing)
{
    bool ok = query_offsets_at(listing, PST_TIME_LATEST, listing->gaps);

    for (size_t i = 0; ok && i < listing->query_count; i++) {
        struct record_range *range = range_of_query(listing, i);

        range->end = range->at_time = listing->queries[i].offset;
        range->gaps = listing->gaps[i];
    }
    return ok;
}

static bool list_range_times(struct range_listing *listing, int64_t time_ms)
{
    bool ok = query_offsets_at(listing, time_ms, NULL);

    for (size_t i = 0; ok && i < listing->query_count; i++) {
        struct record_range *range = range_of_query(listing, i);

        if (listing->queries[i].offset >= 0)
            range->at_time = min_i64(listing->queries[i].offset, range->end);
    }
    return ok;
}

/* The ends are listed before the time is looked up. Otherwise a record that arrives between the two requests
 * would count as older than the time. */
struct record_range *record_ranges_list(const struct cli *cli, const char *topic, int32_t first, size_t count,
                                        int64_t time_ms, int64_t timeout_ms, struct pst_error *error)
{
    struct range_listing listing = {cli, topic, first, count, timeout_ms, .error = error};
    bool ok;

    *error = (struct pst_error){PST_ERR_NO_MEMORY, "out of memory"};
    listing.ranges = calloc(count + 1, sizeof *listing.ranges);
    listing.queries = calloc(count + 1, sizeof *listing.queries);
    listing.gaps = calloc(count + 1, sizeof *listing.gaps);
    ok = listing.ranges != NULL && listing.queries != NULL && listing.gaps != NULL &&
         list_range_starts(&listing) && list_range_ends(&listing) &&
         (time_ms < 0 || list_range_times(&listing, time_ms));
    free(listing.queries);
    free(listing.gaps);
    if (ok)
        return listing.ranges;
    free(listing.ranges);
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
