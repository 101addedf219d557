/* Reads from several partitions, and waits until there is enough to read.
 *
 * A reader reads its partitions in the order in which they were added. If there is too little, it parks on
 * its event loop until an append wakes it. A worker loads cold data, so the loop never blocks. The worker
 * also verifies the batches that may come from the disk, so that a client gets no damaged
 * one. A part below the local start waits for its download, without a worker. The reader ends when it has
 * enough bytes, when a partition cannot be read, when it times out, or when it is cancelled. With a change
 * set it also waits for all partitions of the set, but reads only those that its owner adds.
 *
 * Threads: all functions and callbacks run on the owner's loop. The owner embeds the reader and its parts;
 * the reader allocates nothing. Mail and workers may refer to them until done() is called, but not
 * afterwards. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_READER_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_READER_H

#include "broker/core/net/loop.h"
#include "broker/core/partition/change_set.h"
#include "broker/core/partition/partition.h"
#include "common/list.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* One partition of a reader. The owner zeroes it and sets the inputs. */
struct reader_part {
    /* in; unchanged until done() */
    struct partition *partition; /* the reader takes over this reference; NULL if unreadable */
    int64_t offset;
    int32_t bytes_max; /* the reader's first batch is returned whatever its size */
    bool held;         /* set by may_read: return no records from this partition for now */
    /* out */
    enum pst_status status;     /* from partition_read; PST_AGAIN if still cold and nothing was read */
    struct partition_read read; /* to keep the slice, the owner sets slice.segment to NULL */
    bool awaits_repair;         /* the status is PST_CORRUPT, but another replica may have the batch */
    /* private */
    struct partition_reader *reader;
    struct reader_part *next;
    struct partition_waiter waiter;
    bool cold;                 /* a worker should load its data */
    struct log_slice verified; /* what the worker has found intact; referenced if `segment` is set */
    bool is_damaged;           /* the worker has found that the first batch is not */
};

/* The owner zeroes it and sets the inputs. */
struct partition_reader {
    /* in; unchanged until done() */
    struct loop *loop;
    struct workers *workers;
    struct list *woken;       /* the loop's list for partition_readers_turn_end */
    int64_t bytes_min;        /* the reader ends once this much is readable */
    int64_t bytes_max;        /* for all parts together */
    int64_t wait_ms;          /* how long it may park; never if 0 or less */
    int64_t download_wait_ms; /* it waits at least this long for a download, if it has no records */
    enum partition_view view;
    /* Called before each read of a partition. Returns false if the partition cannot be read; the owner
     * records why. If NULL, all can be read. */
    bool (*may_read)(struct reader_part *part);
    /* The reader takes over this reference. If NULL, it waits only for its parts. */
    struct change_set *changes;
    /* Called before each read to add the partitions that have changed. Used only with a change set. */
    void (*add_changed)(struct partition_reader *reader);
    /* Has partition_reader_warm called in the user's turn, if the warming includes a search. May be NULL. */
    void (*warm_for_user)(struct partition_reader *reader);
    /* Called once.  The owner then calls partition_reader_release. */
    void (*done)(struct partition_reader *reader);
    /* out */
    bool cancelled;
    bool parked; /* it had to wait for records */
    /* private */
    struct reader_part *first;
    struct reader_part *last;
    struct change_set_waiter set_waiter;
    struct loop_timer timer;
    struct loop_timer store_timer; /* runs while a part lacks its chunk */
    int64_t store_since_us;        /* since when one has; 0: none has yet */
    struct worker_job job;
    struct mail warmed;     /* posted by the worker */
    struct mail wake;       /* posted by another thread */
    struct list woken_link; /* in `woken` */
    /* The reader is in `woken`, or `wake` is in flight. Set by any thread, cleared by the loop. */
    _Atomic bool is_woken;
    bool warming; /* a worker is using the parts */
    bool timed_out;
    bool ended;
    unsigned warmings;
};

void partition_reader_add(struct partition_reader *reader, struct reader_part *part);
/* done() may be called before this returns. */
void partition_reader_start(struct partition_reader *reader);
/* Only for warm_for_user. Blocks; any thread but a loop. */
void partition_reader_warm(struct partition_reader *reader);
/* Ends a started reader early. done() is called with `cancelled` set, possibly before this returns. All
 * readers must be cancelled before their loop stops. */
void partition_reader_cancel(struct partition_reader *reader);
/* Releases the partitions, and the records that the owner has not taken. */
void partition_reader_release(struct partition_reader *reader);

/* Call it at the end of each turn of the loop. Each woken reader reads once, however many appends there
 * were. */
void partition_readers_turn_end(struct list *woken);

#endif
