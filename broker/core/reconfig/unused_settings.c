#include "broker/core/reconfig/unused_settings.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/table.h"
#include "broker/core/group/idle_groups.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define CHECK_BYTES_MAX  (64u << 20)
#define CHECK_WRITES_MAX 4000
#define GROUP_WRITES_MAX                                                                                     \
    (EXTRA_CONFIG_COUNT * (1 + EXTRA_NOTE_COUNT)) /* to remove all settings of a group                       \
                                                   */
/* A user's changes can be refused once half of the table is taken (extra_room.h). */
#define CROWDED_SETTINGS (EXTRA_CONFIGS_MAX / 20 * 9)

enum group_presence { GROUP_NOT_SEEN, GROUP_PRESENT, GROUP_MISSING };

struct checked_setting {
    struct extra_entry entry;
    int32_t partition; /* of the group's coordinator */
    enum group_presence
        presence;            /* not seen: another broker coordinates the group, or its shard is loading */
    int64_t unused_since_ms; /* INT64_MAX: it is in use, or that is unknown */
};

struct unused_check { /* it lives in its arena, and passes from its own thread to the control thread */
    struct unused_settings *sweep;
    struct unused_settings_env env;
    struct arena *arena;
    const struct metadata_image *image;
    struct checked_setting *settings;
    unsigned count;
    struct metadata_config *writes;
    unsigned write_count;
    struct worker_job job;
    struct metadata_op op;
};

static unsigned count_group_settings(const struct metadata_image *image)
{
    struct extra_entry entry;
    unsigned count = 0;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        if (!str_is_null(entry.group))
            count++;
    }
    return count;
}

static void end_unused_check(struct metadata_op *op)
{
    struct unused_check *check = CONTAINER_OF(op, struct unused_check, op);
    struct unused_settings *sweep = check->sweep;

    if (op->error != KAFKA_NONE)
        LOG_WARN("configs.sweep",
                 "error=%s effect=\"the settings of groups that are gone stay until the next check\"",
                 kafka_error_name(op->error));
    atomic_store(&sweep->has_more, op->error == KAFKA_NONE && check->write_count >= CHECK_WRITES_MAX);
    metadata_release(check->image);
    arena_free(check->arena);
    atomic_store(&sweep->is_busy, false);
}

/* ---- on the control thread ---- */

static void write_setting_note(struct unused_check *check, struct str key, enum extra_note kind,
                               struct str value)
{
    char room[EXTRA_KEY_BYTES_MAX];
    struct str note = extra_note_key(key, kind, room);
    const char *copy = arena_str_dup(check->arena, note);

    if (copy != NULL)
        check->writes[check->write_count++] =
            (struct metadata_config){.name = str_of_bytes(copy, note.length), .value = value};
}

static void remove_unused_setting(struct unused_check *check, const struct extra_entry *entry,
                                  const char *reason)
{
    struct config_places places = {0};
    struct audit_text group, value;

    LOG_INFO("configs.expired", "group=\"%s\" name=%s value=\"%s\" reason=%s",
             audit_escape(entry->group, &group), extra_config_rows[entry->which]->name,
             audit_escape(entry->value, &value), reason);
    check->writes[check->write_count++] = (struct metadata_config){.name = entry->key, .value = str_null()};
    if (extra_config_rows[entry->which]->is_in_kafka)
        places = extra_config_places(check->image, entry->which, entry->group);
    for (int i = 0; i < EXTRA_NOTE_COUNT; i++) {
        struct str note = i == EXTRA_NOTE_COPIED ? config_places_change_note(&places) : str_null();

        if (!str_is_null(note) || !str_is_null(extra_note_at(check->image, entry->key, (enum extra_note)i)))
            write_setting_note(check, entry->key, (enum extra_note)i, note);
    }
}

