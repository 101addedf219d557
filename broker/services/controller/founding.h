/* Decides whether a node without a metadata log founds the quorum or joins it. README.md has
 * the reasoning. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_FOUNDING_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_FOUNDING_H

#include "broker/core/options/controller_options.h"
#include "broker/services/controller/storage.h"

/* Queries the other nodes, and responds to them on `listen_fd`, until the controller may start. The founder's
 * storage has the voters by then. Also carries out a request for a new quorum. Blocks without a time limit.
 *
 * Returns PST_CLOSED when `stop_fd` becomes readable. After any other failure the call may be repeated. */
MUST_CHECK enum pst_status founding_await(struct controller_storage *storage,
                                          const struct broker_options *options, int listen_fd, int stop_fd);
/* For a voter, whose port must be closed. Queries the other nodes once. If one of them waits to found a new
 * quorum and no controller runs, sets the log aside, so that the node is no voter any more. Blocks. */
MUST_CHECK enum pst_status founding_yield(struct controller_storage *storage,
                                          const struct broker_options *options);

#endif
