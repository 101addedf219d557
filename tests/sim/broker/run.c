#include "tests/sim/broker/run.h"

#include "common/bug.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SHARED_BYTES  (4u << 20)
/* This lies in the past, so the real times of files never make them look old. */
#define FIRST_WALL_MS INT64_C(1700000000000)

struct run *run;
LASTING(run)

static char *shared;
static size_t shared_bytes;

void *run_allocate(size_t size_bytes)
{
    size_t position = shared_bytes;

    if (shared == NULL)
        shared = mmap(NULL, SHARED_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    shared_bytes += (size_bytes + 15) / 16 * 16;
    BUG_ON(shared == MAP_FAILED || shared_bytes > SHARED_BYTES);
    return shared + position;
}

void run_reset(void)
{
    memset(shared, 0, shared_bytes);
    manual_clock_init(&run->clock, FIRST_WALL_MS);
    run->clock.now_us = 1000 * SECOND;
}

int64_t now_us(void)
{
    return ++run->clock.now_us;
}

int64_t wall_ms_at(int64_t time_us)
{
    return FIRST_WALL_MS + time_us / MS;
}

bool was_before(int64_t time_us, int64_t limit_us)
{
    return time_us != 0 && time_us < limit_us;
}

void run_digest(uint64_t value)
{
    run->digest = dice_of(run->digest ^ value).state;
}

void trace(const char *format, ...)
{
    char text[1024];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    run_digest(str_hash(str_of(text)));
    if (run->is_verbose)
        printf("%.6f %s\n", (double)run->clock.now_us / SECOND, text);
}

void finding(const char *kind, const char *format, ...)
{
    va_list arguments;

    snprintf(run->finding_kind, sizeof run->finding_kind, "%s", kind);
    va_start(arguments, format);
    vsnprintf(run->finding, sizeof run->finding, format, arguments);
    va_end(arguments);
    _exit(0);
}
