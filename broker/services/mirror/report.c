#include "broker/services/mirror/report.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/health.h"
#include "broker/services/mirror/groups.h"
#include "broker/services/mirror/notes.h"
#include "broker/services/mirror/progress.h"
#include "broker/services/mirror/source.h"
#include "broker/services/mirror/topics.h"
#include "common/minmax.h"
#include "common/text/prometheus.h"
#include "protocol/mirror_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct source_check {
    const struct mirror_source *source;
    char problem[MIRROR_REASON_BYTES];
};

static void read_source_problem(void *arg)
{
    struct source_check *check = arg;
    const char *problem = source_problem(check->source);

    if (problem == NULL && source_cluster_id(check->source) == NULL)
        problem = "it has not responded yet";
    snprintf(check->problem, sizeof check->problem, "%s", problem != NULL ? problem : "");
}

static struct source_check check_source(struct mirror *mirror)
{
    struct source_check check = {.source = mirror->source};

    reactor_run(&mirror->reactor, read_source_problem, &check);
    return check;
}

/* Once all copies are promoted, the operator may turn the source off. */
static bool is_move_finished(struct metadata *md)
{
    const struct metadata_image *image = metadata_acquire(md);
    bool is_finished = mirror_has_noted_promotions(image) && !image_has_mirror_copy(image);

    metadata_release(image);
    return is_finished;
}

/* A task whose lag is unknown counts too, because nothing shows that it copies. */
static bool is_task_waiting(const struct mirror_progress *task)
{
    return task->state == MIRROR_TASK_CHECKING || task->state == MIRROR_TASK_WAITING ||
           (task->state == MIRROR_TASK_COPYING && task->lag_ms < 0);
}

/* ---- health ---- */

/* A cluster without a bucket cannot tier a copy. A check that never passes would hide the mirror's other
 * problems, so only the mirror's own status warns there. */
static void report_task_health(const struct mirror_progress *task, bool has_bucket,
                               struct node_health *health)
{
    if (task->state == MIRROR_TASK_STOPPED)
        node_problem_add(health, CHECK_MIRROR_STOPPED, "the copy %s-%" PRId32 ": %s", task->topic,
                         task->partition, task->reason);
    else if (is_task_waiting(task))
        node_problem_add(health, CHECK_MIRROR_WAITING, "the copy %s-%" PRId32 ": %s", task->topic,
                         task->partition, task->reason[0] != '\0' ? task->reason : "its lag is not known");
    if (task->lacks_tiering && has_bucket)
        node_problem_add(health, CHECK_MIRROR_INCOMPLETE, "the copy %s: " UNTIERED_COPY_FORMAT, task->topic,
                         STR_FORMAT(str_of(task->topic)));
    if (task->is_at_risk)
        node_problem_add(health, CHECK_MIRROR_BEHIND,
                         "the copy %s-%" PRId32 " is behind by half of delete.retention.ms", task->topic,
                         task->partition);
}

static void report_topic_health(void *health, struct str topic, enum mirror_refusal kind, const char *reason,
                                const char *delivers_to)
{
    (void)delivers_to;
    if (kind != MIRROR_REFUSAL_LEFT_OUT)
        node_problem_add(health,
                         kind == MIRROR_REFUSAL_GROWN ? CHECK_MIRROR_STOPPED : CHECK_MIRROR_INCOMPLETE,
                         "the mirror: %.*s%s%s", STR_FORMAT(topic), topic.length > 0 ? ": " : "", reason);
}

static void report_source_health(struct mirror *mirror, struct node_health *health)
{
    struct source_check check = check_source(mirror);
    char problem[MIRROR_REASON_BYTES];

    if (check.problem[0] != '\0') {
        if (!is_move_finished(mirror->api->metadata))
            node_problem_add(health, CHECK_MIRROR_WAITING, "the mirror's source %s: %s",
                             source_address(mirror->source), check.problem);
        return;
    }
    mirror_topics_each_problem(mirror->topics, report_topic_health, health);
    if (mirror_groups_problem(mirror->groups, problem, sizeof problem))
        node_problem_add(health, CHECK_MIRROR_INCOMPLETE, "the mirror of the groups: %s", problem);
}

struct replica_check {
    const struct metadata_image *image;
    struct node_health *health;
};

static bool check_copy_replicas(void *arg, const struct metadata_topic *topic)
{
    const struct replica_check *check = arg;
    int32_t partition = -1, broker = copy_replica_without_mirroring(check->image, topic, &partition);

    if (broker >= 0)
        node_problem_add(check->health, CHECK_MIRROR_UNPROTECTED,
                         "the copy %.*s-%" PRId32 ": " UNPROTECTED_COPY_FORMAT,
                         STR_FORMAT(metadata_topic_name(topic)), partition, broker);
    return broker < 0;
}

