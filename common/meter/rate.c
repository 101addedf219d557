#include "common/meter/rate.h"

#include "common/meter/wait.h"

static void begin_sample(struct rate_sample *sample, int64_t now_ms)
{
    *sample = (struct rate_sample){.start_ms = now_ms, .last_ms = now_ms};
}

static void begin_first(struct rate *rate, int64_t now_ms)
{
    if (rate->count > 0)
        return;
    begin_sample(&rate->samples[0], now_ms);
    rate->count = 1;
}

void rate_add(struct rate *rate, const struct rate_window *window, double amount, int64_t now_ms)
{
    struct rate_sample *sample;

    begin_first(rate, now_ms);
    sample = &rate->samples[rate->current];
    if (now_ms - sample->start_ms >= window->sample_ms) {
        rate->current = (rate->current + 1) % (window->samples + 1);
        if (rate->current == rate->count)
            rate->count++;
        sample = &rate->samples[rate->current];
        begin_sample(sample, now_ms);
    }
    sample->sum += amount;
    sample->last_ms = now_ms;
}

int32_t rate_excess_ms(struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms)
{
    int64_t oldest_start_ms = now_ms;
    int64_t elapsed_ms;
    int64_t full;
    double sum = 0;
    double per_second;

    begin_first(rate, now_ms);
    for (unsigned i = 0; i < rate->count; i++) {
        struct rate_sample *sample = &rate->samples[i];

        if (now_ms - sample->last_ms >= window->samples * window->sample_ms)
            begin_sample(sample, now_ms);
        if (sample->start_ms < oldest_start_ms)
            oldest_start_ms = sample->start_ms;
        sum += sample->sum;
    }
    elapsed_ms = now_ms - oldest_start_ms;
    full = elapsed_ms / window->sample_ms;
    if (full < window->samples - 1) /* Measure a new client as if it had been idle before. */
        elapsed_ms += (window->samples - 1 - full) * window->sample_ms;
    if (elapsed_ms == 0)
        elapsed_ms = 1;
    per_second = sum / ((double)elapsed_ms / 1000);
    return per_second > limit ? wait_whole_ms((per_second - limit) / limit * (double)elapsed_ms) : 0;
}
