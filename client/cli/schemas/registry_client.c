#include "client/cli/schemas/registry_client.h"

#include "client/cli/core/print.h"
#include "client/cli/core/registry_choice.h"
#include "client/cli/core/registry_settings.h"
#include "common/json/json_writer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#define THROTTLE_WAIT_MS_MAX 32000

void *registry_require_memory(void *allocated)
{
    if (allocated == NULL) {
        fputs("penstock: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
    return allocated;
}

const char *registry_keep_text(const struct registry_client *client, struct buf *text)
{
    char *copy = text->status == PST_OK ? arena_str_dup(client->arena, buf_view(text)) : NULL;

    buf_free(text);
    return registry_require_memory(copy);
}

int registry_client_open(struct registry_client *client, const char *url)
{
    struct registry_settings *settings = &client->settings;
    struct buf reason;
    int code = CLI_OK;

    if ((url != NULL && !cli_registry_set("schema.registry.url", str_of(url))) ||
        !cli_registry_move(client->arena, settings)) {
        cli_error(client->cli, "out of memory");
        return CLI_FAILED;
    }
    if (!client->is_source)
        cli_choose_registry(client->cli, settings);
    if (str_of(settings->urls).length == 0)
        return cli_report_missing_registry(client->cli);
    buf_init(&reason, 4096);
    if (registry_settings_check(settings, true, &reason) != PST_OK)
        code = cli_usage(client->cli, "%s%.*s", client->is_source ? "the source: " : "",
                         STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return code;
}

/* ---- paths ---- */

const char *registry_path(const struct registry_client *client, const char *root, struct str subject,
                          const char *rest)
{
    const char *escaped;

    if (str_is_null(subject))
        return registry_require_memory(arena_printf(client->arena, "%s%s", root, rest));
    escaped = schema_subject_escape(client->arena, subject);
    if (escaped == NULL || subject.length == 0) {
        cli_error(client->cli, "the name of a subject is empty or too long");
        exit(EXIT_FAILURE);
    }
    return registry_require_memory(arena_printf(client->arena, "%s/%s%s", root, escaped, rest));
}

const char *registry_version_path(const struct registry_client *client, struct str subject, int64_t version,
                                  const char *query)
{
    char *rest = version == SCHEMA_LATEST
                     ? arena_printf(client->arena, "/versions/latest%s", query)
                     : arena_printf(client->arena, "/versions/%" PRId64 "%s", version, query);

    return registry_path(client, "/subjects", subject, registry_require_memory(rest));
}

const char *registry_id_path(const struct registry_client *client, int64_t id, const char *query)
{
    return registry_require_memory(arena_printf(client->arena, "/schemas/ids/%" PRId64 "%s", id, query));
}

const char *registry_page_path(const struct registry_client *client, const char *path, unsigned offset)
{
    return registry_require_memory(
        arena_printf(client->arena, "%s&offset=%u&limit=%u", path, offset, REGISTRY_PAGE_ITEMS));
}

/* ---- requests ---- */

static struct registry_reply send_to_registry_once(const struct registry_client *client, const char *method,
                                                   const char *path, const char *json)
{
    struct registry_reply reply = {0};
    struct buf body, reason;
    struct str document, proxy_note;

    buf_init(&body, REGISTRY_BODY_BYTES_MAX);
    buf_init(&reason, 4096);
    reply.status = schema_registry_send(&client->settings, method, path, str_of(json), &body, &reason);
    reply.problem = str_of(registry_keep_text(client, &reason));
    document = json_checked(str_of(registry_keep_text(client, &body)));
    if (reply.status == SCHEMA_RESPONSE_TOO_LONG)
        return (struct registry_reply){.problem = STR_LITERAL("the request or response is larger than 1 MB")};
    if (reply.status == 0)
        return reply;
    if (!str_is_null(document))
        reply.json = registry_require_memory(json_tree_parse(document, JSON_ALL_LEVELS, client->arena));
    proxy_note = reply.problem;
    reply.problem = registry_text(
        reply.json, "message", "the response is not a schema registry's; Penstock's URL ends with /registry");
    if (proxy_note.length > 0)
        reply.problem = str_of(registry_require_memory(
            arena_printf(client->arena, "%.*s%.*s", STR_FORMAT(reply.problem), STR_FORMAT(proxy_note))));
    if (reply.status == 200 && reply.json == NULL)
        reply.status = 0;
    return reply;
}

struct registry_reply registry_try(const struct registry_client *client, const char *method, const char *path,
                                   const char *json)
{
    struct registry_reply reply = send_to_registry_once(client, method, path, json);

    for (long ms = 250; reply.status == 429 && ms <= THROTTLE_WAIT_MS_MAX; ms *= 2) {
        nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, NULL);
        reply = send_to_registry_once(client, method, path, json);
    }
    return reply;
}

void registry_report(const struct registry_client *client, const char *path,
                     const struct registry_reply *reply)
{
    const char *who = client->is_source ? "the source: " : "";
    struct str rest = reply->problem;
    struct str line = rest;

    str_next_part(&rest, '\n', &line);
    if (reply->status == 0)
        cli_error(client->cli, "%s%.*s", who, STR_FORMAT(line));
    else
        cli_error(client->cli, "%sstatus %d for %.*s: %.*s", who, reply->status, (int)strcspn(path, "?"),
                  path, STR_FORMAT(line));
    while (str_next_part(&rest, '\n', &line))
        cli_printf(stderr, "  %.*s\n", STR_FORMAT(line));
    if (reply->status == 401)
        fprintf(stderr, "Set basic.auth.user.info=USER:PASSWORD %s.\n",
                client->is_source ? "in the file of --source, which may name no other URL"
                                  : "with -X, -F or a profile");
}

struct json_node *registry_do(const struct registry_client *client, const char *method, const char *path,
                              const char *json)
{
    struct registry_reply reply = registry_try(client, method, path, json);

    if (reply.status == 200)
        return reply.json;
    registry_report(client, path, &reply);
    return NULL;
}

bool registry_get_optional(const struct registry_client *client, const char *path, struct json_node **ret)
{
    struct registry_reply reply = registry_try(client, "GET", path, NULL);

    *ret = reply.status == 200 ? reply.json : NULL;
    if (reply.status == 200 || reply.status == 404)
        return true;
    registry_report(client, path, &reply);
    return false;
}

static struct json_node *get_registry_page(const struct registry_client *client, const char *path,
                                           unsigned offset)
{
    struct json_node *page = registry_do(client, "GET", registry_page_path(client, path, offset), NULL);

    if (page == NULL || json_tree_is(page, '['))
        return page;
    cli_error(client->cli, "the response to %s is not a list", path);
    return NULL;
}

struct json_node *registry_get_list(const struct registry_client *client, const char *path)
{
    struct json_node *list = get_registry_page(client, path, 0);

    for (const struct json_node *page = list; page != NULL && page->count == REGISTRY_PAGE_ITEMS;) {
        struct json_node *last = page->first;

        page = get_registry_page(client, path, list->count);
        if (page == NULL)
            return NULL;
        if (str_equal(page->text, list->text)) /* this registry ignores the offset */
            break;
        while (last->next != NULL)
            last = last->next;
        last->next = page->first;
        list->count += page->count;
    }
    return list;
}

/* ---- responses ---- */

int64_t registry_number(const struct json_node *node)
{
    int64_t number;

    return json_tree_is(node, '0') && str_parse_i64(node->text, &number) && number > 0 ? number : 0;
}

struct str registry_text(const struct json_node *object, const char *name, const char *otherwise)
{
    const struct json_node *member = json_tree_get(object, name);

    return json_tree_is(member, '"') ? member->text : str_of(otherwise);
}

void registry_copy_member(struct buf *to, const struct json_node *object, const char *name)
{
    const struct json_node *member = json_tree_get(object, name);

    if (member == NULL)
        return;
    json_put_name(to, str_of(name));
    json_tree_print(member, (struct json_style){0}, to);
}