/* `image` is the newest one: a user who has set the setting again meanwhile has removed its note. */
static void decide_on_setting(struct unused_check *check, const struct metadata_image *image,
                              struct checked_setting *setting, struct str now)
{
    struct str note = extra_note_at(image, setting->entry.key, EXTRA_NOTE_UNUSED);
    int64_t retention_ms = OPTION_NOW(check->env.options, offsets_retention_minutes) * 60000;
    bool is_of_queue = topic_is_of_queue(image, setting->entry.group, QUEUE_JOBS);
    int64_t since_ms;

    if ((setting->presence == GROUP_PRESENT || is_of_queue) && !str_is_null(note))
        write_setting_note(check, setting->entry.key, EXTRA_NOTE_UNUSED, str_null());
    if (setting->presence != GROUP_MISSING || is_of_queue)
        return;
    if (!str_parse_i64(note, &since_ms))
        write_setting_note(check, setting->entry.key, EXTRA_NOTE_UNUSED, now);
    else if (since_ms <= clock_wall_ms(check->env.clock) - retention_ms)
        remove_unused_setting(check, &setting->entry, "offsets.retention.minutes");
    else
        setting->unused_since_ms = since_ms;
}

static int compare_setting_groups(const void *a, const void *b)
{
    return str_compare(((const struct checked_setting *)a)->entry.group,
                       ((const struct checked_setting *)b)->entry.group);
}

static int compare_unused_times(const void *a, const void *b)
{
    const struct checked_setting *left = a, *right = b;

    if (left->unused_since_ms == right->unused_since_ms)
        return compare_setting_groups(a, b);
    return left->unused_since_ms < right->unused_since_ms ? -1 : 1;
}

/* Returns the index after the last setting of the group whose settings begin at `first`. */
static unsigned end_of_group_settings(const struct unused_check *check, unsigned first)
{
    unsigned end = first + 1;

    while (end < check->count && compare_setting_groups(&check->settings[first], &check->settings[end]) == 0)
        end++;
    return end;
}

/* A group counts as unused only since its newest setting does. */
static void sort_longest_unused_first(struct unused_check *check)
{
    qsort(check->settings, check->count, sizeof *check->settings, compare_setting_groups);
    for (unsigned first = 0, end; first < check->count; first = end) {
        int64_t since_ms = INT64_MIN;

        end = end_of_group_settings(check, first);
        for (unsigned i = first; i < end; i++)
            since_ms = max_i64(since_ms, check->settings[i].unused_since_ms);
        for (unsigned i = first; i < end; i++)
            check->settings[i].unused_since_ms = since_ms;
    }
    qsort(check->settings, check->count, sizeof *check->settings, compare_unused_times);
}

/* A group loses all its settings or none. */
static void make_room_for_settings(struct unused_check *check, const struct metadata_image *image)
{
    int64_t idle_before_ms = clock_wall_ms(check->env.clock) - GROUP_IDLE_MS_MIN;
    struct extra_entry entry;
    unsigned stored = 0, at = 0;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);)
        stored++;
    if (stored <= CROWDED_SETTINGS)
        return;
    sort_longest_unused_first(check);
    while (at < check->count && at < stored - CROWDED_SETTINGS && check->write_count < CHECK_WRITES_MAX &&
           check->settings[at].unused_since_ms < idle_before_ms) {
        for (unsigned end = end_of_group_settings(check, at); at < end; at++)
            remove_unused_setting(check, &check->settings[at].entry, "room");
    }
}

static void store_unused_check(struct worker_job *job)
{
    struct unused_check *check = CONTAINER_OF(job, struct unused_check, job);
    const struct metadata_image *image = metadata_acquire(check->env.metadata);
    const char *now = arena_printf(check->arena, "%" PRId64, clock_wall_ms(check->env.clock));

    for (unsigned i = 0; now != NULL && i < check->count && check->write_count < CHECK_WRITES_MAX; i++)
        decide_on_setting(check, image, &check->settings[i], str_of(now));
    if (idle_groups_may_make_room(check->env.options))
        make_room_for_settings(check, image);
    metadata_release(image);
    if (check->write_count == 0)
        end_unused_check(&check->op);
    else
        metadata_store_extra_configs(check->env.metadata, check->writes, check->write_count, check->arena,
                                     &check->op);
}

