/* Record batches (magic 2): the header, validation, and iteration over records.
 *
 * The layout follows Kafka's DefaultRecordBatch and DefaultRecord, and is shown in protocol/README.md.
 * Thread: any; a walker belongs to its caller. */
#ifndef PENSTOCK_PROTOCOL_RECORD_BATCH_H
#define PENSTOCK_PROTOCOL_RECORD_BATCH_H

#include "common/buf.h"
#include "common/bytes.h"
#include "common/codec/compress.h"
#include "common/status.h"
#include "common/str.h"

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

struct record_batch_header {
    be64_t base_offset;
    be32_t length; /* bytes after this field */
    be32_t leader_epoch;
    uint8_t magic;
    be32_t crc; /* CRC-32C of everything from `attributes` on */
    be16_t attributes;
    be32_t last_offset_delta;
    be64_t base_timestamp; /* ms; the delete horizon when RECORD_BATCH_DELETE_HORIZON is set */
    be64_t max_timestamp;
    be64_t producer_id;
    be16_t producer_epoch;
    be32_t base_sequence;
    be32_t record_count;
};
static_assert(sizeof(struct record_batch_header) == 61, "on-disk format");
static_assert(offsetof(struct record_batch_header, crc) == 17, "on-disk format");
static_assert(offsetof(struct record_batch_header, attributes) == 21, "on-disk format");

#define RECORD_BATCH_HEADER_BYTES    61u
#define RECORD_BATCH_LOG_OVERHEAD    12u /* base_offset and length, which `length` does not count */
#define RECORD_BATCH_CRC_FROM        21u
#define RECORD_BATCH_ATTRIBUTES_AT   21u
#define RECORD_BATCH_MAGIC           2u

#define RECORD_BATCH_CODEC_MASK      0x0007u
#define RECORD_BATCH_LOG_APPEND_TIME 0x0008u
#define RECORD_BATCH_TRANSACTIONAL   0x0010u
#define RECORD_BATCH_CONTROL         0x0020u
#define RECORD_BATCH_DELETE_HORIZON  0x0040u

#define NO_TIMESTAMP                 (-1)
#define NO_PRODUCER_ID               (-1)
#define NO_SEQUENCE                  (-1)
/* The base sequence of a control batch without a producer, if a client has installed it. */
#define INSTALLED_SEQUENCE           0

/* The decoded header, in host byte order. */
struct record_batch_info {
    int64_t base_offset;
    int64_t last_offset;
    int64_t base_timestamp_ms;
    int64_t max_timestamp_ms;
    int64_t producer_id;
    uint32_t size_bytes; /* of the whole batch: length + 12 */
    int32_t leader_epoch;
    int32_t last_offset_delta;
    int32_t base_sequence;
    int32_t record_count;
    int16_t producer_epoch;
    uint16_t attributes;
    uint32_t crc;
    uint8_t magic;
};

/* Gets the size of the batch at `bytes`, reading only its first 12 bytes. Returns PST_TRUNCATED if there
 * are fewer than 12, and PST_CORRUPT if the length field is too small for a header or over 2 GB. */
MUST_CHECK enum pst_status record_batch_size(const void *bytes, size_t length, uint32_t *ret_size_bytes);

/* Decodes the header without checking the CRC. Returns PST_TRUNCATED if there are fewer than 61 bytes,
 * PST_UNSUPPORTED if the magic is not 2 (ret->magic is set), and PST_CORRUPT if the length field is
 * invalid. */
MUST_CHECK enum pst_status record_batch_read_header(const void *bytes, size_t length,
                                                    struct record_batch_info *ret);

/* Returns whether the stored CRC is correct. The whole batch must be at `bytes`. */
bool record_batch_crc_matches(const void *bytes, size_t size_bytes);
/* Computes the CRC-32C that belongs in the header of a complete batch. */
uint32_t record_batch_crc(const void *bytes, size_t size_bytes);

/* This and the next two functions change a batch in place, before readers can see it. */
void record_batch_set_offsets(void *bytes, int64_t base_offset, int32_t leader_epoch);
/* For LogAppendTime: sets the attribute bit and max_timestamp, and recomputes the CRC. */
void record_batch_set_append_time(void *bytes, size_t size_bytes, int64_t now_ms);
/* For CreateTime: corrects max_timestamp, clears the LogAppendTime bit, and recomputes the CRC. */
void record_batch_set_max_timestamp(void *bytes, size_t size_bytes, int64_t max_timestamp_ms);

