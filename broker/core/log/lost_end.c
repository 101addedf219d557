#include "broker/core/log/lost_end.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/producer_reset.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_start.h"
#include "broker/core/log/log_tier.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"
#include "protocol/txn_marker.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The offsets on record can be a few seconds old, so the gap also covers what may have been appended since. A
 * busy log has high offsets, so that margin is as large as the offset, from LOG_GAP_MIN_OFFSETS up
 * to this. */
#define MARGIN_MAX_OFFSETS INT64_C(100000000)
#define MARK_BYTES_MAX     32
#define UNLISTED_MARK      "unlisted"

/* ---- finding the loss ---- */

const struct end_evidence *log_end_evidence(const struct log *log)
{
    return &log->end.found;
}

static struct end_verdict verdict_with_reader(const struct log *log, int64_t read_offset)
{
    return end_decide(
        &log->end.found,
        (struct end_progress){.end_offset = log->end_offset,
                              .read_offset = read_offset,
                              .gap_end = log->end.next_offset,
                              .has_source = log_writer(log) == LOG_WRITER_SOURCE || log->is_being_filled});
}

struct end_verdict log_end_verdict(const struct log *log)
{
    return verdict_with_reader(log, log->end.read_offset);
}

void log_note_reached(struct log *log, int64_t offset)
{
    if (offset <= log_reached_offset(log) || verdict_with_reader(log, offset).reached_offset < offset)
        return;
    atomic_store(&log->end.read_offset, offset);
    log_enter(log, LOG_SHORT);
}

enum pst_status log_mark_end_unknown(const struct file_ops *files, const char *path, int64_t next_offset)
{
    struct buf text;

    buf_init(&text, MARK_BYTES_MAX);
    if (next_offset > 0)
        buf_printf(&text, "%" PRId64, next_offset);
    else if (next_offset == END_PLAN_UNLISTED)
        buf_printf(&text, UNLISTED_MARK);
    return text_file_save(files, path, UNKNOWN_END_FILE, &text);
}

int64_t log_read_planned_offset(const struct log *log)
{
    int64_t offset;
    size_t length;
    char *text;

    if (text_file_load(log->path, UNKNOWN_END_FILE, MARK_BYTES_MAX, &text, &length, NULL) != PST_OK)
        return -1;
    if (strcmp(text, UNLISTED_MARK) == 0)
        offset = END_PLAN_UNLISTED;
    else if (!str_parse_i64(str_of_bytes(text, length), &offset) || offset % LOG_GAP_MIN_OFFSETS != 0)
        offset = 0;
    free(text);
    return length > 0 ? offset : -1;
}

void log_check_end(struct log *log, const struct end_evidence *found)
{
    struct end_verdict verdict;

    log->end.found = *found;
    verdict = log_end_verdict(log);
    if (verdict.action >= END_GO_ON)
        log_enter(log, LOG_SHORT);
    /* The next start may lack the evidence. If the disk refuses the file, this run still leaves the gap. */
    if (verdict.is_unknown && !found->is_marked_unknown)
        (void)!log_mark_end_unknown(log->env.files, log->path,
                                    found->folder == LOG_FOLDER_UNLISTED ? END_PLAN_UNLISTED : 0);
}

bool log_is_short(const struct log *log)
{
    return log_is_in(log, LOG_SHORT);
}

int64_t log_reached_offset(const struct log *log)
{
    return log_is_short(log) ? log_end_verdict(log).reached_offset : log->end_offset;
}

bool log_may_lack_synced(const struct log *log)
{
    return log_is_short(log) && log_end_verdict(log).may_lack_synced;
}

bool log_awaits_backup(const struct log *log)
{
    return log_is_short(log) && log->end.awaits_backup;
}

void log_await_backup(struct log *log)
{
    atomic_store(&log->end.awaits_backup, true);
}

/* ---- the marker ---- */

/* Kafka's transaction coordinator parses every record of its topic, and stops loading at a marker's key
 * unless it does not know the key's version. These bits, at the end of a marker, change that version. They
 * also change the unused coordinator epoch so that the batch keeps its CRC, which the manifest may have. */
static const uint8_t unknown_version_bits[] = {0x40, 0, 0, 0, 0, 0, 0, 0x7a, 0x07, 0xb7, 0x7a, 0};

static void flip_version_bits(uint8_t *marker_end)
{
    for (size_t i = 0; i < sizeof unknown_version_bits; i++)
        (marker_end - sizeof unknown_version_bits)[i] ^= unknown_version_bits[i];
}

static bool holds_transaction_states(const struct log *log)
{
    const char *slash = strrchr(log->path, '/');
    struct str name = str_of(slash != NULL ? slash + 1 : log->path);
    int64_t partition;

    return str_take_prefix(&name, "__transaction_state-") && str_parse_i64(name, &partition);
}

/* A consumer moves only past batches that it receives, so the gap has to end with one; FILES.md compares the
 * forms. Kafka's cleaner cannot rewrite a transactional batch without a producer, so it lacks
 * that attribute. */
