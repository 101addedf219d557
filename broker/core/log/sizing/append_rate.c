#include "broker/core/log/sizing/append_rate.h"

#include "common/minmax.h"

#define SECOND_US                  INT64_C(1000000)
#define RECENT_SECONDS             24
#define RESET_SECONDS              300

/* Writeback writes the zeros of dirty pages ahead of the end, and the same pages again once they hold
 * records.  So the dirty part of a window is this fraction of what is appended between two writebacks. */
#define DIRTY_DIVISOR              8
#define WRITEBACK_MS               30000 /* the default of vm.dirty_expire_centisecs */

/* A window costs more to open and close than it saves on appends that are further apart than this. */
#define SPORADIC_US                (30 * SECOND_US)
#define QUIET_US_MIN               (5 * SECOND_US)
#define QUIET_US_MAX               (60 * SECOND_US)
#define QUIET_GAPS                 3

/* Every sync write-protects the page at the end, and the next store takes a page fault. */
#define FLUSH_MESSAGES_MIN         1000

/* This many bytes in one second enlarge the window at once, before the average has caught up. If the load
 * does not last, the window is truncated again within seconds, usually before any writeback. */
#define BURST_BYTES                (INT64_C(128) << 10)
#define HUGE_BURST_BYTES           (INT64_C(1) << 20)

#define APPENDS_AHEAD              4

/* Each checkpoint writes the zeros of the whole window, so a journaled log's window follows what it appends
 * between two of them. Huge pages halve the CPU time, and are worth zeros of up to half of that. */
#define CHECKPOINT_HUGE_BYTES      (2 * HUGE_PAGE_BYTES)
#define CHECKPOINT_SMALL_BYTES_MIN (INT64_C(128) << 10) /* a smaller window would need too many jobs */
#define JOURNAL_SAMPLE_BYTES       (INT64_C(1) << 20)

static int64_t averaged(int64_t average, int64_t value)
{
    return average == 0 ? value : (average * 15 + value) / 16;
}

bool append_rate_advance(struct append_rate *rate, int64_t now_us)
{
    int64_t seconds = (now_us - rate->second_us) / SECOND_US;

    if (seconds <= 0)
        return false;
    rate->second_us += seconds * SECOND_US;
    rate->previous_second_bytes = seconds == 1 ? rate->second_bytes : 0;
    rate->second_bytes = 0;
    if (seconds >= RESET_SECONDS)
        rate->recent_bytes = 0;
    for (; seconds > 0 && rate->recent_bytes >= RECENT_SECONDS; seconds--)
        rate->recent_bytes -= rate->recent_bytes / RECENT_SECONDS;
    return true;
}

void append_rate_note(struct append_rate *rate, int64_t now_us, int64_t size_bytes, int64_t batches,
                      int64_t records)
{
    int64_t gap_us = rate->started ? now_us - rate->last_us : INT64_MAX;

    rate->sporadic = gap_us > SPORADIC_US;
    rate->started = true;
    rate->last_us = now_us;
    rate->gap_us = max_i64(gap_us > QUIET_US_MAX ? 0 : gap_us, rate->gap_us - rate->gap_us / 8);
    rate->second_bytes += size_bytes;
    rate->recent_bytes += size_bytes;
    rate->sampled_bytes += size_bytes;
    rate->append_bytes = max_i64(size_bytes, rate->append_bytes - rate->append_bytes / 8);
    rate->batch_bytes = averaged(rate->batch_bytes, size_bytes / batches);
    rate->record_bytes = averaged(rate->record_bytes, size_bytes / records);
}

void append_rate_note_journal(struct append_rate *rate, uint64_t total_bytes, int64_t file_bytes)
{
    int64_t all_bytes = max_i64((int64_t)(total_bytes - rate->journal_bytes), rate->sampled_bytes);

    if (all_bytes < JOURNAL_SAMPLE_BYTES)
        return;
    rate->checkpoint_bytes = (int64_t)((double)file_bytes * (double)rate->sampled_bytes / (double)all_bytes);
    rate->sampled_bytes = 0;
    rate->journal_bytes = total_bytes;
}

bool append_rate_is_quiet(const struct append_rate *rate, int64_t now_us)
{
    int64_t quiet_us = clamp_i64(QUIET_GAPS * rate->gap_us, QUIET_US_MIN, QUIET_US_MAX);

    return now_us - rate->last_us >= quiet_us;
}

