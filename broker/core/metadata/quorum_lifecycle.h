/* The broker's lifecycle in the cluster: registration, heartbeats (every broker.heartbeat.interval.ms) and
 * controlled shutdown.
 *
 * Thread: the state belongs to the peers thread, which also runs the callbacks. Call the functions below
 * from any other thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUORUM_LIFECYCLE_H
#define PENSTOCK_BROKER_CORE_METADATA_QUORUM_LIFECYCLE_H

#include "broker/core/metadata/image/registration.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/peers.h"
#include "protocol/error_codes.h"

struct broker_lifecycle;

struct lifecycle_settings {
    struct peers *peers;
    const struct broker_options *options;
    const char *cluster_id; /* borrowed */
    int32_t node_id;

    void *arg;
    /* Returns the offset of the last record whose change all local subscribers have seen. The controllers
     * wait for this offset before they unfence this broker, and before they let another broker shut down. */
    int64_t (*applied_offset)(void *arg);
    /* The registration has ended. On success `error` is KAFKA_NONE and `epoch` is the broker epoch;
     * otherwise `text` says why it failed. */
    void (*on_registered)(void *arg, enum kafka_error error, const char *text, int64_t epoch);
    /* The controllers know that this broker has seen its own registration. It is fenced, and other brokers
     * lead the partitions that its previous process led. */
    void (*on_caught_up)(void *arg);
    /* A failed log directory could not be reported within log.dir.failure.timeout.ms. Called at most once. */
    void (*on_fault)(void *arg, const char *text);
    /* The controlled shutdown has finished or timed out. */
    void (*on_left)(void *arg);
};

struct broker_lifecycle *lifecycle_new(const struct lifecycle_settings *settings); /* NULL if out of memory */
void lifecycle_free(struct broker_lifecycle *lifecycle); /* after peers_stop; accepts NULL */

/* Registers a new incarnation, and retries until initial.broker.registration.timeout.ms has passed.
 * `registration` is borrowed until on_registered. The call may be repeated after on_caught_up, but not
 * after lifecycle_unfence.
 *
 * `dead_epoch` is the broker epoch of a predecessor that is provably dead, or -1. If the predecessor's
 * session still lasts, it is fenced, so that other brokers take over at once. */
void lifecycle_register(struct broker_lifecycle *lifecycle, const struct metadata_registration *registration,
                        int64_t dead_epoch);
/* Asks the controllers to unfence this broker, so that it gets clients and leaderships. */
void lifecycle_unfence(struct broker_lifecycle *lifecycle);
/* Gives up all leaderships at once. All further heartbeats ask to be fenced. */
void lifecycle_fence(struct broker_lifecycle *lifecycle);
/* Like lifecycle_fence, but only while `wanted`, and from the next heartbeat on. Never blocks. */
void lifecycle_want_fence(struct broker_lifecycle *lifecycle, bool wanted);
/* Controlled shutdown: the controllers move the leaderships away, and fence this broker once all other
 * brokers have seen that. */
void lifecycle_leave(struct broker_lifecycle *lifecycle, int64_t timeout_ms);
void lifecycle_note_offline(struct broker_lifecycle *lifecycle, const struct uuid *directory);
/* Sets all cordoned directories, at most DIRECTORIES_MAX. Heartbeats report them only after the broker has
 * caught up with its own registration, because the setting may be stored in the metadata. */
void lifecycle_note_cordoned(struct broker_lifecycle *lifecycle, const struct uuid *directories,
                             unsigned count);

#endif
