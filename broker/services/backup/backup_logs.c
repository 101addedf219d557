#include "broker/services/backup/backup_logs.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <stdlib.h>

/* A stopping broker also answers for the partitions that it has led this recently, because their new leader
 * may be stopping too. The controlled shutdown takes a minute at most. */
#define HANDOVER_MS 120000

/* A partition that this broker leads or has led. */
struct backed_log {
    struct list link;
    struct partition *partition; /* referenced */
    struct backup_duty duty;
    int64_t duty_ms; /* when the broker last led, as far as it knows */
    uint64_t written_records;
    bool is_registered;
    bool awaits_round; /* none has seen this leadership */
    int64_t saved_start;
    int64_t saved_end;
    int64_t saved_ms; /* the replica had no more committed records then; -1: nothing is known */
};

struct backup_logs {
    const struct backup_settings *settings;
    pthread_mutex_t lock; /* guards the rest */
    bool is_final;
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
    pthread_mutex_init(&logs->lock, NULL);
    if (logs->by_partition != NULL)
        return logs;
    backup_logs_free(logs);
    return NULL;
}

static void remove_backed_log(struct backup_logs *logs, struct backed_log *log)
{
    hashmap_remove(logs->by_partition, str_of_bytes(&log->partition, sizeof(void *)));
    list_remove(&log->link);
    partition_unref(log->partition);
    free(log);
}

void backup_logs_free(struct backup_logs *logs)
{
    if (logs == NULL)
        return;
    pthread_mutex_destroy(&logs->lock);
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
    log->partition = partition_ref(partition);
    log->saved_ms = is_new_partition(logs, partition) ? logs->earlier_ms : -1;
    log->duty = (struct backup_duty){.led_epoch = -1, .led_ms = -1};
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
        if (!is_led && written_records == 0)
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

static bool is_responsible(const struct backup_logs *logs, const struct backed_log *log)
{
    if (partition_is_led(log->partition))
        return true;
    return logs->is_final &&
           (logs->pass->now_ms - log->duty_ms < HANDOVER_MS || partition_leader(log->partition) < 0);
}

/* ---- what the bucket has ---- */

/* Returns false if the log is unusable. */
static bool observe_backed_log(const struct backup_logs *logs, struct backed_log *log,
                               struct log_offsets *ret)
{
    struct partition *partition = log->partition;
    struct backup_duty *duty = &log->duty;
    int32_t epoch = partition_leader_epoch(partition);
    enum pst_status status =
        partition_is_stalled(partition) ? PST_OFFLINE : partition_leader_offsets(partition, ret);

    duty->is_leading = status == PST_OK && epoch == partition_leader_epoch(partition);
    log->awaits_round |= duty->is_leading && epoch != duty->led_epoch;
    if (duty->is_leading)
        duty->led_epoch = epoch;
    duty->is_last_leader =
        duty->is_leading || (partition_leader(partition) < 0 && epoch - 1 == duty->led_epoch);
    if (duty->is_last_leader)
        duty->led_ms = logs->informed_ms;
    return status != PST_OFFLINE;
}

static bool is_log_saved(const struct backed_log *log, const struct log_offsets *offsets)
{
    if (offsets->end == 0)
        return true;
    return log->saved_ms >= 0 && log->saved_start == offsets->start &&
           log->saved_end >= offsets->high_watermark;
}

static void visit_backed_log(const struct backup_logs *logs, struct backed_log *log)
{
    struct backup_pass *pass = logs->pass;
    struct log_offsets offsets;

    log->duty.is_responsible = is_responsible(logs, log);
    if (!log->duty.is_responsible) {
        log->duty.is_leading = false;
        if (pass->now_ms - log->duty_ms >= HANDOVER_MS)
            log->saved_ms = -1;
        return;
    }
    if (!observe_backed_log(logs, log, &offsets)) {
        count_incomplete(pass, log->saved_ms);
        return;
    }
    if (log->saved_end > offsets.end) { /* it was truncated after an unclean election */
        log->saved_end = 0;
        log->saved_ms = -1;
    }
    if (is_log_saved(log, &offsets) && (log->duty.is_leading || logs->is_final)) {
        log->saved_ms = pass->now_ms;
        return;
    }
    count_incomplete(pass, log->saved_ms);
    if (!log->duty.is_leading)
        return;
    tier_hasten_uploads(log->partition, logs->is_final); /* a round leaves out a log with a long backlog */
    pass->is_urgent |= log->awaits_round || strcmp(log->partition->topic, logs->settings->urgent_topic) == 0;
}

struct backup_pass backup_logs_pass(struct backup_logs *logs, bool is_final)
{
    struct backup_pass pass = {.oldest_ms = INT64_MAX};
    const struct metadata_image *image;

    pthread_mutex_lock(&logs->lock);
    pass.now_ms = clock_wall_ms(logs->settings->clock);
    image = metadata_acquire(logs->settings->metadata);
    logs->pass = &pass;
    logs->is_final |= is_final;
    logs->informed_ms = pass.now_ms - quorum_state_of(logs->settings->metadata).silence_us / 1000;
    partition_table_each(logs->settings->partition_table, note_registered, logs);
    metadata_release(logs->earlier);
    logs->earlier = image;
    logs->earlier_ms = logs->informed_ms;
    for (struct list *link = logs->all.next, *next; link != &logs->all; link = next) {
        struct backed_log *log = CONTAINER_OF(link, struct backed_log, link);

        next = link->next;
        if (log->is_registered && !log->partition->deleted) {
            log->is_registered = false;
            visit_backed_log(logs, log);
        } else {
            remove_backed_log(logs, log);
        }
    }
    logs->pass = NULL;
    pthread_mutex_unlock(&logs->lock);
    return pass;
}

struct backup_duty backup_logs_take_duty(struct backup_logs *logs, struct partition *partition)
{
    struct backup_duty duty = {0};
    struct backed_log *log;

    pthread_mutex_lock(&logs->lock);
    log = hashmap_get(logs->by_partition, str_of_bytes(&partition, sizeof(void *)));
    if (log != NULL) {
        duty = log->duty;
        log->awaits_round &= !duty.is_leading;
    }
    pthread_mutex_unlock(&logs->lock);
    return duty;
}

void backup_logs_note_saved(struct backup_logs *logs, struct partition *partition, int64_t start_offset,
                            int64_t end_offset, int64_t time_ms)
{
    struct backed_log *log;

    pthread_mutex_lock(&logs->lock);
    log = hashmap_get(logs->by_partition, str_of_bytes(&partition, sizeof(void *)));
    if (log != NULL) {
        log->saved_start = start_offset;
        log->saved_end = end_offset;
        log->saved_ms = time_ms;
    }
    pthread_mutex_unlock(&logs->lock);
}
