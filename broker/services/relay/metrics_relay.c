#include "broker/services/relay/metrics_relay.h"

#include "broker/services/relay/relay.h"
#include "common/text/prometheus.h"

#include <stdlib.h>

enum relay_figure { FIGURE_WAITING, FIGURE_MOVED, FIGURE_OVERDUE, FIGURE_BLOCKED };

static const struct relay_family {
    bool is_copy;
    enum relay_figure figure;
    const char *name;
    const char *help;
} relay_families[] = {
    {false, FIGURE_WAITING, "penstock_delivery_waiting_records",
     "Records that wait for their delivery; absent while a partition is loading."},
    {false, FIGURE_MOVED, "penstock_delivery_records_total", "Waiting records that were delivered."},
    {false, FIGURE_OVERDUE, "penstock_delivery_overdue_seconds",
     "Time since the first waiting record was due; 0 if none is due."},
    {false, FIGURE_BLOCKED, "penstock_delivery_blocked",
     "1 if records cannot be delivered. The log says why."},
    {true, FIGURE_WAITING, "penstock_copy_lag_records",
     "Offsets of the source that the filtered topic has not examined yet."},
    {true, FIGURE_MOVED, "penstock_copy_records_total", "Records that were copied to the filtered topic."},
    {true, FIGURE_BLOCKED, "penstock_copy_blocked", "1 if records cannot be copied. The log says why."},
};

static void write_relay_sample(const struct relay_family *family, const struct relay_status *status,
                               int64_t now_ms, struct buf *to)
{
    if (status->is_copy != family->is_copy ||
        (status->waiting < 0 && (family->figure == FIGURE_WAITING || family->figure == FIGURE_OVERDUE)))
        return;
    metric_name(to, family->name);
    metric_label(to, "topic", str_of(status->topic));
    if (family->figure == FIGURE_OVERDUE)
        metric_value_seconds(to, status->next_due_ms < now_ms ? (now_ms - status->next_due_ms) * 1000 : 0);
    else
        metric_value(to, family->figure == FIGURE_WAITING ? status->waiting
                         : family->figure == FIGURE_MOVED ? status->moved
                                                          : status->problem != NULL);
}

void metrics_write_relay(const struct api_env *env, struct buf *to)
{
    unsigned count;
    struct relay_status *statuses = relay_statuses(relay_of(env), NULL, &count);
    int64_t now_ms = clock_wall_ms(env->clock);
    struct duration_sums lateness = {0};

    for (size_t i = 0; i < sizeof relay_families / sizeof relay_families[0]; i++) {
        const struct relay_family *family = &relay_families[i];

        metric_family(to, family->name, family->figure == FIGURE_MOVED ? "counter" : "gauge", family->help);
        for (unsigned k = 0; k < count; k++)
            write_relay_sample(family, &statuses[k], now_ms, to);
    }
    free(statuses);
    metric_family(to, "penstock_delivery_lateness_seconds", "histogram",
                  "Time from when a record was due until its target had it.");
    duration_sums_add(&lateness, relay_lateness(relay_of(env)));
    if (lateness.count > 0)
        metric_durations(to, "penstock_delivery_lateness_seconds", NULL, 0, &lateness);
}
