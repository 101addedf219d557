/* Compares a topic's partitions with the free space of the directories that their replicas are in. The plan
 * can only take the sum of all disks, because the brokers choose the directories when they create
 * the topic. */
#include "broker/tools/undelete/topic_import.h"

#include "client/cli/ops/cli_sender.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "common/text/units.h"

#define REPLICAS_PAUSE_US   100000
#define REPLICAS_PAUSES_MAX 100

static bool is_replica_to_fill(const struct topic_import *import, const struct pst_replica_size *replica)
{
    return strcmp(replica->topic, import->name) == 0 && replica->partition >= 0 &&
           replica->partition < import->sources->topic->partition_count;
}

static bool lists_replicas_in_sync(const struct topic_import *import, const struct pst_log_dirs *dirs)
{
    struct live_topic now = {0};
    size_t count = 0;

    for (size_t i = 0; i < dirs->count; i++)
        for (size_t k = 0; k < dirs->dirs[i].replica_count; k++)
            count += strcmp(dirs->dirs[i].replicas[k].topic, import->name) == 0;
    return live_topic_describe(import->cli, import->name, &now) &&
           now.partition_count >= import->live.partition_count && count >= now.in_sync_count;
}

static void warn_of_unknown_space(const struct topic_import *import, const char *reason)
{
    cli_error(import->cli, "warning: the command cannot tell whether %s fits on the brokers' disks: %s",
              import->name, reason);
}

/* In a cluster, the brokers open a new topic's logs one after the other. Returns NULL after a warning. The
 * caller frees the result. */
static const struct pst_log_dirs *await_replica_dirs(const struct topic_import *import)
{
    for (int pauses = 0;; pauses++) {
        const struct pst_log_dirs *dirs;
        struct pst_error error;

        if (pst_describe_log_dirs(import->cli->client, -1, CLI_TIMEOUT_MS, &dirs, &error) != 0) {
            warn_of_unknown_space(import, error.code == PST_KAFKA_CLUSTER_AUTHORIZATION_FAILED
                                              ? "you may not describe the cluster"
                                              : error.text);
            return NULL;
        }
        if (lists_replicas_in_sync(import, dirs))
            return dirs;
        if (pauses == REPLICAS_PAUSES_MAX) {
            warn_of_unknown_space(import, "the brokers do not list all its replicas");
            return dirs;
        }
        pst_result_free(dirs);
        cli_sender_wait(NULL, REPLICAS_PAUSE_US);
    }
}

/* Sums up what the directory's replicas still lack of the first source. Unless `reads_records` is set, the
 * sizes of the objects count. */
static bool sum_missing_bytes(const struct topic_import *import, const struct pst_log_dir *dir,
                              bool reads_records, int64_t *ret)
{
    *ret = 0;
    for (size_t i = 0; i < dir->replica_count; i++) {
        const struct pst_replica_size *replica = &dir->replicas[i];
        const struct partition_history *history;
        int64_t bytes = 0;

        if (!is_replica_to_fill(import, replica))
            continue;
        history = &import->sources->partitions[replica->partition];
        if (!reads_records)
            bytes = history->object_bytes + history->copy_bytes;
        else if (!topic_import_measure(import, replica->partition, &bytes))
            return false;
        *ret += max_i64(bytes - replica->size_bytes, 0);
    }
    return true;
}

/* Above a disk limit, the broker would delete other topics' records, or those that have just come back. */
static int64_t room_under_limit(const struct pst_log_dir *dir, int64_t limit_bytes)
{
    if (limit_bytes <= 0)
        return INT64_MAX;
    for (size_t i = 0; i < dir->replica_count; i++)
        limit_bytes -= dir->replicas[i].size_bytes;
    return max_i64(limit_bytes, 0);
}

/* The objects also have aborted and deleted records and finished jobs, which do not come back. So the command
 * reads the records before it refuses. */
static bool check_space_of_dir(const struct topic_import *import, const struct pst_log_dir *dir,
                               int64_t limit_bytes)
{
    int64_t room_bytes = min_i64(dir->usable_bytes, room_under_limit(dir, limit_bytes));
    char needed[UNITS_TEXT_BYTES], usable[UNITS_TEXT_BYTES];
    int64_t bytes;

    if (!sum_missing_bytes(import, dir, false, &bytes) ||
        (bytes > room_bytes && !sum_missing_bytes(import, dir, true, &bytes)))
        return false;
    if (bytes <= room_bytes)
        return true;
    cli_error(import->cli, "%s needs %s in %s of broker %d, which has %s %s, and run the command again",
              import->name, units_format_size(bytes, needed), dir->path, dir->broker,
              units_format_size(room_bytes, usable),
              room_bytes < dir->usable_bytes
                  ? "left under its disk limit; raise " DISK_LIMIT_KEY " or delete records"
                  : "of free space; make room, or wait until the deleted topic's files are gone");
    return false;
}

bool disk_space_check(const struct topic_import *import)
{
    const struct pst_log_dirs *dirs;
    bool fits = true;

    if (!import->plan.stays_on_disk)
        return true;
    dirs = await_replica_dirs(import);
    for (size_t i = 0; dirs != NULL && i < dirs->count; i++)
        if (dirs->dirs[i].usable_bytes >= 0)
            fits &= check_space_of_dir(import, &dirs->dirs[i], dirs->limits[i].limit_bytes);
    pst_result_free(dirs);
    return fits;
}
