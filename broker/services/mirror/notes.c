#include "broker/services/mirror/notes.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/mirror/settings.h"
#include "broker/services/mirror/source.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NOTE_PREFIX         "penstock.config.topic.mirror."
#define ATTACHED_PREFIX     "penstock.config.topic.attached."
#define PRODUCER_IDS_KEY    "penstock.config.topic.producer.ids"
#define COUNTED_IDS_END     INT64_C(1000000000000000) /* higher producer ids come from the time */
#define PROMOTED_PREFIX     "penstock.config.topic.promoted."
#define WRITES_MAX          500
#define WRITE_BYTES_MAX     (4u << 20)
#define RETRY_US            1000000
#define NOTES_PER_RETENTION 8 /* how often a compacted copy's time is stored in delete.retention.ms */

/* The reasons that 0.6.0 has stored end with advice that can destroy the only copy of a record. */
#define OLD_REMEDY_END      "here to copy it again, or promote it with --force"
#define OLD_REMEDY_WARNING  ". Before you delete it, save the records that the source lacks"

struct note_write {
    struct mirror *mirror;
    struct arena *arena;
    struct metadata_config configs[WRITES_MAX];
    unsigned count; /* 0: the write reserves a block of producer ids instead */
    int64_t first_producer_id;
    struct worker_job job;
    struct metadata_op op;
    struct mail done;
};

static const struct metadata_configs *all_notes(const struct metadata_image *image)
{
    return metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

static struct str promotion_key_of(struct str topic, char room[EXTRA_KEY_BYTES_MAX])
{
    snprintf(room, EXTRA_KEY_BYTES_MAX, PROMOTED_PREFIX "%.*s", STR_FORMAT(topic));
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
    char key[EXTRA_KEY_BYTES_MAX];
    struct str value = metadata_config_get(all_notes(task->mirror->image),
                                           mirror_note_key(NOTE_PREFIX, &task->topic_id, task->index, key));
    int64_t age_ms;

    task->note = (struct mirror_note){0};
    if (!str_is_null(value))
        task->note = mirror_note_parse(&value);
    age_ms = clock_wall_ms(clock) - task->note.complete_ms;
    if (task->complete_us == MIRROR_NEVER_US && task->note.complete_ms > 0 && age_ms >= 0) {
        task->complete_us = clock_monotonic_us(clock) - age_ms * 1000;
        task->complete_offset = task->note.complete_offset;
    }
    if (task->stop != MIRROR_STOP_NONE || task->note.stop == MIRROR_STOP_NONE ||
        (task->note.stop == MIRROR_STOP_SOURCE_CHANGED && !is_new_task))
        return;
    task->stop = task->note.stop;
    snprintf(task->reason, sizeof task->reason, "%.*s%s", (int)value.length, value.length > 0 ? value.at : "",
             str_ends_with(value, OLD_REMEDY_END) ? OLD_REMEDY_WARNING : "");
    LOG_ERROR("mirror.stopped", "topic=%s partition=%d kind=%s reason=\"%s\"", task->topic, task->index,
              mirror_stop_name(task->stop), task->reason);
}

struct mirror_setting mirror_noted_promotion(const struct metadata_image *image, struct str topic)
{
    char key[EXTRA_KEY_BYTES_MAX];
    struct mirror_setting noted;

    mirror_setting_parse(metadata_config_get(all_notes(image), promotion_key_of(topic, key)), &noted);
    return noted;
}

bool mirror_has_noted_promotions(const struct metadata_image *image)
{
    const struct metadata_configs *all = all_notes(image);
    unsigned first = metadata_config_index(all, STR_LITERAL(PROMOTED_PREFIX));

    return all != NULL && first < all->count && str_starts_with(all->configs[first].name, PROMOTED_PREFIX);
}

bool mirror_note_has_cut(const struct mirror_task *task)
{
    int64_t noted = mirror_noted_offset(task->mirror->image, MIRROR_CUT_PREFIX, &task->topic_id, task->index);

    return noted >= 0 && noted <= task->cut_offset;
}

/* A cluster's controller counts from 0, as the source may. A single node has done so only before it had a
 * source, and a producer or a transactional id may still have such an id. */
struct shared_producers mirror_shared_producers(const struct mirror *mirror,
                                                const struct metadata_image *image,
                                                const struct uuid *topic_id, int32_t index)
{
    struct str noted = metadata_config_get(all_notes(image), STR_LITERAL(PRODUCER_IDS_KEY));
    int64_t id_end;

    if (!metadata_is_standalone(mirror->api->metadata) ||
        metadata_next_producer_id(image) < COUNTED_IDS_END || noted.length == 0 ||
        !str_parse_i64(noted, &id_end))
        return (struct shared_producers){.id_end = ALL_PRODUCER_IDS, .first_offset = 0};
    return (struct shared_producers){
        .id_end = min_i64(id_end, COUNTED_IDS_END),
        .first_offset = max_i64(mirror_noted_offset(image, ATTACHED_PREFIX, topic_id, index), 0)};
}

/* ---- writing ---- */

bool mirror_note_make_stop(const struct metadata_image *image, const struct uuid *topic_id, int32_t index,
                           enum mirror_stop stop, const char *reason, struct arena *arena,
                           struct metadata_config *ret)
{
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = mirror_note_key(NOTE_PREFIX, topic_id, index, room),
               value = metadata_config_get(all_notes(image), key);
    enum mirror_stop before = str_is_null(value) ? MIRROR_STOP_NONE : mirror_note_parse(&value).stop;

    if (before != MIRROR_STOP_NONE && before != MIRROR_STOP_SOURCE_CHANGED)
        return false;
    ret->name = str_of(arena_str_dup(arena, key));
    ret->value = str_of(arena_printf(arena, "0 0 %s %s", mirror_stop_name(stop), reason));
    return !str_is_null(ret->name) && !str_is_null(ret->value);
}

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

    if (write->count == 0)
        metadata_allocate_producer_ids(write->mirror->api->metadata, &write->first_producer_id, &write->op);
    else
        metadata_store_extra_configs(write->mirror->api->metadata, write->configs, write->count, write->arena,
                                     &write->op);
}