/* ---- on the check's own thread ---- */

/* A group that came and went since the last check counts too. A collision of hashes only delays
 * the expiry. */
static bool is_group_in_use(struct shard *shard, struct str id)
{
    const struct group_table *table = group_table(shard);
    unsigned bit = recent_id_bit(table, id);

    return group_find(shard, id) != NULL || (table->recent_ids[bit / 8] >> bit % 8 & 1) != 0;
}

/* Thread: the shard's. */
static void look_for_groups(void *arg, struct shard *shard)
{
    const struct unused_check *check = arg;

    for (unsigned i = 0; i < check->count; i++) {
        struct checked_setting *setting = &check->settings[i];

        if (setting->partition == shard->partition)
            setting->presence = is_group_in_use(shard, setting->entry.group) ? GROUP_PRESENT : GROUP_MISSING;
    }
    memset(group_table(shard)->recent_ids, 0, sizeof group_table(shard)->recent_ids);
}

static void run_unused_check(struct worker_job *job)
{
    struct unused_check *check = CONTAINER_OF(job, struct unused_check, job);
    bool has_groups = metadata_topic_find(check->image, STR_LITERAL(OFFSETS_TOPIC)) != NULL;
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next(check->image, &cursor, &entry);) {
        if (!str_is_null(entry.group))
            check->settings[check->count++] =
                (struct checked_setting){entry, coordinator_partition_of(check->env.groups, entry.group),
                                         has_groups ? GROUP_NOT_SEEN : GROUP_MISSING, INT64_MAX};
    }
    if (idle_groups_may_make_room(check->env.options))
        idle_groups_make_room(check->env.groups);
    coordinator_for_each_shard(check->env.groups, look_for_groups, check);
    job->run = store_unused_check;
    workers_submit(check->env.control, job);
}

/* ---- on the main thread ---- */

/* Takes over the reference to the image, unless it returns false. */
static bool start_unused_check(struct unused_settings *sweep, const struct unused_settings_env *env,
                               const struct metadata_image *image, unsigned count)
{
    struct arena *arena = arena_new(CHECK_BYTES_MAX);
    struct unused_check *check = arena == NULL ? NULL : arena_alloc(arena, sizeof *check);

    if (check != NULL)
        *check = (struct unused_check){
            .sweep = sweep,
            .env = *env,
            .arena = arena,
            .image = image,
            .settings = arena_array(arena, count + 1, sizeof *check->settings),
            .writes = arena_array(arena, CHECK_WRITES_MAX + GROUP_WRITES_MAX, sizeof *check->writes),
            .job.run = run_unused_check,
            .op.done = end_unused_check};
    if (check == NULL || check->settings == NULL || check->writes == NULL ||
        (sweep->thread == NULL && workers_new("sweeper", 1, &sweep->thread) != PST_OK)) {
        arena_free(arena);
        return false;
    }
    atomic_store(&sweep->is_busy, true);
    workers_submit(sweep->thread, &check->job);
    return true;
}

void unused_settings_tick(struct unused_settings *sweep, const struct unused_settings_env *env)
{
    int64_t now_us = clock_monotonic_us(env->clock);
    const struct metadata_image *image;
    unsigned count;

    if (atomic_load(&sweep->is_busy) ||
        (!atomic_exchange(&sweep->has_more, false) && now_us < sweep->next_check_us))
        return;
    sweep->next_check_us = now_us + 1000 * env->options->offsets_retention_check_interval_ms;
    image = metadata_acquire(env->metadata);
    count = count_group_settings(image);
    if ((count == 0 && metadata_topic_find(image, STR_LITERAL(OFFSETS_TOPIC)) == NULL) ||
        !start_unused_check(sweep, env, image, count))
        metadata_release(image);
}

void unused_settings_stop(struct unused_settings *sweep)
{
    workers_free(sweep->thread);
    sweep->thread = NULL;
}
