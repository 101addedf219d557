#include "common/meter/durations.h"

#include <math.h>
#include <stdatomic.h>

const int64_t duration_bounds_us[DURATION_BOUNDS] = {100,   250,   500,    1000,   2500,    5000,
                                                     10000, 25000, 100000, 500000, 2500000, 10000000};

static void count_more(_Atomic uint64_t *counter, uint64_t more)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + more,
                          memory_order_relaxed);
}

void durations_note(struct durations *durations, int64_t duration_us)
{
    unsigned at = 0;

    while (at < DURATION_BOUNDS && duration_us > duration_bounds_us[at])
        at++;
    count_more(&durations->counts[at], 1);
    count_more(&durations->sum_us, (uint64_t)duration_us);
}

void duration_sums_add(struct duration_sums *sums, const struct durations *durations)
{
    for (unsigned i = 0; i <= DURATION_BOUNDS; i++) {
        uint64_t count = atomic_load_explicit(&durations->counts[i], memory_order_relaxed);

        sums->counts[i] += count;
        sums->count += count;
    }
    sums->sum_us += atomic_load_explicit(&durations->sum_us, memory_order_relaxed);
}

double duration_sums_quantile(const struct duration_sums *sums, double percent)
{
    double wanted = (double)sums->count * percent / 100;
    double below = 0;

    for (unsigned i = 0; i < DURATION_BOUNDS && sums->count > 0; i++) {
        double from_us = i == 0 ? 0 : (double)duration_bounds_us[i - 1];
        double count = (double)sums->counts[i];

        if (count > 0 && below + count >= wanted)
            return (from_us + ((double)duration_bounds_us[i] - from_us) * (wanted - below) / count) / 1e6;
        below += count;
    }
    return sums->count == 0 ? NAN : (double)duration_bounds_us[DURATION_BOUNDS - 1] / 1e6;
}