static enum pst_status append_gap_marker(struct log *log, int64_t offset, bool resets_producers)
{
    const struct txn_marker commit = {.producer_id = NO_PRODUCER_ID, .producer_epoch = -1, .commit = true};
    uint8_t marker[TXN_MARKER_BYTES];
    struct log_replicated append = {
        .bytes = marker, .size_bytes = sizeof marker, .leader_epoch = INT32_MAX, .is_internal = true};
    int32_t epoch = (int32_t)max_i64(max_i64(log_latest_epoch(log), log->end.leader_epoch), 0);

    txn_marker_encode(&commit, clock_wall_ms(log->env.clock), marker);
    if (resets_producers)
        producer_reset_from_marker(marker);
    if (holds_transaction_states(log))
        flip_version_bits(marker + sizeof marker);
    store_be16(marker + RECORD_BATCH_ATTRIBUTES_AT, RECORD_BATCH_CONTROL);
    store_be32(marker + offsetof(struct record_batch_header, crc), record_batch_crc(marker, sizeof marker));
    record_batch_set_offsets(marker, offset, epoch);
    reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_CLEANUP); /* retention waits for the marker */
    log_append_replicated(log, &append);
    reserve_leave();
    return append_outcome_status(append.outcome);
}

/* The marker ends at byte `end`. A power cut could tear a write in place, so the whole file is replaced. */
static enum pst_status upgrade_gap_marker(struct segment *segment, int64_t end)
{
    size_t size_bytes = (size_t)segment->size_bytes;
    uint8_t tail[sizeof unknown_version_bits], *bytes;
    enum pst_status status;

    if (file_read_exactly(segment->fd, tail, sizeof tail, end - (int64_t)sizeof tail) != PST_OK ||
        tail[0] != 0)
        return PST_OK;
    bytes = mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, segment->fd, 0);
    if (bytes == MAP_FAILED)
        return PST_NOMEM;
    flip_version_bits(bytes + end);
    status = file_replace(segment->files, segment->path, str_of_bytes(bytes, size_bytes));
    munmap(bytes, size_bytes);
    segment_close_files(segment);
    return status;
}

enum pst_status log_upgrade_gap_markers(struct log *log)
{
    enum pst_status status = PST_OK;

    ASSERT(log->ticket.state == TICKET_NONE);
    for (int64_t offset = log->start_offset; status == PST_OK && holds_transaction_states(log); offset++) {
        struct record_batch_info batch;
        struct segment *segment;
        int64_t position;

        offset +=
            LOG_GAP_MIN_OFFSETS - 1 - offset % LOG_GAP_MIN_OFFSETS; /* the next that may have a marker */
        if (offset >= log->end_offset)
            break;
        segment = log->segments[log_segment_index(log, offset)];
        position = segment_find_batch(segment, offset, &batch);
        /* A compaction may have added a delete horizon, so the marker's size can differ. */
        if (position >= 0 && batch.last_offset == offset && (batch.attributes & RECORD_BATCH_CONTROL) != 0 &&
            batch.record_count == 1 && !segment->incomplete)
            status = upgrade_gap_marker(segment, position + batch.size_bytes);
        if (position < 0) /* a gap can be too wide to step through */
            offset = log_end_of_segment(log, log_segment_index(log, offset)) - 1;
    }
    if (status != PST_OK)
        LOG_WARN("log.marker.outdated", "path=%s reason=\"%s\"", log->path, pst_status_text(status));
    return status == PST_IO ? status : PST_OK;
}

bool log_is_gap_marker(const struct record_batch_info *batch)
{
    return batch->attributes == RECORD_BATCH_CONTROL && batch->producer_id == NO_PRODUCER_ID &&
           batch->size_bytes == TXN_MARKER_BYTES && (batch->base_offset + 1) % LOG_GAP_MIN_OFFSETS == 0;
}

bool log_folder_has_only_first_gap(const char *path)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];
    struct record_batch_info batch;
    struct segment_listing listing;
    char file[PATH_BYTES];
    bool is_bare;
    int fd;

    if (listing_read(path, &listing) != PST_OK)
        return false;
    is_bare = listing_bytes_from(&listing, INT64_MIN) == TXN_MARKER_BYTES;
    free(listing.segments);
    if (!is_bare || (fd = open(segment_path_to(file, path, 0, ".log"), O_RDONLY | O_CLOEXEC)) < 0)
        return false;
    is_bare = file_read_exactly(fd, header, sizeof header, 0) == PST_OK &&
              record_batch_read_header(header, sizeof header, &batch) == PST_OK &&
              log_is_gap_marker(&batch) && batch.base_offset == LOG_GAP_MIN_OFFSETS - 1;
    close(fd);
    return is_bare;
}

