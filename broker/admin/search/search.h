/* A search under way: what it reads of each partition, what it has found, and its limits.
 *
 * The answer is a stream of lines, so that it can begin before the search has ended.  It ends by itself after
 * SEARCH_SECONDS, SEARCH_BYTES_MAX or SEARCH_FOUND_MAX, and says how to go on.
 *
 * Thread: the search's own. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_H

#include "broker/admin/search/record_filter.h"
#include "broker/admin/search/record_scan.h"
#include "broker/http/http_call.h"
#include "common/uuid.h"

#define SEARCH_SECONDS   60
#define SEARCH_BYTES_MAX (INT64_C(10) << 30)
#define SEARCH_FOUND_MAX 500

/* One partition.  Searched are the offsets in [low, high): from their beginning, or for the newest from their
 * end. */
struct search_source {
    int32_t partition;
    int64_t low;
    int64_t high;
    int64_t total;    /* offsets there were at first */
    int64_t returned; /* of the newest: the lowest offset that was sent in this round; -1: none */
    int64_t from;     /* of the newest: where this round has begun */
    bool failed;      /* something could not be read */
    struct scan_trail trail;
    enum batch_state state; /* of the batch that is being read */
};

struct search {
    struct http_call *call;
    struct str topic;
    struct uuid topic_id;
    int32_t partition_count; /* of the topic, as far as the search knows */
    struct str wanted;       /* partitions, separated by commas; empty: all */
    struct record_filter filter;
    struct search_source *sources; /* in the arena */
    int32_t source_count;
    int32_t left_out; /* partitions that are wanted, but offline, damaged or without a replica here */
    size_t bytes_max;
    int64_t until_ms; /* records later than this are left out */
    uint32_t limit;
    uint32_t found;
    int64_t held_back; /* offsets behind open transactions when the search began */
    bool reads_uncommitted;
    bool newest;
    bool follow;

    /* private */
    int64_t began_us;
    int64_t told_us;
    int64_t login_checked_us;
    bool throttled; /* by the user's quota */
    bool deleted;   /* the topic is gone */
    bool denied;    /* the permission or the login was withdrawn */
    uint64_t read_bytes;
    const char *reason;  /* why it has ended; NULL: it goes on */
    struct round *round; /* of the newest */
};

/* Whether the caller has asked for this partition. */
bool search_wants_partition(const struct search *search, int32_t partition);

/* Sends what it finds, and ends the call. */
void search_run(struct search *search);

/* Calls fn for each record for which the search is; false ends it. */
typedef bool (*search_fn)(struct search *search, struct search_source *source,
                          const struct record_batch_info *batch, const struct record *record);
/* The line for a record. */
void search_put_record(const struct search *search, const struct search_source *source,
                       const struct record_batch_info *batch, const struct record *record, struct buf *to);
/* Reads a piece of [*offset, end) of the partition and moves *offset after it.  False: the partition has
 * nothing more there, or is gone. */
bool search_piece(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                  search_fn fn);
/* Between two pieces: checks the permission and the limits, and sends what was found.  False: the search is
 * over. */
bool search_goes_on(struct search *search);

/* Since the search has begun. */
int64_t search_age_us(const struct search *search);

/* What all searches have read since the start.  Any thread. */
uint64_t search_read_bytes(void);

/* search_newest.c: the newest records first. */
void search_newest(struct search *search);
/* What a follower sees first: the last records, as far as a short look finds them, the newest last.  They do
 * not count against the limit.  Afterwards the search stands at the ends that it has begun with. */
void search_tail(struct search *search);

#endif
