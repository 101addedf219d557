/* Prints the library's events on standard error: all of them with -v, and otherwise those that a user must
 * know. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_EVENT_LOG_H
#define PENSTOCK_CLIENT_CLI_CORE_EVENT_LOG_H

#include "client/cli/core/cli.h"

/* `cli` must outlive the log.  Returns NULL if memory runs out. */
struct event_log *event_log_new(const struct cli *cli);
/* Call this after the client is freed.  Accepts NULL. */
void event_log_free(struct event_log *log);
/* A pst_event_fn for one client, whose argument is the log. */
void event_log_write(const struct pst_event *event, void *arg);

#endif
