/* Reads partitions for an owner who can wait until there is enough to read.
 *
 * A reader looks at its partitions in the order they were added.  With too little to read it parks on its
 * loop and does nothing until an append wakes it.  A worker brings in what is cold, so the loop never blocks.
 * It ends with enough bytes, with a partition that cannot be read, when its time is over, or when it is
 * cancelled.
 *
 * With a watch it waits for all partitions of that, too, and looks only at those that its owner adds.
 *
 * Owner: a loop.  All functions are called on its thread, and so are the callbacks.  Reader and parts are
 * embedded by their owner; the reader allocates nothing.  Others (a mail, a worker) may refer to them until
 * done() is called, and nobody does after that. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_READER_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_READER_H

#include "broker/net/loop.h"
#include "broker/partition/change_set.h"
#include "broker/partition/partition.h"
#include "common/list.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* One partition of a reader.  Zero but for what its owner sets. */
struct reader_part {
    /* in; unchanged until done() */
    struct partition *partition; /* a reference, which the reader takes over; NULL: cannot be read */
    int64_t offset;
    int32_t bytes_max; /* the first batch of all is taken whatever its size */
    bool held;         /* may_read's: nothing of it is wanted now, whatever there is */
    /* out */
    enum pst_status status;     /* of partition_read; PST_AGAIN: still cold, nothing was read */
    struct partition_read read; /* an owner who keeps the slice takes it by setting slice.segment to NULL */
    /* private */
    struct partition_reader *reader;
    struct reader_part *next;
    struct partition_waiter waiter;
    bool cold; /* worth a warming */
};

/* Zero but for what its owner sets. */
struct partition_reader {
    /* in; unchanged until done() */
    struct loop *loop;
    struct workers *workers;
    struct list *woken; /* readers of this loop that partition_readers_turn_end has to serve */
    int64_t bytes_min;  /* so much to read is enough */
    int64_t bytes_max;  /* of all parts together */
    int64_t wait_ms;    /* how long it may be parked; 0 or less: not at all */
    enum partition_view view;
    /* Asked before each look at a partition.  False: it cannot be read, and the owner knows why.  NULL: all
     * can be. */
    bool (*may_read)(struct reader_part *part);
    /* A reference, which the reader takes over; NULL: it waits for its parts alone. */
    struct watch *watch;
    /* Called before each look: adds what has changed in the watch.  Only with one. */
    void (*add_changed)(struct partition_reader *reader);
    /* Called once.  The owner then calls partition_reader_release. */
    void (*done)(struct partition_reader *reader);
    /* out */
    bool cancelled;
    bool parked; /* it had to wait for records */
    /* private */
    struct reader_part *first;
    struct reader_part *last;
    struct watch_waiter watching;
    struct loop_timer timer;
    struct worker_job job;
    struct mail warmed;     /* from the worker */
    struct mail wake;       /* from another loop */
    struct list woken_link; /* in `woken` */
    /* It is in `woken`, or `wake` is on its way.  Set by any thread, cleared by the loop. */
    _Atomic bool is_woken;
    bool warming; /* the worker has the parts */
    bool timed_out;
    bool ended;
    unsigned warmings;
};

void partition_reader_add(struct partition_reader *reader, struct reader_part *part);
/* done() may be called before this returns. */
void partition_reader_start(struct partition_reader *reader);
/* Ends a started reader early: done() is called with `cancelled` set, perhaps before this returns.  To be
 * done for all readers before their loop stops. */
void partition_reader_cancel(struct partition_reader *reader);
/* Gives back the records that the owner has not taken, and the partitions. */
void partition_reader_release(struct partition_reader *reader);

/* At the end of each turn of a loop: its woken readers look once, however many appends there were. */
void partition_readers_turn_end(struct list *woken);

#endif
