/* Tells a power loss, which takes unsynced writes, from a crash of the process, which takes none.
 *
 * The file "last-boot" names the log directories and the mounts of their file systems, and "boot-id" names
 * the boot of the machine. An unclean start under other names may have lost writes. That includes a start
 * from a backup of a running broker. "boot-id" then also notes where the partitions of the transaction
 * coordinator ended, because the clocks of two boots cannot be compared.
 *
 * Releases up to 0.5.0 wrote no "boot-id". In their directories, the mounts alone decide whether open
 * transactions are aborted.
 *
 * Thread: control. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_STARTUP_POWER_LOSS_H
#define PENSTOCK_BROKER_CORE_SERVER_STARTUP_POWER_LOSS_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct api_env;
struct clock;
struct file_ops;

/* The owner embeds it, zeroed, and frees txn_ends. */
struct power_loss {
    bool is_same_boot;         /* the last run has lost no write */
    bool may_have_lost_writes; /* the last run has, or nothing tells */
    bool is_copy;              /* a directory is not the one that the last run had */
    /* For each partition of the transaction coordinator's topic, its end at the latest start of this boot
     * that followed a power loss. The count is 0 without such a start. */
    int64_t *txn_ends;
    int32_t txn_end_count;
    /* At that start a log was short, a journal damaged or a directory a copy, so even synced records may be
     * missing. */
    bool may_lack_synced;
    /* private */
    int64_t loss_ms; /* the wall-clock time of that start, or 0 */
};

/* Reads the files in `dir`. Call it before the logs are opened. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status power_loss_read(struct power_loss *loss, const struct api_env *api,
                                           const char *dir);
/* Treats this start like one after a power loss, and sets may_lack_synced, because a log has lost its end. */
void power_loss_note_short_log(struct power_loss *loss, const struct clock *clock);
/* Updates the files, and logs a failure to write them. Call it once the logs have their final ends. Fails
 * with PST_NOMEM. */
MUST_CHECK enum pst_status power_loss_save(struct power_loss *loss, const struct api_env *api,
                                           const struct file_ops *files, const char *dir);

#endif
