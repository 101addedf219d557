/* A running record search: its range in each partition, its results and its limits.
 *
 * The response is a stream of JSON lines, so it can start before the search has ended. A search stops
 * after SEARCH_SECONDS, SEARCH_BYTES_MAX or SEARCH_FOUND_MAX, and tells the client how to resume.
 *
 * Thread: the search's own. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SEARCH_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SEARCH_H

#include "broker/services/admin/search/record_export.h"
#include "broker/services/admin/search/record_filter.h"
#include "broker/services/admin/search/record_scan.h"
#include "broker/services/admin/search/search_turns.h"
#include "broker/services/http/http_call.h"
#include "common/uuid.h"

#define SEARCH_SECONDS   60
#define SEARCH_BYTES_MAX (INT64_C(10) << 30)
#define SEARCH_FOUND_MAX 500

/* One partition. The search covers the offsets in [low, high): upwards, or downwards if it is
 * newest-first. */
struct search_source {
    int32_t partition;
    int64_t low;
    int64_t high;
    int64_t total; /* the initial size of the range */
    /* for search_order.c; the first three describe the current round */
    int64_t reached;   /* the offset at which the unread part begins or, if newest-first, ends */
    int64_t postponed; /* the offset of the first match that is not sent, or -1 */
    int64_t edge_rank; /* no unread record comes before this; INT64_MIN if that is not known */
    int64_t tested_to; /* the furthest `reached` of all rounds */
    bool failed;       /* some records could not be read */
    struct scan_trail trail;
    enum batch_state state; /* state of the batch that is being read */
};

struct search {
    struct http_call *call;
    struct str topic;
    struct uuid topic_id;
    int32_t partition_count; /* the topic's, when the search last checked */
    struct str wanted;       /* requested partitions, separated by commas; empty means all */
    struct record_filter filter;
    struct record_display display;
    enum export_format export;     /* anything but EXPORT_NONE needs an oldest-first search */
    struct search_source *sources; /* in the arena */
    int32_t source_count;
    int32_t left_out; /* requested partitions that are offline or damaged, or whose leader is silent */
    size_t bytes_max;
    int64_t until_ms; /* records with later timestamps are skipped */
    uint32_t limit;
    uint32_t found;
    int64_t held_back; /* offsets held back by open transactions when the search started */
    bool reads_uncommitted;
    bool newest;
    bool follow;

    /* private */
    int64_t began_us;
    int64_t progress_us;
    int64_t login_checked_us;
    struct search_turn turn;
    struct time_check check;
    int64_t record_cpu_us;  /* the thread's CPU time after the first step on this record; 0 before that */
    int64_t piece_until_us; /* 0 before the first step has ended */
    bool ends_piece;        /* after this record */
    bool lacks_memory;      /* other readers held the memory for the last piece */
    bool throttled;         /* by the user's quota */
    bool deleted;           /* the topic was deleted */
    bool denied;            /* the permission or the credentials were revoked */
    bool broke_order;       /* it has sent a match that an unread record may precede */
    uint64_t read_bytes;
    uint64_t cold_bytes;        /* as in struct record_scan */
    const char *reason;         /* why the search has ended; NULL while it runs */
    struct search_round *round; /* only while it searches in order of time */
    size_t round_bytes;         /* of the round's lines */
};

/* Returns whether the request includes this partition. */
bool search_wants_partition(const struct search *search, int32_t partition);

/* Runs the search, streams its results, frees the filter and the display, and ends the call. */
void search_run(struct search *search);

/* Called for each matching record. Returns PST_OK, PST_EOF to stop reading, or an error of
 * record_display_check. After PST_BUSY it gets the record again. */
typedef enum pst_status (*search_fn)(struct search *search, struct search_source *source,
                                     const struct record_batch_info *batch, const struct record *record);
/* Writes the line for a record into display.text. Fails like record_display_check. */
MUST_CHECK enum pst_status search_write_line(struct search *search, const struct search_source *source,
                                             const struct record_batch_info *batch,
                                             const struct record *record);
/* Returns whether the search may hold `more_bytes` of results beyond those that it has not sent yet. */
bool search_may_hold(struct search *search, size_t more_bytes);
/* Reads one piece of the range [*offset, end) of the partition, and moves *offset past it. Returns false
 * if the range has no more records or the partition is gone. */
bool search_piece(struct search *search, struct search_source *source, int64_t *offset, int64_t end,
                  search_fn fn);
/* Called between two pieces: checks the permission and the limits, and sends the results so far. Returns
 * false if the search has ended. */
bool search_continues(struct search *search);

/* Returns the time since the search started. */
int64_t search_age_us(const struct search *search);

/* Returns the bytes that all searches have read since startup. Thread: any. */
uint64_t search_read_bytes(void);

/* Searches in order of time across partitions. This and the next two are defined in search_order.c. */
void search_in_order(struct search *search);
/* Takes the timestamp of each record that a round reads, whether it matches or not. */
void search_note_time(const struct search *search, struct search_source *source, int64_t time_ms);
/* Starts a search with follow=1 as tail(1) does: sends the last records that a short search finds, the
 * newest last. They do not count against the limit. Afterwards the search is positioned at the end offsets
 * with which it started. */
void search_tail(struct search *search);

#endif
