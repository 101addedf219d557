/* Chooses the waiting records to write again at the end of their log, because they keep retention from
 * deleting much more than their own size (README.md). Thread: relay. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_MOVES_H
#define PENSTOCK_BROKER_SERVICES_RELAY_MOVES_H

#include "broker/services/relay/waiting_records.h"

#define MOVED_RECORDS_MAX 256 /* in one batch */

struct metadata;
struct partition;

struct moves {             /* begins zeroed */
    int64_t next_check_us; /* monotonic; moves_choose has nothing to do before then */

    /* private */
    enum { MOVES_IDLE, MOVES_MEASURING, MOVES_MOVING } phase;
    int64_t cursor;
    int64_t end_offset;
    int64_t bytes_left; /* that the records may still take */
    int64_t measured_count;
    int64_t reported_offset; /* plus 1 */
};

/* Returns true if a call of moves_choose is useful now. */
bool moves_are_due(struct moves *moves, struct partition *partition, const struct waiting_records *records,
                   int64_t now_us);
/* In a cluster: returns true if each replica's broker could lead the partition after a move. */
bool moves_suit_replicas(struct metadata *metadata, const struct partition *partition);
/* Does one step's work, which may choose no record. `ret` has room for MOVED_RECORDS_MAX entries. Fails as
 * waiting_records_next does. */
MUST_CHECK enum pst_status moves_choose(struct moves *moves, struct partition *partition,
                                        struct waiting_records *records, int64_t now_us,
                                        struct due_entry *ret, uint32_t *ret_count);
/* Begins again later. Logs the reason, once for each oldest record. */
void moves_postpone(struct moves *moves, const struct partition *partition,
                    const struct waiting_records *records, int64_t now_us, const char *reason);

#endif
