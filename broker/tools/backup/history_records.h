/* Reads a partition's records straight from the bucket. Any thread; the functions block. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_RECORDS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_HISTORY_RECORDS_H

#include "broker/tools/backup/partition_history.h"
#include "protocol/record_batch.h"

struct decided_txns;

/* The record is valid during the call. PST_EOF ends the reading with PST_OK. A reader that fails may fill the
 * error. */
typedef enum pst_status (*history_record_reader)(void *arg, const struct record *record,
                                                 struct store_error *error);

/* Passes the committed records to `read`, in order. `decided` may be NULL. */
MUST_CHECK enum pst_status history_read_records(const struct partition_history *history,
                                                const struct decided_txns *decided,
                                                history_record_reader read, void *arg,
                                                struct store_error *error);
/* Finds out whether the copy has a transactional batch. */
MUST_CHECK enum pst_status history_has_transactions(const struct partition_history *history, bool *ret,
                                                    struct store_error *error);

#endif
