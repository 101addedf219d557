/* Runs Apache Kafka's controller as a child process, and restarts it when it ends.
 *
 * Thread: main. The work is done by a thread of its own, which shares nothing with the broker. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_SUPERVISOR_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_SUPERVISOR_H

#include "broker/core/options/options.h"

struct supervisor;

/* Checks Java, the directory and the port, writes the controller's files and starts the thread. Waits only
 * while another machine has this node's place in the quorum. The options must have passed options_check; they
 * are copied. `default_dir` applies if log.dirs is empty. Call it before the broker starts. `messages`
 * explains a failure. */
MUST_CHECK enum pst_status supervisor_start(const struct broker_options *options, const char *default_dir,
                                            struct supervisor **ret, struct buf *messages);
/* Stops the controller, and kills it if that takes too long. Accepts NULL. */
void supervisor_stop(struct supervisor *supervisor);
/* Appends a warning if Java or the jars are missing. */
void supervisor_warn(const struct broker_options *options, struct buf *messages);
/* Returns true if the log was removed under this process's controller. Any thread. */
bool supervisor_log_is_removed(void);

#endif
