#include "broker/services/mirror/notes.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NOTE_PREFIX         "penstock.config.topic.mirror."
#define NOTE_KEY_BYTES      (sizeof NOTE_PREFIX + UUID_TEXT_LENGTH + sizeof ".-2147483648")
#define WRITES_MAX          500
#define WRITE_BYTES_MAX     (4u << 20)
#define RETRY_US            1000000
#define NOTES_PER_RETENTION 8 /* how often a compacted copy's time is stored in delete.retention.ms */

struct note_write {
    struct mirror *mirror;
    struct arena *arena;
    struct metadata_config configs[WRITES_MAX];
    unsigned count;
    struct worker_job job;
    struct metadata_op op;
    struct mail done;
};

static const struct metadata_configs *all_notes(const struct mirror *mirror)
{
    return metadata_configs_find(mirror->image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

static struct str note_key_of(const struct mirror_task *task, char room[NOTE_KEY_BYTES])
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(&task->topic_id, id);
    snprintf(room, NOTE_KEY_BYTES, NOTE_PREFIX "%s.%d", id, task->index);
    return str_of(room);
}

/* ---- reading ---- */

static bool take_note_number(struct str *value, int64_t *ret)
{
    struct str word;

    return str_next_part(value, ' ', &word) && str_parse_i64(word, ret) && *ret >= 0;
}

struct mirror_note mirror_note_parse(struct str *value)
{
    struct mirror_note note = {0};
    struct str word;

    if (!take_note_number(value, &note.complete_offset) || !take_note_number(value, &note.complete_ms))
        note.complete_ms = 0;
    if (!str_next_part(value, ' ', &word))
        return note;
    note.stop = MIRROR_STOP_DIVERGED;
    for (int stop = MIRROR_STOP_NONE + 1; stop < MIRROR_STOP_COUNT; stop++) {
        if (str_equal_text(word, mirror_stop_name((enum mirror_stop)stop)))
            note.stop = (enum mirror_stop)stop;
    }
    return note;
}

/* The previous leader's note may arrive after the task has begun. But a running task judges for itself
 * whether the source is the right one, because that stop can end. */
void mirror_note_load(struct mirror_task *task, bool is_new_task)
{
    const struct clock *clock = task->mirror->api->clock;
    char key[NOTE_KEY_BYTES];
    struct str value = metadata_config_get(all_notes(task->mirror), note_key_of(task, key));
    int64_t age_ms;

    task->note = str_is_null(value) ? (struct mirror_note){0} : mirror_note_parse(&value);
    age_ms = clock_wall_ms(clock) - task->note.complete_ms;
    if (task->complete_us == MIRROR_NEVER_US && task->note.complete_ms > 0 && age_ms >= 0) {
        task->complete_us = clock_monotonic_us(clock) - age_ms * 1000;
        task->complete_offset = task->note.complete_offset;
    }
    if (task->stop != MIRROR_STOP_NONE || task->note.stop == MIRROR_STOP_NONE ||
        (task->note.stop == MIRROR_STOP_SOURCE_CHANGED && !is_new_task))
        return;
    task->stop = task->note.stop;
    snprintf(task->reason, sizeof task->reason, "%.*s", (int)value.length, value.length > 0 ? value.at : "");
    LOG_ERROR("mirror.stopped", "topic=%s partition=%d kind=%s reason=\"%s\"", task->topic, task->index,
              mirror_stop_name(task->stop), task->reason);
}

/* ---- writing ---- */

static void free_note_write(struct note_write *write)
{
    arena_free(write->arena);
    free(write);
}

static void end_note_write(struct mail *mail)
{
    struct note_write *write = CONTAINER_OF(mail, struct note_write, done);
    struct mirror *mirror = write->mirror;
    int64_t pause_us = write->op.error == KAFKA_NONE ? 0 : RETRY_US;

    if (write->op.error != KAFKA_NONE)
        LOG_WARN("mirror.state.unsaved", "error=%s effect=\"the broker tries again\"",
                 kafka_error_name(write->op.error));
    free_note_write(write);
    mirror->notes_due_us = reactor_now_us(&mirror->reactor) + pause_us;
    mirror_plan_after(mirror, pause_us);
    mirror_end_pending(mirror);
}

/* Thread: control, like the next. */
static void post_note_result(struct metadata_op *op)
{
    struct note_write *write = CONTAINER_OF(op, struct note_write, op);

    reactor_post(&write->mirror->reactor, &write->done);
}

static void submit_note_write(struct worker_job *job)
{
    struct note_write *write = CONTAINER_OF(job, struct note_write, job);

    metadata_store_extra_configs(write->mirror->api->metadata, write->configs, write->count, write->arena,
                                 &write->op);
}

/* A null value removes the note. *write begins as NULL. A note that does not fit is left for later. */
static void add_note(struct mirror *mirror, struct note_write **write, struct str key, struct str value)
{
    struct metadata_config config;

    if (*write == NULL && (*write = calloc(1, sizeof **write)) != NULL)
        (*write)->arena = arena_new(WRITE_BYTES_MAX);
    mirror_plan_after(mirror, RETRY_US);
    if (*write == NULL || (*write)->arena == NULL || (*write)->count == WRITES_MAX)
        return;
    config.name = str_of_bytes(arena_str_dup((*write)->arena, key), key.length);
    config.value = str_of_bytes(arena_str_dup((*write)->arena, value), value.length);
    if (!str_is_null(config.name) && str_is_null(config.value) == str_is_null(value))
        (*write)->configs[(*write)->count++] = config;
}

static void add_task_note(const struct mirror_task *task, struct note_write **write)
{
    const struct clock *clock = task->mirror->api->clock;
    int64_t retention_ms = task->compaction.delete_retention_ms, complete_ms = 0;
    char key[NOTE_KEY_BYTES], value[MIRROR_REASON_BYTES + 80];
    int length;

    if (mirror_task_notes_time(task) && task->complete_us != MIRROR_NEVER_US)
        complete_ms = clock_wall_ms(clock) - (clock_monotonic_us(clock) - task->complete_us) / 1000;
    if (task->stop == task->note.stop &&
        (complete_ms <= 0 || (task->note.complete_ms > 0 &&
                              llabs(complete_ms - task->note.complete_ms) <
                                  max_i64(retention_ms / NOTES_PER_RETENTION, MIRROR_NOTE_INTERVAL_MIN_MS))))
        return;
    length = snprintf(value, sizeof value, "%" PRId64 " %" PRId64, task->complete_offset, complete_ms);
    if (task->stop != MIRROR_STOP_NONE)
        snprintf(value + length, sizeof value - (size_t)length, " %s %s", mirror_stop_name(task->stop),
                 task->reason);
    /* A reason can quote the source, and Kafka's nodes would resolve a "${" in it. */
    for (char *dollar; (dollar = strchr(value, '$')) != NULL;)
        *dollar = '?';
    add_note(task->mirror, write, note_key_of(task, key), str_of(value));
}

static void add_stale_notes(struct mirror *mirror, struct note_write **write)
{
    const struct metadata_configs *all = all_notes(mirror);

    for (unsigned i = metadata_config_index(all, STR_LITERAL(NOTE_PREFIX)); all != NULL && i < all->count;
         i++) {
        struct str rest = all->configs[i].name, id_text;
        const struct metadata_topic *topic = NULL;
        struct uuid id;

        if (!str_take_prefix(&rest, NOTE_PREFIX))
            return;
        if (str_next_part(&rest, '.', &id_text) && uuid_parse(id_text, &id))
            topic = metadata_topic_find_by_id(mirror->image, &id);
        if (topic == NULL || !topic_is_mirror_copy(mirror->image, metadata_topic_name(topic)))
            add_note(mirror, write, all->configs[i].name, str_null());
    }
}

void mirror_notes_store(struct mirror *mirror)
{
    struct note_write *write = NULL;

    if (mirror->notes_due_us > reactor_now_us(&mirror->reactor))
        return;
    LIST_FOR_EACH (link, &mirror->tasks) {
        const struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, link);

        if (!task->is_retired)
            add_task_note(task, &write);
    }
    if (metadata_is_first_active(mirror->api->metadata, mirror->image))
        add_stale_notes(mirror, &write);
    if (write == NULL)
        return;
    if (write->count == 0) {
        free_note_write(write);
        return;
    }
    write->mirror = mirror;
    write->job.run = submit_note_write;
    write->op.done = post_note_result;
    write->done.deliver = end_note_write;
    mirror->notes_due_us = INT64_MAX;
    mirror_begin_pending(mirror);
    workers_submit(mirror->api->control, &write->job);
}
