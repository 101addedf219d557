#include "broker/services/admin/metrics/metrics_dirs.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/log/sizing/window_budget.h"
#include "broker/core/log/write.h"
#include "common/meter/histogram.h"
#include "common/os/transport.h"
#include "common/text/prometheus.h"

#include <stdio.h>

static void begin_dir(struct buf *to, const char *name, const struct log_dir *dir)
{
    metric_name(to, name);
    metric_label(to, "dir", str_of(log_dir_path(dir)));
}

static void write_flushes(struct log_dir *dir, struct buf *to)
{
    static const uint64_t bounds_us[] = {100,   250,    500,    1000,   2500,    5000,    10000,   25000,
                                         50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000};
    struct histogram flushes;

    log_dir_syncs(dir, &flushes);
    for (size_t i = 0; i < sizeof bounds_us / sizeof bounds_us[0]; i++) {
        char bound[16];

        snprintf(bound, sizeof bound, "%g", (double)bounds_us[i] / 1e6);
        begin_dir(to, "penstock_log_flush_seconds_bucket", dir);
        metric_label(to, "le", str_of(bound));
        metric_value(to, (int64_t)histogram_count_to(&flushes, bounds_us[i]));
    }
    begin_dir(to, "penstock_log_flush_seconds_bucket", dir);
    metric_label(to, "le", STR_LITERAL("+Inf"));
    metric_value(to, (int64_t)flushes.count);
    begin_dir(to, "penstock_log_flush_seconds_sum", dir);
    metric_value_seconds(to, (int64_t)flushes.sum_us);
    begin_dir(to, "penstock_log_flush_seconds_count", dir);
    metric_value(to, (int64_t)flushes.count);
}

static void write_deleted(const struct log_dir *dir, struct buf *to)
{
    static const char *const reasons[LOG_DELETION_COUNT] = {[LOG_DELETED_BY_TIME] = "time",
                                                            [LOG_DELETED_BY_SIZE] = "size",
                                                            [LOG_DELETED_ON_REQUEST] = "request",
                                                            [LOG_DELETED_BY_DISK_LIMIT] = "disk_limit"};

    for (unsigned i = 0; i < LOG_DELETION_COUNT; i++) {
        begin_dir(to, "penstock_log_deleted_bytes_total", dir);
        metric_label(to, "reason", str_of(reasons[i]));
        metric_value(to, (int64_t)log_dir_deleted_bytes(dir, (enum log_deletion)i));
    }
}

static void write_space(const struct log_manager *logs, struct buf *to, const char *name, const char *help,
                        bool is_free)
{
    metric_family(to, name, "gauge", help);
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        int64_t total_bytes;
        int64_t free_bytes;

        if (log_dir_is_stalled(log_manager_dir(logs, i)) ||
            log_dir_space(log_manager_dir(logs, i), &total_bytes, &free_bytes) != PST_OK)
            continue;
        begin_dir(to, name, log_manager_dir(logs, i));
        metric_value(to, is_free ? free_bytes : total_bytes);
    }
}

static void write_inodes(const struct log_manager *logs, struct buf *to, const char *name, const char *help,
                         bool is_free)
{
    struct inode_counts inodes;

    metric_family(to, name, "gauge", help);
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        if (!node_count_inodes(log_manager_dir(logs, i), &inodes))
            continue;
        begin_dir(to, name, log_manager_dir(logs, i));
        metric_value(to, is_free ? inodes.free : inodes.total);
    }
}

static void write_compaction(struct log_manager *logs, struct buf *to)
{
    struct cleaner_counts counts;

    if (!cleaner_count(logs, &counts))
        return;
    metric_single(to, "penstock_compaction_read_bytes_total", "counter",
                  "Bytes read by finished compactions.", (int64_t)counts.read_bytes);
    metric_single(to, "penstock_compaction_written_bytes_total", "counter",
                  "Bytes written by finished compactions.", (int64_t)counts.written_bytes);
    metric_single(to, "penstock_compaction_waiting_partitions", "gauge",
                  "Partitions that are waiting for compaction.", counts.waiting);
    metric_single(to, "penstock_compaction_failed_partitions", "gauge",
                  "Partitions that cannot be compacted. The broker's log says why.", counts.failed);
    metric_family(
        to, "penstock_compaction_oldest_dirty_seconds", "gauge",
        "The longest time that a partition has been waiting for compaction, or 0 if none is waiting.");
    metric_name(to, "penstock_compaction_oldest_dirty_seconds");
    metric_value_seconds(to, counts.oldest_ms * 1000);
}

