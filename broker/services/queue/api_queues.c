#include "broker/services/queue/api_queues.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "broker/services/queue/queue_input.h"
#include "common/json/json_writer.h"
#include "protocol/ops/queue/queue.h"
#include "protocol/ops/queue/status.h"
#include "protocol/ops/queue/subscription.h"

#include <inttypes.h>

#define QUEUE_ARENA_BYTES (32u << 20)
#define CHANGE_MS         10000
#define STATUS_MS         3000

struct queue_admin_call {
    struct http_call *call;
    struct http_sender sender;
    struct queue_client client;
};

/* ---- requests in the user's name ---- */

static void run_queue_admin(struct http_call *call, void (*run)(struct queue_admin_call *admin))
{
    struct queue_admin_call admin = {.call = call, .sender = http_sender_of(call, 2 * CHANGE_MS)};

    admin.client = (struct queue_client){&admin.sender.base, arena_new(QUEUE_ARENA_BYTES), CHANGE_MS};
    if (admin.client.arena == NULL)
        api_no_memory(call);
    else
        run(&admin);
    arena_free(admin.client.arena);
}

static void respond_with_queue_failure(const struct queue_admin_call *admin)
{
    const struct queue_client *client = &admin->client;

    if (client->error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        http_problem(admin->call, 503, kafka_error_name(client->error), NULL, "%s", client->problem);
    else
        http_kafka_problem(admin->call, client->error, str_of(client->problem), NULL);
}

/* ---- showing ---- */

static void put_queue_object(struct queue_admin_call *admin, struct str name,
                             const struct queue_description *found, const struct queue_status *status)
{
    struct buf *to = &admin->call->response_body;

    json_open(to, NULL, '{');
    json_put_text(to, "name", name);
    json_put_bool(to, "complete", found->is_complete);
    json_put_bool(to, "blocked", found->is_blocked);
    json_put_bool(to, "paused", found->is_paused);
    if (!str_is_null(found->filter))
        json_put_text(to, "filter", found->filter);
    queue_rules_put(&found->rules, to);
    subscription_put_problem(&admin->client, name, &found->rules, to);
    queue_status_put(status, to);
    json_close(to, '}');
}

/* A user who may see only the status gets no rules. */
static bool describe_for_user(struct queue_admin_call *admin, const struct metadata_image *image,
                              struct str name, struct queue_description *ret)
{
    bool sees_rules = api_may(admin->call, ACL_DESCRIBE_CONFIGS, ACL_GROUP, name);
    char room[QUEUE_TOPIC_BYTES];

    for (enum queue_topic which = QUEUE_JOBS; which < QUEUE_TOPIC_COUNT && sees_rules; which++) {
        struct str topic = queue_topic_name(name, which, room);

        sees_rules = api_may(admin->call, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, topic) &&
                     api_may(admin->call, ACL_DESCRIBE, ACL_TOPIC, topic);
    }
    *ret = (struct queue_description){.is_complete = queue_is_ready(image, name),
                                      .is_paused =
                                          extra_config_number(image, EXTRA_GROUP_QUEUE_PAUSED, name) != 0};
    ret->is_blocked =
        ret->is_complete && queue_links_are_stopped(image, admin->call->admin->api->authorizer, name);
    arena_clear(admin->client.arena);
    return (!sees_rules && topic_is_of_queue(image, name, QUEUE_JOBS)) ||
           queue_describe(&admin->client, name, ret);
}

static void respond_with_queue(struct queue_admin_call *admin, int http_status)
{
    struct http_call *call = admin->call;
    const struct metadata_image *image = api_image(call);
    struct queue_description found;
    struct queue_status status;

    if (image == NULL)
        return;
    if (!describe_for_user(admin, image, call->values[0], &found)) {
        respond_with_queue_failure(admin);
        return;
    }
    admin->sender.timeout_ms = STATUS_MS;
    queue_status_read(&admin->sender.base, &call->values[0], 1, &status);
    queue_status_name_holders(&admin->sender.base, call->arena, &status, 1);
    put_queue_object(admin, call->values[0], &found, &status);
    http_respond(call, http_status, API_JSON);
}

static void show_named_queue(struct queue_admin_call *admin)
{
    respond_with_queue(admin, 200);
}

void handle_get_queue(struct http_call *call)
{
    if (api_require(call, ACL_DESCRIBE, ACL_TOPIC, call->values[0]))
        run_queue_admin(call, show_named_queue);
}

/* Returns the names on the page, or NULL if out of memory. */
static struct str *select_queue_page(struct http_call *call, const struct metadata_image *image,
                                     struct api_list *list)
{
    struct str name, *names;

    for (unsigned cursor = 0; queue_next(image, &cursor, &name);) {
        if (api_list_wants(list, name) && api_may(call, ACL_DESCRIBE, ACL_TOPIC, name) &&
            !api_list_add(call, list, 0, name, NULL))
            return NULL;
    }
    api_list_select_page(list);
    names = arena_array(call->arena, list->page_count, sizeof *names);
    for (size_t i = 0; names != NULL && i < list->page_count; i++)
        names[i] = list->page[i].name;
    return names;
}

static void show_queue_page(struct queue_admin_call *admin)
{
    struct http_call *call = admin->call;
    const struct metadata_image *image = api_image(call);
    struct queue_description found;
    struct queue_status *statuses;
    struct api_list list;
    struct str *names;

    if (image == NULL || !api_list_begin(call, false, &list))
        return;
    names = select_queue_page(call, image, &list);
    statuses = names == NULL ? NULL : arena_array(call->arena, list.page_count, sizeof *statuses);
    if (statuses == NULL) {
        api_no_memory(call);
        return;
    }
    admin->sender.timeout_ms = STATUS_MS;
    queue_status_read(&admin->sender.base, names, list.page_count, statuses);
    queue_status_name_holders(&admin->sender.base, call->arena, statuses, list.page_count);
    api_list_open(call, &list);
    json_open(&call->response_body, "queues", '[');
    for (size_t i = 0; i < list.page_count; i++) {
        (void)describe_for_user(admin, image, names[i],
                                &found); /* if it fails, the queue is shown without rules */
        put_queue_object(admin, names[i], &found, &statuses[i]);
    }
    json_close(&call->response_body, ']');
    api_list_end(call);
}

void handle_get_queues(struct http_call *call)
{
    run_queue_admin(call, show_queue_page);
}

/* ---- changing ---- */

static void read_rule_value(struct json_item value, enum queue_rule rule, struct buf *to)
{
    struct json_item step;
    int64_t number;
    bool is_on;

    if (rule == QUEUE_ORDERED) {
        if (json_bool(value, &is_on))
            buf_append_text(to, is_on ? "true" : "false");
    } else if (rule == QUEUE_BACKOFF_MS) {
        while (json_next(&value, '[', &step) && json_number(step, &number))
            buf_printf(to, "%s%" PRId64, to->length > 0 ? "," : "", number);
    } else if (json_number(value, &number)) {
        buf_printf(to, "%" PRId64, number);
    }
}

static void read_queue_rule(struct json_item value, enum queue_rule rule, struct queue_rules *rules)
{
    const char *fault;
    struct buf text;

    buf_init(&text, 4 * QUEUE_RULE_BYTES);
    read_rule_value(value, rule, &text);
    fault = text.status == PST_OK ? queue_rule_set(rules, rule, buf_view(&text)) : "a rule is too long";
    if (fault != NULL)
        json_fail(value, fault);
    buf_free(&text);
}

static bool read_queue_rules(struct http_call *call, struct queue_rules *ret)
{
    struct json_item body, field;

    if (call->body.length == 0)
        return true;
    for (body = api_body(call); json_next(&body, '{', &field);) {
        if (json_is_null(field))
            continue;
        if (str_equal_text(field.name, "from"))
            json_text(field, &ret->from);
        else if (str_equal_text(field.name, "where"))
            json_text(field, &ret->where);
        else if (queue_rule_find(field.name) == QUEUE_RULE_COUNT)
            json_fail(field, json_unknown_field);
        else
            read_queue_rule(field, queue_rule_find(field.name), ret);
    }
    return api_body_end(call);
}

static void put_queue_of_call(struct queue_admin_call *admin)
{
    struct str name = admin->call->values[0];
    struct queue_description found;
    struct queue_rules rules = {0};
    bool is_new = false;

    if (!read_queue_rules(admin->call, &rules))
        return;
    if ((!api_flag(admin->call, "must_exist") || queue_describe(&admin->client, name, &found)) &&
        queue_put(&admin->client, name, &rules, &is_new))
        respond_with_queue(admin, is_new ? 201 : 200);
    else
        respond_with_queue_failure(admin);
}

void handle_put_queue(struct http_call *call)
{
    if (api_require(call, ACL_ALTER_CONFIGS, ACL_GROUP, call->values[0]))
        run_queue_admin(call, put_queue_of_call);
}

static void delete_queue_of_call(struct queue_admin_call *admin)
{
    if (queue_delete(&admin->client, admin->call->values[0]))
        http_respond(admin->call, 204, NULL);
    else
        respond_with_queue_failure(admin);
}

void handle_delete_queue(struct http_call *call)
{
    if (api_require(call, ACL_DELETE, ACL_GROUP, call->values[0]))
        run_queue_admin(call, delete_queue_of_call);
}

/* ---- operating ---- */

static void respond_to_operation(struct queue_admin_call *admin, bool is_done)
{
    if (is_done)
        http_respond(admin->call, 204, NULL);
    else
        respond_with_queue_failure(admin);
}

static void pause_queue_of_call(struct queue_admin_call *admin)
{
    respond_to_operation(admin, queue_set_paused(&admin->client, admin->call->values[0], true));
}

static void resume_queue_of_call(struct queue_admin_call *admin)
{
    respond_to_operation(admin, queue_set_paused(&admin->client, admin->call->values[0], false));
}

static void purge_queue_of_call(struct queue_admin_call *admin)
{
    respond_to_operation(admin, queue_purge(&admin->client, admin->call->values[0]));
}

/* The body is empty or {}, so that a field of a later release cannot be ignored. That includes null,
 * which Go writes for an empty list: an empty choice of jobs must not purge them all. */
static void operate_queue(struct http_call *call, enum acl_operation operation, enum acl_resource resource,
                          void (*run)(struct queue_admin_call *admin))
{
    const struct metadata_image *image =
        api_require(call, operation, resource, call->values[0]) ? api_image(call) : NULL;
    struct json_item body, field;

    if (image == NULL || !queue_require_ready(call, image)) /* the response has freed the call */
        return;
    if (call->body.length > 0) {
        body = api_body(call);
        if (json_next(&body, '{', &field))
            json_fail(field, json_unknown_field);
        if (!api_body_end(call))
            return;
    }
    run_queue_admin(call, run);
}

void handle_pause_queue(struct http_call *call)
{
    operate_queue(call, ACL_ALTER_CONFIGS, ACL_GROUP, pause_queue_of_call);
}

void handle_resume_queue(struct http_call *call)
{
    operate_queue(call, ACL_ALTER_CONFIGS, ACL_GROUP, resume_queue_of_call);
}

void handle_purge_queue(struct http_call *call)
{
    operate_queue(call, ACL_DELETE, ACL_TOPIC, purge_queue_of_call);
}

/* ---- for the routes below a queue ---- */

bool api_enter_queue_topic(struct http_call *call, enum queue_topic which, enum acl_operation operation)
{
    char *room = arena_alloc(call->arena, QUEUE_TOPIC_BYTES);
    const struct metadata_image *image;
    struct str topic;

    if (room == NULL) {
        api_no_memory(call);
        return false;
    }
    topic = queue_topic_name(call->values[0], which, room);
    image = api_require(call, operation, ACL_TOPIC, topic) ? api_image(call) : NULL;
    if (image == NULL || !queue_require_ready(call, image))
        return false;
    call->values[0] = topic;
    return true;
}
