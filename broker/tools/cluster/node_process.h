/* Finds the penstockd that runs on this machine, stops and starts its systemd service, and checks that it
 * could run with new settings.  Main thread. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_PROCESS_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_NODE_PROCESS_H

#include "client/cli/core/cli.h"
#include "common/buf.h"

#include <sys/types.h>

/* Returns the penstockd that has the lock file of this data directory open, or 0 if this user sees none. */
pid_t node_process_find(const char *directory);
/* Adds the process's --set arguments to the settings in `overrides`.  Returns false after printing an error
 * if the process has its other settings from anywhere but `file`, which is a resolved path. */
bool node_process_read_arguments(const struct cli *cli, pid_t pid, const char *file, struct buf *overrides);

/* Returns true if the service "penstock" runs penstockd with this file. */
bool node_service_uses(const char *file);
/* Runs "systemctl VERB penstock".  Returns false after printing an error. */
bool node_service_run(const struct cli *cli, const char *verb);
/* Prints the command with which the operator starts a node that is no service. */
void node_print_start_command(const struct cli *cli, const char *file);

/* Returns false after printing an error if the settings need a controller, and Java or its jars
 * are missing. */
bool node_check_controller(const struct cli *cli, const struct buf *text);
/* Does the same, and runs penstockd --check-config on the text if that program is
 * installed beside this one.  `path` is where the text will be installed.  Returns false after printing an
 * error. */
bool node_check_settings(const struct cli *cli, const char *path, const struct buf *text);

#endif
