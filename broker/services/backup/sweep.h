/* The sweep is the only part of a broker that deletes objects. Any number of brokers may sweep at once, also
 * clones. README.md has the rules. One thread at a time; blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_SWEEP_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_SWEEP_H

#include "broker/services/backup/manifest_index.h"
#include "common/os/clock.h"

/* It lasts for one run. The owner sets the first five fields before each sweep, and zeroes the rest once. */
struct bucket_sweeper {
    const struct clock *clock; /* only its monotonic time is used */
    uint64_t run;
    bool has_published; /* the run has ended a round, so the store must list its manifest */
    int64_t period_ms;
    const char *dir;      /* has the files of bucket_note.h; is read only until the run has published */
    struct run_id anchor; /* the manifest from which the last sweep took the store's time */
    int64_t anchor_us;    /* when a sweep first saw that manifest */
};

/* Needs no space in the store. Returns PST_AGAIN if it should be repeated soon, and PST_CORRUPT or
 * PST_UNSUPPORTED while a manifest that has not expired is unreadable. */
MUST_CHECK enum pst_status bucket_sweep(struct bucket_sweeper *sweeper, struct manifest_index *index,
                                        struct store_error *error);

#endif
