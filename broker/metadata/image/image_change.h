/* The next image, private while a change is built.
 *
 * Thread: a change belongs to the control thread (or to a test). */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_IMAGE_CHANGE_H
#define PENSTOCK_BROKER_METADATA_IMAGE_IMAGE_CHANGE_H

#include "broker/metadata/image/image_internal.h"
#include "common/arena.h"
#include "common/hashmap.h"

#define PARTITIONS_OF_TOPIC_MAX 1000000 /* a higher index means damage */
#define BROKERS_MAX             10000u

#define CHANGE_TEXT_MAX         512u

struct image_change {
    const struct metadata_image *base; /* held */
    struct metadata_image *next;
    uint64_t number;         /* entries with this number may be changed in place */
    struct hashmap *topics;  /* ids touched */
    struct hashmap *configs; /* resource keys touched */
    struct hashmap *kept;    /* keys of kept records touched */
    bool brokers_changed;
    bool cleared;                /* entries may be new and say the same */
    struct arena *arena;         /* decoded messages; cleared after each record */
    char text[CHANGE_TEXT_MAX];  /* why a record was refused */
    struct metadata_delta delta; /* after image_change_finish */
    struct metadata_topic_change *topic_changes;
    struct metadata_config_resource *config_changes;
    struct metadata_record_change *record_changes;
    struct metadata_broker_change *broker_changes;
};

/* Begins on top of `base`, which is held.  PST_NOMEM. */
MUST_CHECK enum pst_status image_change_begin(const struct metadata_image *base, struct image_change *ret);
/* The next image begins empty, because a snapshot follows.  What the base has and the snapshot does not is
 * gone then.  PST_NOMEM. */
MUST_CHECK enum pst_status image_change_clear(struct image_change *change);
/* Checks the whole and fills change->delta.  PST_CORRUPT: a topic lacks a partition; PST_NOMEM. */
MUST_CHECK enum pst_status image_change_finish(struct image_change *change);
/* Releases the base, and `next` unless the caller has taken it and set it to NULL. */
void image_change_end(struct image_change *change);

/* All below: PST_NOMEM, or PST_CORRUPT/PST_FULL with change->text. */
MUST_CHECK enum pst_status change_add_topic(struct image_change *change, struct str name,
                                            const struct uuid *id);
MUST_CHECK enum pst_status change_remove_topic(struct image_change *change, const struct uuid *id);
/* Takes over the partition, also on failure. */
MUST_CHECK enum pst_status change_put_partition(struct image_change *change, const struct uuid *topic_id,
                                                struct metadata_partition *partition);
MUST_CHECK enum pst_status change_set_config(struct image_change *change, enum metadata_resource type,
                                             struct str name, struct str config, struct str value);
/* Takes over the broker, also on failure. */
MUST_CHECK enum pst_status change_put_broker(struct image_change *change, struct metadata_broker *broker);
void change_remove_broker(struct image_change *change, int32_t id);
MUST_CHECK enum pst_status change_set_feature(struct image_change *change, struct str name, int16_t level);
/* Records that snapshots have to hold; `told`: subscribers learn of the change. */
MUST_CHECK enum pst_status change_keep(struct image_change *change, struct str key, struct str record,
                                       bool told);
MUST_CHECK enum pst_status change_forget(struct image_change *change, struct str key);

#endif
