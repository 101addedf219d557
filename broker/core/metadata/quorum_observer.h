/* Fetches the controllers' metadata log continuously, as a KRaft observer.
 *
 * Thread: peers, which also runs the callbacks. Call observer_start from any other thread. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUORUM_OBSERVER_H
#define PENSTOCK_BROKER_CORE_METADATA_QUORUM_OBSERVER_H

#include "broker/core/metadata/quorum_tail.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/peers.h"
#include "common/buf.h"

struct observer;

struct observer_settings {
    struct peers *peers;
    const struct broker_options *options;
    const char *cluster_id; /* borrowed */
    int32_t node_id;
    struct uuid directory;

    void *arg;
    /* Returns true if the receiver can take more batches. Otherwise the observer pauses briefly and asks
     * again. */
    bool (*has_room)(void *arg);
    /* Takes ownership of one or more committed batches (struct tail_batch), in order. */
    void (*take_batches)(void *arg, struct list *batches);
    /* Takes ownership of the buffer's memory. The snapshot replaces everything before it; an empty buffer
     * means an empty image. */
    void (*take_snapshot)(void *arg, struct snapshot_id id, struct buf *content);
    /* The observer has stopped permanently. */
    void (*on_fault)(void *arg, const char *text);
};

/* Starts to fetch at the position `from`. Fails with PST_INVALID for a bad setting, which `messages`
 * explains, or with PST_NOMEM. */
MUST_CHECK enum pst_status observer_start(const struct observer_settings *settings, struct snapshot_id from,
                                          struct observer **ret, struct buf *messages);

struct observer_progress {
    int64_t silence_us;     /* since the active controller's last usable response, or since the start */
    int64_t high_watermark; /* from that response */
};
/* Any thread. */
struct observer_progress observer_get_progress(const struct observer *observer);

/* Call it after peers_stop. Accepts NULL. */
void observer_free(struct observer *observer);

#endif
