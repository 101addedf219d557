#include "common/os/ticker.h"

#include "common/os/clock.h"

void ticker_advance(struct ticker *ticker, int64_t due_us)
{
    workers_submit_after(ticker->thread, &ticker->job, due_us - clock_monotonic_us(&real_clock));
}

static void run_ticker(struct worker_job *job)
{
    struct ticker *ticker = CONTAINER_OF(job, struct ticker, job);

    ticker->due_us = ticker->tick(ticker->arg);
    ticker_advance(ticker, ticker->due_us);
}

bool ticker_start(struct ticker *ticker, const char *thread_name)
{
    if (workers_new(thread_name, 1, &ticker->thread) != PST_OK)
        return false;
    ticker->job = (struct worker_job){.run = run_ticker};
    ticker_advance(ticker, ticker->due_us);
    return true;
}

void ticker_stop(struct ticker *ticker)
{
    workers_free(ticker->thread);
    ticker->thread = NULL;
}
