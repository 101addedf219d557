/* Stores and logs the changes of extra settings that have passed their checks. */
#include "broker/core/api/admin/extra_changes_internal.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/core/request/change_log.h"
#include "protocol/error_codes.h"

static void log_extra_change(const struct call *call, const struct extra_change *change)
{
    struct metadata_config_change made[EXTRA_CONFIG_COUNT];
    struct metadata_altered_resource shown = {
        .type = change->resource->type, .name = change->resource->name, .changes = made};

    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (change->is_changed[i])
            made[shown.change_count++] = (struct metadata_config_change){
                .name = str_of(extra_config_rows[i]->name),
                .value = change->values[i],
                .op = str_is_null(change->values[i]) ? METADATA_CONFIG_DELETE : METADATA_CONFIG_SET};
    }
    change_log_configs(call, &shown);
}

static void end_extra_store(struct metadata_op *op)
{
    struct extra_changes *changes = CONTAINER_OF(op, struct extra_changes, op);

    extra_reservation_end(changes->reservation);
    for (const struct extra_change *change = changes->first; change != NULL; change = change->next) {
        if (extras_count_writes(change) == 0)
            continue;
        if (op->error == KAFKA_NONE)
            log_extra_change(changes->call, change);
        else
            extras_refuse(
                change->resource, op->error,
                arena_printf(changes->call->arena,
                             "The rest of the change was made, but set the penstock.* and errors.* "
                             "settings again: %s",
                             op->error_text != NULL ? op->error_text : kafka_error_text(op->error)));
    }
    changes->stored(changes);
}

#define WRITES_PER_SETTING                                                                                   \
    ((size_t)EXTRA_NOTE_COUNT + 3) /* with its value, and two notes of copy_notes.h                          \
                                    * \ */

struct extra_writes {
    struct metadata_config *at;
    unsigned count;
};

static bool add_extra_write(struct arena *arena, struct str key, struct str value,
                            struct extra_writes *writes)
{
    const char *copy = arena_str_dup(arena, key);

    writes->at[writes->count++] =
        (struct metadata_config){.name = str_of_bytes(copy, key.length), .value = value};
    return copy != NULL;
}

/* A change ends the notes about the old value. */
static bool list_setting_writes(const struct extra_changes *changes, const struct extra_change *change,
                                enum extra_config which, struct extra_writes *writes)
{
    struct arena *arena = changes->call->arena;
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = extra_config_key(which, &change->topic_id, change->resource->name, room);
    bool fits = add_extra_write(arena, key, change->values[which], writes);

    for (int i = 0; fits && i < EXTRA_NOTE_COUNT; i++) {
        enum extra_note note = (enum extra_note)i;
        struct str value = note == EXTRA_NOTE_USER ? change->users[which] : str_null();

        if (note == EXTRA_NOTE_COPIED && extra_config_rows[which]->is_in_kafka) {
            struct config_places places = extra_config_places(changes->image, which, change->resource->name);

            value = config_places_change_note(&places);
        }
        if (!str_is_null(value) || !str_is_null(extra_note_at(changes->image, key, note)))
            fits = add_extra_write(arena, extra_note_key(key, note, room), value, writes);
    }
    return fits;
}

/* The relay needs the old filter to find the records that it has withheld, if the broker crashes now. A
 * cluster also notes a running link's first filter, so that the partitions confirm it. */
static bool needs_change_note(const struct extra_changes *changes, const struct extra_change *change)
{
    struct str name = change->resource->name;

    return extras_change_selection(changes, change) &&
           (extra_config_text(changes->image, EXTRA_TOPIC_COPY_FILTER, name).length > 0 ||
            (in_cluster(changes->call->env->peers) && change->values[EXTRA_TOPIC_COPY_FILTER].length > 0 &&
             copy_link_source(changes->image, name) != NULL));
}

static bool list_filter_change(const struct extra_changes *changes, const struct extra_change *change,
                               struct extra_writes *writes)
{
    const struct call *call = changes->call;
    enum pst_status status = PST_NOT_FOUND;