/* ---- iterating over records ---- */

struct record_header {
    struct str key;
    struct str value; /* may be null */
};

struct record {
    int64_t offset;
    int64_t timestamp_ms; /* max_timestamp of the batch when its timestamp type is LogAppendTime */
    int32_t sequence;     /* NO_SEQUENCE without a producer id */
    struct str key;       /* may be null */
    struct str value;     /* may be null */
    int32_t header_count;
    struct str raw_headers; /* iterate with record_header_next */
};

/* Decodes one uncompressed record of this batch, which begins with its length. Fails with PST_CORRUPT. */
MUST_CHECK enum pst_status record_decode(const struct record_batch_info *batch, struct str encoded,
                                         struct record *ret);

struct record_walker;

/* Starts iterating over a complete batch, without checking the CRC. A compressed batch is decompressed
 * into memory that the walker owns. Errors:
 * - PST_FULL: the decompressed size exceeds `inflated_max`.
 * - PST_TRUNCATED: the batch is longer than `size_bytes`.
 * - PST_UNSUPPORTED: the magic is not 2.
 * - PST_CORRUPT: the header is invalid or decompression failed.
 * - PST_NOMEM. */
MUST_CHECK enum pst_status record_walker_open(const void *bytes, size_t size_bytes, size_t inflated_max,
                                              struct record_walker **ret);
/* Reads the next record, whose views stay valid until the walker is closed. Returns PST_EOF after the last
 * record, and PST_CORRUPT for a malformed record, a wrong record count or trailing bytes. */
MUST_CHECK enum pst_status record_walker_next(struct record_walker *walker, struct record *ret);
void record_walker_close(struct record_walker *walker);

/* Iterates over a copy of record->raw_headers, which the walker has validated. Returns false at the end. */
bool record_header_next(struct str *raw_headers, struct record_header *ret);

/* The broker accepts no more in one record, because its shared threads cannot pause between two headers. It
 * is more than fit in Kafka's default batch size uncompressed. Readers have no such limit. */
#define PRODUCE_HEADERS_MAX 1000000

/* What the broker needs to know about the records before it accepts a batch. The scan uses bounded memory:
 * it decompresses incrementally and skips keys and values. */
struct record_batch_summary {
    int64_t max_timestamp_ms; /* NO_TIMESTAMP when no record has one */
    int64_t min_timestamp_ms;
    size_t inflated_bytes;       /* of all records */
    int32_t first_null_key;      /* index of the first record with a null key, or -1 */
    int32_t first_bad_timestamp; /* index of the first record outside the time range, or -1 */
    bool has_too_many_headers;   /* a record exceeds PRODUCE_HEADERS_MAX */
};

/* Validates the records and summarizes them. Errors:
 * - PST_CORRUPT: a malformed record, a wrong count, offset deltas other than 0, 1, 2..., trailing bytes,
 *   or failed decompression.
 * - PST_FULL: the decompressed size exceeds `inflated_max`.
 * - PST_NOMEM. */
MUST_CHECK enum pst_status record_batch_summarize(const void *bytes, size_t size_bytes, size_t inflated_max,
                                                  int64_t time_min_ms, int64_t time_max_ms,
                                                  struct record_batch_summary *ret);
/* Looks for a record of more than `record_bytes_max`, without its length field, in a batch that was
 * summarized. Returns PST_OK if there is one, PST_NOT_FOUND, or an error as above. */
MUST_CHECK enum pst_status record_batch_find_longer(const void *bytes, size_t size_bytes,
                                                    int64_t record_bytes_max);

/* Finds the first record with timestamp >= target_ms. Returns PST_OK, PST_NOT_FOUND, or an error of
 * record_batch_summarize. */
MUST_CHECK enum pst_status record_batch_find_time(const void *bytes, size_t size_bytes, size_t inflated_max,
                                                  int64_t target_ms, int64_t *ret_offset,
                                                  int64_t *ret_timestamp_ms);

/* Writes the batch without its records, keeping its offsets, producer and sequences. An empty batch is
 * valid in a log, but producers never send one. */
void record_batch_write_empty(const struct record_batch_info *info, uint8_t to[RECORD_BATCH_HEADER_BYTES]);

#endif
