#include "protocol/health_report.h"

#include <inttypes.h>
#include <stdio.h>

#define DISK_LOW_PERCENT 10

static const struct {
    const char *name;
    enum health_level level;
    const char *one; /* the subject, after its count; NULL: the text has no count */
    const char *many;
    const char *text;
} checks[CHECK_COUNT] = {
    [CHECK_DIR_FAILED] = {"dir_failed", HEALTH_LEVEL_BAD, "log directory has", "log directories have",
                          "failed: repair the disk and restart the broker"},
    [CHECK_DISK_FULL] = {"disk_full", HEALTH_LEVEL_BAD, "log directory is", "log directories are",
                         "full, so producers are refused: shorten retention or delete topics"},
    [CHECK_NO_CONTROLLER] = {"no_controller", HEALTH_LEVEL_BAD, NULL, NULL,
                             "no controller is active, so no broker can fail over: start a majority of them"},
    [CHECK_NO_LEADER] = {"no_leader", HEALTH_LEVEL_BAD, "partition is", "partitions are",
                         "offline and cannot be read or written"},
    [CHECK_DAMAGED] = {"damaged", HEALTH_LEVEL_BAD, "partition has", "partitions have",
                       "damaged records that consumers cannot read: see log.damaged in the broker's log"},
    [CHECK_UNDER_MIN_ISR] = {"under_min_insync", HEALTH_LEVEL_BAD, "partition is", "partitions are",
                             "below min.insync.replicas, so producers with acks=all are refused"},
    [CHECK_BROKER_DOWN] = {"broker_down", HEALTH_LEVEL_DEGRADED, "broker is", "brokers are", "down"},
    [CHECK_CONTROLLER_DOWN] = {"controller_down", HEALTH_LEVEL_DEGRADED, "controller is", "controllers are",
                               "down"},
    [CHECK_UNDER_REPLICATED] = {"under_replicated", HEALTH_LEVEL_DEGRADED, "partition is", "partitions are",
                                "under-replicated"},
    [CHECK_REQUESTS_FAILING] = {"requests_failing", HEALTH_LEVEL_DEGRADED, NULL, NULL,
                                "requests have been failing with broker errors for a minute: see the "
                                "broker's log"},
    [CHECK_DISK_LOW] = {"disk_low", HEALTH_LEVEL_AT_RISK, "log directory has", "log directories have",
                        "less than 10 % free space"},
    [CHECK_DISK_FILLING] = {"disk_filling", HEALTH_LEVEL_AT_RISK, NULL, NULL,
                            "the disk will be full within a day at the current rate"},
};

void health_report_add(struct health_report *report, enum health_check check)
{
    if (check != CHECK_PASSED)
        report->counts[check]++;
}

enum health_level health_report_level(const struct health_report *report)
{
    enum health_level worst = report->is_incomplete ? HEALTH_LEVEL_UNKNOWN : HEALTH_LEVEL_OK;

    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (report->counts[check] > 0 && checks[check].level > worst)
            worst = checks[check].level;
    }
    return worst;
}

enum health_level health_check_level(enum health_check check)
{
    return check == CHECK_PASSED ? HEALTH_LEVEL_OK : checks[check].level;
}

const char *health_check_name(enum health_check check)
{
    return checks[check].name;
}

void health_check_describe(enum health_check check, int64_t count, char to[HEALTH_TEXT_BYTES])
{
    if (checks[check].one == NULL)
        snprintf(to, HEALTH_TEXT_BYTES, "%s", checks[check].text);
    else
        snprintf(to, HEALTH_TEXT_BYTES, "%" PRId64 " %s %s", count,
                 count == 1 ? checks[check].one : checks[check].many, checks[check].text);
}

enum health_check health_of_disk(const struct disk_facts *disk)
{
    if (disk->has_failed)
        return CHECK_DIR_FAILED;
    if (disk->is_full)
        return CHECK_DISK_FULL;
    if (disk->free_bytes >= 0 && disk->free_bytes < disk->total_bytes / 100 * DISK_LOW_PERCENT)
        return CHECK_DISK_LOW;
    return CHECK_PASSED;
}

/* A broker reserves at most 1% of the disk, and accepts records again when free space is 10% above the
 * reserve. */
bool disk_is_within_reserve(int64_t total_bytes, int64_t free_bytes)
{
    int64_t reserve = total_bytes / 100 < DISK_RESERVE_DEFAULT ? total_bytes / 100 : DISK_RESERVE_DEFAULT;

    return total_bytes > 0 && free_bytes >= 0 && free_bytes < reserve + reserve / 10;
}

/* Replicas that a reassignment is adding do not count as missing from the ISR. */
enum health_check health_of_partition(const struct isr_facts *partition)
{
    if (!partition->has_leader)
        return CHECK_NO_LEADER;
    if (partition->in_sync + partition->adding >= partition->replicas)
        return CHECK_PASSED;
    return partition->in_sync < partition->min_in_sync ? CHECK_UNDER_MIN_ISR : CHECK_UNDER_REPLICATED;
}