static int64_t bytes_per_second(const struct append_rate *rate)
{
    return max_i64(rate->second_bytes, rate->previous_second_bytes);
}

static int64_t dirty_bytes(const struct append_rate *rate, const struct window_terms *terms)
{
    int64_t per_second = bytes_per_second(rate);
    int64_t dirty = rate->recent_bytes / DIRTY_DIVISOR;

    if (per_second >= BURST_BYTES)
        dirty = max_i64(dirty, per_second / 2);
    if (per_second >= HUGE_BURST_BYTES)
        dirty = max_i64(dirty, HUGE_PAGE_BYTES);
    if (terms->flush_ms < WRITEBACK_MS) /* log_tick flushes once a second at most */
        dirty = min_i64(dirty, per_second * max_i64(terms->flush_ms, 1000) / 1000 / DIRTY_DIVISOR);
    if (terms->flush_messages < INT32_MAX)
        dirty = min_i64(dirty, terms->flush_messages * rate->record_bytes / DIRTY_DIVISOR);
    return dirty;
}

static bool mapping_pays(const struct append_rate *rate, const struct window_terms *terms)
{
    bool mapped = terms->current == WINDOW_SMALL_PAGES || terms->current == WINDOW_HUGE_PAGES;

    return (mapped || !rate->sporadic) && terms->flush_messages >= FLUSH_MESSAGES_MIN &&
           rate->batch_bytes <= terms->mapped_batch_max + (mapped ? terms->mapped_batch_max / 4 : 0);
}

/* A log that has reached a threshold stays above it until it falls to three quarters. */
static bool reaches(int64_t bytes, int64_t threshold, bool reached)
{
    return bytes >= (reached ? threshold / 4 * 3 : threshold);
}

struct window_plan append_rate_plan(const struct append_rate *rate, const struct window_terms *terms)
{
    int64_t most = min_i64(terms->allowed_bytes, WINDOW_BYTES_MAX);
    int64_t dirty = dirty_bytes(rate, terms);
    int64_t appends = APPENDS_AHEAD * rate->append_bytes;
    /* The window ends on a huge page boundary, so it may be up to one huge page shorter. */
    int64_t large = min_i64(HUGE_PAGE_BYTES + max_i64(dirty / 2, appends), most);
    bool may_be_large = reaches(most, 2 * HUGE_PAGE_BYTES,
                                terms->current == WINDOW_HUGE_PAGES || terms->current == WINDOW_ALLOCATED);
    int64_t small = max_i64(max_i64(dirty, bytes_per_second(rate) / 2), max_i64(appends, WINDOW_BYTES_MIN));

    if (most < WINDOW_BYTES_MIN)
        return (struct window_plan){.kind = WINDOW_NONE, .ahead_bytes = 0, .dirty_bytes = 0};
    if (!terms->may_map || !(terms->map_always || mapping_pays(rate, terms))) {
        if (may_be_large && reaches(dirty, 2 * HUGE_PAGE_BYTES, terms->current == WINDOW_ALLOCATED))
            return (struct window_plan){.kind = WINDOW_ALLOCATED, .ahead_bytes = large, .dirty_bytes = 0};
        return (struct window_plan){.kind = WINDOW_NONE, .ahead_bytes = 0, .dirty_bytes = 0};
    }
    if (terms->has_checkpoints) {
        may_be_large &=
            reaches(rate->checkpoint_bytes, 2 * CHECKPOINT_HUGE_BYTES, terms->current == WINDOW_HUGE_PAGES);
        large = min_i64(large, CHECKPOINT_HUGE_BYTES);
        most = min_i64(most, max_i64(rate->checkpoint_bytes / DIRTY_DIVISOR,
                                     max_i64(appends, CHECKPOINT_SMALL_BYTES_MIN)));
    }
    /* Huge pages are all writable: the first store to a read-only one would split its mapping. */
    if (may_be_large && reaches(dirty, HUGE_PAGE_BYTES, terms->current == WINDOW_HUGE_PAGES))
        return (struct window_plan){.kind = WINDOW_HUGE_PAGES, .ahead_bytes = large, .dirty_bytes = large};
    return (struct window_plan){
        .kind = WINDOW_SMALL_PAGES, .ahead_bytes = min_i64(small, most), .dirty_bytes = min_i64(dirty, most)};
}
