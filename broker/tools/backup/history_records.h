/* Reads a partition's records straight from the bucket. Any thread; the functions block. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_RECORDS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_RECORDS_H

#include "broker/tools/backup/partition_history.h"
#include "protocol/record_batch.h"

struct decided_txns;
struct unfinished_txns;

/* The reader may change the bytes, which are valid during the call. If it fails, it may fill the error. */
typedef enum pst_status (*history_batch_reader)(void *arg, uint8_t *bytes,
                                                const struct record_batch_info *batch,
                                                struct store_error *error);

/* Passes the batches from the one with the offset `first` on to `read`, without those of aborted transactions
 * and without any transaction's marker. `decided` may be NULL. */
MUST_CHECK enum pst_status history_read_batches(const struct partition_history *history, int64_t first,
                                                const struct decided_txns *decided, history_batch_reader read,
                                                void *arg, struct store_error *error);

struct history_walk {
    enum pst_status (*read)(void *arg, const struct record *record, struct store_error *error);
    void *arg;
};

/* A history_batch_reader that passes each record, except control records, to a struct history_walk. */
MUST_CHECK enum pst_status history_walk_records(void *walk, uint8_t *bytes,
                                                const struct record_batch_info *batch,
                                                struct store_error *error);
/* Adds the transactions that are open at the end of the copy. */
MUST_CHECK enum pst_status history_find_unfinished(const struct partition_history *history,
                                                   struct unfinished_txns *to, struct store_error *error);
/* Finds out whether the copy has a transactional batch. */
MUST_CHECK enum pst_status history_has_transactions(const struct partition_history *history, bool *ret,
                                                    struct store_error *error);

#endif
