#include "broker/core/share/share_thread.h"

#include "common/os/assertions.h"

bool shares_post(struct shares *shares, struct mail *mail)
{
    if (atomic_load(&shares->is_closed) || !coordinator_run(shares->coordinator))
        return false;
    if (!atomic_load_explicit(&shares->is_used, memory_order_relaxed))
        atomic_store(&shares->is_used, true);
    coordinator_post(shares->coordinator, mail);
    return true;
}

void shares_post_result(struct shares *shares, struct mail *mail)
{
    coordinator_post(shares->coordinator, mail);
}

const struct metadata_image *shares_image(struct shares *shares)
{
    ASSERT_OWNER(shares->coordinator);
    if (shares->image == NULL)
        shares->image = metadata_acquire(shares->settings.metadata);
    return shares->image;
}

int64_t shares_time_ms(const struct shares *shares)
{
    return clock_monotonic_us(shares->settings.clock) / 1000;
}

void share_timer_init(struct share_timer *timer, void (*expired)(struct share_timer *timer))
{
    *timer = (struct share_timer){.node.index = HEAP_NOWHERE, .expired = expired};
}

bool share_timer_set(struct shares *shares, struct share_timer *timer, int64_t due_ms)
{
    ASSERT_OWNER(shares->coordinator);
    heap_remove(&shares->timers, &timer->node);
    return heap_add(&shares->timers, &timer->node, due_ms) == PST_OK;
}

void share_timer_stop(struct shares *shares, struct share_timer *timer)
{
    ASSERT_OWNER(shares->coordinator);
    heap_remove(&shares->timers, &timer->node);
}

void share_timers_run(struct shares *shares, int64_t now_ms)
{
    /* The bound keeps a timer that restarts without a delay from running forever. */
    for (size_t left = shares->timers.count; left > 0; left--) {
        struct heap_node *first = heap_first(&shares->timers);
        struct share_timer *timer;

        if (first == NULL || first->key > now_ms)
            return;
        timer = CONTAINER_OF(first, struct share_timer, node);
        heap_remove(&shares->timers, first);
        timer->expired(timer);
    }
}
