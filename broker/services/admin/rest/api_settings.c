#include "broker/services/admin/rest/api_settings.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/admin/rest/retention_plan.h"
#include "broker/services/admin/rest/topic_defaults.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"

#include <inttypes.h>
#include <stdlib.h>

#define CHANGES_MAX    100
#define OP_SET         0 /* operations of IncrementalAlterConfigs */
#define OP_DELETE      1
#define OF_TOPIC       1 /* ConfigSource values of DescribeConfigs */
#define OF_THIS_BROKER 2
#define OF_ALL_BROKERS 3
#define OF_FILE        4
#define OF_DEFAULT     5

typedef struct describe_configs_response_resource_result setting;
typedef struct incremental_alter_configs_request_alterable_config change;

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

static bool fetch_settings(struct http_call *call, struct owner owner, struct describe_configs_response *ret)
{
    struct describe_configs_request_resource resource;
    struct describe_configs_request request;

    message_init(&describe_configs_request_resource_schema, &resource);
    resource.resource_type = (int8_t)owner.type;
    resource.resource_name = owner.name;
    resource.configuration_keys_count = -1;
    if (owner.type == METADATA_RESOURCE_TOPIC)
        name_topic_settings(call->arena, &resource);
    message_init(&describe_configs_request_schema, &request);
    request.resources = &resource;
    request.resources_count = 1;
    request.include_synonyms = true;
    request.include_documentation = true;
    if (!local_client_send_or_fail(call, API_DESCRIBE_CONFIGS, 4, &request, ret))
        return false;
    if (ret->results_count != 1) {
        http_problem(call, 500, NULL, NULL, "the broker's response has %d resources instead of one",
                     ret->results_count);
        return false;
    }
    if (ret->results[0].error_code != KAFKA_NONE) {
        http_kafka_problem(call, ret->results[0].error_code, ret->results[0].error_message, NULL);
        return false;
    }
    if (owner.type == METADATA_RESOURCE_TOPIC)
        topic_defaults_fill(call, &ret->results[0]);
    return true;
}

/* Returns whether the value is a dynamic override, which can be removed. */
static bool is_own(int8_t source)
{
    return source == OF_TOPIC || source == OF_THIS_BROKER || source == OF_ALL_BROKERS;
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

/* Converts a synonym's value to ms, because log.retention.ms, for example, falls back to
 * log.retention.hours. */
static struct str value_in_unit(struct arena *arena, const setting *of,
                                const struct describe_configs_response_synonym *synonym)
{
    int64_t factor = options_unit_factor(synonym->name);
    int64_t number;

    if (strcmp(unit_of(of->name), "ms") != 0 || !str_parse_i64(synonym->value, &number) || factor == 1 ||
        number < 0 || number > INT32_MAX)
        return synonym->value;
    return str_of(arena_printf(arena, "%" PRId64, number * factor));
}

/* Returns the value that applies without an override. For a topic, that is the broker's value. */
static struct str value_without_own(struct arena *arena, const setting *from, enum metadata_resource type)
{
    const struct config_row *row;

    for (int32_t i = 0; i < from->synonyms_count; i++) {
        int8_t source = from->synonyms[i].source;

        if (type == METADATA_RESOURCE_TOPIC ? source != OF_TOPIC : !is_own(source))
            return value_in_unit(arena, from, &from->synonyms[i]);
    }
    row = config_row_find(type, from->name);
    return row != NULL && row->is_in_kafka ? str_of(row->initial)
                                           : str_null(); /* Kafka gives it no synonym */
}

static const char *source_name(int8_t source, enum metadata_resource type)
{
    if (source == OF_DEFAULT)
        return "default";
    if (source == OF_TOPIC)
        return "topic";
    return type == METADATA_RESOURCE_TOPIC ? "broker" : source == OF_FILE ? "file" : "dynamic";
}

static const char *type_name(int8_t type)
{
    static const char *const names[] = {"text",   "boolean", "text", "number", "number",
                                        "number", "number",  "list", "text",   "password"};

    return type >= 0 && (size_t)type < sizeof names / sizeof names[0] ? names[type] : "text";
}

static void put_setting(struct http_call *call, const setting *from, enum metadata_resource type)
{
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_text(to, "name", from->name);
    json_put_text(to, "value", from->value);
    json_put_text(to, "default", value_without_own(call->arena, from, type));
    json_put_text(to, "source", str_of(source_name(from->config_source, type)));
    json_put_text(to, "type", str_of(type_name(from->config_type)));
    json_put_text(to, "unit", str_of(unit_of(from->name)));
    json_put_text(to, "text", from->documentation);
    json_put_bool(to, "sensitive", from->is_sensitive);
    json_put_bool(to, "read_only", from->read_only);
    if (type == METADATA_RESOURCE_BROKER)
        json_put_bool(to, "dynamic", !from->read_only);
    json_close(to, '}');
}

static void respond_with_settings(struct http_call *call, struct owner owner)
{
    struct describe_configs_response found;

    if (!fetch_settings(call, owner, &found))
        return;
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "settings", '[');
    for (int32_t i = 0; i < found.results[0].configs_count; i++)
        put_setting(call, &found.results[0].configs[i], owner.type);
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
    change at[CHANGES_MAX];
    bool reset_for_all[CHANGES_MAX]; /* the change removes the cluster-wide default */
    int32_t count;
    bool execute; /* false for a dry run */
};

