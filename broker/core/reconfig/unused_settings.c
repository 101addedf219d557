#include "broker/core/reconfig/unused_settings.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/table.h"
#include "broker/core/group/streams/streams_memory.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/extra_room.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define CHECK_BYTES_MAX      (64u << 20)
#define CHECK_WRITES_MAX     4000
#define SETTING_WRITES_MAX   (1 + EXTRA_NOTE_COUNT)                                       /* to remove one */
#define ROOM_SETTINGS_MAX    (CHECK_WRITES_MAX / SETTING_WRITES_MAX - EXTRA_CONFIG_COUNT) /* in one check */
#define EARLY_CHECK_US       1000000
#define EARLY_CHECK_SETTINGS (EXTRA_ROOM_SPARE / 10) /* so many new ones cause an early check */
#define RESTING_MS           3600000                 /* a shorter pause of a group is not worth a note */
#define IDLE_NOTE_PREFIX     "idle:"

/* Not seen: another broker coordinates the group, or its shard is loading. */
enum group_presence { GROUP_NOT_SEEN, GROUP_IN_USE, GROUP_IDLE, GROUP_MISSING };

struct checked_setting {
    struct extra_entry entry;
    int32_t partition; /* of the group's coordinator */
    enum group_presence presence;
    int64_t idle_since_ms;   /* of a group that is GROUP_IDLE */
    int64_t unused_since_ms; /* INT64_MAX: it is in use, or that is unknown */
    bool makes_room;
};

struct unused_check { /* it lives in its arena, and passes from its own thread to the control thread */
    struct unused_settings *sweep;
    struct unused_settings_env env;
    struct arena *arena;
    const struct metadata_image *image;
    struct checked_setting *settings;
    unsigned count;
    int64_t now_ms;
    bool has_more;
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
    atomic_store(&sweep->has_more,
                 op->error == KAFKA_NONE && (check->has_more || check->write_count >= CHECK_WRITES_MAX));
    metadata_release(check->image);
    arena_free(check->arena);
    atomic_store(&sweep->is_busy, false);
}

/* Returns the time in the setting's note, or INT64_MAX if it has none that fits the group's presence. */
static int64_t noted_since_ms(const struct metadata_image *image, const struct checked_setting *setting)
{
    struct str note = extra_note_at(image, setting->entry.key, EXTRA_NOTE_UNUSED);
    bool fits = setting->presence == GROUP_MISSING ||
                (setting->presence == GROUP_IDLE && str_take_prefix(&note, IDLE_NOTE_PREFIX));
    int64_t since_ms;

    return fits && str_parse_i64(note, &since_ms) &&
                   !topic_is_of_queue(image, setting->entry.group, QUEUE_JOBS)
               ? since_ms
               : INT64_MAX;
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
                              const struct checked_setting *setting, struct str idle_note)
{
    int64_t retention_ms = OPTION_NOW(check->env.options, offsets_retention_minutes) * 60000;
    int64_t since_ms = noted_since_ms(image, setting);
    struct str key = setting->entry.key, missing_note = idle_note;

    str_take_prefix(&missing_note, IDLE_NOTE_PREFIX);
    if (setting->presence == GROUP_IN_USE || topic_is_of_queue(image, setting->entry.group, QUEUE_JOBS)) {
        if (!str_is_null(extra_note_at(image, key, EXTRA_NOTE_UNUSED)))
            write_setting_note(check, key, EXTRA_NOTE_UNUSED, str_null());
    } else if (setting->presence == GROUP_NOT_SEEN) {
        return;
    } else if (since_ms == INT64_MAX) {
        write_setting_note(check, key, EXTRA_NOTE_UNUSED,
                           setting->presence == GROUP_IDLE ? idle_note : missing_note);
    } else if (setting->makes_room) {
        remove_unused_setting(check, &setting->entry, "room");
    } else if (setting->presence == GROUP_MISSING && since_ms <= check->now_ms - retention_ms) {
        remove_unused_setting(check, &setting->entry, "offsets.retention.minutes");
    }
}

/* The settings that make room come first, so the writes suffice for them. */
static void store_unused_check(struct worker_job *job)
{
    struct unused_check *check = CONTAINER_OF(job, struct unused_check, job);
    const struct metadata_image *image = metadata_acquire(check->env.metadata);
    const char *note = arena_printf(check->arena, IDLE_NOTE_PREFIX "%" PRId64, check->now_ms);

    for (unsigned i = 0; note != NULL && i < check->count && check->write_count < CHECK_WRITES_MAX; i++)
        decide_on_setting(check, image, &check->settings[i], str_of(note));
    metadata_release(image);
    if (check->write_count == 0)
        end_unused_check(&check->op);
    else
        metadata_store_extra_configs(check->env.metadata, check->writes, check->write_count, check->arena,
                                     &check->op);
}

/* ---- on the check's own thread ---- */

/* A group that came and went since the last check counts as in use. A collision of hashes only delays
 * the expiry. */
static void look_for_group(const struct unused_check *check, const struct shard *shard,
                           struct checked_setting *setting)
{
    const struct group_table *table = group_table(shard);
    const struct group *group = group_find(shard, setting->entry.group);
    unsigned bit = recent_id_bit(table, setting->entry.group);

