#include "tests/sim/broker/shrink.h"

#define TRIALS_MAX 400

static struct history without_steps(const struct history *history, unsigned first, unsigned end)
{
    struct history shorter = *history;

    memcpy(shorter.steps + first, history->steps + end, (history->count - end) * sizeof *history->steps);
    shorter.count -= end - first;
    return shorter;
}

/* It works from the end, because a removal changes the order of the threads in all later steps. */
void history_shrink(struct history *history, bool (*still_fails)(const struct history *history))
{
    unsigned trials = 0;

    for (unsigned length = (history->count + 1) / 2; length > 0;) {
        unsigned before = history->count;

        for (unsigned end = history->count, first; end > 0 && trials++ < TRIALS_MAX; end = first) {
            struct history shorter;

            first = end > length ? end - length : 0;
            shorter = without_steps(history, first, end);
            if (still_fails(&shorter))
                *history = shorter;
        }
        if (length > 1 || history->count == before)
            length /= 2;
    }
}