/* Reads "set", an object of strings, or "reset", an array of names. */
static void read_changes(struct json_item list, int8_t operation, struct wanted_changes *to)
{
    size_t room = (size_t)(CHANGES_MAX - to->count);
    struct json_item item;

    while (
        json_next_up_to(&list, operation == OP_SET ? '{' : '[', room, "there are too many changes", &item)) {
        change *one = &to->at[to->count++];

        message_init(&incremental_alter_configs_request_alterable_config_schema, one);
        one->config_operation = operation;
        one->name = item.name;
        one->value = str_null();
        if (json_is_null(item))
            json_fail(item, operation == OP_SET
                                ? "a value must not be null; use \"reset\" to restore a setting's default"
                                : "expected the name of a setting");
        json_text(item, operation == OP_SET ? &one->value : &one->name);
    }
}

static bool read_wanted_changes(struct http_call *call, struct wanted_changes *ret)
{
    struct json_item body = api_body(call), set, reset;

    JSON_READ_FIELDS(body, {"set", .item = &set}, {"reset", .item = &reset},
                     {"execute", .flag = &ret->execute});
    read_changes(set, OP_SET, ret);
    read_changes(reset, OP_DELETE, ret);
    if (ret->count == 0)
        json_fail(body, "\"set\" or \"reset\" must contain at least one setting");
    if (!api_body_end(call))
        return false;
    for (int32_t i = 0; i < ret->count; i++) {
        if (ret->at[i].config_operation == OP_SET &&
            !api_convert_units(call, ret->at[i].name, &ret->at[i].value))
            return false;
    }
    return true;
}

static setting *find_setting(const struct describe_configs_response *found, struct str name)
{
    for (int32_t i = 0; i < found->results[0].configs_count; i++) {
        if (str_equal(found->results[0].configs[i].name, name))
            return &found->results[0].configs[i];
    }
    return NULL;
}

/* Returns the name of the setting that an error is about, or NULL if its message does not identify one. */
static const char *blamed_field(const struct http_call *call, const struct wanted_changes *wanted,
                                struct str text)
{
    for (int32_t i = 0; i < wanted->count; i++) {
        struct str name = wanted->at[i].name;

        if (wanted->count == 1 || (text.length > 0 && name.length > 0 &&
                                   memmem(text.at, text.length, name.at, name.length) != NULL))
            return arena_str_dup(call->arena, name);
    }
    return NULL;
}

/* Sends IncrementalAlterConfigs. A value that comes from the cluster-wide default is reset there. */
static bool send_config_changes(struct http_call *call, struct owner owner, struct wanted_changes *wanted,
                                const struct describe_configs_response *before)
{
    struct incremental_alter_configs_request_alter_configs_resource resources[2];
    change *own = arena_array(call->arena, CHANGES_MAX, sizeof *own);
    change *of_all = arena_array(call->arena, CHANGES_MAX, sizeof *of_all);
    struct incremental_alter_configs_request request;
    struct incremental_alter_configs_response response;

    if (own == NULL || of_all == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int i = 0; i < 2; i++) {
        message_init(&incremental_alter_configs_request_alter_configs_resource_schema, &resources[i]);
        resources[i].resource_type = (int8_t)owner.type;
        resources[i].resource_name = i == 0 ? owner.name : STR_LITERAL("");
        resources[i].configs = i == 0 ? own : of_all;
    }
    for (int32_t i = 0; i < wanted->count; i++) {
        const setting *known = find_setting(before, wanted->at[i].name);
        bool is_for_all = wanted->at[i].config_operation == OP_DELETE && known != NULL &&
                          known->config_source == OF_ALL_BROKERS;
        int where = is_for_all ? 1 : 0;

        wanted->reset_for_all[i] = is_for_all;
        resources[where].configs[resources[where].configs_count++] = wanted->at[i];
    }
    message_init(&incremental_alter_configs_request_schema, &request);
    request.resources = resources[0].configs_count > 0 ? resources : resources + 1;
    request.resources_count = resources[0].configs_count > 0 && resources[1].configs_count > 0 ? 2 : 1;
    request.validate_only = !wanted->execute;
    if (!local_client_send_or_fail(call, API_INCREMENTAL_ALTER_CONFIGS, 1, &request, &response))
        return false;
    for (int32_t i = 0; i < response.responses_count; i++) {
        struct str text = response.responses[i].error_message;

        if (response.responses[i].error_code != KAFKA_NONE) {
            http_kafka_problem(call, response.responses[i].error_code, text,
                               blamed_field(call, wanted, text));
            return false;
        }
    }
    return true;
}

