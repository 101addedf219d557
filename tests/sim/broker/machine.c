#include "tests/sim/broker/machine.h"

#include "broker/core/metadata/files/last_boot.h"
#include "common/os/logger.h"
#include "common/os/memory.h"
#include "common/os/page_cache.h"
#include "tests/sim/broker/scheduler.h"
#include "tests/sim/node/lockstep.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

REDIRECTED(getrandom);
REDIRECTED(fopen);
REDIRECTED(logger_event);
REDIRECTED(memory_size_bytes);
REDIRECTED(cpu_count_allowed);
REDIRECTED(page_cache_holds);
REDIRECTED(page_cache_has_pages);
REDIRECTED(last_boot_append_dir);

static unsigned *boot_count;
LASTING(boot_count)

static struct dice entropy = {1}; /* a constructor draws the seed of the hash tables */

void machine_begin(void)
{
#ifdef __GLIBC__
    /* One heap that never shrinks saves page faults. */
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, 16 << 20);
    mallopt(M_TOP_PAD, 32 << 20);
#endif

    entropy = dice_of(run->chance.state + (uint64_t)now_us());
}

void machine_reboot(void)
{
    ++*boot_count;
}

/* The linker cannot redirect the calls of libevent, so this replaces the C library's function. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t id, struct timespec *ret)
{
    int64_t time_us;

    if (!scheduler_has_begun())
        return (int)syscall(SYS_clock_gettime, id, ret);
    time_us = now_us() + (id == CLOCK_REALTIME ? wall_ms_at(0) * MS : 0);
    *ret = (struct timespec){time_us / SECOND, time_us % SECOND * 1000};
    return 0;
}

ssize_t __wrap_getrandom(void *to, size_t length, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < length; i++)
        ((uint8_t *)to)[i] = (uint8_t)dice_roll(&entropy, 256);
    return (ssize_t)length;
}

FILE *__wrap_fopen(const char *path, const char *mode)
{
    static char boot_id[32], memory[] = "Dirty: 0 kB\nWriteback: 0 kB\n";

    if (strcmp(path, "/proc/meminfo") == 0)
        return fmemopen(memory, strlen(memory), "r");
    if (strcmp(path, "/proc/sys/kernel/random/boot_id") != 0)
        return __real_fopen(path, mode);
    snprintf(boot_id, sizeof boot_id, "boot-%u\n", *boot_count);
    return fmemopen(boot_id, strlen(boot_id), "r");
}

/* A simulated power cut replaces the data directories with an image. Their new inodes must not make them look
 * like copies, so a directory is known by the last character of its path. */
void __wrap_last_boot_append_dir(struct buf *out, const char *path)
{
    buf_printf(out, "directory %d mount 0\n", path[strlen(path) - 1]);
}

static void judge_event(const char *event)
{
    static const char *const alarms[] = {"log.end.missing", "log.set_aside.committed", "log.damaged"};

    if (strcmp(event, "journal.damaged") == 0)
        finding("false alarm", "the broker logs %s", event);
    for (size_t i = 0; i < COUNT_OF(alarms) && run->syncs_everything; i++) {
        if (strcmp(event, alarms[i]) == 0)
            finding("false alarm", "the broker syncs everything, but logs %s", event);
    }
    run->events[EVENT_torn_pages] += run->is_durable && strcmp(event, "log.set_aside") == 0;
    run->events[EVENT_replays] += strcmp(event, "journal.replayed") == 0;
    run->events[EVENT_logs_moved] += strcmp(event, "partition.moved") == 0;
}

/* Only the event's name enters the digest, because its text may have a path or a port. */
PRINTF_LIKE(4, 5)
void __wrap_logger_event(struct logger_site *site, enum logger_level level, const char *event,
                         const char *format, ...)
{
    va_list arguments;

    (void)site;
    (void)level;
    run_digest(str_hash(str_of(event)));
    if (run->is_verbose) {
        printf("%.6f     %s ", (double)run->clock.now_us / SECOND, event);
        va_start(arguments, format);
        vprintf(format, arguments);
        va_end(arguments);
        putchar('\n');
    }
    judge_event(event);
}

uint64_t __wrap_memory_size_bytes(void)
{
    return UINT64_C(1) << 30;
}

unsigned __wrap_cpu_count_allowed(void)
{
    return 2;
}

bool __wrap_page_cache_holds(int fd, int64_t position, size_t length)
{
    (void)fd;
    (void)position;
    (void)length;
    return !dice_hit(&run->chance, 8);
}

bool __wrap_page_cache_has_pages(int fd, int64_t position, size_t length)
{
    return __wrap_page_cache_holds(fd, position, length);
}
