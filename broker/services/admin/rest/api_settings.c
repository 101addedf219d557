#include "broker/services/admin/rest/api_settings.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/ops/settings/plan.h"

#define CHANGES_MAX 100

/* The topic or broker that the settings belong to. */
struct owner {
    enum metadata_resource type;
    struct str name;
};

static struct owner this_broker(const struct http_call *call)
{
    return (struct owner){METADATA_RESOURCE_BROKER,
                          str_of(arena_printf(call->arena, "%d", call->admin->api->node_id))};
}

static struct owner topic_of_path(const struct http_call *call)
{
    return (struct owner){METADATA_RESOURCE_TOPIC, call->values[0]};
}

/* ---- describing settings ---- */

/* DescribeConfigs lists an extra setting that is not set only if the request names it. */
static void name_topic_settings(struct arena *arena, struct describe_configs_request_resource *resource)
{
    struct str *names = arena_array(arena, CONFIG_COUNT, sizeof *names);

    if (names == NULL)
        return;
    resource->configuration_keys = names;
    resource->configuration_keys_count = 0;
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->resource == METADATA_RESOURCE_TOPIC)
            names[resource->configuration_keys_count++] = str_of(row->name);
    }
}

/* Returns NULL if it has ended the call. */
static const struct describe_configs_response_result *fetch_settings(struct http_call *call,
                                                                     struct owner owner)
{
    struct describe_configs_request_resource resource = {
        .resource_type = (int8_t)owner.type, .resource_name = owner.name, .configuration_keys_count = -1};
    struct describe_configs_request request = {.resources = &resource,
                                               .resources_count = 1,
                                               .include_synonyms = true,
                                               .include_documentation = true,
                                               .wants_fallbacks = true};
    struct describe_configs_response found;

    if (owner.type == METADATA_RESOURCE_TOPIC)
        name_topic_settings(call->arena, &resource);
    if (!local_client_send_or_fail(call, API_DESCRIBE_CONFIGS, 4, &request, &found))
        return NULL;
    if (found.results->error_code == KAFKA_NONE)
        return found.results;
    http_kafka_problem(call, found.results->error_code, found.results->error_message, NULL);
    return NULL;
}

/* Returns the unit, which Kafka's setting names have as their suffix. */
static const char *unit_of(struct str name)
{
    static const char *const units[] = {"ms", "bytes", "seconds", "minutes", "hours"};

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        size_t length = strlen(units[i]);

        if (name.length > length && name.at[name.length - length - 1] == '.' &&
            memcmp(name.at + name.length - length, units[i], length) == 0)
            return units[i];
    }
    return "";
}

static const char *source_name(int8_t source, enum metadata_resource type)
{
    if (source == FROM_DEFAULT)
        return "default";
    if (source == FROM_TOPIC)
        return "topic";
    return type == METADATA_RESOURCE_TOPIC ? "broker" : source == FROM_FILE ? "file" : "dynamic";
}

static const char *type_name(int8_t type)
{
    static const char *const names[] = {"text",   "boolean", "text", "number", "number",
                                        "number", "number",  "list", "text",   "password"};

    return type >= 0 && (size_t)type < sizeof names / sizeof names[0] ? names[type] : "text";
}

/* A key store can change only under a listener's name. A controller with eligible leader replicas takes
 * min.insync.replicas only for the whole cluster. */
static void put_broker_levels(struct http_call *call, const described_setting *from, int8_t source,
                              bool *is_read_only)
{
    const char *name = arena_str_dup(call->arena, from->name);
    const struct option_row *row = name == NULL ? NULL : options_find(name);
    struct buf *to = &call->response_body;

    *is_read_only |= row != NULL && (row->flags & STORE) == STORE;
    json_put_bool(to, "dynamic", !*is_read_only);
    json_put_text(to, "set_for",
                  str_of(source == FROM_BROKER    ? "broker"
                         : source == FROM_CLUSTER ? "cluster"
                                                  : NULL));
    json_put_text(
        to, "only_for",
        str_of(row != NULL && (row->flags & ONE_BROKER) == ONE_BROKER ? "broker"
               : in_cluster(call->admin->api->peers) && str_equal_text(from->name, "min.insync.replicas")
                   ? "cluster"
                   : NULL));
}

static void put_setting(struct http_call *call, const described_setting *from, struct setting_value value,
                        enum metadata_resource type)
{
    int8_t level = type == METADATA_RESOURCE_TOPIC ? FROM_TOPIC
                   : value.source == FROM_BROKER   ? FROM_BROKER
                                                   : FROM_CLUSTER;
    struct buf *to = &call->response_body;
    bool is_read_only = from->read_only;

