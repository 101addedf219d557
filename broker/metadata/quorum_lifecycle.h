/* The place of this broker in the cluster: it registers, says every two seconds that it is there, and leaves
 * in good order.
 *
 * Thread: the peers', where the settings' functions are called.  Functions here are for any other. */
#ifndef PENSTOCK_BROKER_METADATA_QUORUM_LIFECYCLE_H
#define PENSTOCK_BROKER_METADATA_QUORUM_LIFECYCLE_H

#include "broker/metadata/image/registration.h"
#include "broker/options/options.h"
#include "broker/peers/peers.h"

struct member;

struct member_settings {
    struct peers *peers;
    const struct broker_options *options;
    const char *cluster_id; /* borrowed */
    int32_t node_id;

    void *arg;
    /* The last record whose change everybody here has seen.  Controllers wait for it before they count on
     * us, and before others may leave. */
    int64_t (*applied_offset)(void *arg);
    /* The registration has ended.  error: KAFKA_NONE, and the epoch; else `text` says why. */
    void (*on_registered)(void *arg, int16_t error, const char *text, int64_t epoch);
    /* The controllers know that we have seen our own registration, and fenced us: others lead what an earlier
     * process has led. */
    void (*on_caught_up)(void *arg);
    /* Controllers could not be told of a failed directory within log.dir.failure.timeout.ms.  Once. */
    void (*on_fault)(void *arg, const char *text);
    /* Nobody counts on us any more, or the time is up. */
    void (*on_left)(void *arg);
};

/* The feature levels that this broker serves, as it tells controllers. */
struct served_level {
    const char *name;
    int16_t min;
    int16_t max;
};
const struct served_level *member_served_levels(unsigned *ret_count);

struct member *member_new(const struct member_settings *settings); /* NULL: out of memory */
void member_free(struct member *member);                           /* after peers_stop.  NULL is fine */

/* Registers a new incarnation.  Tries until initial.broker.registration.timeout.ms has passed.  The
 * registration is borrowed until on_registered.  May be repeated after on_caught_up, but not after
 * member_unfence.  dead_epoch: the broker epoch of a predecessor that is provably dead, or -1.  If its
 * session still lasts, it is fenced, so that other brokers take over at once.
 */
void member_register(struct member *member, const struct metadata_registration *registration,
                     int64_t dead_epoch);
/* Asks for clients, and for partitions to lead. */
void member_unfence(struct member *member);
/* Gives up all that it leads, at once, and goes on saying so. */
void member_fence(struct member *member);
/* Controlled shutdown: the controllers move leadership away, and fence this broker once all others know. */
void member_leave(struct member *member, int64_t timeout_ms);
void member_note_offline(struct member *member, const struct uuid *directory);
/* All directories that get no new replicas, up to DIRECTORIES_MAX: controllers are told once they know that
 * we have seen our own registration, since our settings may be in the metadata. */
void member_note_cordoned(struct member *member, const struct uuid *directories, unsigned count);

#endif
