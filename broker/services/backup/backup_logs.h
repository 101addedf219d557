/* Knows what the bucket has of each partition for which this broker is responsible, and starts the copies.
 *
 * Thread: the backup's. It never waits for the store, but may wait for a stalled disk. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_LOGS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_LOGS_H

#include "broker/services/backup/backup_task.h"

struct backup_logs;

/* One pass over the partitions. Times are on the wall clock. */
struct backup_pass {
    /* in */
    int64_t now_ms;
    int64_t round;    /* a log that has changed is copied once in each */
    int64_t timeline; /* -1: unknown yet, so no copy starts */
    int64_t pause_max_ms;
    bool is_final;     /* the broker stops */
    bool copies_tails; /* with is_final: the uploads of objects are over */
    int64_t check_us;  /* with is_final: the monotonic time at which all was uploaded; 0: not yet */
    /* out; the caller zeroes them, except that oldest_ms begins as INT64_MAX */
    int64_t oldest_ms;   /* the bucket has all that was committed before; -1: unknown */
    unsigned incomplete; /* partitions of which the bucket may lack records */
    unsigned stuck;      /* those of them for which waiting does not help */
    unsigned unchecked;  /* with check_us: partitions whose objects have yet to be found */
    unsigned copying;
    int64_t copied_bytes;
    const char *error; /* of some partition, or NULL; valid until the next pass */
};

/* Returns NULL if memory or threads are short. */
struct backup_logs *backup_logs_new(const struct backup_settings *settings);
/* Waits for the running copies. Accepts NULL. */
void backup_logs_free(struct backup_logs *logs);
void backup_logs_pass(struct backup_logs *logs, struct backup_pass *pass);
/* Replaces the report's entries with what the last pass has found. Returns false if out of memory. */
MUST_CHECK bool backup_logs_report(const struct backup_logs *logs, struct backup_report *report);

#endif
