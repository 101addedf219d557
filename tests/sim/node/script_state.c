#include "tests/sim/node/script_state.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "protocol/record_stream.h"
#include "tests/sim/node/script_words.h"

#include <inttypes.h>
#include <stdlib.h>

static void put_segments(struct buf *to, const struct log *log)
{
    int64_t size_bytes = 0, aborted = 0;

    buf_append_text(to, " segments=");
    for (unsigned i = 0; i < log->segment_count; i++) {
        buf_printf(to, "%s%" PRId64, i > 0 ? "," : "", log->segments[i]->base_offset);
        size_bytes += log->segments[i]->size_bytes;
        aborted += segment_aborted_count(log->segments[i]);
        assert_int_equal(log->segments[i]->sealed, i + 1 < log->segment_count);
    }
    assert_int_equal(log_size_bytes(log), size_bytes);
    buf_printf(to, " aborted=%" PRId64 " epochs=", aborted);
    for (unsigned i = 0; i < epoch_cache_count(log->epochs); i++) {
        struct epoch_entry entry = epoch_cache_entry(log->epochs, i);

        buf_printf(to, "%s%d@%" PRId64, i > 0 ? "," : "", entry.epoch, entry.start_offset);
    }
}

static void put_producers(struct buf *to, struct log *log)
{
    struct log_producer *producers;
    unsigned count, shown = 0;

    assert_int_equal(log_producers(log, &producers, &count), PST_OK);
    buf_append_text(to, " producers=");
    for (int id = 0; shown < count; id++) {
        assert_true(id < 10);
        for (unsigned i = 0; i < count; i++)
            if (producers[i].producer_id == id)
                buf_printf(to, "%s%d@%" PRId64, shown++ > 0 ? "," : "", id, producers[i].last_offset);
    }
    free(producers);
}

/* Most offsets usually equal another one, and then have its name, so that they change less often. */
static void put_offset(struct buf *to, const char *name, int64_t offset, const char *other,
                       int64_t other_offset)
{
    if (offset == other_offset)
        buf_printf(to, " %s=%s", name, other);
    else
        buf_printf(to, " %s=%" PRId64, name, offset);
}

static void put_offsets(struct buf *to, struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    int64_t kept_end, kept_bytes = log_kept_bytes(log, &kept_end);

    buf_printf(to, " start=%" PRId64 " end=%" PRId64 " synced=%" PRId64, offsets.start, offsets.end,
               offsets.recovery_point);
    put_offset(to, "local_start", offsets.local_start, "start", offsets.start);
    put_offset(to, "reported_start", log->reported_start, "start", offsets.start);
    put_offset(to, "readable", offsets.readable_end, "end", offsets.end);
    put_offset(to, "watermark", offsets.high_watermark, "readable", offsets.readable_end);
    put_offset(to, "stable", offsets.last_stable, "watermark", offsets.high_watermark);
    put_offset(to, "reached", log_reached_offset(log), "end", offsets.end);
    put_offset(to, "cleaned", log->first_dirty, "none", -1);
    if (log->cleaned_offset != log->first_dirty)
        buf_printf(to, " partly_cleaned=%" PRId64, log->cleaned_offset);
    put_offset(to, "tiered", log->remote.tiered_end, "none", -1);
    put_offset(to, "deletable", log->remote.deletable_end, "none", -1);
    buf_printf(to, " kept=%" PRId64 "@%" PRId64 " short=%d damaged=%d", kept_bytes, kept_end,
               log_is_short(log), log->had_damage);
}

char *script_state(void)
{
    static const char *const reasons[LOG_DELETION_COUNT] = {"time", "size", "request", "limit"};
    struct buf text;
    char *state;

    buf_init(&text, 4096);
    if (node.disk.log != NULL) {
        put_offsets(&text, node.disk.log);
        put_segments(&text, node.disk.log);
        put_producers(&text, node.disk.log);
    }
    for (int i = 0; i < LOG_DELETION_COUNT; i++)
        buf_printf(&text, " by_%s=%" PRIu64, reasons[i],
                   log_dir_deleted_bytes(node.dir, (enum log_deletion)i));
    buf_printf(&text, " stops_progress=%d offline=%d ", log_dir_stops_progress(node.dir),
               log_dir_is_offline(node.dir));
    state = arena_str_dup(node.arena, buf_view(&text));
    buf_free(&text);
    return state;
}

const char *script_changes(const char *before, const char *after)
{
    const char *changes = "";

    for (char *words = script_text("%s", after), *word; (word = strsep(&words, " ")) != NULL;)
        if (*word != '\0' && strstr(before, script_text(" %s ", word)) == NULL)
            changes = script_text("%s %s", changes, word);
    return changes;
}

const char *script_events(void)
{
    const char *events = "";

    for (char *lines = node_take_events(), *line; *(line = strsep(&lines, "\n")) != '\0';) {
        events = script_text("%s [%s", events, strsep(&line, " "));
        for (const char *word; (word = strsep(&line, " ")) != NULL;) {
            const char *value = strchr(word, '=');

            if (value != NULL && value[strspn(value, "=-0123456789")] == '\0' &&
                !text_starts_with(word, "id="))
                events = script_text("%s %s", events, word);
        }
        events = script_text("%s]", events);
    }
    return events;
}

static const char *text_of_stored_batch(const uint8_t *bytes, const struct record_batch_info *info,
                                        int64_t from, uint64_t *offsets)
{
    const char *text = info->record_count == 0 ? script_text(" (%" PRId64 ")", info->last_offset) : "";
    struct record_stream records;
    struct record record;

    if (!record_batch_crc_matches(bytes, info->size_bytes))
        return " damaged";
    record_stream_open_keys(&records, bytes, info->size_bytes);
    while (record_stream_next(&records, &record) == PST_OK) {
        if (record.offset < from)
            continue;
        text = script_text("%s %" PRId64, text, record.offset);
        *offsets |= UINT64_C(1) << record.offset % 64;
    }
    record_stream_close(&records);
    if ((info->attributes & RECORD_BATCH_DELETE_HORIZON) == 0)
        return text;
    return script_text("%s(%+" PRId64 "ms)", text, info->base_timestamp_ms - node_wall_ms());
}

const char *script_read(uint64_t *ret_offsets)
{
    struct log_offsets offsets = log_offsets(node.disk.log);
    struct record_batch_info info;
    const char *text = "offsets";

    *ret_offsets = 0;
    for (int64_t offset = offsets.local_start; offset < offsets.end; offset = info.last_offset + 1) {
        struct log_slice slice;
        uint8_t *bytes;

        info.last_offset = offset;
        if (log_fixture_read(node.disk.log, offset, offsets.end, 1, &slice) != PST_OK) {
            text = script_text("%s damaged", text);
            continue;
        }
        if (slice.length_bytes == 0) {
            segment_unref(slice.segment);
            break;
        }
        bytes = arena_alloc(node.arena, slice.length_bytes);
        assert_int_equal(file_read_exactly(slice.fd, bytes, slice.length_bytes, slice.position_bytes),
                         PST_OK);
        segment_unref(slice.segment);
        assert_int_equal(record_batch_read_header(bytes, slice.length_bytes, &info), PST_OK);
        text = script_text("%s%s", text, text_of_stored_batch(bytes, &info, offset, ret_offsets));
    }
    return text;
}
