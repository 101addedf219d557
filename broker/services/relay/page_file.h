/* Pages of scratch data, of which only a few are in memory. The others are in a file without a name, or stay
 * in memory while that file cannot be written. Thread: the owner; the functions may block. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_PAGE_FILE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_PAGE_FILE_H

#include "common/os/file_ops.h"

#include <stdint.h>

#define FILE_PAGE_BYTES 8192

struct page_file;

/* The file is made in the directory `dir` when it is needed. Returns NULL if out of memory. */
struct page_file *page_file_new(const struct file_ops *files, const char *dir);
void page_file_free(struct page_file *file); /* accepts NULL */
/* Drops all pages, and gives their memory and their disk space back. */
void page_file_clear(struct page_file *file);
bool page_file_is_on_disk(const struct page_file *file);

/* Adds a zeroed page. Fails only with PST_NOMEM. */
MUST_CHECK enum pst_status page_file_add(struct page_file *file, uint32_t *ret_number);
/* Gets a page, which is valid until the next call. Fails with PST_NOMEM, or with PST_IO if the page
 * is lost. */
MUST_CHECK enum pst_status page_file_get(struct page_file *file, uint32_t number, bool will_change,
                                         void **ret);
void page_file_drop(struct page_file *file, uint32_t number);

#endif
