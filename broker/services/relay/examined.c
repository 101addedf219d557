#include "broker/services/relay/examined.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/services/relay/note_writer.h"
#include "broker/services/relay/problems.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>

#define NOTE_POLL_MS     20
#define NOTE_REPEAT_US   1000000
#define NOTE_PATIENCE_US 5000000

static struct copy_source examined_source(const struct relay_task *task)
{
    return (struct copy_source){task->route.other_id, task->route.other_partition};
}

static bool is_position_before(struct copy_position a, struct copy_position b)
{
    return a.leader_epoch != b.leader_epoch ? a.leader_epoch < b.leader_epoch : a.offset < b.offset;
}

static bool is_own_note(const struct relay_task *task, const struct position_note *note)
{
    return note->filtered_partition == task->own.partition->index;
}

/* If the filtered topic has grown, the note's last copy may be in another partition, and then says nothing
 * about the copies in this one. A replica that was added after all copies were deleted notes no last copy. */
static bool has_copy_since_note(const struct relay_task *task, const struct position_note *note,
                                struct copy_position copied)
{
    if (is_own_note(task, note) && note->copied.offset >= 0)
        return is_position_before(note->copied, copied);
    return copied.leader_epoch > note->examined.leader_epoch || copied.offset > note->examined.offset;
}

static void report_uncopied_records(struct relay_task *task, int64_t first_offset, int64_t end_offset,
                                    const char *reason)
{
    const struct partition *own = task->own.partition;
    char name[LOSS_NAME_BYTES];

    LOG_ERROR("relay.lost",
              "topic=%s partition=%d source_partition=%d first_offset=%" PRId64 " end_offset=%" PRId64
              " reason=\"%s\"",
              own->topic, own->index, task->route.other_partition, first_offset, end_offset, reason);
    snprintf(name, sizeof name, "%s-%d", own->topic, own->index);
    log_dir_note_loss(task->log.dir, name, LOSS_NOT_COPIED, -1, -1, clock_wall_ms(task->context->env.clock));
}

void examined_skip_deleted(const struct examined *examined, struct relay_task *task, struct copy_position at,
                           int64_t end_offset)
{
    if (examined->is_exact && end_offset > at.offset + 1)
        report_uncopied_records(task, at.offset + 1, end_offset,
                                "the source's records were deleted before they were examined");
}

/* A record may have arrived past its TTL, so that no consumer could read it. The log does not keep the time
 * of a record's arrival, so the broker cannot tell such a record from one that has expired while
 * it waited. */
void examined_skip_expired(const struct examined *examined, const struct relay_task *task,
                           struct copy_position at, int64_t end_offset)
{
    const struct partition *own = task->own.partition;

    if (examined->is_exact && end_offset > at.offset + 1)
        LOG_WARN("relay.expired",
                 "topic=%s partition=%d source_partition=%d first_offset=%" PRId64 " end_offset=%" PRId64
                 " reason=\"the source's penstock.ttl.ms hid these records before they were examined\"",
                 own->topic, own->index, task->route.other_partition, at.offset + 1, end_offset);
}

enum pst_status examined_load(struct examined *examined, struct relay_task *task, struct copy_position *last)
{
    const struct metadata_image *image = metadata_acquire(task->context->env.metadata);
    struct copy_source source = examined_source(task);
    struct position_note note;
    bool has_note = position_note_read(image, &task->own.partition->topic_id, &source, &note);
    struct copy_position copied;
    enum pst_status status;

    metadata_release(image);
    examined->is_exact = false;
    examined->change_number = 0;
    /* A mirror may have brought later copies since the note. Their position has no epoch. */
    if (!has_note || (last->leader_epoch < 0 && last->offset > note.examined.offset))
        return PST_OK;
    status = copy_position_read(task->own.partition, &source, INT32_MAX, &copied);
    if (status != PST_OK || has_copy_since_note(task, &note, copied))
        return status;
    /* A replica that was added after all copies had expired knows none, but has lost nothing. */
    if (is_own_note(task, &note) && is_position_before(copied, note.copied) &&
        (copied.offset >= 0 || task->log.offsets.start == 0)) {
        examined->has_wrong_note = true;
        if (note.change_number == 0) /* the same filter makes the same copies again */
            return PST_OK;
        report_uncopied_records(
            task, copied.offset + 1, note.copied.offset + 1,
            "copies from before a change of the filter or the link are lost, and are not made again");
    }
    examined->is_exact = note.is_stopped;
    *last = note.examined;
    return PST_OK;
}

/* Both logs are synced first, so that a power loss leaves no note that is ahead of them. */
static void submit_position_note(struct examined *examined, struct relay_task *task,
                                 struct position_note note)
{
    struct partition *own = task->own.partition;
    struct copy_source source = examined_source(task);

