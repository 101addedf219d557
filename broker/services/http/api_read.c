#include "broker/services/http/api_read.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/env.h"
#include "broker/core/security/audit.h"
#include "broker/core/security/authorizer.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/text/setting_mistakes.h"
#include "common/text/units.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ITEMS_AT_FIRST 256u
#define NO_KAFKA_API   (-1) /* the audit log prints api=HTTP */

/* ---- parameters ---- */

bool api_number(struct http_call *call, const char *name, int64_t initial, int64_t min, int64_t max,
                int64_t *ret)
{
    struct str text = http_query_find(&call->query, name);

    *ret = initial;
    if (text.length == 0 || (str_parse_i64(text, ret) && *ret >= min && *ret <= max))
        return true;
    http_problem(call, 400, NULL, name, "%s: expected an integer from %" PRId64 " to %" PRId64, name, min,
                 max);
    return false;
}

bool api_segment_number(struct http_call *call, unsigned index, int64_t max, int64_t *ret)
{
    if (str_parse_i64(call->values[index], ret) && *ret >= 0 && *ret <= max)
        return true;
    http_problem(call, 404, NULL, NULL, "path not found: '%.*s' must be a number",
                 STR_FORMAT(call->values[index]));
    return false;
}

bool api_flag(const struct http_call *call, const char *name)
{
    return http_query_flag(&call->query, name);
}

/* ---- bodies ---- */

struct json_item api_body(struct http_call *call)
{
    return json_reader_open(&call->body_reader, (char *)(uintptr_t)call->body.at, call->body.length);
}

#define INVALID_BODY "invalid request body (see /api/v1/openapi.json): "

bool api_body_end(struct http_call *call)
{
    const struct json_reader *reader = &call->body_reader;
    char name[101];

    if (reader->problem == NULL)
        return true;
    if (str_is_null(reader->name)) {
        http_problem(call, 400, NULL, NULL, INVALID_BODY "%s", reader->problem);
        return false;
    }
    snprintf(name, sizeof name, "%.*s", STR_FORMAT(reader->name));
    if (reader->problem == json_unknown_field)
        http_problem(call, 400, NULL, name, INVALID_BODY "%s, '%s'", json_unknown_field, name);
    else
        http_problem(call, 400, NULL, name, INVALID_BODY "%s: %s", name, reader->problem);
    return false;
}

bool api_body_text(struct http_call *call, const char *member, const char *missing, struct str *ret)
{
    JSON_READ_FIELDS(api_body(call), {member, .text = ret, .if_missing = missing});
    return api_body_end(call);
}

static void release_held_image(void *arg)
{
    metadata_release(arg);
}

const struct metadata_image *api_image(struct http_call *call)
{
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);

    if (arena_on_clear(call->arena, release_held_image, (void *)(uintptr_t)image) == PST_OK)
        return image;
    metadata_release(image);
    api_no_memory(call);
    return NULL;
}

bool api_await_change(const struct http_call *call,
                      bool (*is_visible)(const struct metadata_image *image, const void *arg),
                      const void *arg)
{
    const struct api_env *env = call->admin->api;
    int64_t end_us = clock_monotonic_us(env->clock) + API_CHANGE_WAIT_MS * INT64_C(1000);

    for (;;) {
        const struct metadata_image *image = metadata_acquire(env->metadata);
        bool visible = is_visible(image, arg);
        int64_t left_us = end_us - clock_monotonic_us(env->clock);
        bool waits = !visible && in_cluster(env->peers) && left_us > 0;

        if (waits)
            metadata_await_newer(env->metadata, image, left_us);
        metadata_release(image);
        if (!waits)
            return visible;
    }
}

/* ---- permissions ---- */

bool api_may(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
             struct str name)
{
    return authorize(call->admin->api->authorizer, call->principal, operation, resource, name);
}

