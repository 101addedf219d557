/* The allocations of penstockd-faults, which fail on command. The linker redirects the calls here.
 *
 * $PENSTOCK_MEMORY names a file of one page with a struct allocation_order. When the test arms it, the next
 * allocation on a matching thread fails and disarms it, unless one has already failed with the same nearest
 * callers. A test that repeats a request until the order stays armed has thus failed each such place. */
#include "common/arena.h"
#include "common/bug.h"

#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#define FRAMES_COMPARED 3 /* from the caller of the allocating function on */
#define FRAMES_MAX      8
#define PLACES_MAX      8192u

struct allocation_order {
    _Atomic bool is_armed;
    char threads[255]; /* an extended shell pattern for their names */
};

static struct allocation_order *allocations;
static _Atomic uintptr_t failed_places[PLACES_MAX];
static _Atomic unsigned failed_count;

__attribute__((constructor)) static void map_memory_order(void)
{
    const char *path = getenv("PENSTOCK_MEMORY");
    int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);

    if (path == NULL)
        return;
    allocations = mmap(NULL, sizeof *allocations, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    BUG_ON(allocations == MAP_FAILED);
    close(fd);
}

static bool is_allocation_refused(const void *caller)
{
    void *frames[FRAMES_MAX];
    char thread[16] = "";
    uintptr_t place = 0;
    int depth, first = 0;

    if (allocations == NULL || !allocations->is_armed)
        return false;
    prctl(PR_GET_NAME, thread);
    if (fnmatch(allocations->threads, thread, FNM_EXTMATCH) != 0)
        return false;
    depth = backtrace(frames, FRAMES_MAX);
    while (first < depth && frames[first] != caller) /* a sanitizer adds a frame of its own */
        first++;
    for (int i = first; i < depth && i < first + FRAMES_COMPARED; i++)
        place = place * 1000003 + (uintptr_t)frames[i];
    for (unsigned i = 0; i < failed_count; i++)
        if (failed_places[i] == place)
            return false;
    if (!atomic_exchange(&allocations->is_armed, false))
        return false;
    BUG_ON(failed_count == PLACES_MAX);
    failed_places[failed_count++] = place;
    backtrace_symbols_fd(frames, depth, STDERR_FILENO); /* for addr2line, if the test fails */
    errno = ENOMEM;
    return true;
}

/* The Makefile reads the names. malloc and realloc are left alone, because the lookups of ACLs and settings
 * abort on purpose if those fail. */
#define MAY_FAIL(name, parameters, arguments)                                                                \
    void *__real_##name parameters;                                                                          \
    void *__wrap_##name parameters;                                                                          \
    void *__wrap_##name parameters                                                                           \
    {                                                                                                        \
        return is_allocation_refused(__builtin_return_address(0)) ? NULL : __real_##name arguments;          \
    }

MAY_FAIL(calloc, (size_t count, size_t size), (count, size))
MAY_FAIL(principal_new, (struct str type, struct str name, struct str host), (type, name, host))
MAY_FAIL(strdup, (const char *text), (text))
MAY_FAIL(arena_alloc, (struct arena * arena, size_t size), (arena, size))
MAY_FAIL(arena_alloc_zero, (struct arena * arena, size_t size), (arena, size))
MAY_FAIL(arena_array, (struct arena * arena, size_t count, size_t size), (arena, count, size))
MAY_FAIL(arena_str_dup, (struct arena * arena, struct str text), (arena, text))
