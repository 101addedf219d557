/* The clock of penstockd-faults: real_clock, whose wall time a test can move while the daemon runs.
 *
 * $PENSTOCK_CLOCK names a file of 8 bytes: the milliseconds to add, in the machine's byte order. */
#include "common/bug.h"
#include "common/os/clock.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

extern const struct clock shifted_clock;

static const volatile int64_t *shift_ms;

__attribute__((constructor)) static void map_clock_shift(void)
{
    const char *path = getenv("PENSTOCK_CLOCK");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    void *at = fd < 0 ? MAP_FAILED : mmap(NULL, sizeof *shift_ms, PROT_READ, MAP_SHARED, fd, 0);

    BUG_ON(path != NULL && at == MAP_FAILED);
    if (fd >= 0)
        close(fd);
    shift_ms = at == MAP_FAILED ? NULL : at;
}

static int64_t shifted_wall_ms(const struct clock *clock)
{
    (void)clock;
    return clock_wall_ms(&real_clock) + (shift_ms == NULL ? 0 : *shift_ms);
}

static int64_t unshifted_monotonic_us(const struct clock *clock)
{
    (void)clock;
    return clock_monotonic_us(&real_clock);
}

const struct clock shifted_clock = {shifted_wall_ms, unshifted_monotonic_us};
