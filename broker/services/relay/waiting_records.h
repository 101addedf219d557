/* The undelivered records of one partition: by due time, by offset and by id. Most of it is in temporary
 * files. After PST_NOMEM or PST_IO from a change, the struct can only be freed.
 * Thread: the owner; the functions may block. The struct must not move. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_WAITING_RECORDS_H
#define PENSTOCK_BROKER_SERVICES_RELAY_WAITING_RECORDS_H

#include "broker/services/relay/due_queue.h"
#include "broker/services/relay/name_index.h"
#include "broker/services/relay/row_table.h"

struct waiting_records {
    struct offset_set live;    /* neither delivered nor cancelled */
    struct offset_set leaving; /* in the batch that is on its way, so nothing changes them; the owner's */
    struct due_queue *queue;   /* also has outdated entries, until they are first */

    /* private */
    struct offset_set rescheduled;
    struct page_file *pages;
    struct row_table rows;
    struct name_index by_id;
    struct name_index by_first_offset; /* of moved records */
};

/* Call waiting_records_free even after a failure. */
MUST_CHECK enum pst_status waiting_records_open(struct waiting_records *records, const struct file_ops *files,
                                                const char *dir);
void waiting_records_free(struct waiting_records *records);

/* Adds a record whose offset is above all earlier ones. The id may be null. */
MUST_CHECK enum pst_status waiting_records_add(struct waiting_records *records, const struct due_entry *entry,
                                               struct str key, struct str id);
/* Accepts any offset. */
void waiting_records_remove(struct waiting_records *records, int64_t offset);
/* The offset is live. */
MUST_CHECK enum pst_status waiting_records_reschedule(struct waiting_records *records, int64_t offset,
                                                      int64_t due_ms);
/* Finds a live record by its id, or if that is null, by its current or first offset. Otherwise returns
 * PST_NOT_FOUND. */
MUST_CHECK enum pst_status waiting_records_find(struct waiting_records *records, struct str id,
                                                int64_t offset, struct waiting_row *ret);
/* Finds the first live record at or after this offset. Otherwise returns PST_NOT_FOUND. */
MUST_CHECK enum pst_status waiting_records_next(struct waiting_records *records, int64_t offset,
                                                struct waiting_row *ret);
/* Forgets the records below `log_start` and the outdated entries at the front of the queue, and returns its
 * first entry or NULL. Returns PST_AGAIN after some thousands of them, so that the caller can do
 * other work. */
MUST_CHECK enum pst_status waiting_records_first(struct waiting_records *records, int64_t log_start,
                                                 const struct due_entry **ret);

/* `key` is not null. Compares only a hash. */
bool waiting_row_has_key(const struct waiting_row *row, struct str key);
struct due_entry waiting_row_entry(const struct waiting_row *row);

#endif
