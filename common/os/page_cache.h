/* Whether bytes of a file are in memory, so that sending or reading them does not wait for the disk.
 *
 * A hint: the pages may be evicted right after.  Any thread, never blocks. */
#ifndef PENSTOCK_COMMON_OS_PAGE_CACHE_H
#define PENSTOCK_COMMON_OS_PAGE_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The whole range; length > 0, within the file. */
bool page_cache_holds(int fd, int64_t position, size_t length);

/* The same by reading a byte every 128 KB: what kernels before 6.5 get. */
bool page_cache_holds_samples(int fd, int64_t position, size_t length);

#endif
