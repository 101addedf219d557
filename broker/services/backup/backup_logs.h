/* Knows for which partitions this broker is responsible, and how much of them the bucket has.
 *
 * Threads: any. No function waits for the store, but all may wait for a stalled disk. Times are on the wall
 * clock. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_LOGS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_LOGS_H

#include "broker/services/backup/backup_format.h"
#include "broker/services/backup/backup_settings.h"

struct backup_logs;
struct partition;

/* The result of one pass over the partitions. */
struct backup_pass {
    int64_t now_ms;
    int64_t oldest_ms; /* the bucket has all that was committed before; -1: unknown; INT64_MAX: it has all */
    unsigned incomplete; /* partitions of which the bucket may lack records */
    bool is_urgent;      /* some of them should not wait for the next regular round */
};

/* What the last pass has found for one partition. */
struct backup_duty {
    bool is_responsible;
    bool is_leading;     /* with a high watermark that covers all that earlier leaders have committed */
    bool is_last_leader; /* the broker knows of no later one */
    int32_t led_epoch;   /* the last epoch in which it was seen to lead; -1: none */
    int64_t led_ms;      /* no other broker has led before this time; -1: unknown */
};

struct backup_logs *backup_logs_new(const struct backup_settings *settings); /* NULL if out of memory */
void backup_logs_free(struct backup_logs *logs);                             /* accepts NULL */
/* `is_final` says that the broker stops. */
struct backup_pass backup_logs_pass(struct backup_logs *logs, bool is_final);
/* For a round, after which a new leadership is no longer urgent. */
struct backup_duty backup_logs_take_duty(struct backup_logs *logs, struct partition *partition);
void backup_logs_note_saved(struct backup_logs *logs, struct partition *partition, int64_t start_offset,
                            int64_t end_offset, int64_t time_ms);

#endif
