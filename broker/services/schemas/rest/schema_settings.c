#include "broker/services/schemas/rest/schema_settings.h"

#include "broker/services/schemas/rest/schema_access.h"
#include "common/json/json_scan.h"
#include "common/json/json_writer.h"

#include <strings.h>

#define REGISTRY_BYTES_MAX (256u << 20)
#define USER_BYTES_MAX     (32u << 20)
#define LEVEL_FIELD        "compatibilityLevel"
#define POLICY_FIELD       "compatibilityPolicy"

static const struct compatibility levels[] = {
    {"BACKWARD", true, false, false}, /* the default */
    {"BACKWARD_TRANSITIVE", true, false, true}, {"FORWARD", false, true, false},
    {"FORWARD_TRANSITIVE", false, true, true},  {"FULL", true, true, false},
    {"FULL_TRANSITIVE", true, true, true},      {"NONE", false, false, false},
};

static const char *const mode_names[] = {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"};

static bool is_json_word(struct str value, const char *word)
{
    return json_kind(value) == '"' && value.length == strlen(word) + 2 &&
           strncasecmp(value.at + 1, word, value.length - 2) == 0;
}

/* Returns a null string if the subject has no such field of its own. */
static struct str own_setting_field(const struct schema_call *call, enum schema_setting_kind kind,
                                    struct str subject, const char *name)
{
    const struct schema_setting *setting = schema_state_setting(call->state, kind, subject);
    struct str value = setting == NULL ? str_null() : schema_json_member(setting->json, name);

    return schema_json_is_empty(value) ? str_null() : value;
}

static struct str setting_field_in_effect(const struct schema_call *call, enum schema_setting_kind kind,
                                          const char *name)
{
    struct str value = own_setting_field(call, kind, call->subject, name);

    return str_is_null(value) ? own_setting_field(call, kind, GLOBAL_SUBJECT, name) : value;
}

static bool require_own_setting(struct schema_call *call, enum schema_setting_kind kind,
                                enum schema_error error)
{
    if (call->subject.length == 0 || schema_state_setting(call->state, kind, call->subject) != NULL)
        return true;
    return schema_fail(call, error, "Subject '%.*s' has no %s of its own.", STR_FORMAT(call->subject),
                       kind == SCHEMA_MODE ? "mode" : "compatibility level");
}

static void remove_own_setting(struct schema_call *call, enum schema_setting_kind kind)
{
    schema_records_remove_setting(&call->records, kind,
                                  schema_state_setting(call->state, kind, call->subject));
    schema_note_change(call, "schema.configured", "%s=default",
                       kind == SCHEMA_MODE ? "mode" : "compatibility");
}

struct registry_usage {
    const struct schema_call *call;
    size_t bytes;
};

static bool count_writable_versions(void *arg, void *value)
{
    struct registry_usage *usage = arg;
    const struct version_list *list = value;

    if (!schema_may(usage->call, ACL_WRITE, list->key))
        return true;
    for (size_t i = 0; i < list->count; i++)
        usage->bytes += list->at[i]->size_bytes;
    return true;
}

static bool count_alterable_setting(void *arg, void *value)
{
    struct registry_usage *usage = arg;
    const struct schema_setting *setting = value;

    if (schema_may(usage->call, ACL_ALTER_CONFIGS, setting->subject))
        usage->bytes += size_of_schema_setting(setting);
    return true;
}

/* The records do not name their authors, so everything counts that the user could have stored. */
static bool has_filled_registry_share(const struct schema_call *call)
{
    struct registry_usage usage = {.call = call};

    if (call->state->size_bytes < USER_BYTES_MAX || schema_may(call, ACL_WRITE, GLOBAL_SUBJECT))
        return false;
    persistent_map_each(&call->state->lists[SCHEMAS_BY_SUBJECT], count_writable_versions, &usage);
    for (enum schema_setting_kind kind = 0; kind < SCHEMA_SETTING_KINDS; kind++)
        persistent_map_each(&call->state->settings[kind], count_alterable_setting, &usage);
    return usage.bytes >= USER_BYTES_MAX;
}

bool schema_require_room(struct schema_call *call)
{
    if (has_filled_registry_share(call))
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The subjects that you may change hold %u MB, which is the limit for a user. "
                           "Delete unused ones permanently.",
                           USER_BYTES_MAX >> 20);
    if (call->state->size_bytes < REGISTRY_BYTES_MAX)
        return true;
    return schema_fail(call, SR_NOT_PERMITTED,
                       "The registry holds %u MB, which is its limit. Delete unused subjects permanently.",
                       REGISTRY_BYTES_MAX >> 20);
}

