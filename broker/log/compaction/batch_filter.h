/* What a compaction leaves of one batch: all of it, fewer records, an empty header, or nothing.
 *
 * The rules are those of Kafka's Cleaner and MemoryRecords.filterTo.  Thread: its owner's only. */
#ifndef PENSTOCK_BROKER_LOG_COMPACTION_BATCH_FILTER_H
#define PENSTOCK_BROKER_LOG_COMPACTION_BATCH_FILTER_H

#include "broker/log/compaction/cleaned_txns.h"
#include "broker/log/compaction/key_map.h"
#include "broker/log/files/log_types.h"
#include "common/buf.h"

struct batch_filter;

struct batch_filter_settings {
    const struct key_map *keys; /* the newest offset of every key below keys_end */
    int64_t keys_end;           /* records from here on all stay */
    int64_t round_end;          /* the batch that ends here stays, if empty: it says where the log goes on */
    int64_t now_ms;
    int64_t delete_retention_ms;
    struct cleaned_txns *txns;
    struct log_producer *producers; /* the active ones; sorted by the filter */
    unsigned producer_count;
};

/* Borrows what the settings point to.  NULL: out of memory. */
struct batch_filter *batch_filter_new(const struct batch_filter_settings *settings);
void batch_filter_free(struct batch_filter *filter); /* NULL is fine */

/* Appends what is left of the batch to `out`; nothing: all of it may go.  keep_empty: keep at least the
 * header.  Abort markers that stay are added to `index`.  PST_CORRUPT: the records are malformed; PST_NOMEM;
 * PST_FULL: larger than a batch may inflate to; what txn_index_append says. */
MUST_CHECK enum pst_status batch_filter_apply(struct batch_filter *filter, const uint8_t *bytes,
                                              const struct record_batch_info *info, bool keep_empty,
                                              struct txn_index *index, struct buf *out);

#endif
