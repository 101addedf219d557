/* Measures a log's append rate and chooses the window (window.h) that suits it. Makes no system calls.
 * Threads: the log's append_lock guards a struct append_rate. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SIZING_APPEND_RATE_H
#define PENSTOCK_BROKER_CORE_LOG_SIZING_APPEND_RATE_H

#include <stdbool.h>
#include <stdint.h>
#include <unistd.h>

/* Appends cannot use a window's last page, so a window of very few pages runs out before it is extended. */
#define WINDOW_BYTES_MIN (INT64_C(8) * getpagesize())
#define WINDOW_BYTES_MAX (INT64_C(16) << 20) /* about 10 ms of what one event loop can receive */
#define HUGE_PAGE_BYTES  (INT64_C(2) << 20)

/* All zero before the first append. Times are monotonic. */
struct append_rate {
    bool started;
    bool sporadic;     /* the last append was the first, or followed a long pause */
    int64_t last_us;   /* time of the last append */
    int64_t gap_us;    /* the longest pause between recent appends */
    int64_t second_us; /* when the current second began */
    int64_t second_bytes;
    int64_t previous_second_bytes;
    int64_t recent_bytes; /* decays: at a steady rate it holds the bytes of about 24 s */
    int64_t append_bytes; /* the largest recent append */
    int64_t batch_bytes;  /* moving average */
    int64_t record_bytes; /* moving average */

    int64_t checkpoint_bytes; /* an estimate of what the log appends between two checkpoints of the journal */
    int64_t sampled_bytes;    /* appended since that estimate */
    uint64_t journal_bytes;   /* the journal's total at that time */
};

enum window_kind {
    WINDOW_NONE,
    WINDOW_ALLOCATED, /* not mapped: pwritev into allocated blocks is cheaper than into a hole */
    WINDOW_SMALL_PAGES,
    WINDOW_HUGE_PAGES,
};

/* The inputs, besides the rate, that decide a window's kind and size. */
struct window_terms {
    bool may_map;
    bool map_always;          /* map even where writing is cheaper */
    int64_t mapped_batch_max; /* largest average batch size to map, in bytes */
    int64_t flush_messages;   /* the topic's settings */
    int64_t flush_ms;
    bool has_checkpoints;     /* the journal serves the log */
    int64_t allowed_bytes;    /* 0: no window at all */
    enum window_kind current; /* a log near a threshold keeps the kind it has */
};

struct window_plan {
    enum window_kind kind;
    int64_t ahead_bytes; /* prepared beyond the end of the log */
    int64_t dirty_bytes; /* the part that is populated writable, which makes it dirty */
};

/* Counts one append of at least one batch and one record. */
void append_rate_note(struct append_rate *rate, int64_t now_us, int64_t size_bytes, int64_t batches,
                      int64_t records);
/* Updates the log's share of the journal, which has written `total_bytes` so far, and has a checkpoint after
 * every `file_bytes`. */
void append_rate_note_journal(struct append_rate *rate, uint64_t total_bytes, int64_t file_bytes);
/* Advances the time without an append. Returns true if a new second has begun. */
bool append_rate_advance(struct append_rate *rate, int64_t now_us);
/* Whether appends have paused for so long that the log releases its window. */
bool append_rate_is_quiet(const struct append_rate *rate, int64_t now_us);
struct window_plan append_rate_plan(const struct append_rate *rate, const struct window_terms *terms);

#endif
