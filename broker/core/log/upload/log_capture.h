/* The committed part of a log at one moment, for a backup. It stays readable and consistent while the log is
 * appended to, compacted or trimmed by retention, because it holds references to the segments.
 *
 * Threads: one thread owns a capture. All functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_UPLOAD_LOG_CAPTURE_H
#define PENSTOCK_BROKER_CORE_LOG_UPLOAD_LOG_CAPTURE_H

#include "broker/core/log/log.h"
#include "common/buf.h"

struct captured_segment {
    struct segment *segment; /* referenced; NULL after log_capture_release */
    int64_t base_offset;
    int64_t end_offset; /* only the last segment may have batches from here on */
    int64_t size_bytes;
    bool is_incomplete; /* its file is missing or too short */
};

struct log_capture {
    struct log_offsets offsets; /* the capture ends at `high_watermark` */
    int64_t first_dirty;
    int64_t cleaned_offset;
    bool has_cleaned_file;
    int32_t last_epoch;       /* of the last record; -1: unknown */
    struct buf epochs;        /* the text of leader-epoch-checkpoint */
    int64_t producers_offset; /* of the last snapshot that is not inside the last segment; -1: none */
    struct buf producers;
    struct captured_segment *segments;
    unsigned count;  /* at least 1 */
    bool is_damaged; /* the owner notes here that it has found no intact batch at damaged_offset */
    int64_t damaged_offset;
    struct log_env env; /* private */
};

#define LOG_NO_CUT 0

/* A cut is one moment for all logs of a single node. It lasts until the next one begins. Neither
 * call blocks. */
uint64_t log_begin_cut(void);
int64_t log_end_at_cut(struct log *log, uint64_t cut); /* the high watermark for LOG_NO_CUT */

/* Captures at least the local records from from_offset up to that end, and does not sync them. Returns
 * PST_AGAIN if compaction or retention has passed the end, or PST_IO or PST_NOMEM. The caller frees *ret in
 * any case. */
MUST_CHECK enum pst_status log_capture(struct log *log, int64_t from_offset, uint64_t cut,
                                       struct log_capture *ret);
/* Like log_capture, for a folder that no open log uses. It recovers the log as after a kill, captures it up
 * to its end, and closes it. A failure takes no log directory offline. Also fails as log_open does. */
MUST_CHECK enum pst_status log_capture_folder(const struct log_env *env, const struct log_opening *opening,
                                              int64_t from_offset, struct log_capture *ret);
/* Waits for the threads that hold the log's locks while they use its disk, and syncs the log below the
 * offset. */
MUST_CHECK enum pst_status log_await_disk(struct log *log, int64_t offset);
/* Opens a segment's file. Returns PST_CORRUPT if it is missing or too short. */
MUST_CHECK enum pst_status log_capture_open(const struct log_capture *capture, unsigned index);
/* Gives up a segment, so that the log may close its file. */
void log_capture_release(struct log_capture *capture, unsigned index);
void log_capture_free(struct log_capture *capture);

#endif