static void write_data_path(struct buf *to)
{
    static const char *const methods[WRITE_METHOD_COUNT] = {[WRITE_MMAP] = "mmap", [WRITE_PWRITEV] = "write"};
    struct window_budget used = window_budget_used();
    struct window_budget limits = window_budget_limits();

    metric_family(to, "penstock_log_appended_bytes_total", "counter",
                  "Bytes appended to partitions, by method: through a memory mapping or with a write call.");
    for (unsigned i = 0; i < WRITE_METHOD_COUNT; i++) {
        metric_name(to, "penstock_log_appended_bytes_total");
        metric_label(to, "method", str_of(methods[i]));
        metric_value(to, (int64_t)write_total_bytes((enum write_method)i));
    }
    metric_family(to, "penstock_log_paused_seconds_total", "counter",
                  "Time for which a saturated disk has paused writers, summed over producers, followers and "
                  "the broker's own copies.");
    metric_name(to, "penstock_log_paused_seconds_total");
    metric_value_seconds(to, disk_pause_total_us());
    metric_single(to, "penstock_sendfile_bytes_total", "counter",
                  "Bytes of records that were served with sendfile.", (int64_t)transport_sendfile_bytes());
    metric_single(to, "penstock_log_windows", "gauge", "Partitions that have a mapped window for appends.",
                  used.windows);
    metric_single(to, "penstock_log_windows_max", "gauge", "The limit on penstock_log_windows.",
                  limits.windows);
    metric_single(to, "penstock_log_window_bytes", "gauge", "Total size of the mapped windows.", used.bytes);
    metric_single(to, "penstock_log_window_bytes_max", "gauge", "The limit on penstock_log_window_bytes.",
                  limits.bytes);
}

static void write_scrub(struct log_manager *logs, struct buf *to)
{
    unsigned count = log_manager_dir_count(logs);

    metric_family(to, "penstock_log_scrub_read_bytes_total", "counter", "Bytes that the scrub has verified.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_scrub_read_bytes_total", log_manager_dir(logs, i));
        metric_value(to, (int64_t)log_manager_scrub_counts(logs, i).read_bytes);
    }
    metric_family(to, "penstock_log_scrub_damaged_segments_total", "counter",
                  "Segments that the scrub has found damaged or missing.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_scrub_damaged_segments_total", log_manager_dir(logs, i));
        metric_value(to, (int64_t)log_manager_scrub_counts(logs, i).damaged_segments);
    }
    metric_family(to, "penstock_log_scrub_completed_timestamp_seconds", "gauge",
                  "When the scrub last completed a pass through the log directory; 0 if that is unknown.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_scrub_completed_timestamp_seconds", log_manager_dir(logs, i));
        metric_value(to, log_manager_scrub_counts(logs, i).completed_ms / 1000);
    }
}

static void write_journals(struct log_manager *logs, struct buf *to)
{
    static const char *const metrics[JOURNAL_COUNTER_COUNT][2] = {
        [JOURNAL_ROUNDS] = {"penstock_log_journal_rounds_total",
                            "Writes of the directory's journal, each with one sync."},
        [JOURNAL_WRITTEN_BYTES] = {"penstock_log_journal_written_bytes_total",
                                   "Bytes of those writes, with their headers and padding."},
        [JOURNAL_CHECKPOINTS] = {"penstock_log_journal_checkpoints_total",
                                 "Times that the partitions were synced to free a file of the journal."},
        [JOURNAL_REFUSALS] =
            {"penstock_log_journal_refusals_total",
             "Times that a partition synced itself because the journal or the disk could not take more."},
    };

    for (enum journal_counter counter = 0; counter < JOURNAL_COUNTER_COUNT; counter++) {
        metric_family(to, metrics[counter][0], "counter", metrics[counter][1]);
        for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
            begin_dir(to, metrics[counter][0], log_manager_dir(logs, i));
            metric_value(to, (int64_t)journal_count(log_dir_journal(log_manager_dir(logs, i)), counter));
        }
    }
}

static void write_limit_gauge(struct log_manager *logs, struct buf *to, const char *name, const char *help,
                              int64_t (*value_of)(const struct log_dir_limit *limit))
{
    metric_family(to, name, "gauge", help);
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        struct log_dir *dir = log_manager_dir(logs, i);
        int64_t value = log_dir_has_limit(dir) ? value_of(log_dir_limit(dir)) : -1;

        if (value < 0)
            continue;
        begin_dir(to, name, dir);
        metric_value(to, value);
    }
}

static int64_t limit_bytes_of(const struct log_dir_limit *limit)
{
    return limit->bytes;
}