/* Every broker checks all copies, because the broker without mirroring may be the leader. */
static void report_replica_health(struct metadata *md, struct node_health *health)
{
    struct replica_check check = {metadata_acquire(md), health};

    if (!metadata_is_standalone(md) && broker_without_mirroring(check.image) >= 0)
        metadata_topic_each(check.image, check_copy_replicas, &check);
    metadata_release(check.image);
}

void mirror_report_health(const struct api_env *api, struct node_health *health)
{
    struct mirror *mirror = mirror_of(api);
    struct mirror_progress *tasks;
    size_t count;

    if (mirror == NULL)
        return;
    report_replica_health(api->metadata, health);
    if (api->health->has_stalled_dir) {
        node_problem_add(health, CHECK_MIRROR_WAITING,
                         "the state of the copies is not known while a disk is stalled");
        return;
    }
    if (mirror->source != NULL)
        report_source_health(mirror, health);
    if (mirror_progress_list(mirror, &tasks, &count) != PST_OK) {
        node_problem_add(health, CHECK_MIRROR_WAITING, "the state of the copies is not known: out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++)
        report_task_health(&tasks[i], api->options->tier_url[0] != '\0', health);
    free(tasks);
}

/* ---- metrics ---- */

enum copy_figure { COPY_LAG_RECORDS, COPY_LAG_MS, COPY_STOPPED, COPY_WAITING, COPY_FIGURES };

static const char *const copy_families[COPY_FIGURES][2] = {
    [COPY_LAG_RECORDS] = {"penstock_mirror_lag_records",
                          "Offsets of the source that the copy lacks; absent while that is not known."},
    [COPY_LAG_MS] = {"penstock_mirror_lag_seconds",
                     "How far the copy's slowest partition is behind; absent while that is not known."},
    [COPY_STOPPED] = {"penstock_mirror_stopped_partitions",
                      "Partitions that are no longer copied, because they could not stay exact."},
    [COPY_WAITING] = {"penstock_mirror_waiting_partitions",
                      "Partitions that are not being copied for now, as when the source does not respond."},
};

static int compare_task_topics(const void *a, const void *b)
{
    return strcmp(((const struct mirror_progress *)a)->topic, ((const struct mirror_progress *)b)->topic);
}

/* Returns -1 if the figure is unknown for one of the tasks. */
static int64_t figure_of_tasks(const struct mirror_progress *tasks, size_t count, enum copy_figure figure)
{
    int64_t total = 0;

    for (const struct mirror_progress *task = tasks; task < tasks + count; task++) {
        int64_t value = figure == COPY_LAG_RECORDS ? task->lag_records
                        : figure == COPY_LAG_MS    ? task->lag_ms
                        : figure == COPY_STOPPED   ? task->state == MIRROR_TASK_STOPPED
                                                   : is_task_waiting(task);

        if (value < 0)
            return -1;
        if (figure == COPY_LAG_MS)
            total = max_i64(total, value);
        else if (__builtin_add_overflow(total, value, &total))
            return -1;
    }
    return total;
}

/* The tasks are sorted by topic. */
static void write_copy_family(const struct mirror_progress *tasks, size_t count, enum copy_figure figure,
                              struct buf *to)
{
    metric_family(to, copy_families[figure][0], "gauge", copy_families[figure][1]);
    for (size_t first = 0, end = 0; first < count; first = end) {
        int64_t value;

        while (end < count && compare_task_topics(&tasks[first], &tasks[end]) == 0)
            end++;
        value = figure_of_tasks(&tasks[first], end - first, figure);
        if (value < 0)
            continue;
        metric_name(to, copy_families[figure][0]);
        metric_label(to, "topic", str_of(tasks[first].topic));
        if (figure == COPY_LAG_MS)
            metric_value_seconds(to, min_i64(value, INT64_MAX / 1000) * 1000);
        else
            metric_value(to, value);
    }
}

void mirror_report_metrics(const struct api_env *api, struct buf *to)
{
    struct mirror *mirror = api->health->has_stalled_dir ? NULL : mirror_of(api);
    struct mirror_progress *tasks = NULL;
    size_t count = 0;

    if (mirror != NULL && mirror_progress_list(mirror, &tasks, &count) == PST_OK && count > 0)
        qsort(tasks, count, sizeof *tasks, compare_task_topics);
    for (enum copy_figure figure = 0; figure < COPY_FIGURES; figure++)
        write_copy_family(tasks, count, figure, to);
    free(tasks);
    metric_family(to, "penstock_mirror_source_up", "gauge",
                  "1 if the source cluster responds; absent without penstock.mirror.source.");
    if (mirror != NULL && mirror->source != NULL) {
        struct source_check check = check_source(mirror);

        metric_name(to, "penstock_mirror_source_up");
        metric_value(to, check.problem[0] == '\0');
    }
}
