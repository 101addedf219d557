/* Publishes the broker's manifests, and sweeps the bucket. With penstock.tier.backup, the manifests also have
 * all that the uploads of segments leave out. README.md has the design. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_H

#include "broker/services/backup/backup_settings.h"
#include "broker/services/tier/tier_status.h"
#include "common/status.h"

struct backup;

/* Control thread, once the leader epochs are settled. *ret may be set after a failure too. */
MUST_CHECK enum pst_status backup_start(const struct backup_settings *settings, struct backup **ret);

/* The next four accept NULL. The thread that stops the broker calls them in this order. */

/* Call it before a controlled shutdown. The backup notes what the broker leads, and from then on looks more
 * often, so that it can report until when that was so. Waits a second at most. */
void backup_begin_handover(struct backup *backup);
/* Completes the backup within penstock.tier.stop.timeout.ms, and logs the result. Call it when nothing writes
 * to the logs any more, but before tier_stop. */
void backup_finish(struct backup *backup);
/* Cancels all calls of the store, and ends the threads. Call it while the logs are open. */
void backup_stop(struct backup *backup);
void backup_free(struct backup *backup);

/* Whether backup_finish has left records or metadata out of the bucket. Call it after that function. */
bool backup_is_incomplete(const struct backup *backup);

struct backup_status {
    /* The age of this broker's oldest committed record or metadata change that is not in the bucket. 0: there
     * is none. -1: unknown. */
    int64_t age_ms;
    int64_t unknown_ms;           /* for how long the age has been unknown, or 0 */
    int64_t whole_ms;             /* the cut of this run's last round that finished every log, or 0 */
    int64_t round_ms;             /* when the newest round since the start was cut; 0: there is none */
    int64_t round_bytes;          /* of the records that this round has of the broker's partitions */
    bool is_on;                   /* the broker backs up; otherwise only the next three fields apply */
    char rival[TIER_ERROR_BYTES]; /* describes the head of another history; or empty */
    char kept[TIER_ERROR_BYTES];  /* describes a manifest with records that this broker has lost; or empty */
    char unreadable[TIER_ERROR_BYTES]; /* describes a damaged or archived segment; or empty */
    char error[TIER_ERROR_BYTES];      /* a failure that still lasts, with advice; or empty */
};

/* Any thread; never waits for a store or disk. */
void backup_status(struct backup *backup, struct backup_status *ret);

#endif