    note.filtered_partition = own->index;
    examined->next_write_us = clock_monotonic_us(task->context->env.clock) + NOTE_REPEAT_US;
    examined->next_check_us = clock_monotonic_us(task->context->env.clock) + NOTE_PATIENCE_US;
    if (copy_position_read(own, &source, INT32_MAX, &note.copied) != PST_OK ||
        partition_flush(own) != PST_OK ||
        (task->source.partition != NULL && partition_flush(task->source.partition) != PST_OK))
        return;
    note_writer_submit(task->context->notes, &own->topic_id, &source, &note);
    examined->has_wrong_note = false;
}

void examined_note_stop(struct examined *examined, struct relay_task *task, struct copy_position at)
{
    const struct metadata_image *image = metadata_acquire(task->context->env.metadata);
    struct copy_source source = examined_source(task);
    struct filter_change change;
    struct position_note note;

    filter_change_read(image, &task->own.partition->topic_id, &source, &change);
    position_note_read(image, &task->own.partition->topic_id, &source, &note);
    metadata_release(image);
    if (examined->is_exact && !(note.is_stopped && note.examined.offset == at.offset))
        submit_position_note(
            examined, task,
            (struct position_note){.change_number = change.number, .is_stopped = true, .examined = at});
    examined->next_write_us = 0;
}

static void check_deleted_copy(struct examined *examined, struct relay_task *task)
{
    struct partition *own = task->own.partition;
    struct copy_source source = examined_source(task);
    const struct metadata_image *image;
    struct newest_copies newest;
    struct filter_change change;
    struct copy_position copied;
    struct position_note note;
    bool is_noted, is_noting_change;

    if (task->log.offsets.start == examined->checked_start ||
        clock_monotonic_us(task->context->env.clock) < examined->next_check_us ||
        copy_position_find_newest(own, &source, &source.topic_id, 0, &newest) != PST_OK ||
        copy_position_read(own, &source, INT32_MAX, &copied) != PST_OK)
        return;
    image = metadata_acquire(task->context->env.metadata);
    is_noted = position_note_read(image, &own->topic_id, &source, &note) &&
               !has_copy_since_note(task, &note, copied);
    is_noting_change = filter_change_next(image, &own->topic_id, &source, note.change_number, &change) &&
                       examined->change_number == change.number && examined->waits_since_us != 0;
    metadata_release(image);
    examined->needed_from = is_noted || copied.offset < 0 ? task->log.offsets.end : newest.of_source;
    if (is_noted || copied.offset < 0 || newest.of_source >= task->log.offsets.start)
        examined->checked_start = task->log.offsets.start;
    else if (!is_noting_change) /* otherwise this note could replace that of the change */
        submit_position_note(examined, task,
                             (struct position_note){.change_number = note.change_number, .examined = copied});
}

void examined_note_deleted_copy(struct examined *examined, struct relay_task *task)
{
    check_deleted_copy(examined, task);
    partition_bar_joins(task->own.partition, &task->join_bar, examined->needed_from);
}

int64_t examined_follow_filter(struct examined *examined, struct relay_task *task,
                               const struct metadata_image *image, struct copy_position at,
                               int64_t last_stable, struct filter_change *ret)
{
    const struct uuid *topic_id = &task->own.partition->topic_id;
    struct copy_source source = examined_source(task);
    struct filter_change change;
    struct position_note note;
    bool has_note = position_note_read(image, topic_id, &source, &note);
    bool is_changed = filter_change_next(image, topic_id, &source, note.change_number, &change);
    bool has_moved =
        has_note && (examined->has_wrong_note || (note.is_stopped && note.examined.offset != at.offset));
    int64_t now_us;

    *ret = (struct filter_change){0};
    if (!is_changed && !has_moved)
        return TASK_NOW;
    if (is_changed && examined->change_number != change.number) {
        examined->change_number = change.number;
        examined->change_end = change.end_offset >= 0 ? min_i64(change.end_offset, last_stable) : last_stable;
        examined->has_passed_withheld = change.end_offset < 0 && examined->is_exact;
        examined->waits_since_us = examined->next_write_us = 0;
    }
    if (is_changed && !examined->has_passed_withheld && at.offset + 1 < examined->change_end) {
        *ret = (struct filter_change){
            .number = change.number, .end_offset = examined->change_end, .old_filter = change.old_filter};
        return TASK_NOW;
    }
    now_us = clock_monotonic_us(task->context->env.clock);
    if (now_us >= examined->next_write_us)
        submit_position_note(
            examined, task,
            (struct position_note){.change_number = is_changed ? change.number : note.change_number,
                                   .examined = at});
    if (!is_changed)
        return TASK_NOW;
    if (examined->waits_since_us == 0)
        examined->waits_since_us = now_us;
    return now_us - examined->waits_since_us < NOTE_PATIENCE_US ? NOTE_POLL_MS
                                                                : relay_task_retry(task, relay_note_problem);
}