static void begin_note_write(struct mirror *mirror, struct note_write *write)
{
    write->mirror = mirror;
    write->job.run = submit_note_write;
    write->op.done = post_note_result;
    write->done.deliver = end_note_write;
    mirror->notes_due_us = INT64_MAX;
    mirror_begin_pending(mirror);
    workers_submit(mirror->api->control, &write->job);
}

/* A single node skips the source's producer ids only in its memory until it reserves a block. The controller
 * of a grown node, or Apache Kafka on its data, would give them out again. If this write fails, promotions
 * append the reset record. Returns true if the write has begun. */
static bool reserve_higher_producer_ids(struct mirror *mirror)
{
    struct note_write *write;

    if (mirror->has_reserved_ids || !metadata_is_standalone(mirror->api->metadata) ||
        str_is_null(metadata_config_get(all_notes(mirror->image), STR_LITERAL(PRODUCER_IDS_KEY))) ||
        metadata_next_producer_id(mirror->image) / 1000 > clock_wall_ms(mirror->api->clock) ||
        (write = calloc(1, sizeof *write)) == NULL)
        return false;
    mirror->has_reserved_ids = true;
    begin_note_write(mirror, write);
    return true;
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
    char key[EXTRA_KEY_BYTES_MAX], value[MIRROR_REASON_BYTES + 80];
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
    add_note(task->mirror, write, mirror_note_key(NOTE_PREFIX, &task->topic_id, task->index, key),
             str_of(value));
}

static void add_number_note(struct mirror *mirror, struct note_write **write, struct str key, int64_t number)
{
    char value[24];

    snprintf(value, sizeof value, "%" PRId64, number);
    if (!str_equal_text(metadata_config_get(all_notes(mirror->image), key), value))
        add_note(mirror, write, key, str_of(value));
}

static void add_offset_notes(const struct mirror_task *task, struct note_write **write)
{
    char key[EXTRA_KEY_BYTES_MAX];

    if (task->attached_offset > 0)
        add_number_note(task->mirror, write,
                        mirror_note_key(ATTACHED_PREFIX, &task->topic_id, task->index, key),
                        task->attached_offset);
    if (task->cut_offset >= 0 && !mirror_note_has_cut(task))
        add_number_note(task->mirror, write,
                        mirror_note_key(MIRROR_CUT_PREFIX, &task->topic_id, task->index, key),
                        task->cut_offset);
}

static bool is_stage_cut(enum mirror_stage stage)
{
    return stage >= MIRROR_STAGE_PROMOTING;
}