/* Predicts the setting after a change that is a dry run, or is not visible on this broker yet. */
static void foresee(struct arena *arena, setting *known, const change *one, enum metadata_resource type)
{
    if (one->config_operation == OP_SET) {
        known->value = known->is_sensitive ? str_null() : one->value;
        known->config_source = type == METADATA_RESOURCE_TOPIC ? OF_TOPIC : OF_THIS_BROKER;
        return;
    }
    known->value = value_without_own(arena, known, type);
    known->config_source = OF_DEFAULT;
    for (int32_t i = known->synonyms_count; i > 0; i--) {
        int8_t source = known->synonyms[i - 1].source;

        if (type == METADATA_RESOURCE_TOPIC ? source != OF_TOPIC : !is_own(source))
            known->config_source = source;
    }
}

struct made_changes {
    struct owner owner;
    const struct wanted_changes *wanted;
};

static struct str stored_value(const struct metadata_image *image, enum metadata_resource type,
                               struct str resource, struct str name)
{
    enum extra_config extra = extra_config_find(type, name);

    return extra != EXTRA_CONFIG_COUNT
               ? extra_config_stored(image, extra, resource)
               : metadata_config_get(metadata_configs_find(image, type, resource), name);
}

static bool has_changes(const struct metadata_image *image, const void *arg)
{
    const struct made_changes *made = arg;

    for (int32_t i = 0; i < made->wanted->count; i++) {
        const change *one = &made->wanted->at[i];
        struct str value = stored_value(image, made->owner.type, made->owner.name, one->name);

        if (one->config_operation == OP_SET) {
            if (str_is_null(value) || !str_equal(value, one->value))
                return false;
        } else if (!str_is_null(made->wanted->reset_for_all[i]
                                    ? stored_value(image, made->owner.type, STR_LITERAL(""), one->name)
                                    : value)) {
            return false;
        }
    }
    return true;
}

static void change_settings(struct http_call *call, struct owner owner)
{
    struct wanted_changes *wanted = arena_alloc_zero(call->arena, sizeof *wanted);
    struct describe_configs_response settings;
    struct retention_plan plan = {0};
    bool is_visible;

    if (wanted == NULL) {
        api_no_memory(call);
        return;
    }
    if (!read_wanted_changes(call, wanted) || !fetch_settings(call, owner, &settings))
        return;
    for (int32_t i = 0; i < wanted->count; i++) {
        setting *known = find_setting(&settings, wanted->at[i].name);

        if (known != NULL)
            retention_plan_note(&plan, known->name,
                                wanted->at[i].config_operation == OP_SET
                                    ? wanted->at[i].value
                                    : value_without_own(call->arena, known, owner.type));
    }
    if (plan.changes) /* measured before the records are deleted */
        retention_plan_measure(call, owner.type == METADATA_RESOURCE_TOPIC ? owner.name : str_null(), &plan);
    if (!send_config_changes(call, owner, wanted, &settings))
        return;
    is_visible =
        wanted->execute && (!in_cluster(call->admin->api->peers) ||
                            api_await_change(call, has_changes, &(struct made_changes){owner, wanted}));
    if (is_visible && !fetch_settings(call, owner, &settings))
        return;
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "settings", '[');
    for (int32_t i = 0; i < wanted->count; i++) {
        setting *known = find_setting(&settings, wanted->at[i].name);

        if (known == NULL)
            continue;
        if (!is_visible)
            foresee(call->arena, known, &wanted->at[i], owner.type);
        put_setting(call, known, owner.type);
    }
    json_close(&call->response_body, ']');
    json_open(&call->response_body, "warnings", '[');
    retention_plan_warn(&plan, &call->response_body);
    json_close(&call->response_body, ']');
    json_close(&call->response_body, '}');
    api_respond(call);
}

void handle_patch_topic_settings(struct http_call *call)
{
    change_settings(call, topic_of_path(call));
}

void handle_patch_broker_settings(struct http_call *call)
{
    change_settings(call, this_broker(call));
}
