#include "client/cli/core/record_counts.h"

#include "common/minmax.h"
#include "common/os/clock.h"

#include <stdlib.h>
#include <string.h>

static bool list_topic_offsets(const struct cli *cli, const struct pst_topic_info *topic,
                               int64_t timestamp_ms, struct pst_offset_query *ret)
{
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].leader < 0)
            return false;
        ret[i] = (struct pst_offset_query){topic->name, topic->partitions[i].partition, timestamp_ms};
    }
    if (pst_list_offsets(cli->client, ret, topic->partition_count, CLI_CONNECT_MS, NULL) != 0)
        return false;
    for (size_t i = 0; i < topic->partition_count; i++)
        if (ret[i].outcome.code != 0)
            return false;
    return true;
}

static int64_t count_beyond_size(const struct record_limits *limits, const struct pst_offset_query *partition,
                                 int64_t count)
{
    int64_t bytes = -1; /* of the largest replica */

    if (limits->bytes < 0 || count == 0)
        return 0;
    for (size_t i = 0; limits->sizes != NULL && i < limits->sizes->count; i++) {
        const struct pst_log_dir *dir = &limits->sizes->dirs[i];

        for (size_t k = 0; k < dir->replica_count; k++)
            if (dir->replicas[k].partition == partition->partition &&
                strcmp(dir->replicas[k].topic, partition->topic) == 0)
                bytes = max_i64(bytes, dir->replicas[k].size_bytes);
    }
    if (bytes < 0)
        return RECORDS_UNKNOWN;
    return bytes <= limits->bytes ? 0
                                  : count - (int64_t)((double)count * (double)limits->bytes / (double)bytes);
}

/* `starts` has room for three queries per partition. */
static int64_t count_in_partitions(const struct cli *cli, const struct pst_topic_info *topic,
                                   const struct record_limits *limits, struct pst_offset_query *starts)
{
    struct pst_offset_query *ends = starts + topic->partition_count, *young = ends + topic->partition_count;
    bool has_age = limits != NULL && limits->age_ms >= 0;
    int64_t total = 0;

    if (!list_topic_offsets(cli, topic, PST_TIME_EARLIEST, starts) ||
        !list_topic_offsets(cli, topic, PST_TIME_LATEST, ends) ||
        (has_age &&
         !list_topic_offsets(cli, topic, max_i64(clock_wall_ms(&real_clock) - limits->age_ms, 0), young)))
        return RECORDS_UNKNOWN;
    for (size_t i = 0; i < topic->partition_count; i++) {
        int64_t all = max_i64(ends[i].offset - starts[i].offset, 0);
        int64_t count = limits == NULL ? all : count_beyond_size(limits, &starts[i], all);

        if (has_age && count >= 0)
            count = max_i64(count, young[i].offset < 0 ? all : young[i].offset - starts[i].offset);
        total = records_sum(total, count);
    }
    return total;
}

int64_t records_count(const struct cli *cli, const char *topic, const struct record_limits *limits,
                      pst_err_t *ret_code)
{
    const struct pst_topics *found = NULL;
    pst_err_t code = pst_describe_topics(cli->client, &topic, 1, CLI_CONNECT_MS, &found, NULL);
    int64_t count = RECORDS_UNKNOWN;

    if (code == 0 && found->count == 1 && (code = found->topics->code) == 0) {
        struct pst_offset_query *queries = calloc(3 * found->topics->partition_count + 1, sizeof *queries);

        if (queries != NULL)
            count = count_in_partitions(cli, found->topics, limits, queries);
        free(queries);
    }
    pst_result_free(found);
    if (ret_code != NULL)
        *ret_code = code;
    return count;
}
