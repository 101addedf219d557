/* Answers a question about the scheduled records of a partition (protocol/ops/scheduled/messages.h) in two
 * steps. The relay says which records are undelivered, and a worker then reads the rest from the log. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_QUERY_H
#define PENSTOCK_BROKER_SERVICES_RELAY_QUERY_H

#include "common/arena.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "protocol/ops/scheduled/messages.h"

struct partition;
struct relay;
struct timetable;

/* All pointers are borrowed until the query is complete. */
struct relay_query {
    /* in */
    struct partition *partition;
    enum scheduled_mode mode;
    struct str id; /* null: the record is named by `offset` */
    int64_t offset;
    scheduled_record *records;
    int32_t room;                             /* of `records`; at least 1 */
    int64_t cursor[CURSOR_LENGTH];            /* also out */
    void (*asked)(struct relay_query *query); /* see relay_ask */
    void *arg;

    /* out */
    enum pst_status status; /* of the first step; PST_AGAIN: the partition is not loaded */
    int32_t count;
    int64_t scanned_offset;
    int64_t applied_offset;

    /* private to relay.c */
    struct relay *relay;
    struct mail mail;
};

/* The first step, on the relay's thread. Fails as waiting_records_find does, but not with PST_NOT_FOUND. */
MUST_CHECK enum pst_status relay_query_look_up(struct relay_query *query, struct timetable *table);
/* The second step, on a thread that may block. It stops after about 100 ms, and the cursor then says where to
 * continue. Ids and keys are put into `arena`. Fails as a batch_reader does. */
MUST_CHECK enum pst_status relay_query_read_log(struct relay_query *query, const struct clock *clock,
                                                struct arena *arena);

#endif
