#include "broker/services/mirror/mirror.h"

void mirror_begin_pending(struct mirror *mirror)
{
    mirror->pending_count++;
}

void mirror_end_pending(struct mirror *mirror)
{
    if (--mirror->pending_count == 0)
        completion_signal(&mirror->has_no_pending);
}

void mirror_plan_after(struct mirror *mirror, int64_t delay_us)
{
    int64_t due_us = reactor_now_us(&mirror->reactor) + delay_us;

    if (mirror->is_stopping || (timer_is_armed(&mirror->plan_timer) && mirror->plan_due_us <= due_us))
        return;
    mirror->plan_due_us = due_us;
    reactor_arm(&mirror->reactor, &mirror->plan_timer, due_us);
}

const char *mirror_stop_name(enum mirror_stop stop)
{
    static const char *const names[MIRROR_STOP_COUNT] = {
        [MIRROR_STOP_NONE] = "",
        [MIRROR_STOP_DIVERGED] = "diverged",
        [MIRROR_STOP_DELETED] = "records_deleted",
        [MIRROR_STOP_SOURCE_CHANGED] = "source_changed",
        [MIRROR_STOP_TOO_FAR_BEHIND] = "too_far_behind",
        [MIRROR_STOP_OLD_FORMAT] = "old_format",
        [MIRROR_STOP_HIDDEN] = "records_hidden",
    };

    return names[stop];
}
