/* Metadata that is older than the records, because it was restored from a copy. */
#ifndef PENSTOCK_BROKER_SERVER_LEADER_EPOCHS_H
#define PENSTOCK_BROKER_SERVER_LEADER_EPOCHS_H

struct registry;
struct metadata;

/* A log with records of a later leader epoch than the metadata knows would refuse every write: begins a new
 * epoch there and logs a warning.  Then calls settled(arg), also when that failed, which is logged.
 * Thread: control. */
void leader_epochs_settle(struct registry *registry, struct metadata *metadata, void (*settled)(void *arg),
                          void *arg);

#endif