static bool require_room_for_setting(struct schema_call *call, enum schema_setting_kind kind)
{
    return schema_state_setting(call->state, kind, call->subject) != NULL || schema_require_room(call);
}

/* ---- compatibility ---- */

static const struct compatibility *compatibility_named(struct str value)
{
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        if (is_json_word(value, levels[i].name))
            return &levels[i];
    }
    return NULL;
}

const struct compatibility *schema_level_in_effect(const struct schema_call *call)
{
    const struct compatibility *level =
        compatibility_named(setting_field_in_effect(call, SCHEMA_CONFIG, LEVEL_FIELD));

    return level == NULL ? &levels[0] : level;
}

bool schema_is_lenient(const struct schema_call *call)
{
    return is_json_word(setting_field_in_effect(call, SCHEMA_CONFIG, POLICY_FIELD), "LENIENT");
}

bool schema_normalizes(const struct schema_call *call)
{
    return schema_flag(call, "normalize") ||
           json_kind(setting_field_in_effect(call, SCHEMA_CONFIG, "normalize")) == 't';
}

bool schema_has_config_field(const struct schema_call *call, const char *name)
{
    return !str_is_null(setting_field_in_effect(call, SCHEMA_CONFIG, name));
}

/* Copies the stored fields of the subject, except for those that the callers write. */
static void put_other_config_fields(const struct schema_call *call, struct buf *to)
{
    const struct schema_setting *setting = schema_state_setting(call->state, SCHEMA_CONFIG, call->subject);
    struct str rest = setting == NULL ? str_null() : setting->json;
    struct str name, value;

    while (json_next_item(&rest, &name, &value)) {
        name = str_of_bytes(name.at + 1, name.length - 2);
        if (str_list_has(STR_LITERAL(LEVEL_FIELD "," POLICY_FIELD ",normalize,subject,offset,ts"), name))
            continue;
        json_put_name(to, name);
        buf_append_str(to, value);
    }
}

static void open_config_object(struct buf *to, const char *level_field, const struct compatibility *level,
                               struct str normalize, struct str policy)
{
    json_open(to, NULL, '{');
    if (level != NULL)
        json_put_text(to, level_field, str_of(level->name));
    if (!schema_json_is_empty(normalize))
        json_put_bool(to, "normalize", json_kind(normalize) == 't');
    if (json_kind(policy) == '"') {
        json_put_name(to, STR_LITERAL(POLICY_FIELD));
        buf_append_str(to, policy);
    }
}

bool schema_get_config(struct schema_call *call)
{
    if (!schema_flag(call, "defaultToGlobal") && !require_own_setting(call, SCHEMA_CONFIG, SR_NO_CONFIG))
        return false;
    open_config_object(call->response, LEVEL_FIELD, schema_level_in_effect(call),
                       setting_field_in_effect(call, SCHEMA_CONFIG, "normalize"),
                       setting_field_in_effect(call, SCHEMA_CONFIG, POLICY_FIELD));
    put_other_config_fields(call, call->response);
    json_close(call->response, '}');
    return true;
}

