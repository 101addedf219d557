#include "common/os/turn.h"

#include "common/bug.h"

#include <stdbool.h>

static _Thread_local struct {
    struct {
        void (*fn)(void *arg);
        void *arg;
    } calls[TURN_CALLS_MAX];
    unsigned count;
    bool is_running;
} turn_of_thread;

void turn_begin(void)
{
    BUG_ON(turn_of_thread.is_running);
    turn_of_thread.is_running = true;
}

void turn_defer(void (*fn)(void *arg), void *arg)
{
    unsigned count = turn_of_thread.count;

    if (!turn_of_thread.is_running || count == TURN_CALLS_MAX) {
        fn(arg);
        return;
    }
    for (unsigned i = 0; i < count; i++)
        if (turn_of_thread.calls[i].fn == fn && turn_of_thread.calls[i].arg == arg)
            return;
    turn_of_thread.calls[count].fn = fn;
    turn_of_thread.calls[count].arg = arg;
    turn_of_thread.count++;
}

void turn_finish(void)
{
    turn_of_thread.is_running = false;
    for (unsigned i = 0; i < turn_of_thread.count; i++)
        turn_of_thread.calls[i].fn(turn_of_thread.calls[i].arg);
    turn_of_thread.count = 0;
}