    json_open(to, NULL, '{');
    json_put_text(to, "name", from->name);
    json_put_text(to, "value", value.text);
    json_put_text(to, "default", setting_value_below(call->arena, from, level).text);
    json_put_text(to, "source", str_of(source_name(value.source, type)));
    json_put_text(to, "type", str_of(type_name(from->config_type)));
    json_put_text(to, "unit", str_of(unit_of(from->name)));
    json_put_text(to, "text", from->documentation);
    json_put_bool(to, "sensitive", from->is_sensitive);
    if (type == METADATA_RESOURCE_BROKER)
        put_broker_levels(call, from, value.source, &is_read_only);
    json_put_bool(to, "read_only", is_read_only);
    json_close(to, '}');
}

static void respond_with_settings(struct http_call *call, struct owner owner)
{
    const struct describe_configs_response_result *found = fetch_settings(call, owner);

    if (found == NULL)
        return;
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "settings", '[');
    for (int32_t i = 0; i < found->configs_count; i++)
        put_setting(call, &found->configs[i], setting_value_below(call->arena, &found->configs[i], 0),
                    owner.type);
    json_close(&call->response_body, ']');
    json_close(&call->response_body, '}');
    api_respond(call);
}

void handle_get_topic_settings(struct http_call *call)
{
    respond_with_settings(call, topic_of_path(call));
}

void handle_get_broker_settings(struct http_call *call)
{
    respond_with_settings(call, this_broker(call));
}

/* ---- changing settings ---- */

struct wanted_changes {
    struct settings_plan plan;
    setting_change at[CHANGES_MAX];
    bool execute; /* false for a dry run */
    bool is_for_all;
    struct str digest;
};

/* Reads "set", an object of strings, or "reset", an array of names. */
static void read_changes(struct json_item list, int8_t operation, struct settings_plan *to)
{
    size_t room = (size_t)(CHANGES_MAX - to->change_count);
    bool sets = operation == SETTING_SET;
    struct json_item item;

    while (json_next_up_to(&list, sets ? '{' : '[', room, "there are too many changes", &item)) {
        setting_change *one = &to->changes[to->change_count++];

        *one = (setting_change){.name = item.name, .config_operation = operation};
        if (json_is_null(item))
            json_fail(item, sets ? "a value must not be null; use \"reset\" to restore a setting's default"
                                 : "expected the name of a setting");
        json_text(item, sets ? &one->value : &one->name);
    }
}

static bool read_wanted_changes(struct http_call *call, struct owner owner, struct wanted_changes *ret)
{
    struct json_item body = api_body(call), set, reset;

    JSON_READ_FIELDS(body, {"set", .item = &set}, {"reset", .item = &reset},
                     {"execute", .flag = &ret->execute}, {"all_brokers", .flag = &ret->is_for_all},
                     {"digest", .text = &ret->digest});
    read_changes(set, SETTING_SET, &ret->plan);
    read_changes(reset, SETTING_DELETE, &ret->plan);
    if (ret->plan.change_count == 0)
        json_fail(body, "\"set\" or \"reset\" must contain at least one setting");
    if (!api_body_end(call))
        return false;
    if (ret->is_for_all && owner.type == METADATA_RESOURCE_TOPIC) {
        http_kafka_problem(call, KAFKA_INVALID_REQUEST,
                           STR_LITERAL("this is only for the settings of brokers"), "all_brokers");
        return false;
    }
    for (int32_t i = 0; i < ret->plan.change_count; i++)
        if (!api_convert_units(call, ret->at[i].name, &ret->at[i].value))
            return false;
    return true;
}

/* A value of the whole cluster is removed only on request, or by the only broker. Returns false if it has
 * ended the call. */
static bool choose_changed_brokers(struct http_call *call, const struct describe_configs_response_result *now,
                                   struct wanted_changes *wanted)
{
    const setting_change *shared = NULL;
    int32_t count = 0;

    for (int32_t i = 0; i < wanted->plan.change_count; i++) {
        const described_setting *known = described_setting_find(now, wanted->at[i].name);

        if (wanted->at[i].config_operation == SETTING_DELETE && known != NULL &&
            known->config_source == FROM_CLUSTER) {
            shared = &wanted->at[i];
            count++;
        }
    }
    wanted->is_for_all |= count == wanted->plan.change_count && !in_cluster(call->admin->api->peers);
    if (wanted->is_for_all)
        wanted->plan.name = STR_LITERAL("");
    else if (shared != NULL)
        http_kafka_problem(call, KAFKA_INVALID_REQUEST,
                           STR_LITERAL("this value is set for the whole cluster; to reset it on every "
                                       "broker, send \"all_brokers\": true"),
                           arena_str_dup(call->arena, shared->name));
    return wanted->is_for_all || shared == NULL;
}

