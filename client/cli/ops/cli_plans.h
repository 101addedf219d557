/* Runs and prints the plans of protocol/ops/settings and protocol/ops/deletion. Main thread; cli must be
 * connected. */
#ifndef PENSTOCK_CLIENT_CLI_OPS_CLI_PLANS_H
#define PENSTOCK_CLIENT_CLI_OPS_CLI_PLANS_H

#include "client/cli/ops/cli_sender.h"
#include "protocol/ops/settings/plan.h"

/* It must not be copied. */
struct cli_planner {
    struct cli_sender sender;
    struct records_client client;
};

/* `timeout_ms` is for one request. Returns false after printing an error. Otherwise the caller frees
 * client.arena. */
MUST_CHECK bool cli_planner_init(struct cli_planner *planner, const struct cli *cli, int64_t timeout_ms);
/* Prints an operation's error. `refusal` is the broker's reason, and may be null. */
void cli_planner_report(const struct cli_planner *planner, enum kafka_error error, struct str refusal,
                        const char *subject);

/* Counts a topic's records, or unless age_ms is negative those that are older. Returns RECORDS_UNKNOWN if a
 * leader does not tell within CLI_CONNECT_MS. */
int64_t cli_count_records(const struct cli *cli, const char *topic, int64_t age_ms);

enum settings_step {
    SETTINGS_WARN,     /* only prints the warnings, and no error */
    SETTINGS_VALIDATE, /* also prints why the change would be refused */
    SETTINGS_CHANGE,   /* also makes the change; without --execute, unless the disk limit may delete more */
};

/* Prints the plan's warnings on standard error, even with -q. `subject` names the resource in an error.
 * Returns false if the change is refused. */
bool cli_change_settings(const struct cli *cli, const struct pst_resource_changes *resource,
                         enum settings_step step, const char *subject);
/* Takes SETTINGS_WARN for one of many topics. */
void cli_warn_of_settings(const struct cli *cli, const struct pst_resource_changes *topic,
                          struct shared_disks *disks);
/* Warns of what the disk limit may delete once these copies of a mirror are promoted. */
void cli_warn_of_promotion(const struct cli *cli, const struct str *copies, size_t count);

#endif
