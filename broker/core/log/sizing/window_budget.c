#include "broker/core/log/sizing/window_budget.h"

#include "broker/core/log/files/open_files.h"
#include "broker/core/log/sizing/append_rate.h"
#include "common/minmax.h"
#include "common/os/memory.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#define MAP_COUNT_DEFAULT  65530
#define MAP_COUNT_DIVISOR  4
#define MEMORY_DIVISOR     16
#define BYTES_MAX          (INT64_C(512) << 20)
#define SHARE_DIVISOR      8
#define ROOM_DIVISOR       8
#define LARGE_WINDOW_BYTES (8 * WINDOW_BYTES_MIN)
#define RESERVED_DIVISOR   16 /* this fraction of the slots is reserved for large windows */

static _Atomic int64_t windows_max, bytes_max;
static _Atomic int64_t windows_used, bytes_used;

struct window_budget window_budget_for(int64_t max_map_count, uint64_t memory_bytes)
{
    return (struct window_budget){.windows = max_map_count / MAP_COUNT_DIVISOR,
                                  .bytes = min_i64((int64_t)(memory_bytes / MEMORY_DIVISOR), BYTES_MAX)};
}

static void store_limits(struct window_budget limits)
{
    atomic_store(&windows_max, limits.windows);
    atomic_store(&bytes_max, limits.bytes);
}

static void read_limits(void)
{
    FILE *file = fopen("/proc/sys/vm/max_map_count", "re");
    int64_t count = 0;

    if (file == NULL || fscanf(file, "%" SCNd64, &count) != 1)
        count = MAP_COUNT_DEFAULT;
    if (file != NULL)
        fclose(file);
    store_limits(window_budget_for(count, memory_size_bytes()));
}

void window_budget_init(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, read_limits);
}

void window_budget_set(struct window_budget limits)
{
    window_budget_init();
    store_limits(limits);
}

struct window_budget window_budget_limits(void)
{
    return (struct window_budget){.windows = min_i64(windows_max, open_files_max() / 2), .bytes = bytes_max};
}

struct window_budget window_budget_used(void)
{
    return (struct window_budget){.windows = windows_used, .bytes = bytes_used};
}

int64_t window_budget_share(int64_t held_bytes)
{
    int64_t free_bytes = bytes_max - bytes_used + held_bytes;

    if (free_bytes < WINDOW_BYTES_MIN)
        return 0;
    return max_i64(free_bytes / SHARE_DIVISOR, WINDOW_BYTES_MIN);
}

int64_t window_budget_disk_share(int64_t held_bytes, int64_t room_bytes)
{
    int64_t limit = room_bytes / ROOM_DIVISOR;
    int64_t used = bytes_used;

    if (used <= limit)
        return held_bytes + limit - used;
    /* Windows reduce the room themselves. Without this margin they would all close and open again. */
    return used <= 2 * limit ? held_bytes : 0;
}

static bool add_within(_Atomic int64_t *used, int64_t more, int64_t limit)
{
    int64_t before = *used;

    do {
        if (more > 0 && before + more > limit)
            return false;
    } while (!atomic_compare_exchange_weak(used, &before, before + more));
    return true;
}

bool window_budget_open(int64_t bytes)
{
    int64_t windows = window_budget_limits().windows;

    if (!add_within(&windows_used, 1,
                    bytes < LARGE_WINDOW_BYTES ? windows - windows / RESERVED_DIVISOR : windows))
        return false;
    if (window_budget_resize(0, bytes))
        return true;
    window_budget_close(0);
    return false;
}

bool window_budget_resize(int64_t from_bytes, int64_t to_bytes)
{
    return add_within(&bytes_used, to_bytes - from_bytes, bytes_max);
}

void window_budget_close(int64_t bytes)
{
    atomic_fetch_sub(&bytes_used, bytes);
    atomic_fetch_sub(&windows_used, 1);
}
