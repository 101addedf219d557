#include "client/cli/cluster/largest_topics.h"

#include "client/cli/cluster/space_advice.h"
#include "client/cli/core/print.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "common/text/units.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define LARGEST_TOPICS_MAX 3u
#define LARGEST_TOPICS_MS  5000

static int by_replica_topic(const void *a, const void *b)
{
    const struct pst_replica_size *left = a, *right = b;

    return strcmp(left->topic, right->topic);
}

static int by_falling_replica_size(const void *a, const void *b)
{
    const struct pst_replica_size *left = a, *right = b;

    return (left->size_bytes < right->size_bytes) - (left->size_bytes > right->size_bytes);
}

/* Leaves one entry for each topic that has records, the largest first, and returns their number. */
static size_t sum_sizes_by_topic(struct pst_replica_size *sizes, size_t count)
{
    size_t topics = 0;

    qsort(sizes, count, sizeof *sizes, by_replica_topic);
    for (size_t i = 0; i < count; i++) {
        if (topics > 0 && by_replica_topic(&sizes[topics - 1], &sizes[i]) == 0)
            sizes[topics - 1].size_bytes += sizes[i].size_bytes;
        else if (sizes[i].size_bytes > 0)
            sizes[topics++] = sizes[i];
    }
    qsort(sizes, topics, sizeof *sizes, by_falling_replica_size);
    return topics;
}

/* The broker's reserve is far smaller than this. The disk's size and its other files then say nothing. */
static bool is_full_by_quota(const struct pst_log_dir *dir)
{
    return dir->total_bytes > 0 && dir->usable_bytes > dir->total_bytes / 10;
}

/* A disk that fills although its limit can be met has files that the limit does not count. Returns whether it
 * has printed a way out. */
static bool advise_on_limit(const struct cli *cli, const struct pst_log_dirs *found, size_t index)
{
    const struct pst_log_dir *dir = &found->dirs[index];
    const struct pst_dir_limit_use *use = &found->limit_uses[index];
    int64_t limit_bytes = found->limits[index].limit_bytes, used_bytes = dir->total_bytes - dir->usable_bytes;
    int64_t lower_mb = (min_i64(use->used_bytes, limit_bytes) - dir->total_bytes / 10) / 1000000;
    char counted[UNITS_TEXT_BYTES], other[UNITS_TEXT_BYTES], value[UNITS_TEXT_BYTES];
    struct disk_limit lower;

    if (use->used_bytes == 0 || use->spared_bytes > limit_bytes)
        return false;
    printf("  the disk limit counts %s here, and other files take %s, so look for those first\n",
           units_format_size(use->used_bytes, counted),
           units_format_size(max_i64(used_bytes - use->used_bytes, 0), other));
    snprintf(value, sizeof value, "%" PRId64 "MB", lower_mb);
    if (!disk_limit_parse(str_of(value), &lower) || lower.bytes <= use->spared_bytes)
        return false;
    printf("  to give up the oldest records instead, run `penstock configs set -n %" PRId32 " " DISK_LIMIT_KEY
           "=%s",
           dir->broker, value);
    cli_print_cluster_flags(cli, stdout);
    puts("`, which shows its plan and then needs --execute");
    return true;
}

static void print_largest_in_dir(const struct cli *cli, const struct describe_log_dirs_response *health,
                                 const struct pst_log_dirs *found, size_t index)
{
    const struct pst_log_dir *dir = &found->dirs[index];
    struct pst_replica_size *sizes = malloc(dir->replica_count * sizeof *sizes);
    int64_t topic_bytes = 0, used_bytes = dir->total_bytes - dir->usable_bytes;
    size_t count;

    if (sizes == NULL)
        return;
    memcpy(sizes, dir->replicas, dir->replica_count * sizeof *sizes);
    count = sum_sizes_by_topic(sizes, dir->replica_count);
    for (size_t i = 0; i < count && i < LARGEST_TOPICS_MAX; i++)
        cli_printf(stdout, "%s %s (%.1f MB)", i == 0 ? "  largest topics:" : ",", sizes[i].topic,
                   (double)sizes[i].size_bytes / 1e6);
    if (count > 0)
        putchar('\n');
    for (size_t i = 0; i < count; i++)
        topic_bytes += sizes[i].size_bytes;
    if (is_full_by_quota(dir))
        puts("  the file system refuses writes although it reports free space, so check its quota first");
    else if (advise_on_limit(cli, found, index))
        count = 0;
    else if (topic_bytes < used_bytes / 2)
        printf("  the topics here have only %.1f of the %.1f MB in use, so look for other files first\n",
               (double)topic_bytes / 1e6, (double)used_bytes / 1e6);
    for (size_t i = 0; i < count && !print_space_advice(cli, health, sizes[i].topic); i++)
        if (i == 0)
            cli_printf(stdout,
                       "  do not delete %s: the broker compacts such topics by itself, so wait a minute "
                       "before you give up other records\n",
                       sizes[i].topic);
    free(sizes);
}

void print_largest_topics(const struct cli *cli, const struct judged_broker *broker, struct str path)
{
    const struct pst_log_dirs *found;

    if (pst_describe_log_dirs(cli->client, broker->id, LARGEST_TOPICS_MS, &found, NULL) != 0)
        return;
    for (size_t i = 0; i < found->count; i++) {
        if (found->dirs[i].replica_count == 0 || !str_equal_text(path, found->dirs[i].path))
            continue;
        print_largest_in_dir(cli, broker->health, found, i);
        if (found->limits[i].limit_bytes == 0 && !is_full_by_quota(&found->dirs[i]))
            puts("  with the setting " DISK_LIMIT_KEY
                 "=80%, the broker deletes the oldest records before the disk fills");
    }
    pst_result_free(found);
}