    if (group == NULL) {
        setting->presence = (table->recent_ids[bit / 8] >> bit % 8 & 1) != 0 ? GROUP_IN_USE : GROUP_MISSING;
        return;
    }
    setting->idle_since_ms = group_idle_since_ms(shard->image, group);
    setting->presence = setting->idle_since_ms < check->now_ms - RESTING_MS ? GROUP_IDLE : GROUP_IN_USE;
}

/* Thread: the shard's. */
static void look_for_groups(void *arg, struct shard *shard)
{
    const struct unused_check *check = arg;

    for (unsigned i = 0; i < check->count; i++) {
        if (check->settings[i].partition == shard->partition)
            look_for_group(check, shard, &check->settings[i]);
    }
    memset(group_table(shard)->recent_ids, 0, sizeof group_table(shard)->recent_ids);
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
            since_ms = max_i64(since_ms, noted_since_ms(check->image, &check->settings[i]));
        if (check->settings[first].presence == GROUP_IDLE)
            since_ms = max_i64(since_ms, check->settings[first].idle_since_ms);
        for (unsigned i = first; i < end; i++)
            check->settings[i].unused_since_ms = since_ms;
    }
    qsort(check->settings, check->count, sizeof *check->settings, compare_unused_times);
}

/* A group loses all its settings or none, and one that exists loses them only once it is evicted. */
static void make_room_for_settings(struct unused_check *check, int64_t cutoff_ms)
{
    unsigned wanted = (unsigned)min_i64(extra_room_shortage(check->image), ROOM_SETTINGS_MAX), chosen = 0;
    struct group_eviction *evictions =
        wanted == 0 ? NULL : arena_array(check->arena, GROUP_EVICTIONS_MAX, sizeof *evictions);
    size_t count = 0;

    if (evictions == NULL)
        return;
    sort_longest_unused_first(check);
    for (; chosen < check->count && chosen < wanted && count < GROUP_EVICTIONS_MAX &&
           check->settings[chosen].unused_since_ms < cutoff_ms;
         chosen = end_of_group_settings(check, chosen)) {
        const struct checked_setting *first = &check->settings[chosen];

        if (first->presence == GROUP_IDLE)
            evictions[count++] = (struct group_eviction){first->entry.group, first->idle_since_ms};
    }
    idle_groups_evict(&check->env.idle, evictions, count, check->now_ms);
    for (unsigned at = 0; at < chosen;) {
        bool is_gone = check->settings[at].presence == GROUP_MISSING || (evictions++)->is_done;

        for (unsigned end = end_of_group_settings(check, at); at < end; at++)
            check->settings[at].makes_room = is_gone;
        check->has_more |= is_gone;
    }
}

/* The settings come first. A group that is evicted for its memory keeps them as long as a missing one. */
static void run_unused_check(struct worker_job *job)
{
    struct unused_check *check = CONTAINER_OF(job, struct unused_check, job);
    struct coordinator *groups = check->env.idle.groups;
    bool has_groups = metadata_topic_find(check->image, STR_LITERAL(OFFSETS_TOPIC)) != NULL;
    int64_t cutoff_ms = idle_groups_cutoff_ms(check->env.options, check->now_ms);
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next(check->image, &cursor, &entry);) {
        if (!str_is_null(entry.group))
            check->settings[check->count++] =
                (struct checked_setting){entry, coordinator_partition_of(groups, entry.group),
                                         has_groups ? GROUP_NOT_SEEN : GROUP_MISSING};
    }
    coordinator_for_each_shard(groups, look_for_groups, check);
    make_room_for_settings(check, cutoff_ms);
    check->has_more |= idle_groups_make_room(&check->env.idle, cutoff_ms, check->now_ms);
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
            .now_ms = clock_wall_ms(env->clock),
            .settings = arena_array(arena, count + 1, sizeof *check->settings),
            .writes = arena_array(arena, CHECK_WRITES_MAX + SETTING_WRITES_MAX, sizeof *check->writes),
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

/* Returns how many cluster-wide settings there are. That includes the notes, but takes no time. */
static unsigned estimate_extra_settings(const struct metadata_image *image)
{
    const struct metadata_configs *all =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));

    return all == NULL ? 0 : all->count;
}

/* Returns true if the spare room may be used up before the next regular check. */
static bool is_room_shrinking(struct unused_settings *sweep, const struct metadata_image *image)
{
    unsigned settings = estimate_extra_settings(image);
    int64_t excess = streams_memory_excess();

    if (settings < sweep->least_settings)
        sweep->least_settings = settings;
    sweep->least_streams_excess = min_i64(sweep->least_streams_excess, excess);
    return settings >= sweep->least_settings + EARLY_CHECK_SETTINGS ||
           excess > max_i64(sweep->least_streams_excess, 0);
}

void unused_settings_tick(struct unused_settings *sweep, const struct unused_settings_env *env)
{
    int64_t now_us = clock_monotonic_us(env->clock);
    const struct metadata_image *image;
    unsigned count;

    if (atomic_load(&sweep->is_busy))
        return;
    image = metadata_acquire(env->metadata);
    if (!atomic_exchange(&sweep->has_more, false) && now_us < sweep->next_check_us &&
        (now_us < sweep->next_early_check_us || !is_room_shrinking(sweep, image))) {
        metadata_release(image);
        return;
    }
    sweep->next_check_us = now_us + 1000 * env->options->offsets_retention_check_interval_ms;
    sweep->next_early_check_us = now_us + EARLY_CHECK_US;
    sweep->least_settings = estimate_extra_settings(image);
    sweep->least_streams_excess = streams_memory_excess();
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
