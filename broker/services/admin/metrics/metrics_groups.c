#include "broker/services/admin/metrics/metrics_groups.h"

#include "broker/core/request/env.h"
#include "common/os/clock.h"
#include "common/text/prometheus.h"

/* ---- by group ---- */

static void write_states(const struct lag_snapshot *snapshot, struct buf *to)
{
    static const char *const states[] = {"Empty",     "PreparingRebalance", "CompletingRebalance",
                                         "Assigning", "Reconciling",        "Stable",
                                         "NotReady"};

    metric_family(to, "penstock_groups", "gauge",
                  "Consumer groups, share groups and streams groups, by state.");
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        int64_t count = 0;

        for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next)
            count += str_equal_text(str_of(group->state), states[i]);
        metric_name(to, "penstock_groups");
        metric_label(to, "state", str_of(states[i]));
        metric_value(to, count);
    }
}

static void write_members(const struct lag_snapshot *snapshot, struct buf *to)
{
    metric_family(to, "penstock_group_members", "gauge", "Members of the group.");
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        metric_name(to, "penstock_group_members");
        metric_label(to, "group", group->id);
        metric_value(to, group->member_count);
    }
    metric_family(to, "penstock_group_rebalances_total", "counter", "Rebalances of the group.");
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        metric_name(to, "penstock_group_rebalances_total");
        metric_label(to, "group", group->id);
        metric_value(to, (int64_t)group->rebalances);
    }
}

static void write_tasks_in_role(const struct seen_group *group, const char *role, uint32_t count,
                                struct buf *to)
{
    metric_name(to, "penstock_streams_tasks");
    metric_label(to, "group", group->id);
    metric_label(to, "role", str_of(role));
    metric_value(to, count);
}

static void write_streams_groups(const struct lag_snapshot *snapshot, struct buf *to)
{
    metric_family(to, "penstock_streams_tasks", "gauge",
                  "Tasks that are assigned to the members of the streams group.");
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        if (!group->is_streams)
            continue;
        write_tasks_in_role(group, "active", group->tasks.active, to);
        write_tasks_in_role(group, "standby", group->tasks.standby, to);
    }
    metric_family(to, "penstock_streams_topics_ready", "gauge",
                  "0 while the members of the streams group get no tasks, because topics are missing or have "
                  "the wrong number of partitions.");
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        if (!group->is_streams || group->member_count == 0)
            continue;
        metric_name(to, "penstock_streams_topics_ready");
        metric_label(to, "group", group->id);
        metric_value(to, !str_equal_text(str_of(group->state), "NotReady"));
    }
}

/* ---- by group and topic ---- */

static void begin_group_topic(struct buf *to, const char *name, const struct seen_group *group,
                              const struct seen_group_topic *topic)
{
    metric_name(to, name);
    metric_label(to, "group", group->id);
    metric_label(to, "topic", topic->name);
}

static void write_lag_records(const struct seen_group *group, const struct seen_group_topic *topic,
                              struct buf *to)
{
    if (topic->lags.total.records < 0)
        return;
    begin_group_topic(to, "penstock_group_lag_records", group, topic);
    metric_value(to, topic->lags.total.records);
}

static void write_uncommitted(const struct seen_group *group, const struct seen_group_topic *topic,
                              struct buf *to)
{
    if (topic->lags.total.known == 0)
        return;
    begin_group_topic(to, "penstock_group_uncommitted_records", group, topic);
    metric_value(to, topic->lags.total.uncommitted);
}

static void write_missed(const struct seen_group *group, const struct seen_group_topic *topic, struct buf *to)
{
    if (group->is_share || topic->lags.total.records < 0)
        return;
    begin_group_topic(to, "penstock_group_missed_records", group, topic);
    metric_value(to, topic->lags.total.missed);
}

/* The leader counts such a loss only when a member fetches, so this is what shows it for a stopped group. */
static void write_share_removed(const struct seen_group *group, const struct seen_group_topic *topic,
                                struct buf *to)
{
    int64_t removed = 0;

    if (!group->is_share || topic->lags.total.records < 0)
        return;
    for (int32_t i = 0; i < topic->lags.count; i++) {
        const struct partition_lag *entry = &topic->lags.at[i];

        if (!entry->is_left && entry->offsets.committed >= 0)
            removed += consumer_first_unread(entry->offsets) - entry->offsets.committed -
                       entry->offsets.deleted_in_gaps;
    }
    begin_group_topic(to, "penstock_share_removed_offsets", group, topic);
    metric_value(to, removed);
}