static int64_t limit_use_of(const struct log_dir_limit *limit)
{
    return limit->used_bytes;
}

static int64_t limit_history_of(const struct log_dir_limit *limit)
{
    int64_t from_ms = limit->history_from_ms;

    return from_ms > 0 ? from_ms / 1000 : -1;
}

static void write_disk_limit(struct log_manager *logs, struct buf *to)
{
    write_limit_gauge(logs, to, "penstock_log_dir_limit_bytes",
                      "The disk limit of the log directory, if it has one.", limit_bytes_of);
    write_limit_gauge(logs, to, "penstock_log_dir_limit_used_bytes",
                      "Size of the records and other files that count toward the disk limit.", limit_use_of);
    write_limit_gauge(
        logs, to, "penstock_log_dir_limit_history_timestamp_seconds",
        "The time to which the records reach back in the topics that the disk limit may shorten.",
        limit_history_of);
}

static void write_dir_flag(struct log_manager *logs, struct buf *to, const char *name, const char *help,
                           bool (*flag_of)(const struct log_dir *dir))
{
    metric_family(to, name, "gauge", help);
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        begin_dir(to, name, log_manager_dir(logs, i));
        metric_value(to, flag_of(log_manager_dir(logs, i)));
    }
}

void metrics_write_dirs(struct log_manager *logs, struct buf *to)
{
    unsigned count = log_manager_dir_count(logs);

    metric_family(
        to, "penstock_log_dir_online", "gauge",
        "1 if the log directory is online. A failed directory stays at 0 until the broker restarts.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_dir_online", log_manager_dir(logs, i));
        metric_value(to, !log_dir_is_offline(log_manager_dir(logs, i)));
    }
    write_dir_flag(logs, to, "penstock_log_dir_cordoned",
                   "1 if the log directory gets no new partitions (cordoned.log.dirs).", log_dir_is_cordoned);
    write_dir_flag(logs, to, "penstock_log_dir_full", "1 while producers are refused for lack of space.",
                   log_dir_is_full);
    write_dir_flag(logs, to, "penstock_log_dir_stalled", "1 while the directory's disk does not respond.",
                   log_dir_is_stalled);
    metric_family(to, "penstock_log_dir_set_aside_bytes", "gauge",
                  "Committed records that replicas had to give up, and that the directory still keeps.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_dir_set_aside_bytes", log_manager_dir(logs, i));
        metric_value(to, set_aside_committed_bytes(log_manager_dir(logs, i)));
    }
    metric_family(to, "penstock_log_dir_losses", "gauge",
                  "Losses of records in the directory that no operator has dismissed.");
    for (unsigned i = 0; i < count; i++) {
        if (log_dir_losses(log_manager_dir(logs, i)) == NULL) /* the directory could not be opened */
            continue;
        begin_dir(to, "penstock_log_dir_losses", log_manager_dir(logs, i));
        metric_value(to, log_dir_loss_count(log_manager_dir(logs, i)));
    }
    write_space(logs, to, "penstock_log_dir_free_bytes", "Free space of the directory's file system.", true);
    write_space(logs, to, "penstock_log_dir_total_bytes", "Size of the directory's file system.", false);
    write_inodes(logs, to, "penstock_log_dir_free_inodes", "Free inodes of the directory's file system.",
                 true);
    write_inodes(logs, to, "penstock_log_dir_total_inodes", "Inodes of the directory's file system.", false);
    metric_family(to, "penstock_log_flush_seconds", "histogram", "Time taken to sync records to disk.");
    for (unsigned i = 0; i < count; i++)
        write_flushes(log_manager_dir(logs, i), to);
    metric_family(to, "penstock_log_deleted_bytes_total", "counter",
                  "Bytes of deleted records, by reason: retention.ms, retention.bytes, a DeleteRecords "
                  "request or the disk limit.");
    for (unsigned i = 0; i < count; i++)
        write_deleted(log_manager_dir(logs, i), to);
    metric_family(to, "penstock_log_cold_read_bytes_total", "counter",
                  "Bytes that consumers fetched and that were not in the page cache.");
    for (unsigned i = 0; i < count; i++) {
        begin_dir(to, "penstock_log_cold_read_bytes_total", log_manager_dir(logs, i));
        metric_value(to, (int64_t)*log_dir_cold_bytes(log_manager_dir(logs, i)));
    }
    write_disk_limit(logs, to);
    write_scrub(logs, to);
    write_journals(logs, to);
    write_data_path(to);
    write_compaction(logs, to);
}