/* The response names the setting that the error is about, if its message identifies one. */
static void refuse_settings(struct http_call *call, const struct settings_plan *plan)
{
    struct str text = plan->refusal, field = str_null();

    for (int32_t i = plan->change_count; i > 0; i--) {
        struct str name = plan->changes[i - 1].name;

        if (plan->change_count == 1 || (text.length > 0 && name.length > 0 &&
                                        memmem(text.at, text.length, name.at, name.length) != NULL))
            field = name;
    }
    http_kafka_problem(call, plan->error, text, arena_str_dup(call->arena, field));
}

static bool has_changes(const struct metadata_image *image, const void *arg)
{
    const struct settings_plan *plan = arg;
    enum metadata_resource type = (enum metadata_resource)plan->resource_type;

    for (const setting_change *one = plan->changes; one < plan->changes + plan->change_count; one++) {
        enum extra_config extra = extra_config_find(type, one->name);
        struct str value =
            extra != EXTRA_CONFIG_COUNT
                ? extra_config_stored(image, extra, plan->name)
                : metadata_config_get(metadata_configs_find(image, type, plan->name), one->name);

        if (str_is_null(value) != str_is_null(one->value) || !str_equal(value, one->value))
            return false;
    }
    return true;
}

/* `now` has the new values if `is_visible`. Otherwise the plan foresees them. */
static void respond_with_plan(struct http_call *call, const struct settings_plan *plan,
                              const struct describe_configs_response_result *now, bool is_visible)
{
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_open(to, "settings", '[');
    for (const struct planned_value *value = plan->values; value != NULL; value = value->next) {
        const described_setting *known = described_setting_find(now, value->change->name);

        if (known != NULL && value->broker == call->admin->api->node_id)
            put_setting(call, known, is_visible ? setting_value_below(call->arena, known, 0) : value->after,
                        (enum metadata_resource)plan->resource_type);
    }
    json_close(to, ']');
    json_open(to, "values", '[');
    for (const struct planned_value *value = plan->values; value != NULL; value = value->next) {
        json_open(to, NULL, '{');
        json_put_text(to, "name", value->change->name);
        json_put_number(to, "broker", value->broker);
        json_put_text(to, "before", value->before.text);
        json_put_text(to, "after", value->after.text);
        json_close(to, '}');
    }
    json_close(to, ']');
    json_open(to, "warnings", '[');
    for (const struct plan_warning *warning = plan->warnings; warning != NULL; warning = warning->next)
        json_put_text(to, NULL, str_of(warning->text));
    json_close(to, ']');
    json_put_text(to, "digest", str_of(plan->digest));
    json_close(to, '}');
    api_respond(call);
}

static void change_settings(struct http_call *call, struct owner owner)
{
    struct http_sender sender = http_sender_of(call, PLAN_REQUEST_MS),
                       patient = http_sender_of(call, THIS_BROKER_MS);
    struct wanted_changes wanted = {.plan = {{&sender.base, call->arena, PLAN_RETRY_MS},
                                             &patient.base,
                                             (int8_t)owner.type,
                                             owner.name,
                                             wanted.at}};
    struct settings_plan *plan = &wanted.plan;
    const struct describe_configs_response_result *now;
    bool is_visible;

    if (!read_wanted_changes(call, owner, &wanted) || !local_client_require_controller(call) ||
        (now = fetch_settings(call, owner)) == NULL ||
        (owner.type == METADATA_RESOURCE_BROKER && !choose_changed_brokers(call, now, &wanted)))
        return;
    if (settings_plan_make(plan) && !str_is_null(wanted.digest) &&
        !str_equal_text(wanted.digest, plan->digest)) {
        http_problem(call, 409, NULL, "digest",
                     "nothing was changed, because the settings or the records have changed since the plan; "
                     "look at the new plan");
        return;
    }
    if (plan->error != KAFKA_NONE || (wanted.execute && !settings_send(plan, false))) {
        refuse_settings(call, plan);
        return;
    }
    is_visible =
        wanted.execute && (!in_cluster(call->admin->api->peers) || api_await_change(call, has_changes, plan));
    if (!is_visible || (now = fetch_settings(call, owner)) != NULL)
        respond_with_plan(call, plan, now, is_visible);
}

void handle_patch_topic_settings(struct http_call *call)
{
    change_settings(call, topic_of_path(call));
}

void handle_patch_broker_settings(struct http_call *call)
{
    change_settings(call, this_broker(call));
}
