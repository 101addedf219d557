/* Tells a power loss, which takes unsynced writes, from a crash of the process, which takes none.
 *
 * The file "last-boot" names the boot of the machine, the log directories and the mounts of their file
 * systems. An unclean start under other names may have lost writes. That includes a start from a backup of a
 * running broker. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_POWER_LOSS_H
#define PENSTOCK_BROKER_CORE_SERVER_POWER_LOSS_H

#include <stdint.h>

struct log_env;
struct log_manager;

/* Returns the wall-clock time in ms of the latest such start, which may be this one, or 0 if none is known.
 * Updates the file in `dir`, and logs a failure. Call it once for each start. Blocks. */
int64_t power_loss_last_ms(const struct log_env *env, struct log_manager *logs, const char *dir);

#endif