/* *ret is the policy as JSON, or a null string if the request has none. */
static bool read_requested_policy(struct schema_call *call, struct str *ret)
{
    *ret = schema_json_member(call->body, POLICY_FIELD);
    if (schema_json_is_empty(*ret))
        *ret = str_null();
    else if (is_json_word(*ret, "STRICT"))
        *ret = STR_LITERAL("\"STRICT\"");
    else if (is_json_word(*ret, "LENIENT"))
        *ret = STR_LITERAL("\"LENIENT\"");
    else
        return schema_fail(call, SR_BAD_CONFIG,
                           "Set the field " POLICY_FIELD
                           " to STRICT or LENIENT. Penstock supports no other policy.");
    return true;
}

static bool check_config_request(struct schema_call *call, struct str level, struct str normalize,
                                 struct str policy)
{
    if (!schema_json_is_empty(normalize) && json_kind(normalize) != 't' && json_kind(normalize) != 'f')
        return schema_fail(call, SR_BAD_CONFIG, "The field normalize must be true or false.");
    if (compatibility_named(level) != NULL ||
        (schema_json_is_empty(level) && (!schema_json_is_empty(normalize) || !str_is_null(policy))))
        return true;
    return schema_fail(call, SR_BAD_CONFIG,
                       "Invalid compatibility level. Set the field compatibility to NONE, BACKWARD, FORWARD, "
                       "FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE or FULL_TRANSITIVE.");
}

/* What the request leaves out stays as it is. */
static void store_schema_config(struct schema_call *call, const struct compatibility *level,
                                struct str normalize, struct str policy)
{
    struct buf json;

    if (level == NULL)
        level = compatibility_named(own_setting_field(call, SCHEMA_CONFIG, call->subject, LEVEL_FIELD));
    if (schema_json_is_empty(normalize))
        normalize = own_setting_field(call, SCHEMA_CONFIG, call->subject, "normalize");
    if (str_is_null(policy))
        policy = own_setting_field(call, SCHEMA_CONFIG, call->subject, POLICY_FIELD);
    buf_init(&json, SCHEMA_BYTES_MAX);
    open_config_object(&json, LEVEL_FIELD, level, normalize, policy);
    put_other_config_fields(call, &json);
    json_close(&json, '}');
    schema_records_put_setting(&call->records, SCHEMA_CONFIG, call->subject, &json);
    buf_free(&json);
    schema_note_change(call, "schema.configured", "compatibility=%s normalize=%s policy=%s",
                       level == NULL ? "default" : level->name,
                       json_kind(normalize) == 't' ? "true" : "false",
                       json_kind(policy) != '"'          ? "default"
                       : is_json_word(policy, "LENIENT") ? "LENIENT"
                                                         : "STRICT");
}

bool schema_put_config(struct schema_call *call)
{
    struct str level = schema_json_member(call->body, "compatibility");
    struct str normalize = schema_json_member(call->body, "normalize");
    struct str policy;

    if (!read_requested_policy(call, &policy) || !check_config_request(call, level, normalize, policy) ||
        !schema_require_writable(call) || !require_room_for_setting(call, SCHEMA_CONFIG))
        return false;
    store_schema_config(call, compatibility_named(level), normalize, policy);
    open_config_object(call->response, "compatibility", compatibility_named(level), normalize, policy);
    json_close(call->response, '}');
    return true;
}

bool schema_delete_config(struct schema_call *call)
{
    if (!require_own_setting(call, SCHEMA_CONFIG, SR_NO_SUBJECT) || !schema_require_writable(call))
        return false;
    remove_own_setting(call, SCHEMA_CONFIG);
    return schema_get_config(call);
}

/* ---- modes ---- */

static bool parse_schema_mode(struct str value, enum schema_mode *ret)
{
    for (*ret = MODE_READWRITE; *ret <= MODE_IMPORT; ++*ret) {
        if (is_json_word(value, mode_names[*ret]))
            return true;
    }
    return false;
}

enum schema_mode schema_mode_in_effect(const struct schema_call *call)
{
    struct str value = setting_field_in_effect(call, SCHEMA_MODE, "mode");
    enum schema_mode mode;

