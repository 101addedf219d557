/* Keeps each log directory within the disk limit. A periodic check adds up the sizes of the logs, and starts
 * a pass (limit_pass.c) for a directory that is above the limit. log_dir_limit has the results.
 *
 * Threads: any; nothing here waits for the disk. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LIMIT_WATCH_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LIMIT_WATCH_H

#include "broker/core/log/manager/limit_plan.h"
#include "common/text/disk_limit.h"

/* The logs also need log_config.has_disk_limit, or they keep their segment size. */
void log_manager_set_limit(struct log_manager *manager, struct disk_limit limit);
/* Whether logs have grown lately under a limit, so that log_manager_tick asks for several calls a second. */
bool log_manager_limit_is_urgent(const struct log_manager *manager);
/* Whether the limit of some directory waits for uploads or listings. */
bool log_manager_limit_awaits_store(const struct log_manager *manager);
/* Returns true, and writes what holds the space, if the directory has been unable to meet its limit for some
 * seconds. */
bool log_manager_limit_is_exceeded(struct log_manager *manager, unsigned dir, char to[LIMIT_TEXT_BYTES]);
/* Whether the directory stays within its limit if it gets this log, and those that are already
 * moving there. */
bool log_manager_limit_has_room(struct log_manager *manager, unsigned dir, const struct log *log);

#endif
