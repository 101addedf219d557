/* Tests whether part of a file is in the page cache, so that sending or reading it will not wait for the
 * disk. The result is only a hint, since the pages may be evicted right afterwards. Any thread; never
 * blocks. */
#ifndef PENSTOCK_COMMON_OS_PAGE_CACHE_H
#define PENSTOCK_COMMON_OS_PAGE_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns whether the whole range is cached. The range must be non-empty and within the file. */
bool page_cache_holds(int fd, int64_t position, size_t length);

/* The same, but pages may count that are still being read, and the result is false if the file system cannot
 * tell. Since Linux 6.5, it starts no read itself. */
bool page_cache_has_pages(int fd, int64_t position, size_t length);

/* Its fallback for kernels before 6.5: tries a non-blocking read of one byte every 128 KB. */
bool page_cache_holds_samples(int fd, int64_t position, size_t length);
/* Its fallback for overlayfs: asks mincore(2) about a mapping of the file, which must be below 2 GiB. */
bool page_cache_holds_mapped(int fd, int64_t position, size_t length);

#endif
