/* The broker's one way to look into a partition's batches. The reader takes one slice at a time, from the
 * local log or from another broker's response. It checks the CRC of each batch that it opens, reports damage
 * to the log, knows which batches were aborted, and takes its memory from the budget (memory_budget.h).
 *
 * Errors of all functions:
 * - PST_AGAIN: the data is not in memory. Call batch_reader_warm, and open the reader again.
 * - PST_TIMEOUT: the step is over. The same call continues in a later step; see batch_reader_suspend.
 * - PST_BUSY: other readers hold the memory, or a chunk is being downloaded (chunk_wait.h). Free the
 *   reader, and try again later.
 * - PST_FULL: the batch or the record is too large for the budget, or exceeds a limit of record_stream.h.
 * - PST_CORRUPT, PST_IO, PST_NOMEM. Records from the object store fail with PST_IO instead of PST_CORRUPT.
 *
 * Thread: the owner. The struct must not move after it was opened. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_BATCH_READER_H
#define PENSTOCK_BROKER_CORE_PARTITION_BATCH_READER_H

#include "broker/core/partition/partition.h"
#include "broker/core/quota/work_accounts.h"
#include "protocol/aborted_filter.h"
#include "protocol/record_stream.h"

#define READER_BUSY_MS       20 /* a suitable wait after PST_BUSY */
#define READERS_PER_USER_MAX 8  /* suspended ones, on each shared thread */

/* Use BATCH_READER to initialize it. */
struct batch_reader {
    /* in */
    struct partition *partition; /* borrowed during each call; NULL if another broker is the source */
    enum partition_view view;    /* only VIEW_LAST_STABLE knows aborted batches */
    bool shows_expired;          /* penstock.ttl.ms hides nothing, whatever the view */
    bool may_block;              /* the reader waits for the disk itself instead of returning PST_AGAIN */
    bool is_warmed;              /* a worker has just read the data, so a read from the file may wait */
    /* Otherwise the reader loads the slice at once, and checks the CRCs of markers and aborted
     * batches too. */
    bool reads_headers;
    bool accepts_bad_crc; /* on a standalone broker, where no repair can follow */
    /* The next record is the first from this offset on. The caller may raise it, and does so to get past a
     * record. The reader raises it past each batch whose records it has read. */
    int64_t offset;
    int64_t end_offset;     /* batches from this offset on are left out */
    size_t value_max;       /* as in struct record_stream */
    struct work_step *step; /* may be NULL */
    /* If set, it fills the empty buffer with a whole slice instead of a plain read. */
    enum pst_status (*load_slice)(struct batch_reader *reader, bool was_cold, struct buf *to);

    /* out */
    struct partition_read read; /* of a remote source, only the slice's length is set */
    struct record_batch_info batch;
    int64_t position; /* of the batch in its file */
    bool is_damaged;  /* with PST_CORRUPT: only the batch's CRC is wrong, so the reader can move past it */
    bool is_aborted;
    bool is_hidden; /* the batch is aborted, a marker or empty */
    struct record record;
    struct record_stream records; /* of the batch; tells more about `record` */
    struct memory_claim claim;

    /* private */
    bool is_open;
    bool is_checked; /* the batch's CRC */
    bool has_stream;
    bool has_record;
    bool needs_suspension;             /* a step was lost because the reader could not be suspended */
    struct work_account *suspended_in; /* NULL: the reader is not suspended */
    struct aborted_filter aborted;
    struct buf bytes;
    size_t claimed_bytes; /* for `bytes` */
    int64_t buffered_at;  /* the file position of `bytes` */
};

/* Takes designated initializers for the fields above, except for end_offset and value_max. */
#define BATCH_READER(...)                                                                                    \
    ((struct batch_reader){                                                                                  \
        .end_offset = INT64_MAX, .value_max = SIZE_MAX, .bytes.length_max = INT32_MAX, __VA_ARGS__})

/* ---- slices; each call ends the previous one ---- */

/* Takes a local slice of about length_max bytes, which begins with the batch that holds reader->offset or
 * with the next. The slice is empty at the end of the view. Also fails as partition_read does. */
MUST_CHECK enum pst_status batch_reader_open(struct batch_reader *reader, uint32_t length_max);
/* Takes another reference to a slice of whole batches that an earlier read has found. It knows no aborted
 * batches, and needs reads_headers. */
void batch_reader_open_slice(struct batch_reader *reader, const struct log_slice *slice);
/* Takes a copy of the whole batches in the leader's response to a Fetch from reader->offset. */
MUST_CHECK enum pst_status batch_reader_open_fetched(struct batch_reader *reader,
                                                     const struct fetch_response_partition_data *data);
/* Returns whether the reader has begun with the records of a batch, and reader->offset is still in it. */
bool batch_reader_is_in_batch(const struct batch_reader *reader);
/* Returns whether that is so, or the slice has another batch. */
bool batch_reader_has_more(const struct batch_reader *reader);
/* Ends the slice. The first keeps the buffer for the next one, and the second frees everything. The fields
 * "in" and `read.offsets` stay, and the reader can be opened again. */
void batch_reader_close(struct batch_reader *reader);
void batch_reader_free(struct batch_reader *reader);

/* ---- batches ---- */

/* Moves to the next batch of the slice, whether hidden or not. Returns PST_EOF after the last. */
MUST_CHECK enum pst_status batch_reader_next(struct batch_reader *reader);
/* Gets the whole batch, which is valid until the reader moves. */
MUST_CHECK enum pst_status batch_reader_bytes(struct batch_reader *reader, const uint8_t **ret);
/* Gets only `length` bytes from this position in the batch, which must have the CRC-32C `crc`. */
MUST_CHECK enum pst_status batch_reader_part(struct batch_reader *reader, uint32_t position, uint32_t length,
                                             uint32_t crc, struct str *ret);

/* ---- records; each call sets reader->record, to the same one until the caller raises reader->offset ---- */

/* Finds the next record of the current batch, even of a hidden one. Returns PST_EOF if there is none. */
MUST_CHECK enum pst_status batch_reader_record(struct batch_reader *reader);
/* Finds the next record of the slice, except in hidden batches. Returns PST_EOF if there is none. */
MUST_CHECK enum pst_status batch_reader_committed_record(struct batch_reader *reader);
/* Makes the next call decompress the current batch again, with the current value_max. */
void batch_reader_rewind(struct batch_reader *reader);

/* ---- on a shared thread ---- */

/* Keeps the reader's place and memory for a later step of this user, until batch_reader_free. If nothing is
 * left to read, or the user or the budget has no room, it frees the reader instead and returns false. */
bool batch_reader_suspend(struct batch_reader *reader, struct work_account *account);
/* Returns true if a step would be wasted, because the reader has needed a suspension and would get
 * none now. */
bool batch_reader_must_wait(const struct batch_reader *reader, const struct work_account *account);

/* A wait for cold data. The owner embeds it, and keeps it until `done`. */
struct batch_warming {
    void (*done)(struct batch_warming *warming); /* in; runs on a worker, and may free the struct */
    const void *user;  /* in; may be NULL. The searches for unexpired records of one user share one worker. */
    int64_t search_us; /* the worker adds the CPU time of such a search, for the user's quota */
    /* valid during `done` */
    struct partition *partition;
    enum partition_view view;
    int64_t offset;
    /* private */
    struct worker_job job;
};

/* Has a worker bring the data at reader->offset into memory. Never blocks. */
void batch_reader_warm(const struct batch_reader *reader, struct workers *workers,
                       struct batch_warming *warming);

#endif