    if (str_is_null(value))
        return MODE_READWRITE;
    if (is_json_word(own_setting_field(call, SCHEMA_MODE, GLOBAL_SUBJECT, "mode"),
                     mode_names[MODE_READONLY_OVERRIDE]))
        return MODE_READONLY_OVERRIDE;
    return parse_schema_mode(value, &mode) ? mode : MODE_READONLY;
}

bool schema_require_writable(struct schema_call *call)
{
    enum schema_mode mode = schema_mode_in_effect(call);

    if (mode == MODE_READWRITE || mode == MODE_IMPORT)
        return true;
    return schema_fail(call, SR_NOT_PERMITTED,
                       "The %s is in read-only mode. Set the mode to READWRITE first.",
                       call->subject.length == 0 ? "registry" : "subject");
}

static void put_schema_mode(struct schema_call *call, enum schema_mode mode)
{
    buf_printf(call->response, "{\"mode\":\"%s\"}", mode_names[mode]);
}

bool schema_get_mode(struct schema_call *call)
{
    if (!schema_flag(call, "defaultToGlobal") && !require_own_setting(call, SCHEMA_MODE, SR_NO_MODE))
        return false;
    put_schema_mode(call, schema_mode_in_effect(call));
    return true;
}

static bool has_only_deleted_versions(void *arg, void *list)
{
    (void)arg;
    return version_list_latest(list, false) == NULL;
}

static bool may_enter_import_mode(const struct schema_call *call)
{
    if (schema_flag(call, "force") || schema_mode_in_effect(call) == MODE_IMPORT)
        return true;
    if (call->subject.length > 0)
        return version_list_latest(schemas_of_subject(call->state, call->subject), false) == NULL;
    return persistent_map_each(&call->state->lists[SCHEMAS_BY_SUBJECT], has_only_deleted_versions, NULL);
}

bool schema_put_mode(struct schema_call *call)
{
    enum schema_mode mode;

    if (!parse_schema_mode(schema_json_member(call->body, "mode"), &mode))
        return schema_fail(
            call, SR_BAD_MODE,
            "Invalid mode. Set the field mode to READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.");
    if (mode == MODE_IMPORT && !may_enter_import_mode(call))
        return schema_fail(call, SR_NOT_PERMITTED,
                           "There are schemas already. To import beside them, add force=true.");
    if (!require_room_for_setting(call, SCHEMA_MODE))
        return false;
    put_schema_mode(call, mode);
    schema_records_put_setting(&call->records, SCHEMA_MODE, call->subject, call->response);
    schema_note_change(call, "schema.configured", "mode=%s", mode_names[mode]);
    return true;
}

bool schema_delete_mode(struct schema_call *call)
{
    if (!require_own_setting(call, SCHEMA_MODE, SR_NO_SUBJECT))
        return false;
    remove_own_setting(call, SCHEMA_MODE);
    return schema_get_mode(call);
}

/* ---- the next id ---- */

static bool put_id_after(struct schema_call *call, int32_t last_id)
{
    json_open(call->response, NULL, '{');
    json_put_number(call->response, "nextId", (int64_t)last_id + 1);
    json_close(call->response, '}');
    return true;
}

bool schema_get_next_id(struct schema_call *call)
{
    return put_id_after(call, call->state->last_id);
}

bool schema_put_next_id(struct schema_call *call)
{
    int32_t last_id = call->state->last_id;
    int32_t wanted;

    if (!schema_json_number(schema_json_member(call->body, "nextId"), &wanted) || wanted < 1)
        return schema_fail(call, SR_OTHER_ID, "Set the field nextId to a number from 1 to 2147483647.");
    if (wanted > last_id)
        last_id = wanted - 1;
    schema_records_put_last_id(&call->records, last_id);
    schema_note_change(call, "schema.configured", "last_id=%d", last_id);
    return put_id_after(call, last_id);
}
