/* The composition root: makes the parts of a broker, joins them, takes them down in order.
 *
 * Thread: the one that calls main. */
#ifndef PENSTOCK_BROKER_BROKER_H
#define PENSTOCK_BROKER_BROKER_H

#include "broker/options/options.h"
#include "common/buf.h"
#include "common/status.h"

struct broker;

/* Opens the data, recovers, listens; when it returns PST_OK clients are being served.  Otherwise *messages
 * says what is wrong and what to do.  `options` is borrowed for the broker's life: it holds what is in
 * force, and follows reloads and what clients alter. */
MUST_CHECK enum pst_status broker_start(struct broker_options *options, struct broker **ret,
                                        struct buf *messages);
/* Logs the addresses it serves. */
void broker_announce(const struct broker *broker);
/* Stops serving, closes every log cleanly, frees everything.  PST_IO: some log will have to be recovered. */
MUST_CHECK enum pst_status broker_stop(struct broker *broker);
/* Periodic work; returns the milliseconds until it wants to be called again. */
int64_t broker_tick(struct broker *broker);
/* Why it cannot go on, static; NULL: it can. */
const char *broker_failure(const struct broker *broker);
/* Applies the reloadable options of `fresh`, soon after it returns.  The broker owns `fresh` from here on. */
void broker_reload(struct broker *broker, struct broker_options *fresh);
/* The port of the first listener, which the kernel chose if the configured one is 0. */
uint16_t broker_port(const struct broker *broker);

#endif
