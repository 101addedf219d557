/* Counts the records that share groups have not finished, in partitions that this broker leads, and can end
 * the wait of those records. There is no authorization. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_BACKLOG_H
#define PENSTOCK_BROKER_CORE_SHARE_BACKLOG_H

#include "broker/core/share/share_partition.h"

#define WAITING_OFFSETS_MAX 10

/* The owner zeroes it. */
struct share_backlog {
    /* in; borrowed */
    struct str group;
    struct partition *source;
    int64_t overdue_end; /* if above 0, the waiting records below it are given up afterwards */
    bool purges;         /* the waiting records are finished without a delivery, and that is stored */
    /* Unless it is NULL, the first step calls this on the share thread, if the group has a state. */
    void (*inspect)(struct share_backlog *backlog, struct share_partition *share);

    /* out; the figures are valid after share_backlog_add_log, unless there is an error */
    enum kafka_error error;
    bool has_state;       /* this and the next two are valid after the first step */
    int64_t stored_start; /* all records below it are stored as finished */
    int64_t purged;       /* offsets */
    int64_t ready;        /* includes those behind their key */
    int64_t acquired;
    int64_t delayed;
    int64_t archiving;
    int64_t held;          /* in or behind an open transaction */
    int64_t oldest_age_ms; /* 0: there is no record; -1: unknown */

    /* out; valid after the first step */
    int64_t unseen;                               /* the group has looked at no offset from here on */
    int64_t waiting_offsets[WAITING_OFFSETS_MAX]; /* the first available ones below `unseen` */
    unsigned waiting_count;

    /* private */
    int64_t oldest; /* no offset below is available or acquired */
    struct share_partition *share;
    struct share_wait wait;
    struct backlog_call *call;
};

/* The owner keeps the call and its items until `done`, which runs on any thread and must not block. */
struct backlog_call {
    struct share_backlog *items;
    size_t count;
    void (*done)(struct backlog_call *call);

    /* private */
    struct shares *shares;
    struct mail mail;
    size_t open_count;
};

/* The first step counts the in-flight records. It loads share partitions as a fetch does, so it needs no
 * member. A group that has no state yet has the whole log before it. Thread: any. */
void share_backlog_submit(struct shares *shares, struct backlog_call *call);
/* The second step adds the records after them. It reads a bounded number of batch headers; further
 * on, markers and aborted records count as ready. `now_ms` is the wall clock. Thread: any that may block. */
void share_backlog_add_log(struct share_backlog *backlog, int64_t now_ms);

struct header_scan {
    int64_t records; /* offsets that are not known to be hidden */
    /* Of the first batch with records; the timestamp is -1 if none was found. */
    int64_t timestamp_ms, producer_id;
    bool has_other_producer; /* a later batch that was read */
    bool has_plain_batch;    /* one that was read is in no transaction */
};

/* Counts in the same way the records from `from` on that are in or behind an open transaction. Those of
 * aborted transactions count too. Thread: any that may block. */
struct header_scan scan_held_records(struct partition *source, int64_t from);

#endif
