/* Decides what compaction keeps of one batch: all of it, some records, an empty header, or nothing.
 *
 * The rules are those of Kafka's Cleaner and MemoryRecords.filterTo. Threads: one thread owns a filter. */
#ifndef PENSTOCK_BROKER_CORE_LOG_COMPACTION_BATCH_FILTER_H
#define PENSTOCK_BROKER_CORE_LOG_COMPACTION_BATCH_FILTER_H

#include "broker/core/log/compaction/cleaned_txns.h"
#include "broker/core/log/compaction/key_map.h"
#include "broker/core/log/files/log_types.h"
#include "common/buf.h"

struct batch_filter;

struct batch_filter_settings {
    const struct key_map *keys; /* the newest offset of every key below keys_end */
    int64_t keys_end;           /* all records from this offset on are kept */
    /* the batch that ends here is kept even if empty, to show where the log continues */
    int64_t round_end;
    int64_t now_ms;
    int64_t delete_retention_ms;
    int64_t extra_retention_ms; /* tombstones and markers stay for this long after their horizon */
    /* A batch may have arrived with another replica's horizon, while this log still has the records that it
     * removes. If set, the horizon begins again in the round that removes them here. */
    bool renews_horizons;
    int64_t first_dirty; /* earlier rounds have covered the records below this offset */
    struct cleaned_txns *txns;
    struct log_producer *producers; /* the active producers; the filter sorts them */
    unsigned producer_count;
};

/* Borrows what the settings point to. Returns NULL if out of memory. */
struct batch_filter *batch_filter_new(const struct batch_filter_settings *settings);
void batch_filter_free(struct batch_filter *filter); /* accepts NULL */

/* Appends what is kept of the batch, possibly nothing, to `out`. With keep_empty, at least the header is
 * kept. Kept abort markers are added to `index`, which may be NULL. Returns PST_CORRUPT for malformed
 * records, PST_FULL if the batch inflates beyond the limit, PST_NOMEM, or an error of txn_index_append. */
MUST_CHECK enum pst_status batch_filter_apply(struct batch_filter *filter, const uint8_t *bytes,
                                              const struct record_batch_info *info, bool keep_empty,
                                              struct txn_index *index, struct buf *out);

#endif
