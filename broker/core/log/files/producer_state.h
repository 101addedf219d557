/* A log's state for its idempotent and transactional producers.
 *
 * For each producer id it holds the epoch, the last five batches (to recognize a retry), the coordinator
 * epoch and the open transaction. The rules are those of Kafka's ProducerAppendInfo and
 * ProducerStateManager. A batch costs one hash lookup, and a producer about 200 bytes.
 *
 * Threads: the caller holds the log's append lock, or the log is not shared yet. The functions for
 * snapshot files are the exception: they take what they need as arguments and run on a worker. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PRODUCER_STATE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PRODUCER_STATE_H

#include "broker/core/log/files/log_types.h"
#include "broker/core/log/files/txn_index.h"
#include "common/buf.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "protocol/record_batch.h"
#include "protocol/txn_marker.h"

/* The most producers per log, about 200 MB. Clients that take a new id for each message must not exhaust
 * the broker's memory. At the limit, the longest idle producer without an open transaction is evicted, and
 * its next batch is accepted whatever its sequence. */
#define PRODUCER_STATE_COUNT_MAX   1000000u
/* The most unknown producers whose refused batch is remembered. Each new producer searches them. */
#define PRODUCER_STATE_AWAITED_MAX 16384u
/* A retry of one of this many recent batches is recognized. Clients keep at most five requests in flight. */
#define PRODUCER_STATE_BATCHES     5u

struct producer_state;

enum producer_verdict {
    PRODUCER_OK,                    /* append the batch; the matching update cannot fail */
    PRODUCER_DUPLICATE,             /* already appended: respond with the original offsets */
    PRODUCER_OUT_OF_ORDER_SEQUENCE, /* a gap, or a retry older than five batches */
    PRODUCER_INVALID_EPOCH,         /* the producer id now has a higher epoch */
    /* a non-transactional batch during a transaction, or an unverified batch that would open one */
    PRODUCER_INVALID_TXN_STATE,
    PRODUCER_COORDINATOR_FENCED, /* a marker from an earlier coordinator epoch */
    PRODUCER_TXN_IN_DOUBT,       /* see LOG_TXN_IN_DOUBT */
    PRODUCER_NOMEM,
};

/* The result of the original append of a duplicate batch. */
struct producer_duplicate {
    int64_t base_offset;
    int64_t last_offset;
    int64_t timestamp_ms;
};

/* producer_state_expire() removes producers that were idle for expiration_ms. Returns NULL if out of
 * memory. */
struct producer_state *producer_state_new(int64_t expiration_ms);
void producer_state_set_expiration(struct producer_state *state, int64_t expiration_ms);
void producer_state_free(struct producer_state *state);
/* Removes every producer and transaction. */
void producer_state_clear(struct producer_state *state);
/* Applies the record of producer_reset.h. Transactions stay, because the markers before that record may not
 * be replicated yet. */
void producer_state_reset(struct producer_state *state);

/* ---- appending ---- */

/* Returns the state of the producer's transaction. Changes nothing. */
enum log_txn_state producer_state_txn(const struct producer_state *state, int64_t producer_id, int16_t epoch);
/* Returns a value that grows with each marker of the producer; 1 if it has none or is unknown. */
uint32_t producer_state_guard(const struct producer_state *state, int64_t producer_id);
/* Takes over the guards and doubts of the same log before it was opened again. A snapshot does not
 * hold them. */
void producer_state_inherit_guards(struct producer_state *state, const struct producer_state *before);
/* Checks a data batch that has a producer id; the offsets in `batch` are ignored. Only APPEND_FROM_CLIENT
 * batches have their sequences checked, and need txn_verified to open a transaction, which from
 * txn_version 2 on begins with sequence 0. Batches from a leader are never refused. *ret_duplicate is set
 * only for PRODUCER_DUPLICATE. The check sees only completed updates, so the caller updates one batch of a
 * producer before checking the next. */
enum producer_verdict producer_state_check(struct producer_state *state,
                                           const struct record_batch_info *batch, enum append_origin origin,
                                           bool txn_verified, int16_t txn_version,
                                           struct producer_duplicate *ret_duplicate);
/* Records that a client's batch was refused with a retriable error. If the producer is unknown, its later
 * batches are out of order until this one arrives again. */
void producer_state_await(struct producer_state *state, const struct record_batch_info *batch);
/* Records a data batch with its final offsets and max_timestamp. Recovery also replays batches with it,
 * without a check; only then can it return PST_NOMEM. */
MUST_CHECK enum pst_status producer_state_update(struct producer_state *state,
                                                 const struct record_batch_info *batch);

/* Whether a state that was just decoded may lack batches before its producers' newest. That is so if Kafka
 * or an older release wrote the snapshot. */
bool producer_state_lacks_earlier(const struct producer_state *state);
/* Adds a batch of the log if it is one of the last five of a known producer. Batches may come in
 * any order. */
