#include "broker/services/backup/backup_logs.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/services/backup/copy_task.h"
#include "broker/services/tier/remote/catalog.h"
#include "broker/services/tier/tier_status.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <stdlib.h>

#define COPY_THREADS 8
/* A stopping broker also answers for the partitions that it has led this recently, because their new leader
 * may be stopping too. The controlled shutdown takes a minute at most. */
#define HANDOVER_MS  120000

/* A partition that this broker leads or has led. */
struct backed_log {
    struct list link;
    struct copy_task copy; /* its partition is referenced */
    struct saved_log saved;
    bool is_registered;
    bool is_copied;  /* and not uploaded as objects */
    bool is_leading; /* with a high watermark that covers all that earlier leaders have committed */
    bool is_final;   /* as in struct backup_progress */
    int32_t led_epoch;
    int64_t led_ms;  /* no other broker has led before this time; -1: unknown */
    int64_t duty_ms; /* when the broker last led, as far as it knows */
    uint64_t written_records;
    /* of the last task */
    int64_t task_round; /* -1: there was none in this epoch and with this cleanup policy */
    int64_t task_log_bytes;
    bool is_task_a_check;
};

struct backup_logs {
    const struct backup_settings *settings;
    struct workers *pool;
    struct list all;
    struct hashmap *by_partition;         /* the key is the pointer */
    const struct metadata_image *earlier; /* from the start of the last pass, or NULL */
    int64_t earlier_ms;                   /* it has all partitions that existed then */
    /* of the current pass */
    struct backup_pass *pass;
    int64_t informed_ms; /* when the broker has last heard from a controller */
};

struct backup_logs *backup_logs_new(const struct backup_settings *settings)
{
    struct backup_logs *logs = calloc(1, sizeof *logs);

    if (logs == NULL)
        return NULL;
    logs->settings = settings;
    logs->by_partition = hashmap_new();
    list_init(&logs->all);
    if (logs->by_partition != NULL && workers_new("copier", COPY_THREADS, &logs->pool) == PST_OK)
        return logs;
    backup_logs_free(logs);
    return NULL;
}

static void remove_backed_log(struct backup_logs *logs, struct backed_log *log)
{
    hashmap_remove(logs->by_partition, str_of_bytes(&log->copy.partition, sizeof(void *)));
    list_remove(&log->link);
    backup_task_free(&log->copy.task);
    partition_unref(log->copy.partition);
    free(log);
}

void backup_logs_free(struct backup_logs *logs)
{
    if (logs == NULL)
        return;
    workers_free(logs->pool);
    while (!list_is_empty(&logs->all))
        remove_backed_log(logs, CONTAINER_OF(logs->all.next, struct backed_log, link));
    hashmap_free(logs->by_partition);
    metadata_release(logs->earlier);
    free(logs);
}

/* ---- which partitions ---- */

static bool is_new_partition(const struct backup_logs *logs, const struct partition *partition)
{
    const struct metadata_topic *topic;

    if (logs->earlier == NULL)
        return false;
    topic = metadata_topic_find_by_id(logs->earlier, &partition->topic_id);
    return topic == NULL || partition->index >= topic->partition_count;
}

static struct backed_log *add_backed_log(struct backup_logs *logs, struct partition *partition)
{
    struct backed_log *log = calloc(1, sizeof *log);

    if (log == NULL ||
        hashmap_put(logs->by_partition, str_of_bytes(&partition, sizeof(void *)), log) != PST_OK) {
        free(log);
        return NULL;
    }
    log->copy.task.settings = logs->settings;
    log->copy.task.run = copy_task_run;
    log->copy.partition = partition_ref(partition);
    log->saved.time_ms = is_new_partition(logs, partition) ? logs->earlier_ms : -1;
    log->led_epoch = -1;
    log->led_ms = -1;
    log->task_round = -1;
    list_push_back(&logs->all, &log->link);
    return log;
}

static void count_incomplete(struct backup_pass *pass, int64_t saved_ms)
{
    pass->incomplete++;
    pass->oldest_ms = min_i64(pass->oldest_ms, saved_ms);
}

/* The count of written records shows a leadership that began and ended between two passes. */
static void note_registered(struct partition *partition, void *arg)
{
    struct backup_logs *logs = arg;
    uint64_t written_records = partition->written_records;
    bool is_led = partition_is_led(partition);
    struct backed_log *log = hashmap_get(logs->by_partition, str_of_bytes(&partition, sizeof(void *)));

    if (log == NULL) {
        if ((!is_led && written_records == 0) || strcmp(partition->topic, logs->settings->skipped_topic) == 0)
            return;
        log = add_backed_log(logs, partition);
    }
    if (log == NULL) {
        count_incomplete(logs->pass, -1);
        return;
    }
    if (is_led || written_records != log->written_records)
        log->duty_ms = logs->pass->now_ms;
    log->written_records = written_records;
    log->is_registered = true;
}