bool log_ends_with_gap(const struct log *log)
{
    const struct segment *active = log_active(log);
    struct record_batch_info batch;

    return active->size_bytes == TXN_MARKER_BYTES &&
           segment_read_header(active, 0, active->size_bytes, true, &batch) == PST_OK &&
           log_is_gap_marker(&batch);
}

bool log_is_bare_gap(int64_t base_offset, int64_t end_offset, int64_t size_bytes)
{
    return size_bytes == TXN_MARKER_BYTES && end_offset % LOG_GAP_MIN_OFFSETS == 0 &&
           end_offset - base_offset >= LOG_GAP_MIN_OFFSETS;
}

unsigned log_spare_gaps(const struct log *log, unsigned count)
{
    while (count > 0 && log_end_of_segment(log, count - 1) > log->start_offset &&
           log_is_bare_gap(log->segments[count - 1]->base_offset, log_end_of_segment(log, count - 1),
                           log->segments[count - 1]->size_bytes))
        count--;
    return count;
}

/* ---- acting on the verdict ---- */

int64_t log_offset_after_gap(int64_t reached)
{
    int64_t offset = reached + clamp_i64(reached, LOG_GAP_MIN_OFFSETS, MARGIN_MAX_OFFSETS);

    return (offset + LOG_GAP_MIN_OFFSETS - 1) / LOG_GAP_MIN_OFFSETS * LOG_GAP_MIN_OFFSETS;
}

/* Lists the records from the log's end up to lost_end_offset, which may be -1. Returns false if the directory
 * has failed. */
static bool list_lost_end(struct log *log, int64_t lost_end_offset)
{
    bool is_all = log->end.found.folder == LOG_FOLDER_LOST && log->size_bytes == 0;

    return log_dir_note_loss(log->dir, log->path, is_all ? LOSS_FOLDER_MISSING : LOSS_END_MISSING,
                             log->end_offset, lost_end_offset, clock_wall_ms(log->env.clock)) != PST_OFFLINE;
}

static enum pst_status leave_gap(struct log *log, const struct end_verdict *verdict)
{
    struct end_state *end = &log->end;
    int64_t planned = end->found.planned_offset;
    int64_t lost_end_offset = verdict->reached_offset > log->end_offset ? verdict->reached_offset : -1;
    bool is_announced = lost_end_offset < 0 && planned >= 0; /* by a restore or an interrupted start */
    /* A log that has left its source has synced a reset of the producers. It may have lost that
     * record too. */
    bool resets_producers =
        log_config_of(log).had_source && (verdict->is_unknown || verdict->may_lack_synced);
    enum pst_status status;

    if (end->next_offset == 0) {
        if (!is_announced && !list_lost_end(log, lost_end_offset))
            return PST_OFFLINE;
        end->first_lost_offset = log->end_offset;
        end->next_offset = max_i64(log_offset_after_gap(verdict->reached_offset), planned);
        if (verdict->is_unknown && end->next_offset != planned) /* or a crash would cause a second gap */
            (void)!log_mark_end_unknown(log->env.files, log->path, end->next_offset);
    }
    /* The marker begins a segment, for log_is_bare_gap. On a full disk it matters more that the log
     * goes on. */
    (void)!log_roll_below(log, end->first_lost_offset);
    status = append_gap_marker(log, end->next_offset - 1, resets_producers);
    if (status == PST_OK && is_announced)
        LOG_INFO("log.end.restored", "path=%s first_offset=%" PRId64 " next_offset=%" PRId64, log->path,
                 end->first_lost_offset, end->next_offset);
    else if (status == PST_OK)
        LOG_ERROR("log.end.missing",
                  "path=%s first_offset=%" PRId64 " end_offset=%" PRId64 " next_offset=%" PRId64
                  " reason=\"the log has lost its newest records\" effect=\"it continues after a "
                  "gap; " GAP_MARKER_CLIENTS_TEXT "\" help=\"see the guide lost-records.md\"",
                  log->path, end->first_lost_offset, lost_end_offset, end->next_offset);
    return status;
}

void log_repeat_gap(struct log *log, int64_t next_offset)
{
    log->end.first_lost_offset = log->end_offset;
    log->end.next_offset = next_offset;
    log_note_reached(log, next_offset);
}

enum pst_status log_settle_end(struct log *log)
{
    const struct end_verdict verdict = log_end_verdict(log);
    enum pst_status status = PST_OK;

    if (!log_is_short(log))
        return PST_OK;
    if (verdict.action == END_LEAVE_GAP)
        status = leave_gap(log, &verdict);
    else if (verdict.action == END_REPORT_FOLDER)
        list_lost_end(log, -1);
    log_regain_start(log);
    if (status == PST_OK)
        status = log_flush(log);
    if (status == PST_OK && verdict.is_unknown)
        status = text_file_remove(log->env.files, log->path, UNKNOWN_END_FILE);
    if (status == PST_OK) {
        log->end.next_offset = 0;
        log_leave(log, LOG_SHORT);
    }
    return status;
}