void producer_state_add_earlier(struct producer_state *state, const struct record_batch_info *batch);

/* The same check and update for transaction markers. */
enum producer_verdict producer_state_check_marker(struct producer_state *state,
                                                  const struct record_batch_info *batch,
                                                  const struct txn_marker *marker, enum append_origin origin);
/* Ends the open transaction. If *ret_is_aborted is set, *ret_aborted is the entry for the transaction
 * index; its last_stable_offset counts the marker as stable. */
MUST_CHECK enum pst_status producer_state_update_marker(struct producer_state *state,
                                                        const struct record_batch_info *batch,
                                                        const struct txn_marker *marker,
                                                        struct aborted_txn *ret_aborted,
                                                        bool *ret_is_aborted);
/* Applies any batch that was read back from the log. Only a control batch needs its `bytes`. */
MUST_CHECK enum pst_status producer_state_replay(struct producer_state *state,
                                                 const struct record_batch_info *batch, const uint8_t *bytes,
                                                 struct aborted_txn *ret_aborted, bool *ret_is_aborted);

/* ---- transactions ---- */

/* Returns the first offset of the earliest transaction that is open or whose marker is not yet below the
 * high watermark, or -1. The last stable offset is the lower of this and the high watermark. */
int64_t producer_state_first_unstable(const struct producer_state *state);
/* Settles the transactions whose marker is below the high watermark. */
void producer_state_settle(struct producer_state *state, int64_t high_watermark);
/* See log_open_txns and log_doubt_txn. */
MUST_CHECK enum pst_status producer_state_open_txns(struct producer_state *state, int64_t now_ms,
                                                    struct log_open_txn **ret, size_t *ret_count);
bool producer_state_doubt(struct producer_state *state, const struct log_open_txn *txn, bool is_in_doubt);

/* ---- expiry ---- */

/* Examines up to step_max producers, continuing from the last call, and removes each that has no open
 * transaction and whose last batch is older than expiration_ms. Returns false once it has reached the last
 * producer. */
bool producer_state_expire(struct producer_state *state, int64_t now_ms, unsigned step_max);

/* ---- queries ---- */

/* Returns whether a batch with an idempotency key could be a repeat now. */
bool producer_state_has_keys(const struct producer_state *state, int64_t now_ms);
/* Lists all producers, for DescribeProducers. *ret is malloc'ed, or NULL if there are none. Fails with
 * PST_NOMEM. */
MUST_CHECK enum pst_status producer_state_list(const struct producer_state *state, struct log_producer **ret,
                                               unsigned *ret_count);

#define PRODUCER_SNAPSHOT_BYTES_MAX      ((size_t)INT32_MAX)
#define PRODUCER_SNAPSHOT_BYTES_EACH_MAX 174u /* for one producer with five batches */

/* ---- snapshots: "<20 digits>.snapshot", the state of everything below that offset ---- */

/* Appends the snapshot's bytes to `out`, and returns PST_NOMEM or PST_FULL if the buffer fails. Kafka's
 * entries hold each producer's newest batch. The four batches before it follow the entries, where Kafka
 * ignores them. */
MUST_CHECK enum pst_status producer_snapshot_encode(const struct producer_state *state, struct buf *out);
/* Replaces the state with the snapshot's, without expired producers. Returns PST_CORRUPT for a wrong CRC,
 * size or value, PST_UNSUPPORTED for an unknown version, or PST_NOMEM. After an error the state is empty. */
MUST_CHECK enum pst_status producer_snapshot_decode(struct producer_state *state, struct str bytes,
                                                    int64_t now_ms);

/* Writes the output of producer_snapshot_encode durably. Runs on a worker; blocks. */
MUST_CHECK enum pst_status producer_snapshot_write(const struct file_ops *files, const char *dir_path,
                                                   int64_t offset, struct str bytes);
/* Blocks. */
bool producer_snapshot_exists(const char *dir_path, int64_t offset);
/* Loads the newest readable snapshot in [offset_min, offset_max], and removes the unreadable ones that it
 * meets. A snapshot below offset_min would miss changes in deleted records, such as the end of a
 * transaction. *ret_offset is the offset from which the caller has to replay batches, or -1, with an empty
 * state, if there is no snapshot. Fails with PST_IO or PST_NOMEM. Blocks. */
MUST_CHECK enum pst_status producer_snapshot_load(struct producer_state *state, const struct file_ops *files,
                                                  const char *dir_path, int64_t offset_min,
                                                  int64_t offset_max, int64_t now_ms, int64_t *ret_offset);
/* Removes the snapshots with from <= offset < to.  Blocks. */
MUST_CHECK enum pst_status producer_snapshot_remove(const struct file_ops *files, const char *dir_path,
                                                    int64_t from, int64_t to);

#endif