static bool is_responsible(const struct backed_log *log, const struct backup_pass *pass)
{
    const struct partition *partition = log->copy.partition;

    if (partition_is_led(partition))
        return true;
    return pass->is_final && (pass->now_ms - log->duty_ms < HANDOVER_MS || partition_leader(partition) < 0);
}

/* ---- what the bucket has ---- */

/* Returns false if the log is unusable. */
static bool observe_backed_log(const struct backup_logs *logs, struct backed_log *log,
                               struct log_summary *ret)
{
    struct partition *partition = log->copy.partition;
    int32_t epoch = partition_leader_epoch(partition);
    struct log_config config;
    enum pst_status status;
    bool is_copied;

    if (partition_is_stalled(partition) || !partition_log_config(partition, &config) ||
        !partition_summarize_log(partition, ret))
        return false;
    status = partition_leader_offsets(partition, &ret->offsets);
    is_copied = !partition_uploads_segments(partition, &config);
    log->is_leading = status == PST_OK && epoch == partition_leader_epoch(partition);
    if (is_copied != log->is_copied || (log->is_leading && epoch != log->led_epoch))
        log->task_round = -1;
    log->is_copied = is_copied;
    if (log->is_leading)
        log->led_epoch = epoch;
    if (log->is_leading || (partition_leader(partition) < 0 && epoch - 1 == log->led_epoch))
        log->led_ms = logs->informed_ms;
    return status != PST_OFFLINE;
}

/* Returns the offset up to which objects cover the log, or -1 if that is unknown. */
static int64_t note_uploads(struct backed_log *log, const struct log_offsets *offsets)
{
    struct tier_partition_status status;

    if (!tier_partition_status(log->copy.partition, &status))
        return -1;
    if (status.complete_ms > 0 && status.uploaded_end >= log->saved.end_offset) {
        log->saved.end_offset = status.uploaded_end;
        log->saved.time_ms = max_i64(log->saved.time_ms, status.complete_ms);
    }
    log->saved.start_offset = offsets->start;
    return status.tiered_end;
}

static bool is_log_saved(const struct backed_log *log, const struct log_offsets *offsets)
{
    if (offsets->end == 0)
        return true;
    return log->saved.time_ms >= 0 && log->saved.start_offset == offsets->start &&
           log->saved.end_offset == offsets->high_watermark;
}

/* ---- starting tasks ---- */

static bool needs_task(const struct backup_logs *logs, const struct backed_log *log,
                       const struct log_summary *summary)
{
    const struct backup_pass *pass = logs->pass;
    bool is_saved = is_log_saved(log, &summary->offsets);

    if (pass->is_final)
        return !is_saved && (log->is_copied || pass->copies_tails);
    if (!log->is_leading || summary->offsets.end == 0)
        return false;
    if (log->task_round < 0 || log->copy.task.failures > 0)
        return true;
    if (pass->round == log->task_round)
        return !is_saved && strcmp(log->copy.partition->topic, logs->settings->urgent_topic) == 0;
    if (log->is_copied && (!is_saved || summary->size_bytes != log->task_log_bytes))
        return true;
    return log->copy.has_leftovers || pass->round - log->task_round >= BACKUP_RECHECK_ROUNDS;
}

static void start_copy_task(const struct backup_logs *logs, struct backed_log *log, int64_t tiered_end)
{
    struct copy_task *copy = &log->copy;

    copy->is_final = logs->pass->is_final;
    copy->goal = copy->is_final ? COPY_TAIL : COPY_NOTHING;
    if (log->is_copied)
        copy->goal = COPY_WHOLE;
    copy->tiered_end = tiered_end;
    copy->led_epoch = log->led_epoch;
    copy->led_ms = log->led_ms;
    log->task_round = logs->pass->round;
    log->is_task_a_check = logs->pass->check_us > 0;
    backup_task_submit(&copy->task, logs->pool, logs->pass->timeline);
}

static void count_backed_log(const struct backup_logs *logs, struct backed_log *log,
                             const struct log_offsets *offsets)
{
    struct backup_pass *pass = logs->pass;
    const struct backup_task *task = &log->copy.task;

    if (is_log_saved(log, offsets) && (log->is_leading || pass->is_final)) {
        log->saved.time_ms = pass->now_ms;
        log->is_final = pass->is_final && log->led_ms == logs->informed_ms &&
                        !quorum_may_be_stale(logs->settings->metadata);
    } else {
        count_incomplete(pass, log->saved.time_ms);
        pass->stuck += backup_task_is_stuck(task);
    }
    if (task->error != NULL)
        pass->error = task->error;
    if (log->is_copied) {
        pass->copying += task->is_busy;
        pass->copied_bytes += log->saved.size_bytes;
    }
}

/* ---- the check after the last uploads ---- */

