#include "common/os/intact_ranges.h"

#include "common/minmax.h"
#include "common/os/page_cache.h"

#define HEADER_BYTES_MAX 64 /* less than a batch with a record */

void intact_ranges_init(struct intact_ranges *ranges)
{
    *ranges = (struct intact_ranges){.written_from = INT64_MAX, .lock = PTHREAD_MUTEX_INITIALIZER};
}

void intact_ranges_add(struct intact_ranges *ranges, int64_t from, int64_t to)
{
    struct intact_range *shortest = ranges->verified;

    if (from >= to)
        return;
    pthread_mutex_lock(&ranges->lock);
    for (unsigned i = 0; i < INTACT_RANGES_MAX; i++) {
        struct intact_range *range = &ranges->verified[i];

        if (range->from <= to && from <= range->to) {
            from = min_i64(from, range->from);
            to = max_i64(to, range->to);
            *range = (struct intact_range){0};
        }
        if (range->to - range->from < shortest->to - shortest->from)
            shortest = range;
    }
    *shortest = (struct intact_range){.from = from, .to = to};
    pthread_mutex_unlock(&ranges->lock);
}

/* Returns the first position from `position` on that is not intact, or INT64_MAX. The caller holds
 * the lock. */
static int64_t end_of_intact_bytes(const struct intact_ranges *ranges, int64_t position)
{
    for (unsigned i = 0; i < INTACT_RANGES_MAX; i++)
        if (ranges->verified[i].from <= position && position < ranges->verified[i].to)
            position = ranges->verified[i].to;
    return position >= ranges->written_from ? INT64_MAX : position;
}

/* The caller holds the lock. */
static bool has_intact_bytes_after(const struct intact_ranges *ranges, int64_t position)
{
    for (unsigned i = 0; i < INTACT_RANGES_MAX; i++)
        if (ranges->verified[i].to > position)
            return true;
    return ranges->written_from != INT64_MAX;
}

/* The caller holds the lock. */
static void forget_bytes_after(struct intact_ranges *ranges, int64_t position)
{
    for (unsigned i = 0; i < INTACT_RANGES_MAX; i++)
        if (ranges->verified[i].to > position)
            ranges->verified[i] = (struct intact_range){0};
    ranges->written_from = INT64_MAX;
}

/* Read-ahead may reach any later byte. The earlier ranges stay, so that a consumer of cold data verifies them
 * for those that follow it, unless the kernel has begun to evict intact bytes. */
void intact_ranges_forget(struct intact_ranges *ranges, int64_t position)
{
    pthread_mutex_lock(&ranges->lock);
    forget_bytes_after(ranges, end_of_intact_bytes(ranges, position) > position ? 0 : position);
    pthread_mutex_unlock(&ranges->lock);
}

int64_t intact_ranges_check(struct intact_ranges *ranges, int fd, int64_t from, int64_t to)
{
    bool has_later;
    int64_t end;

    pthread_mutex_lock(&ranges->lock);
    end = min_i64(end_of_intact_bytes(ranges, from), to);
    /* The kernel resumes its read-ahead at cached pages that nobody has read yet. A header does not count,
     * because the search for a range's first batch begins before the range. */
    if (end < to && to - from > HEADER_BYTES_MAX)
        forget_bytes_after(ranges, end);
    has_later = end < to && has_intact_bytes_after(ranges, end);
    pthread_mutex_unlock(&ranges->lock);
    if (end > from && !page_cache_has_pages(fd, from, (size_t)(end - from))) {
        intact_ranges_forget(ranges, 0);
        return 0;
    }
    if (has_later && !page_cache_has_pages(fd, end, (size_t)(to - end)))
        intact_ranges_forget(ranges, end);
    /* Another thread may have found the pages missing, and loaded them since. It has forgotten them first. */
    pthread_mutex_lock(&ranges->lock);
    end = min_i64(end_of_intact_bytes(ranges, from), end);
    pthread_mutex_unlock(&ranges->lock);
    return end - from;
}