static void write_committed(const struct seen_group *group, const struct seen_group_topic *topic,
                            struct buf *to)
{
    if (group->is_share && topic->lags.total.unknown > 0) /* the sum of its start offsets would fall */
        return;
    begin_group_topic(to, "penstock_group_committed_records_total", group, topic);
    metric_value(to, (int64_t)topic->advanced);
}

static void write_group_topics(const struct lag_snapshot *snapshot, struct buf *to,
                               void (*write)(const struct seen_group *group,
                                             const struct seen_group_topic *topic, struct buf *to))
{
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++)
            write(group, &group->topics[i], to);
    }
}

static void write_lag_seconds(const struct lag_snapshot *snapshot, struct buf *to)
{
    const struct clock *clock = snapshot->api->clock;
    int64_t end_us = clock_monotonic_us(clock) + AGES_US_MAX;
    struct buf complete;

    buf_init(&complete, to->length_max);
    metric_family(&complete, "penstock_group_lag_complete", "gauge",
                  "1 if the lag in records and in seconds covers every partition; 0 if either is a lower "
                  "bound or absent.");
    metric_family(to, "penstock_group_lag_seconds", "gauge",
                  "Age of the oldest unread record in any partition; see penstock_group_lag_complete.");
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++) {
            struct group_lag *lags = &group->topics[i].lags;
            struct group_age age;

            group_lag_read_next(snapshot->api, lags, INT64_MAX, end_us);
            age = group_lag_age(lags);
            begin_group_topic(&complete, "penstock_group_lag_complete", group, &group->topics[i]);
            metric_value(&complete, age.is_complete && lags->total.unknown == 0 && lags->total.records >= 0);
            if (age.oldest_ms < 0)
                continue;
            begin_group_topic(to, "penstock_group_lag_seconds", group, &group->topics[i]);
            metric_value_seconds(to, age.oldest_ms * 1000);
        }
    }
    if (complete.status == PST_OK)
        buf_append_str(to, buf_view(&complete));
    buf_free(&complete);
}

void metrics_write_groups(const struct lag_snapshot *snapshot, struct buf *to)
{
    write_states(snapshot, to);
    write_members(snapshot, to);
    write_streams_groups(snapshot, to);
    metric_family(to, "penstock_group_lag_records", "gauge", "Records that the group has not read yet.");
    write_group_topics(snapshot, to, write_lag_records);
    write_lag_seconds(snapshot, to);
    metric_family(to, "penstock_group_uncommitted_records", "gauge",
                  "Records in the partitions for which the group has committed no offset.");
    write_group_topics(snapshot, to, write_uncommitted);
    metric_family(to, "penstock_group_missed_records", "gauge",
                  "Records that were deleted before the consumer group had read them.");
    write_group_topics(snapshot, to, write_missed);
    metric_family(to, "penstock_group_committed_records_total", "counter",
                  "Number of offsets by which the group's commits have advanced.");
    write_group_topics(snapshot, to, write_committed);
    metric_family(
        to, "penstock_share_removed_offsets", "gauge",
        "Offsets by which the start of the log has passed the share group's oldest unfinished record.");
    write_group_topics(snapshot, to, write_share_removed);
}

/* ---- by partition ---- */

static void write_partition_lags(const struct lag_snapshot *snapshot, struct buf *to, const char *name,
                                 bool is_lag)
{
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++) {
            const struct seen_group_topic *topic = &group->topics[i];

            for (int32_t k = 0; k < topic->lags.count; k++) {
                const struct partition_lag *entry = &topic->lags.at[k];
                int64_t lag = partition_lag_records(entry);

                if (lag < 0)
                    continue;
                begin_group_topic(to, name, group, topic);
                metric_label_number(to, "partition", entry->partition);
                metric_value(to, is_lag ? lag : entry->offsets.committed);
            }
        }
    }
}

void metrics_write_group_partitions(const struct lag_snapshot *snapshot, struct buf *to)
{
    metric_family(to, "penstock_group_partition_offset", "gauge", "The offset that the group has committed.");
    write_partition_lags(snapshot, to, "penstock_group_partition_offset", false);
    metric_family(to, "penstock_group_partition_lag_records", "gauge",
                  "Records of the partition that the group has not read yet.");
    write_partition_lags(snapshot, to, "penstock_group_partition_lag_records", true);
}
