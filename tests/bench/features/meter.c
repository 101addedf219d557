/* For LD_PRELOAD: counts the syncs of all programs of a trial, makes each last at least a given time, and
 * notes the programs' peak memory.  $BENCH_METER names a file with a struct meter, which trial.py maps too.
 */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct meter {
    _Atomic int64_t sync_ns_min;
    _Atomic int64_t running_syncs;
    _Atomic int64_t syncs;
    _Atomic int64_t syncs_in_turn; /* the longest chain in which each began after the previous one's end */
    _Atomic int64_t peak_kb;       /* of the programs that have ended */
};

static struct meter *meter;

static void raise_to(_Atomic int64_t *highest, int64_t value)
{
    int64_t seen = *highest;

    while (seen < value && !atomic_compare_exchange_weak(highest, &seen, value))
        continue;
}

static int metered_sync(long call, int fd)
{
    int64_t place = meter->syncs_in_turn + 1, ns_min = meter->sync_ns_min;
    struct timespec end;
    int result;

    meter->running_syncs++;
    clock_gettime(CLOCK_MONOTONIC, &end);
    result = (int)syscall(call, fd);
    if (ns_min > 0) {
        ns_min += end.tv_nsec;
        end = (struct timespec){end.tv_sec + ns_min / 1000000000, ns_min % 1000000000};
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL);
    }
    raise_to(&meter->syncs_in_turn, place);
    meter->syncs++;
    meter->running_syncs--;
    return result;
}

int fsync(int fd)
{
    return metered_sync(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return metered_sync(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    return metered_sync(SYS_syncfs, fd);
}

__attribute__((constructor)) static void map_meter(void)
{
    const char *path = getenv("BENCH_METER");
    int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);

    meter = mmap(NULL, sizeof *meter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (meter == MAP_FAILED)
        abort();
    close(fd);
}

/* The peak that wait4 reports would include that of the Python process that has started the program. */
__attribute__((destructor)) static void note_peak_memory(void)
{
    FILE *status = fopen("/proc/self/status", "re");
    char line[256];
    long kb;

    if (status == NULL)
        return;
    while (fgets(line, sizeof line, status) != NULL)
        if (sscanf(line, "VmHWM: %ld", &kb) == 1)
            raise_to(&meter->peak_kb, kb);
    fclose(status);
}
