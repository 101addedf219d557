/* Works out the values that the extra settings of a resource have after a request. */
#include "broker/core/api/admin/extra_changes_internal.h"
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/peers/in_cluster.h"
#include "protocol/error_codes.h"

#define REASON_BYTES_MAX 4096

bool extras_refuse(struct metadata_altered_resource *resource, enum kafka_error error, const char *text)
{
    resource->error = error;
    resource->error_text = text;
    return false;
}

bool extras_lack_memory(struct metadata_altered_resource *resource)
{
    return extras_refuse(resource, KAFKA_POLICY_VIOLATION, "The request needs too much memory.");
}

/* Only a request is checked, so a filter that is stored keeps its meaning. */
static bool check_new_filter(const struct extra_changes *changes, struct extra_change *change,
                             enum extra_config which)
{
    const struct config_row *row = extra_config_rows[which];
    struct arena *arena = changes->call->arena;
    const char *advice;
    int32_t broker;

    if (row->type != CONFIG_FILTER)
        return true;
    advice = record_selector_advice(change->values[which]);
    if (advice != NULL)
        return extras_refuse(change->resource, KAFKA_INVALID_CONFIG,
                             arena_printf(arena, "Configuration %s %s", row->name, advice));
    broker = record_selector_outdated_broker(change->values[which], changes->image);
    return broker < 0 ||
           extras_refuse(
               change->resource, KAFKA_INVALID_CONFIG,
               arena_printf(
                   arena,
                   "Configuration %s uses in, between, is or <>, which broker %d cannot evaluate. "
                   "Upgrade or unregister that broker, or write the condition with =, !=, <=, >= or exists.",
                   row->name, broker));
}

static bool apply_extra_change(struct arena *arena, struct extra_change *change, enum extra_config which,
                               const struct metadata_config_change *wanted)
{
    struct buf reason;
    bool is_valid;

    change->values[which] = wanted->op == METADATA_CONFIG_DELETE ? str_null() : wanted->value;
    if (wanted->op == METADATA_CONFIG_DELETE)
        return true;
    if (wanted->op != METADATA_CONFIG_SET)
        return extras_refuse(change->resource, KAFKA_INVALID_CONFIG,
                             arena_printf(arena, "Configuration %s can only be set as a whole, or deleted.",
                                          extra_config_rows[which]->name));
    if (extra_value_has_reference(wanted->value))
        return extras_refuse(change->resource, KAFKA_INVALID_CONFIG,
                             arena_printf(arena,
                                          "Configuration %s must not contain ${, which Apache Kafka's nodes "
                                          "would resolve as a reference to a config provider.",
                                          extra_config_rows[which]->name));
    buf_init(&reason, REASON_BYTES_MAX);
    is_valid = config_value_is_valid(extra_config_rows[which], wanted->value, &reason);
    if (!is_valid)
        extras_refuse(change->resource, KAFKA_INVALID_CONFIG, arena_str_dup(arena, buf_view(&reason)));
    buf_free(&reason);
    return is_valid;
}

bool extra_acts_for_its_user(enum extra_config which)
{
    return extra_config_is_link(which) || which == EXTRA_GROUP_DEAD_LETTERS_COPY;
}

/* Whether a setting that the request names is written even if it looks unchanged. In a cluster, this broker's
 * image may be behind. And a user takes a link over by setting it again. */
static bool is_always_written(const struct extra_changes *changes, const struct extra_change *change,
                              enum extra_config which)
{
    return !change->resource->replace &&
           (in_cluster(changes->call->env->peers) || extra_acts_for_its_user(which));
}

/* AlterConfigs resets all that it does not name. A tool that knows only Kafka's settings would thus let
 * retention delete waiting records, make them due at once, stop a filtered topic, take a topic out of its
 * queue, or open a copy to producers. */
static void keep_unnamed_delivery(struct extra_change *change, const struct str *before)
{
    static const enum extra_config kept[] = {EXTRA_TOPIC_DELIVER_TO, EXTRA_TOPIC_DELIVER_DELAY_MS,
                                             EXTRA_TOPIC_DELIVER_MAX_DELAY_MS};

    if (before[EXTRA_TOPIC_DELIVER_TO].length == 0 || !str_is_null(change->values[EXTRA_TOPIC_DELIVER_TO]))
        return;
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        if (str_is_null(change->values[kept[i]]))
            change->values[kept[i]] = before[kept[i]];
    }
}

static void keep_unnamed_pair(struct extra_change *change, const struct str *before, enum extra_config first,
                              enum extra_config dependent)
{
    if (before[first].length == 0 || !str_is_null(change->values[first]))
        return;
    change->values[first] = before[first];
    if (str_is_null(change->values[dependent]))
        change->values[dependent] = before[dependent];
}

