#include "broker/core/log/damage.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/log_internal.h"
#include "common/minmax.h"

static _Atomic unsigned reporting_log_count;

/* The caller holds state_lock, or is the only user of the log. */
void log_set_has_reports(struct log *log, bool has_reports)
{
    if (atomic_exchange(&log->has_damage_reports, has_reports) == has_reports)
        return;
    if (has_reports)
        atomic_fetch_add(&reporting_log_count, 1);
    else
        atomic_fetch_sub(&reporting_log_count, 1);
}

/* The caller holds state_lock. */
static void request_check(struct log *log, struct segment_damage *damage, int64_t offset, bool is_certain)
{
    bool is_first = damage->report_offset < 0 || (is_certain && !damage->report_is_certain);

    if (!log->env.replicated)
        return;
    /* A certain report is checked up to the end of the segment, so the lowest one covers the others. */
    if (is_first || (is_certain && offset < damage->report_offset))
        damage->report_offset = offset;
    damage->report_is_certain |= is_certain;
    log_set_has_reports(log, true);
}

/* The caller holds state_lock. */
static void mark_segment(struct log *log, struct segment *segment, int64_t offset, int64_t last_offset)
{
    if (last_offset > segment->damage.last_offset) {
        segment->damage.last_offset = last_offset;
        atomic_store(&log->manifest.is_stale, true);
    }
    intact_ranges_forget(&segment->intact, 0);
    atomic_store(&log->had_damage, true);
    log_mark_busy(log);
    if (offset >= 0)
        request_check(log, &segment->damage, offset, true);
}

bool log_mark_damage(struct log *log, struct segment *segment, int64_t offset, int64_t last_offset)
{
    bool is_listed;

    pthread_mutex_lock(&log->state_lock);
    is_listed = log->segments[log_segment_index(log, segment->base_offset)] == segment;
    if (is_listed)
        mark_segment(log, segment, offset, last_offset);
    pthread_mutex_unlock(&log->state_lock);
    return is_listed;
}

bool log_report_damage(struct log *log, int64_t offset, bool is_certain)
{
    struct segment *segment;

    pthread_mutex_lock(&log->state_lock);
    segment = log->segments[log_segment_index(log, offset)];
    if (offset >= segment->base_offset && is_certain)
        mark_segment(log, segment, offset, offset);
    else if (offset >= segment->base_offset)
        request_check(log, &segment->damage, offset, false);
    pthread_mutex_unlock(&log->state_lock);
    return log->env.replicated;
}

/* Returns the first segment with damage at or after `offset`, or NULL. The caller holds state_lock. */
static const struct segment *first_damaged(const struct log *log, int64_t offset)
{
    for (unsigned i = log_segment_index(log, offset); i < log->segment_count; i++)
        if (log->segments[i]->damage.last_offset >= offset)
            return log->segments[i];
    return NULL;
}

bool log_has_damage(struct log *log)
{
    bool has_damage;

    if (!log->had_damage)
        return false;
    pthread_mutex_lock(&log->state_lock);
    has_damage = first_damaged(log, log->start_offset) != NULL;
    pthread_mutex_unlock(&log->state_lock);
    return has_damage;
}

int64_t log_next_damaged(struct log *log, int64_t after)
{
    int64_t found = -1;

    if (!log->had_damage)
        return -1;
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, max_i64(after, log->start_offset));
         i < log->segment_count && found < 0; i++) {
        int64_t first = max_i64(log->segments[i]->base_offset, log->start_offset);

        if (first > after && log->segments[i]->damage.last_offset >= first)
            found = first;
    }
    pthread_mutex_unlock(&log->state_lock);
    return found;
}

bool log_awaits_repair(struct log *log, int64_t offset)
{
    const struct segment *segment;
    bool awaits;

    pthread_mutex_lock(&log->state_lock);
    segment = first_damaged(log, offset);
    awaits = log->env.replicated && segment != NULL && !segment->damage.has_no_copy;
    pthread_mutex_unlock(&log->state_lock);
    return awaits;
}

bool log_damage_is_reported(void)
{
    return atomic_load(&reporting_log_count) > 0;
}

bool log_take_damage_report(struct log *log, struct log_damage_report *ret)
{
    bool found = false;

    if (!log->has_damage_reports)
        return false;
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count && !found; i++) {
        struct segment_damage *damage = &log->segments[i]->damage;

        found = damage->report_offset >= 0;
        *ret = (struct log_damage_report){damage->report_offset, damage->report_is_certain};
        damage->report_offset = -1;
        damage->report_is_certain = false;
    }
    log_set_has_reports(log, found);
    pthread_mutex_unlock(&log->state_lock);
    return found;
}

bool log_take_repaired(struct log *log)
{
    return atomic_exchange(&log->repaired, false);
}
