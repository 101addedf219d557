#include "common/os/turn.h"

#include "common/bug.h"

#include <stdbool.h>

static _Thread_local struct {
    struct turn_calls calls;
    bool is_running;
} turn_of_thread;

void turn_begin(void)
{
    BUG_ON(turn_of_thread.is_running);
    turn_of_thread.is_running = true;
}

void turn_defer(void (*fn)(void *arg), void *arg)
{
    unsigned count = turn_of_thread.calls.count;

    if (!turn_of_thread.is_running || count == TURN_CALLS_MAX) {
        fn(arg);
        return;
    }
    for (unsigned i = 0; i < count; i++)
        if (turn_of_thread.calls.at[i].fn == fn && turn_of_thread.calls.at[i].arg == arg)
            return;
    turn_of_thread.calls.at[count].fn = fn;
    turn_of_thread.calls.at[count].arg = arg;
    turn_of_thread.calls.count++;
}

void turn_finish(void)
{
    turn_of_thread.is_running = false;
    for (unsigned i = 0; i < turn_of_thread.calls.count; i++)
        turn_of_thread.calls.at[i].fn(turn_of_thread.calls.at[i].arg);
    turn_of_thread.calls.count = 0;
}

void turn_suspend(struct turn_calls *ret)
{
    *ret = turn_of_thread.calls;
    turn_of_thread.calls.count = 0;
    turn_of_thread.is_running = false;
}

void turn_resume(struct turn_calls *calls)
{
    turn_begin();
    turn_of_thread.calls = *calls;
    calls->count = 0;
}