struct str extra_stored_with_resource(const struct extra_changes *changes,
                                      const struct metadata_altered_resource *resource,
                                      enum extra_config which)
{
    return metadata_config_get(metadata_configs_find(changes->image, resource->type, resource->name),
                               str_of(extra_config_rows[which]->name));
}

/* AlterConfigs erases what it does not name, so it must repeat the homes. It may arrive after the copier's
 * write, and an outdated value would then pass for a Kafka node's change. Another program may also have
 * stored one of Penstock's own names with the resource, and a deletion must reach that. Returns how many it
 * has added. */
static int32_t add_changes_of_homes(const struct extra_changes *changes,
                                    const struct metadata_altered_resource *resource,
                                    struct metadata_config_change *to)
{
    int32_t count = 0;

    for (int i = 0; i < EXTRA_CONFIG_COUNT && resource->replace; i++) {
        const struct config_row *row = extra_config_rows[i];
        struct config_places places = {0};
        struct str home;

        if (row->is_in_kafka && row->resource == resource->type)
            places = extra_config_places(changes->image, (enum extra_config)i, resource->name);
        home = config_places_due_home(&places);
        if (!str_is_null(home) && extra_config_is_valid((enum extra_config)i, home))
            to[count++] = (struct metadata_config_change){
                .name = str_of(row->name), .value = home, .op = METADATA_CONFIG_SET};
    }
    for (int32_t i = 0; i < resource->change_count; i++) {
        enum extra_config which = extra_config_find(resource->type, resource->changes[i].name);

        if (resource->changes[i].op == METADATA_CONFIG_DELETE && which != EXTRA_CONFIG_COUNT &&
            !extra_config_rows[which]->is_in_kafka &&
            !str_is_null(extra_stored_with_resource(changes, resource, which)))
            to[count++] = resource->changes[i];
    }
    return count;
}

bool extras_split(const struct extra_changes *changes, struct extra_change *change, bool is_new)
{
    struct metadata_altered_resource *resource = change->resource;
    struct arena *arena = changes->call->arena;
    struct metadata_config_change *others =
        arena_array(arena, (size_t)resource->change_count + EXTRA_CONFIG_COUNT, sizeof *others);
    struct str before[EXTRA_CONFIG_COUNT] = {{0}};
    int32_t other_count = 0;

    if (others == NULL)
        return extras_lack_memory(resource);
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (!is_new && extra_config_rows[i]->resource == resource->type)
            before[i] = extra_config_stored(changes->image, (enum extra_config)i, resource->name);
        change->values[i] = resource->replace ? str_null() : before[i];
    }
    for (int32_t i = 0; i < resource->change_count; i++) {
        enum extra_config which = extra_config_find(resource->type, resource->changes[i].name);

        if (which == EXTRA_CONFIG_COUNT)
            others[other_count++] = resource->changes[i];
        else if (!apply_extra_change(arena, change, which, &resource->changes[i]))
            return false;
        else
            change->is_changed[which] = is_always_written(changes, change, which);
    }
    if (resource->replace) {
        keep_unnamed_delivery(change, before);
        keep_unnamed_pair(change, before, EXTRA_TOPIC_COPY_OF, EXTRA_TOPIC_COPY_FILTER);
        keep_unnamed_pair(change, before, EXTRA_TOPIC_QUEUE, EXTRA_TOPIC_DEAD_LETTERS_ENABLE);
        if (str_is_null(change->values[EXTRA_TOPIC_MIRROR]))
            change->values[EXTRA_TOPIC_MIRROR] = before[EXTRA_TOPIC_MIRROR];
    }
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (!str_equal(before[i], change->values[i])) {
            change->is_changed[i] = true;
            if (change->values[i].length > 0 && !check_new_filter(changes, change, (enum extra_config)i))
                return false;
        }
        if (str_is_null(before[i]) != str_is_null(change->values[i]))
            change->growth += str_is_null(before[i]) ? 1 : -1;
    }
    if (!is_new)
        other_count += add_changes_of_homes(changes, resource, others + other_count);
    resource->changes = others;
    resource->change_count = other_count;
    return true;
}

static bool gets_other_value(const struct extra_changes *changes, const struct extra_change *change,
                             enum extra_config which)
{
    return change->is_changed[which] &&
           !str_equal(change->values[which],
                      extra_config_stored(changes->image, which, change->resource->name));
}

bool extras_change_selection(const struct extra_changes *changes, const struct extra_change *change)
{
    return gets_other_value(changes, change, EXTRA_TOPIC_COPY_FILTER) ||
           gets_other_value(changes, change, EXTRA_TOPIC_COPY_OF);
}

unsigned extras_count_writes(const struct extra_change *change)
{
    unsigned count = 0;

    for (int i = 0; i < EXTRA_CONFIG_COUNT && change->resource->error == KAFKA_NONE; i++) {
        if (change->is_changed[i])
            count++;
    }
    return count;
}
