/* The size of this process's heap. Only glibc's malloc reports it: with musl or under a sanitizer, the
 * results do not change. */
#ifndef PENSTOCK_TESTS_HARNESS_C_HEAP_H
#define PENSTOCK_TESTS_HARNESS_C_HEAP_H

#include <malloc.h>

struct heap_size {
    size_t used_bytes;
    size_t total_bytes; /* includes the gaps between blocks */
};

static inline struct heap_size measure_heap(void)
{
#ifdef __GLIBC__
    struct mallinfo2 info = mallinfo2();

    return (struct heap_size){info.uordblks + info.hblkhd, info.arena + info.hblkhd};
#else
    return (struct heap_size){0};
#endif
}

#endif
