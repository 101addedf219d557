/* Reads the metadata log of the controllers, as it grows.
 *
 * Thread: the peers'.  Any but its own may call observer_start; its functions are called there. */
#ifndef PENSTOCK_BROKER_METADATA_QUORUM_OBSERVER_H
#define PENSTOCK_BROKER_METADATA_QUORUM_OBSERVER_H

#include "broker/metadata/quorum_tail.h"
#include "broker/options/options.h"
#include "broker/peers/peers.h"
#include "common/buf.h"

struct observer;

struct observer_settings {
    struct peers *peers;
    const struct broker_options *options;
    const char *cluster_id; /* borrowed */
    int32_t node_id;
    struct uuid directory;

    void *arg;
    /* Whether more can be taken; false: asks again in a moment. */
    bool (*has_room)(void *arg);
    /* Committed batches in order (struct tail_batch), at least one: takes them over. */
    void (*take_batches)(void *arg, struct list *batches);
    /* The snapshot replaces everything before it; without content: begin with nothing.  Takes over the
     * buffer's memory. */
    void (*take_snapshot)(void *arg, struct snapshot_id id, struct buf *content);
    /* Reading has ended for good. */
    void (*on_fault)(void *arg, const char *text);
};

/* Reads on from behind `from`.  PST_INVALID: a setting; PST_NOMEM.  `messages` says why. */
MUST_CHECK enum pst_status observer_start(const struct observer_settings *settings, struct snapshot_id from,
                                          struct observer **ret, struct buf *messages);

struct observer_progress {
    int64_t silence_us;     /* since the last usable response of an active controller, or the start */
    int64_t high_watermark; /* as that response had it */
};
/* Any thread. */
struct observer_progress observer_get_progress(const struct observer *observer);

/* After peers_stop.  NULL is fine. */
void observer_free(struct observer *observer);

#endif