/* The task lists the copy's parts, and writes what the bucket lacks. */
static void check_log_copy(const struct backup_logs *logs, struct backed_log *log)
{
    const struct backup_task *task = &log->copy.task;
    struct backup_pass *pass = logs->pass;

    if (log->is_task_a_check && !task->is_busy && task->failures == 0)
        return;
    if (log->is_task_a_check && backup_task_is_stuck(task)) {
        count_incomplete(pass, -1);
        return;
    }
    pass->unchecked++;
    if (backup_task_is_ready(task, pass->pause_max_ms))
        start_copy_task(logs, log, 0);
}

/* A lifecycle rule or an operator may have removed objects since their upload. */
static void check_backed_log(const struct backup_logs *logs, struct backed_log *log,
                             const struct log_offsets *offsets)
{
    struct partition *partition = log->copy.partition;
    struct backup_pass *pass = logs->pass;
    struct tier_partition_status status;

    if (log->is_copied && offsets->start == offsets->local_start) {
        check_log_copy(logs, log);
    } else if (!tier_partition_status(partition, &status) || status.listed_us < pass->check_us) {
        remote_log_note_missing(partition->remote);
        pass->unchecked++;
    } else if (status.has_gap) {
        count_incomplete(pass, -1);
        pass->error =
            "the store has lost records that are not on this disk either; run penstock bucket verify";
    } else if (log->is_copied || status.tiered_end < offsets->high_watermark) {
        check_log_copy(logs, log);
    }
}

/* ---- a pass ---- */

static void visit_backed_log(const struct backup_logs *logs, struct backed_log *log)
{
    struct backup_pass *pass = logs->pass;
    struct log_summary summary;
    int64_t tiered_end;

    if (!is_responsible(log, pass)) {
        if (pass->now_ms - log->duty_ms >= HANDOVER_MS)
            log->saved = (struct saved_log){.time_ms = -1};
        return;
    }
    if (!observe_backed_log(logs, log, &summary)) {
        count_incomplete(pass, log->saved.time_ms);
        pass->stuck++;
        pass->error = "a partition's log cannot be read; check the broker's log directories";
        return;
    }
    if (log->saved.end_offset > summary.offsets.end) /* it was truncated after an unclean election */
        log->saved = (struct saved_log){.time_ms = -1};
    tiered_end = log->is_copied ? 0 : note_uploads(log, &summary.offsets);
    if (pass->timeline >= 0 && backup_task_is_ready(&log->copy.task, pass->pause_max_ms) &&
        needs_task(logs, log, &summary)) {
        log->task_log_bytes = summary.size_bytes;
        start_copy_task(logs, log, tiered_end);
    }
    count_backed_log(logs, log, &summary.offsets);
    if (pass->check_us > 0 && summary.offsets.end > 0)
        check_backed_log(logs, log, &summary.offsets);
}

void backup_logs_pass(struct backup_logs *logs, struct backup_pass *pass)
{
    const struct metadata_image *image = metadata_acquire(logs->settings->metadata);

    logs->pass = pass;
    logs->informed_ms = pass->now_ms - quorum_state_of(logs->settings->metadata).silence_us / 1000;
    partition_table_each(logs->settings->partition_table, note_registered, logs);
    metadata_release(logs->earlier);
    logs->earlier = image;
    logs->earlier_ms = logs->informed_ms;
    for (struct list *link = logs->all.next, *next; link != &logs->all; link = next) {
        struct backed_log *log = CONTAINER_OF(link, struct backed_log, link);

        next = link->next;
        if (backup_task_collect(&log->copy.task) && log->copy.goal != COPY_NOTHING)
            log->saved = log->copy.saved;
        if (log->is_registered && !log->copy.partition->deleted) {
            log->is_registered = false;
            visit_backed_log(logs, log);
        } else if (!log->copy.task.is_busy) {
            remove_backed_log(logs, log);
        }
    }
    logs->pass = NULL;
}

bool backup_logs_report(const struct backup_logs *logs, struct backup_report *report)
{
    report->count = 0;
    if (!ARRAY_RESERVE(report->entries, report->capacity, hashmap_count(logs->by_partition)))
        return false;
    for (struct list *link = logs->all.next; link != &logs->all; link = link->next) {
        const struct backed_log *log = CONTAINER_OF(link, struct backed_log, link);
        struct backup_progress entry = {.topic_id = log->copy.partition->topic_id,
                                        .partition = log->copy.partition->index,
                                        .end_offset = log->saved.end_offset,
                                        .complete_ms = min_i64(log->saved.time_ms, log->led_ms),
                                        .is_final = log->is_final};

        if (entry.complete_ms < 0 && partition_is_led(log->copy.partition))
            entry.complete_ms = BACKUP_NEVER_COMPLETE;
        if (entry.complete_ms >= 0)
            report->entries[report->count++] = entry;
    }
    return true;
}
