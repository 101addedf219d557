/* Keeps new partitions off brokers that are drained, with the settings of protocol/drain_settings.h.  Main
 * thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CORDON_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CORDON_H

#include "client/cli/cluster/layout.h"

/* Returns whether the broker has reported log directories, and none that takes new replicas.  `dirs` may be
 * NULL. */
bool is_cordoned_broker(const struct pst_log_dirs *dirs, int32_t id);
/* Cordons those of the brokers that are online, and waits until they show it.  A drain works without a cordon
 * too, so a failure causes only a warning.  Returns the brokers that this call has cordoned, in the layout's
 * memory.  The layout needs LAYOUT_SIZES. */
struct broker_ids cordon_brokers(const struct layout *layout, struct broker_ids ids);
/* Removes the brokers' dynamic cordons, or only prints that plan.  Returns false after printing an error. */
bool uncordon_brokers(const struct layout *layout, struct broker_ids ids, bool execute);
/* Ends the cordon of an offline broker, so that a later one with its id gets partitions.  Call it before the
 * broker is unregistered, after which the controllers refuse that.  A failure causes only a warning. */
void uncordon_leaving_broker(const struct cli *cli, int32_t id);

#endif
