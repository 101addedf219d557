#include "common/os/ticker.h"

#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"

static void *run_ticker(void *arg)
{
    struct ticker *ticker = arg;

    pthread_mutex_lock(&ticker->lock);
    while (ticker->is_running) {
        if (clock_monotonic_us(&real_clock) < ticker->due_us) {
            monotonic_cond_wait(&ticker->stopped, &ticker->lock, ticker->due_us);
            continue;
        }
        pthread_mutex_unlock(&ticker->lock);
        ticker->due_us = ticker->tick(ticker->arg);
        pthread_mutex_lock(&ticker->lock);
    }
    pthread_mutex_unlock(&ticker->lock);
    return NULL;
}

static void destroy_ticker(struct ticker *ticker)
{
    pthread_cond_destroy(&ticker->stopped);
    pthread_mutex_destroy(&ticker->lock);
}

bool ticker_start(struct ticker *ticker, const char *thread_name)
{
    pthread_mutex_init(&ticker->lock, NULL);
    monotonic_cond_init(&ticker->stopped);
    ticker->is_running = true;
    if (!thread_start_without_signals(&ticker->thread, run_ticker, ticker)) {
        ticker->is_running = false;
        destroy_ticker(ticker);
        return false;
    }
    pthread_setname_np(ticker->thread, thread_name);
    return true;
}

void ticker_stop(struct ticker *ticker)
{
    if (!ticker->is_running)
        return;
    pthread_mutex_lock(&ticker->lock);
    ticker->is_running = false;
    pthread_cond_signal(&ticker->stopped);
    pthread_mutex_unlock(&ticker->lock);
    pthread_join(ticker->thread, NULL);
    destroy_ticker(ticker);
}
