/* Builds the next image, which stays private until the change is complete.
 *
 * Thread: a change belongs to the control thread (or to a test). */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_CHANGE_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_CHANGE_H

#include "broker/core/metadata/image/image_internal.h"
#include "common/arena.h"
#include "common/hashmap.h"

#define PARTITIONS_OF_TOPIC_MAX 1000000 /* a higher index means that the log is corrupt */
#define BROKERS_MAX             10000u

#define CHANGE_TEXT_MAX         512u

struct image_change {
    const struct metadata_image *base; /* the change holds a reference */
    struct metadata_image *next;
    uint64_t number;         /* entries that carry this number may be modified in place */
    struct hashmap *topics;  /* ids of the touched topics */
    struct hashmap *configs; /* keys of the touched config resources */
    struct hashmap *opaque;  /* keys of the touched opaque records */
    bool brokers_changed;
    int64_t record_offset; /* of the record that is replayed, or of the last one that its snapshot contains */
    bool cleared;          /* rebuilt from a snapshot: a new entry may equal the old one */
    struct arena *arena;   /* decoded messages; cleared after each record */
    char text[CHANGE_TEXT_MAX];  /* why a record was rejected */
    struct metadata_delta delta; /* filled by image_change_finish */
    struct metadata_topic_change *topic_changes;
    struct metadata_config_resource *config_changes;
    struct metadata_record_change *record_changes;
    struct metadata_broker_change *broker_changes;
};

/* Begins a change on top of `base` and takes a reference to it. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status image_change_begin(const struct metadata_image *base, struct image_change *ret);
/* Empties the next image before a snapshot is applied, so that everything missing from the snapshot counts
 * as deleted. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status image_change_clear(struct image_change *change);
/* Validates the next image and fills change->delta. Fails with PST_CORRUPT if a topic lacks a partition,
 * or with PST_NOMEM. */
MUST_CHECK enum pst_status image_change_finish(struct image_change *change);
/* Releases `base`, and also `next` unless the caller has taken it and set the field to NULL. */
void image_change_end(struct image_change *change);

/* The functions below fail with PST_NOMEM, or with PST_CORRUPT or PST_FULL and a reason in change->text. */
MUST_CHECK enum pst_status change_add_topic(struct image_change *change, struct str name,
                                            const struct uuid *id);
MUST_CHECK enum pst_status change_remove_topic(struct image_change *change, const struct uuid *id);
/* Takes ownership of `partition`, even on failure. */
MUST_CHECK enum pst_status change_put_partition(struct image_change *change, const struct uuid *topic_id,
                                                struct metadata_partition *partition);
MUST_CHECK enum pst_status change_set_config(struct image_change *change, enum metadata_resource type,
                                             struct str name, struct str config, struct str value);
/* Takes ownership of `broker`, even on failure. */
MUST_CHECK enum pst_status change_put_broker(struct image_change *change, struct metadata_broker *broker);
void change_remove_broker(struct image_change *change, int32_t id);
MUST_CHECK enum pst_status change_set_feature(struct image_change *change, struct str name, int16_t level);
/* Stores an opaque record, which snapshots must preserve. With `notify`, the delta reports the change to
 * subscribers. */
MUST_CHECK enum pst_status change_put_opaque(struct image_change *change, struct str key, struct str record,
                                             bool notify);
MUST_CHECK enum pst_status change_remove_opaque(struct image_change *change, struct str key);

#endif
