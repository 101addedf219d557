/* Finds where a filtered topic goes on after a mirror has brought it, and the topic that it reads, from
 * another cluster. The copies from there name the source by its id in that cluster, and that cluster's notes
 * (copy_notes.h) arrive as one offset for each source partition. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_MIRRORED_POSITION_H
#define PENSTOCK_BROKER_CORE_REPLICATION_MIRRORED_POSITION_H

#include "broker/core/replication/copy_notes.h"
#include "broker/core/replication/mirrored_filter.h"

/* If DescribeConfigs names this key for a filtered topic, the entry lists an offset for each source
 * partition, below which the present filter must not be applied. The list begins with "?" if a change of the
 * filter is not settled, so that an offset may be too high. */
#define FILTER_STARTS_KEY "penstock.links.starts"

/* Returns the value for FILTER_STARTS_KEY in the arena. It is empty if the topic has no source, and null if
 * memory runs out or the list is too long. */
struct str filter_starts_list(const struct metadata_image *image, struct str topic, struct arena *arena);

struct mirrored_position {
    int64_t offset;  /* of the last source record that was passed; -1: none, or the topics are not mirrored */
    bool is_unknown; /* the source's cut takes its place, so records may be skipped */
};

/* Fails as partition_producers does. */
MUST_CHECK enum pst_status mirrored_position_read(const struct metadata_image *image,
                                                  struct partition *filtered,
                                                  const struct copy_source *source,
                                                  struct mirrored_position *ret);

#endif
