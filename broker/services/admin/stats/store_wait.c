#include "broker/services/admin/stats/store_wait.h"

#include <stdatomic.h>
#include <unistd.h>

#define WAITING_HANDLERS_MAX 3
#define STORE_PAUSE_US       10000

static _Atomic int waiting_handlers;

bool store_wait(int64_t *left_us)
{
    bool waits = atomic_fetch_add(&waiting_handlers, 1)<WAITING_HANDLERS_MAX && * left_us> 0;

    if (waits) {
        usleep(STORE_PAUSE_US);
        *left_us -= STORE_PAUSE_US;
    }
    atomic_fetch_sub(&waiting_handlers, 1);
    return waits;
}
