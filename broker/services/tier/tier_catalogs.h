/* How the catalogs get into the bucket's manifests, and back. The tier itself reads and writes no manifest.
 *
 * Threads: one at a time, except for tier_take_wishes and tier_may_expire. No function waits for
 * the store. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_CATALOGS_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_CATALOGS_H

#include "broker/services/tier/tier.h"

enum tier_wish {
    TIER_WANTS_SURVEY = 1,   /* a partition waits for the objects of other brokers */
    TIER_WANTS_MANIFEST = 2, /* a partition waits for this broker's next manifest */
};

/* Returns and clears the wishes since the last call. */
unsigned tier_take_wishes(struct tier *tier);

/* A survey reads manifests, and offers their objects between these two calls. The tier does nothing until the
 * first one has succeeded. `trusts_listings` says that the bucket may have objects of this history that no
 * manifest names. */
void tier_begin_survey(struct tier *tier);
void tier_end_survey(struct tier *tier, bool has_succeeded, bool trusts_listings);
/* The objects count if they fit the log. Those below start_offset may have expired. False: out of memory. */
MUST_CHECK bool tier_offer_objects(struct partition *partition, const struct tier_object *objects,
                                   size_t count, int64_t start_offset);

/* Whether a peer's manifest is the leader's, and later than any compaction that this replica has seen or
 * missed. Its objects then replace all others. The last two arguments are from that manifest. */
bool tier_follows_manifest(struct partition *partition, int32_t node_id, int64_t metadata_offset);
/* Takes an object out of the catalog if the local log has its offsets. Call tier_offer_objects afterwards.
 * False: out of memory. */
MUST_CHECK bool tier_withdraw_object(struct partition *partition, const struct tier_object *object);
/* Whether an object in a peer's manifest may have values that compaction has removed since, and so must not
 * be offered. The other arguments are from that manifest. Blocks. */
bool tier_distrusts_peer_object(struct partition *partition, const struct tier_object *object,
                                int32_t node_id, int64_t metadata_offset);

/* What a manifest should say about a partition's objects. */
struct catalog_view {
    struct tier_object *objects; /* malloc'ed; the owner frees it */
    size_t count;
    int64_t uploaded_end; /* the store has the local log up to here */
    bool has_news;        /* some objects are in no manifest of this run */
    bool has_gap;
    bool is_discarded; /* tiering was turned off or the log is compacted, so the objects are to be deleted */
};

/* Returns PST_AGAIN while the catalog is being brought up to date, PST_IO if that fails, or PST_NOMEM. */
MUST_CHECK enum pst_status tier_view_catalog(struct partition *partition, struct catalog_view *ret);
/* A manifest has the partition's topic. If the last round also claims all of the log's offsets, the sweep
 * spares new objects, so uploads may begin. If the manifest has the objects of `view`, which may be NULL,
 * their segments may leave the disk. */
void tier_note_published(struct partition *partition, const struct catalog_view *view, bool claims_offsets);
/* Begins the uploads of a large backlog before the next tick. After a failure it does so only
 * with `retries`. */
void tier_hasten_uploads(struct partition *partition, bool retries);
/* Whether a segment of a deleted topic is still on its way. A round without that topic permits its erasure,
 * so the round must wait. After false, no topic that an earlier image lacks gets another upload. */
bool tier_uploads_deleted_topic(struct tier *tier);

/* Stores penstock.log.cleanup.paused, once, because `evidence` shows that the data directory has gone back in
 * time. */
void tier_pause_cleanup(struct tier *tier, const char *evidence);
bool tier_is_pause_pending(const struct tier *tier);
/* While this is false, the broker applies no retention to objects, and deletes none. */
bool tier_may_expire(const struct tier *tier);

enum tier_outside_work { TIER_PUBLISHING, TIER_SWEEPING, TIER_OUTSIDE_WORKS };

/* Lets tier_status show whether this work fails. Any thread. */
void tier_note_outside_work(struct tier *tier, enum tier_outside_work work, enum pst_status status,
                            const struct store_error *error);

#endif