static void add_stale_notes(struct mirror *mirror, const char *prefix,
                            bool (*is_kept)(enum mirror_stage stage), struct note_write **write)
{
    const struct metadata_configs *all = all_notes(mirror->image);

    for (unsigned i = metadata_config_index(all, str_of(prefix)); all != NULL && i < all->count; i++) {
        struct str rest = all->configs[i].name, id_text;
        const struct metadata_topic *topic = NULL;
        struct uuid id;

        if (!str_take_prefix(&rest, prefix))
            return;
        if (str_next_part(&rest, '.', &id_text) && uuid_parse(id_text, &id))
            topic = metadata_topic_find_by_id(mirror->image, &id);
        if (topic == NULL || !is_kept(topic_mirror_setting(mirror->image, metadata_topic_name(topic)).stage))
            add_note(mirror, write, all->configs[i].name, str_null());
    }
}

static bool is_mirror_setting(enum extra_config which)
{
    return which == EXTRA_TOPIC_MIRROR;
}

static void add_promotion_notes(struct mirror *mirror, struct note_write **write)
{
    char key_room[EXTRA_KEY_BYTES_MAX], value_room[MIRROR_SETTING_BYTES_MAX];
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next_if(mirror->image, is_mirror_setting, &cursor, &entry);) {
        struct str topic = extra_entry_owner(mirror->image, &entry), key, value;
        struct mirror_setting setting;

        if (str_is_null(topic) || !mirror_setting_parse(entry.value, &setting) ||
            setting.stage < MIRROR_STAGE_PROMOTING)
            continue;
        setting.stage = MIRROR_STAGE_PROMOTED;
        key = promotion_key_of(topic, key_room);
        value = mirror_setting_format(&setting, value_room);
        if (!str_equal(value, metadata_config_get(all_notes(mirror->image), key)))
            add_note(mirror, write, key, value);
    }
}

/* A listing also lacks the topics that the mirror may not see, so the source is asked for such a name. */
static bool has_source_lost(struct mirror_source *source, struct str name, struct mirror_setting noted)
{
    const struct source_topic *topic;

    if (source == NULL || source_cluster_id(source) == NULL ||
        !str_equal_text(noted.cluster_id, source_cluster_id(source)))
        return false;
    topic = source_find_topic(source, name);
    if (topic == NULL)
        source_refresh(source, name);
    return topic != NULL && (topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                             (topic->error == KAFKA_NONE && !uuid_equal(&topic->id, &noted.topic_id)));
}

static void add_stale_promotion_notes(struct mirror *mirror, struct note_write **write)
{
    const struct metadata_configs *all = all_notes(mirror->image);

    for (unsigned i = metadata_config_index(all, STR_LITERAL(PROMOTED_PREFIX)); all != NULL && i < all->count;
         i++) {
        struct str topic = all->configs[i].name;
        enum mirror_stage stage;

        if (!str_take_prefix(&topic, PROMOTED_PREFIX))
            return;
        stage = topic_mirror_setting(mirror->image, topic).stage;
        if (stage == MIRROR_STAGE_COPYING ||
            (stage == MIRROR_STAGE_NONE &&
             has_source_lost(mirror->source, topic, mirror_noted_promotion(mirror->image, topic))))
            add_note(mirror, write, all->configs[i].name, str_null());
    }
}

void mirror_notes_store(struct mirror *mirror)
{
    struct note_write *write = NULL;

    if (mirror->notes_due_us > reactor_now_us(&mirror->reactor) || reserve_higher_producer_ids(mirror))
        return;
    LIST_FOR_EACH (link, &mirror->tasks) {
        const struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, link);

        if (task->is_retired)
            continue;
        add_task_note(task, &write);
        add_offset_notes(task, &write);
    }
    if (mirror->next_producer_id >= 0 &&
        str_is_null(metadata_config_get(all_notes(mirror->image), STR_LITERAL(PRODUCER_IDS_KEY))))
        add_number_note(mirror, &write, STR_LITERAL(PRODUCER_IDS_KEY), mirror->next_producer_id);
    if (metadata_is_first_active(mirror->api->metadata, mirror->image)) {
        struct str key;

        add_promotion_notes(mirror, &write);
        add_stale_promotion_notes(mirror, &write);
        add_stale_notes(mirror, NOTE_PREFIX, mirror_stage_is_copy, &write);
        add_stale_notes(mirror, ATTACHED_PREFIX, mirror_stage_is_copy, &write);
        add_stale_notes(mirror, MIRROR_CUT_PREFIX, is_stage_cut, &write);
        for (unsigned cursor = 0; source_settings_next_stale(mirror->image, &cursor, &key);)
            add_note(mirror, &write, key, str_null());
    }
    if (write == NULL)
        return;
    if (write->count == 0)
        free_note_write(write);
    else
        begin_note_write(mirror, write);
}
