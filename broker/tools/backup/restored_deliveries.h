/* Schedules the records again that a delay topic calls delivered, but that the backup of its target lacks.
 * Main thread only; blocks. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_DELIVERIES_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORED_DELIVERIES_H

#include "broker/services/relay/progress.h"
#include "broker/tools/backup/restored_log.h"

struct restored_deliveries {
    int64_t first_offset; /* an earlier restore has dealt with the progress records below it */
    /* Returns whether the target may lack the batch that was announced at this time. */
    bool (*may_be_lost)(void *arg, const struct relay_progress *progress, int64_t time_ms);
    void *arg;
    int64_t repeated_count; /* out */
};

/* Appends copies that are due at once. Fails with PST_CORRUPT, or as restored_log_append does. */
MUST_CHECK enum pst_status restored_deliveries_repeat(struct restored_deliveries *deliveries,
                                                      const struct restored_log *log);

#endif
