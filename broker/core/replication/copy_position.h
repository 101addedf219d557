/* The position of a copy, which is kept in the producer state of the derived partition (README.md).
 * Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_COPY_POSITION_H
#define PENSTOCK_BROKER_CORE_REPLICATION_COPY_POSITION_H

#include "broker/core/partition/partition_log.h"
#include "protocol/record_batch_builder.h"

struct copy_source {
    struct uuid topic_id;
    int32_t partition;
};

/* The place of a copied record in the source. */
struct copy_position {
    int32_t leader_epoch; /* of its batch; -1: unknown */
    int64_t offset;       /* -1: there is no such record */
};

/* Returns true if one batch of copies can hold both records. */
bool copy_positions_share_batch(struct copy_position first, struct copy_position second);
/* Gives the builder's batch the producer fields that name `last`, the position of its last record. */
void copy_position_write(struct record_batch_builder *builder, const struct copy_source *source,
                         struct copy_position last);
/* Finds the last record that was copied from the latest leader epoch up to `epoch_max`. Fails as
 * partition_producers does. */
MUST_CHECK enum pst_status copy_position_read(struct partition *derived, const struct copy_source *source,
                                              int32_t epoch_max, struct copy_position *ret);

/* The offsets of the newest copies in the derived partition, or -1, by the source that they name. */
struct newest_copies {
    int64_t of_source;
    int64_t of_other_partitions;
    int64_t of_other_topics;
    int64_t offset_in_other_topic; /* of the original of the copy at of_other_topics */
};

/* The source's topic has `partition_count` partitions, and is also known by `other_id`. Fails as
 * partition_producers does. */
MUST_CHECK enum pst_status copy_position_find_newest(struct partition *derived,
                                                     const struct copy_source *source,
                                                     const struct uuid *other_id, int32_t partition_count,
                                                     struct newest_copies *ret);

#endif