bool api_may_cluster(const struct http_call *call, enum acl_operation operation)
{
    return api_may(call, operation, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

bool api_require_audit(struct http_call *call)
{
    if (!audit_is_blocked())
        return true;
    http_problem(call, 503, NULL, NULL, AUDIT_BLOCKED_TEXT);
    return false;
}

void api_audit_refusal(const struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                       struct str name)
{
    authorizer_audit(call->admin->api->authorizer, NO_KAFKA_API, call->principal, operation, resource, name);
}

bool api_require(struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                 struct str name)
{
    enum kafka_error error = resource == ACL_TOPIC    ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                             : resource == ACL_GROUP  ? KAFKA_GROUP_AUTHORIZATION_FAILED
                             : resource == ACL_TXN_ID ? KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                                                      : KAFKA_CLUSTER_AUTHORIZATION_FAILED;

    if (api_may(call, operation, resource, name))
        return true;
    api_audit_refusal(call, operation, resource, name);
    http_problem(call, 403, kafka_error_name(error), NULL, "%.*s needs the permission %s for %s '%.*s'",
                 STR_FORMAT(call->principal->name), acl_code_name(ACL_FIELD_OPERATION, operation),
                 acl_code_name(ACL_FIELD_RESOURCE, resource), STR_FORMAT(name));
    return false;
}

bool api_require_cluster(struct http_call *call, enum acl_operation operation)
{
    return api_require(call, operation, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

/* ---- lists ---- */

/* Parses the previous page's `next`: "NAME", or "RANK NAME" in a ranked list. */
static bool read_after(struct api_list *list, struct str text)
{
    struct str rank;

    if (list->ranked && !(str_take_until(&text, ' ', &rank) && str_parse_i64(rank, &list->after.rank)))
        return false;
    list->after.name = text;
    return true;
}

bool api_list_begin(struct http_call *call, bool ranked, struct api_list *ret)
{
    struct str after = http_query_find(&call->query, "after");
    int64_t limit;

    *ret = (struct api_list){.find = http_query_find(&call->query, "find"), .ranked = ranked};
    if (!api_number(call, "limit", API_LIMIT, 1, API_LIMIT_MAX, &limit))
        return false;
    ret->limit = (size_t)limit;
    ret->continued = after.length > 0;
    if (ret->continued && !read_after(ret, after)) {
        http_problem(call, 400, NULL, "after", "after: expected the \"next\" value of the previous page");
        return false;
    }
    return true;
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static bool begins_with(const char *at, struct str wanted)
{
    for (size_t i = 0; i < wanted.length; i++) {
        if (lower(at[i]) != lower(wanted.at[i]))
            return false;
    }
    return true;
}

bool api_list_wants(const struct api_list *list, struct str name)
{
    if (list->find.length == 0)
        return true;
    for (size_t i = 0; i + list->find.length <= name.length; i++) {
        if (begins_with(name.at + i, list->find))
            return true;
    }
    return false;
}

static bool make_room_for_item(struct http_call *call, struct api_list *list)
{
    size_t capacity = list->capacity == 0 ? ITEMS_AT_FIRST : 2 * list->capacity;
    struct api_item *items;

    if (list->count < list->capacity)
        return true;
    items = arena_array(call->arena, capacity, sizeof *items);
    if (items == NULL)
        return false;
    if (list->count > 0)
        memcpy(items, list->items, list->count * sizeof *items);
    list->items = items;
    list->capacity = capacity;
    return true;
}

bool api_list_add(struct http_call *call, struct api_list *list, int64_t rank, struct str name,
                  const void *item)
{
    if (!make_room_for_item(call, list))
        return false;
    list->items[list->count++] = (struct api_item){.rank = rank, .name = name, .item = item};
    return true;
}

static int compare_listed(const void *a, const void *b)
{
    const struct api_item *one = a;
    const struct api_item *other = b;

    if (one->rank != other->rank)
        return one->rank > other->rank ? -1 : 1;
    return str_compare(one->name, other->name);
}

static void swap_items(struct api_item *one, struct api_item *other)
{
    struct api_item kept = *one;

    *one = *other;
    *other = kept;
}

/* Quickselect: moves the first `wanted` items to the front, unsorted. A full sort would take most of the
 * request's time. */
static void select_first(struct api_item *items, size_t count, size_t wanted)
{
    while (wanted > 0 && wanted < count) {
        size_t smaller = 0;

        swap_items(&items[count / 2], &items[count - 1]);
        for (size_t i = 0; i + 1 < count; i++) {
            if (compare_listed(&items[i], &items[count - 1]) < 0)
                swap_items(&items[i], &items[smaller++]);
        }
        swap_items(&items[smaller], &items[count - 1]);
        if (wanted <= smaller) {
            count = smaller;
        } else {
            items += smaller + 1;
            count -= smaller + 1;
            wanted -= smaller + 1;
        }
    }
}

void api_list_select_page(struct api_list *list)
{
    size_t left = 0; /* items on this page and the following ones */

    for (size_t i = 0; i < list->count; i++) {
        if (!list->continued || compare_listed(&list->items[i], &list->after) > 0)
            swap_items(&list->items[i], &list->items[left++]);
    }
    list->page = list->items;
    list->page_count = left < list->limit ? left : list->limit;
    list->at_end = left <= list->limit;
    select_first(list->items, left, list->page_count);
    if (list->page_count > 0)
        qsort(list->items, list->page_count, sizeof *list->items, compare_listed);
}

void api_list_open(struct http_call *call, const struct api_list *list)
{
    struct str next = str_null();

    if (!list->at_end) {
        const struct api_item *last = &list->page[list->page_count - 1];

        next =
            !list->ranked
                ? last->name
                : str_of(arena_printf(call->arena, "%" PRId64 " %.*s", last->rank, STR_FORMAT(last->name)));
    }
    json_open(&call->response_body, NULL, '{');
    json_put_number(&call->response_body, "total", (int64_t)list->count);
    json_put_text(&call->response_body, "next", next);
}

void api_list_end(struct http_call *call)
{
    json_close(&call->response_body, '}');
    api_respond(call);
}

void api_respond(struct http_call *call)
{
    buf_put_u8(&call->response_body, '\n');
    http_respond(call, 200, API_JSON);
}

void api_no_memory(struct http_call *call)
{
    http_problem(call, 500, NULL, NULL, "out of memory");
}

bool api_convert_units(struct http_call *call, struct str setting, struct str *value)
{
    const char *name, *text, *converted;
    char *number;

    if (str_is_null(*value))
        return true;
    name = arena_str_dup(call->arena, setting);
    text = arena_str_dup(call->arena, *value);
    number = arena_alloc(call->arena, UNITS_TEXT_BYTES);
    if (name == NULL || text == NULL || number == NULL) {
        api_no_memory(call);
        return false;
    }
    converted = strlen(text) == value->length ? units_convert_setting(name, text, number) : text;
    if (converted == NULL)
        http_problem(call, 422, kafka_error_name(KAFKA_INVALID_CONFIG), name, "%s=%s: %s", name, text,
                     setting_unit_mistake(name, text));
    else if (converted == number)
        *value = str_of(number);
    return converted != NULL;
}
