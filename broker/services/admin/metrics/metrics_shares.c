#include "broker/services/admin/metrics/metrics_shares.h"

#include "broker/core/share/share_stats.h"
#include "common/os/memory_budget.h"
#include "common/text/prometheus.h"
#include "protocol/error_codes.h"

#define FIGURES_BYTES_MAX (256u << 20)

enum share_gauge {
    SHARE_ACQUIRED,
    SHARE_DELAYED,
    SHARE_BEHIND_KEYS,
    SHARE_ARCHIVING,
    SHARE_LETTERS_FAILING,
    SHARE_BLOCKED,
    SHARE_GAUGES
};

static const struct {
    const char *name;
    const char *help;
} share_gauges[SHARE_GAUGES] = {
    [SHARE_ACQUIRED] = {"penstock_share_acquired_records", "Records that members hold."},
    [SHARE_DELAYED] = {"penstock_share_backoff_records",
                       "Records that wait for the end of their retry back-off."},
    [SHARE_BEHIND_KEYS] = {"penstock_share_key_waiting_records",
                           "Records that wait for an earlier record with the same key."},
    [SHARE_ARCHIVING] = {"penstock_share_dead_letters_waiting",
                         "Records whose dead letter has not been written yet."},
    [SHARE_LETTERS_FAILING] =
        {"penstock_share_dead_letters_failing_partitions",
         "Partitions whose last attempt to write dead letters failed. The log has the reason."},
    [SHARE_BLOCKED] = {"penstock_share_window_blocked_seconds",
                       "The longest time for which waiting records have kept a partition from delivering new "
                       "records, or 0 if they do not now."},
};

static int64_t add_to_share_gauge(enum share_gauge gauge, int64_t value,
                                  const struct share_partition_stats *stats)
{
    switch (gauge) {
    case SHARE_ACQUIRED:
        return value + stats->acquired;
    case SHARE_DELAYED:
        return value + stats->delayed;
    case SHARE_BEHIND_KEYS:
        return value + stats->behind_keys;
    case SHARE_ARCHIVING:
        return value + stats->archiving;
    case SHARE_LETTERS_FAILING:
        return value + (stats->dead_letter_error != KAFKA_NONE);
    default:
        return stats->blocked_ms > value ? stats->blocked_ms : value;
    }
}

static void write_share_gauge(const struct share_stats *stats, enum share_gauge gauge, struct buf *to)
{
    int64_t value = 0;

    metric_family(to, share_gauges[gauge].name, "gauge", share_gauges[gauge].help);
    for (uint32_t i = 0; i < stats->partition_count; i++) {
        const struct share_partition_stats *at = &stats->partitions[i];

        value = add_to_share_gauge(gauge, value, at);
        if (i + 1 < stats->partition_count && str_equal(at[1].group_id, at->group_id) &&
            str_equal(at[1].topic, at->topic))
            continue;
        metric_name(to, share_gauges[gauge].name);
        metric_label(to, "group", at->group_id);
        metric_label(to, "topic", at->topic);
        if (gauge == SHARE_BLOCKED)
            metric_value_seconds(to, value * 1000);
        else
            metric_value(to, value);
        value = 0;
    }
}

static void write_share_counts(const struct share_counts *counts, struct buf *to)
{
    const struct {
        const char *label;
        uint64_t count;
    } outcomes[] = {{"accepted", counts->accepted},   {"released", counts->released},
                    {"rejected", counts->rejected},   {"timed_out", counts->timed_out},
                    {"exhausted", counts->exhausted}, {"filtered", counts->filtered},
                    {"expired", counts->expired},     {"removed", counts->removed}};

    metric_single(to, "penstock_share_deliveries_total", "counter",
                  "Records handed to members of share groups.", (int64_t)counts->delivered);
    metric_single(to, "penstock_share_redeliveries_total", "counter",
                  "Deliveries other than a record's first.", (int64_t)counts->redelivered);
    metric_single(to, "penstock_share_dead_letters_total", "counter", "Dead letters written.",
                  (int64_t)counts->dead_letters);
    metric_family(
        to, "penstock_share_records_total", "counter",
        "What became of records in share groups. The outcome exhausted means the delivery count limit.");
    for (size_t i = 0; i < sizeof outcomes / sizeof outcomes[0]; i++) {
        metric_name(to, "penstock_share_records_total");
        metric_label(to, "outcome", str_of(outcomes[i].label));
        metric_value(to, (int64_t)outcomes[i].count);
    }
}

static void write_share_drops(const struct share_stats *stats, struct buf *to)
{
    metric_family(to, "penstock_share_dropped_records_total", "counter",
                  "Records that a group has given up without a dead letter. The log has the reason.");
    for (uint32_t i = 0; i < stats->group_count; i++) {
        metric_name(to, "penstock_share_dropped_records_total");
        metric_label(to, "group", stats->drops[i].group_id);
        metric_value(to, (int64_t)stats->drops[i].count);
    }
}

void metrics_write_shares(struct shares *shares, struct buf *to)
{
    struct arena *arena = arena_new(FIGURES_BYTES_MAX);
    struct share_stats stats;

    if (arena != NULL && share_stats_get(shares, arena, &stats)) {
        metric_single(to, "penstock_share_sessions", "gauge", "Open share sessions.", stats.session_count);
        metric_single(to, "penstock_share_state_bytes", "gauge",
                      "Memory that the state of share groups and streams groups holds or has reserved.",
                      memory_state_used());
        write_share_counts(&stats.counts, to);
        write_share_drops(&stats, to);
        for (enum share_gauge gauge = 0; gauge < SHARE_GAUGES; gauge++)
            write_share_gauge(&stats, gauge, to);
    }
    arena_free(arena);
}
