/* Remembers every path that log.dirs has had, so that a standalone broker can tell a directory that was left
 * out by mistake from a lost one. Each directory of a broker that has several gets a file with a path per
 * line. The file is only a hint, and may be missing or damaged.
 *
 * Threads: the one that opens logs. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_FORMER_DIRS_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_FORMER_DIRS_H

#include "broker/core/log/manager/log_manager.h"

#include <limits.h>

void former_dirs_save(const struct log_manager *manager);
/* Returns whether the directory with this id is still at one of those paths. */
bool former_dirs_find(const struct log_manager *manager, const struct uuid *id, char ret_path[PATH_MAX]);

#endif
