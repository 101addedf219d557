/* Proves that a replica has every record that was committed before another replica's broker went away, so
 * that an election need not wait for that broker. README.md in this folder has the argument.
 *
 * Pure functions; any thread. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_ABSENCE_H
#define PENSTOCK_BROKER_CORE_PARTITION_ABSENCE_H

#include "broker/core/metadata/image/image.h"
#include "protocol/replica_log.h"

/* Where a replica's log ended when that replica was in sync, and another broker was already fenced. */
struct absence {
    int64_t broker_epoch;    /* of the fenced broker */
    int64_t metadata_offset; /* up to which that broker is known to have stayed fenced */
    int64_t end_offset;
    int32_t last_epoch; /* of the record below end_offset; -1: the log had none */
};

/* In all functions, `absent` is the registration of the other broker, from the same metadata as `partition`,
 * or NULL if there is none. */

/* Returns true if the broker is fenced, and the controller does not count on its replica. */
bool absence_has_begun(const struct metadata_partition *partition, const struct metadata_broker *absent);
/* Returns true if the replica on `broker_id` has every committed record, and so may note an absence. */
bool absence_may_note(const struct metadata_partition *partition, int32_t broker_id, bool has_lost_records);
/* `log` must be read after the replica has applied the metadata at `metadata_offset`. */
struct absence absence_note(const struct metadata_broker *absent, int64_t metadata_offset,
                            const struct replica_log *log);
/* Returns true if the broker has not been back since the absence was noted. */
bool absence_lasts(const struct absence *absence, const struct metadata_broker *absent);
/* Returns true if `log` has every record that was committed before the broker was last fenced. */
bool absence_is_covered(const struct absence *absence, const struct metadata_broker *absent,
                        const struct replica_log *log);

#endif
