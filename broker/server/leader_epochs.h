/* Repairs metadata that is older than the logs because it was restored from a backup. */
#ifndef PENSTOCK_BROKER_SERVER_LEADER_EPOCHS_H
#define PENSTOCK_BROKER_SERVER_LEADER_EPOCHS_H

struct registry;
struct metadata;

/* A log whose records have a later leader epoch than the metadata would reject every write. For each such
 * log, begins a new leader epoch and logs a warning. Then calls settled(arg), even after a failure, which
 * is logged.
 *
 * Thread: control. */
void leader_epochs_settle(struct registry *registry, struct metadata *metadata, void (*settled)(void *arg),
                          void *arg);

#endif
