#include "broker/services/admin/access/api_quotas.h"

#include "broker/core/metadata/quotas.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/access/user_names.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_client_quotas.h"
#include "msg/describe_client_quotas.h"

#define QUOTA_CHANGES_MAX 16
#define EXACT_MAX         9e15 /* a double holds every integer below this */

typedef struct describe_client_quotas_response_entry_data described_quotas;

/* ---- listing ---- */

/* Returns "user=alice client-id " for the default client id of alice, or a null string if out of memory. */
static struct str quota_entity_name(struct arena *arena, const described_quotas *entry)
{
    const char *name = "";

    for (int32_t i = entry->entity_count - 1; i >= 0 && name != NULL; i--) {
        struct str part = entry->entity[i].entity_name;

        name = arena_printf(arena, "%s%.*s%s%.*s ", name, STR_FORMAT(entry->entity[i].entity_type),
                            str_is_null(part) ? "" : "=", (int)part.length, str_is_null(part) ? "" : part.at);
    }
    return str_of(name);
}

static void put_entity_quotas(struct buf *to, const described_quotas *entry)
{
    json_open(to, NULL, '{');
    json_open(to, "entity", '{');
    for (int32_t i = 0; i < entry->entity_count; i++) {
        json_put_name(to, entry->entity[i].entity_type);
        json_put_text(to, NULL, entry->entity[i].entity_name);
    }
    json_close(to, '}');
    json_open(to, "values", '{');
    for (int32_t i = 0; i < entry->values_count; i++) {
        double value = entry->values[i].value;

        json_put_name(to, entry->values[i].key);
        if (value > 0 && value < EXACT_MAX && !(value > (double)(int64_t)value))
            json_put_number(to, NULL, (int64_t)value); /* json_put_real keeps only nine digits */
        else
            json_put_real(to, NULL, value);
    }
    json_close(to, '}');
    json_close(to, '}');
}

void handle_get_quotas(struct http_call *call)
{
    struct describe_client_quotas_request request;
    struct describe_client_quotas_response response;
    struct api_list list;

    message_init(&describe_client_quotas_request_schema, &request);
    if (!api_require_cluster(call, ACL_DESCRIBE_CONFIGS) || !api_list_begin(call, false, &list) ||
        !local_client_send_or_fail(call, API_DESCRIBE_CLIENT_QUOTAS, 1, &request, &response))
        return;
    if (response.error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.error_code, response.error_message, NULL);
        return;
    }
    for (int32_t i = 0; i < response.entries_count; i++) {
        struct str name = quota_entity_name(call->arena, &response.entries[i]);

        if (str_is_null(name) ||
            (api_list_wants(&list, name) && !api_list_add(call, &list, 0, name, &response.entries[i]))) {
            api_no_memory(call);
            return;
        }
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_open(&call->response_body, "quotas", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_entity_quotas(&call->response_body, list.page[i].item);
    json_close(&call->response_body, ']');
    api_list_end(call);
}

/* ---- changing ---- */

struct quota_edit {
    struct alter_client_quotas_request_entry_data entry;
    struct alter_client_quotas_request_entity_data parts[QUOTA_PARTS_MAX];
    struct alter_client_quotas_request_op_data ops[QUOTA_CHANGES_MAX];
};

/* Reads "set", an object of numbers, or "reset", an array of names. */
static void read_quota_ops(struct json_item list, bool removes, struct quota_edit *edit)
{
    size_t room = (size_t)(QUOTA_CHANGES_MAX - edit->entry.ops_count);
    struct json_item item;

    while (json_next_up_to(&list, removes ? '[' : '{', room, "there are too many quotas", &item)) {
        struct alter_client_quotas_request_op_data *op = &edit->ops[edit->entry.ops_count++];

        op->remove = removes;
        op->key = item.name;
        if (!removes)
            json_double(item, &op->value);
        else if (json_text(item, &op->key) && str_is_null(op->key))
            json_fail(item, "expected the name of a quota");
    }
}

static bool read_quota_edit(struct http_call *call, struct quota_edit *edit)
{
    struct json_item body = api_body(call), entity, set, reset, part;

    JSON_READ_FIELDS(body, {"entity", .item = &entity}, {"set", .item = &set}, {"reset", .item = &reset});
    while (json_next_up_to(&entity, '{', QUOTA_PARTS_MAX, "the entity has too many parts", &part)) {
        edit->parts[edit->entry.entity_count].entity_type = part.name;
        json_text(part, &edit->parts[edit->entry.entity_count++].entity_name);
    }
    read_quota_ops(set, false, edit);
    read_quota_ops(reset, true, edit);
    if (edit->entry.entity_count == 0 || edit->entry.ops_count == 0)
        json_fail(body, "\"entity\" and one of \"set\" and \"reset\" are required");
    return api_body_end(call);
}

static bool check_quota_entity(struct http_call *call, const struct quota_edit *edit)
{
    /* The quotas to set come first. */
    for (int32_t i = 0; i < edit->entry.entity_count && !edit->ops[0].remove; i++) {
        const char *flaw = quota_name_flaw(edit->parts[i].entity_type, edit->parts[i].entity_name);

        if (flaw != NULL) {
            http_problem(call, 422, NULL, "entity", "%s", flaw);
            return false;
        }
    }
    return true;
}

static bool is_edited_entity(const struct quota_edit *edit, const struct metadata_quota *quota)
{
    int32_t same = 0;

    for (int32_t i = 0; i < quota->part_count; i++) {
        for (int32_t k = 0; k < edit->entry.entity_count; k++)
            same += str_equal(quota->parts[i].type, edit->parts[k].entity_type) &&
                    str_equal(quota->parts[i].name, edit->parts[k].entity_name);
    }
    return same == quota->part_count && same == edit->entry.entity_count;
}

static bool is_quota_edit_visible(const struct metadata_image *image, const void *arg)
{
    const struct quota_edit *edit = arg;
    struct arena *arena = arena_new(SIZE_MAX);
    struct metadata_quota *quotas = NULL;
    bool visible = true;
    size_t count = 0;

    if (arena == NULL || !metadata_quotas(image, arena, &quotas, &count))
        count = 0;
    for (int32_t k = 0; k < edit->entry.ops_count && visible; k++) {
        const struct alter_client_quotas_request_op_data *op = &edit->ops[k];

        visible = op->remove;
        for (size_t i = 0; i < count; i++) {
            if (str_equal(quotas[i].key, op->key) && is_edited_entity(edit, &quotas[i]))
                visible = !op->remove && !(quotas[i].value < op->value || quotas[i].value > op->value);
        }
    }
    arena_free(arena);
    return visible;
}

void handle_patch_quotas(struct http_call *call)
{
    struct quota_edit edit = {.entry = {.entity = edit.parts, .ops = edit.ops}};
    const struct alter_client_quotas_request request = {.entries = &edit.entry, .entries_count = 1};
    struct alter_client_quotas_response response;

    if (!read_quota_edit(call, &edit) || !api_require_cluster(call, ACL_ALTER_CONFIGS) ||
        !check_quota_entity(call, &edit) ||
        !local_client_send_or_fail(call, API_ALTER_CLIENT_QUOTAS, 1, &request, &response))
        return;
    if (response.entries_count != 1) {
        http_problem(call, 500, NULL, NULL, "the broker's response has no result for the entity");
    } else if (response.entries[0].error_code != KAFKA_NONE) {
        http_kafka_problem(call, response.entries[0].error_code, response.entries[0].error_message, NULL);
    } else {
        api_await_change(call, is_quota_edit_visible, &edit);
        http_respond(call, 204, API_JSON);
    }
}