    if (needs_change_note(changes, change))
        status =
            filter_change_build(changes->image, call->env->partition_table, &change->topic_id,
                                clock_wall_ms(call->env->clock), call->arena, &writes->at[writes->count]);
    if (status == PST_OK)
        writes->count++;
    return status == PST_OK || status == PST_NOT_FOUND;
}

static bool list_unlink(const struct extra_changes *changes, const struct extra_change *change,
                        struct extra_writes *writes)
{
    const struct metadata_topic *source = change->is_changed[EXTRA_TOPIC_COPY_OF]
                                              ? copy_link_source(changes->image, change->resource->name)
                                              : NULL;

    return source == NULL || str_equal(metadata_topic_name(source), change->values[EXTRA_TOPIC_COPY_OF]) ||
           unlink_note_build(&change->topic_id, source, changes->call->arena, &writes->at[writes->count++]);
}

/* Returns the number of marks that the change removes, and adds those removals unless `writes` is NULL. The
 * image is older than the request's own mark. */
static size_t list_link_mark_removals(const struct extra_changes *changes, const struct extra_change *change,
                                      struct extra_writes *writes)
{
    struct str key = change->link_mark;
    unsigned cursor = 0;
    size_t count = 0;

    if (!change->is_changed[EXTRA_TOPIC_DELIVER_TO])
        return 0;
    while (!str_is_null(key) || link_mark_next(changes->image, change->resource->name, &cursor, &key)) {
        if (writes != NULL)
            writes->at[writes->count++] = (struct metadata_config){.name = key, .value = str_null()};
        key = str_null();
        count++;
    }
    return count;
}

static size_t count_resource_writes(const struct extra_changes *changes, const struct extra_change *change)
{
    size_t count = extras_count_writes(change) * WRITES_PER_SETTING;

    return count == 0 ? 0 : count + list_link_mark_removals(changes, change, NULL);
}

/* Returns false if out of memory. */
static bool list_resource_writes(const struct extra_changes *changes, const struct extra_change *change,
                                 struct extra_writes *writes)
{
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (change->is_changed[i] && !list_setting_writes(changes, change, (enum extra_config)i, writes))
            return false;
    }
    (void)list_link_mark_removals(changes, change, writes);
    return list_filter_change(changes, change, writes) && list_unlink(changes, change, writes);
}

static bool list_extra_writes(const struct extra_changes *changes, struct extra_writes *writes)
{
    for (const struct extra_change *change = changes->first; change != NULL; change = change->next) {
        if (change->resource->error == KAFKA_NONE && !list_resource_writes(changes, change, writes))
            return false;
    }
    return true;
}

bool extra_changes_attach(struct extra_changes *changes, struct extra_change *change,
                          struct metadata_new_topic *topic)
{
    struct extra_writes writes = {
        .at = arena_array(changes->call->arena, count_resource_writes(changes, change), sizeof *writes.at)};

    changes->are_attached = true;
    change->topic_id = topic->chosen_id = uuid_random();
    if (writes.at == NULL || !list_resource_writes(changes, change, &writes))
        return false;
    topic->extras = writes.at;
    topic->extra_count = writes.count;
    return true;
}

void extra_changes_store(struct extra_changes *changes)
{
    struct extra_writes writes = {0};
    size_t count = 0;

    for (const struct extra_change *change = changes->first; change != NULL; change = change->next)
        count += count_resource_writes(changes, change);
    if (count == 0) {
        changes->stored(changes);
        return;
    }
    if (changes->are_attached) {
        end_extra_store(&changes->op);
        return;
    }
    changes->op.done = end_extra_store;
    writes.at = arena_array(changes->call->arena, count, sizeof *writes.at);
    if (writes.at != NULL && list_extra_writes(changes, &writes)) {
        metadata_store_extra_configs(changes->call->env->metadata, writes.at, writes.count,
                                     changes->call->arena, &changes->op);
        return;
    }
    changes->op.error = KAFKA_UNKNOWN_SERVER_ERROR;
    changes->op.error_text = "out of memory";
    end_extra_store(&changes->op);
}
