#include "broker/core/request/leaders.h"

#include "protocol/api.h"

#include <stdlib.h>

#define LEADERS_BYTES_MAX (256u << 20)

void leaders_begin(struct leaders *leaders, const struct leader_work *work, const struct api_env *api,
                   const struct principal *user)
{
    *leaders =
        (struct leaders){.work = work, .calls = {.api = api, .user = user, .timeout_ms = PEER_CALL_MS}};
    buf_init(&leaders->items, LEADERS_BYTES_MAX);
}

void leaders_add(struct leaders *leaders, const struct leader_item *item)
{
    buf_append(&leaders->items, item, sizeof *item);
}

static int compare_item_partitions(const void *left, const void *right)
{
    const struct leader_item *a = left, *b = right;

    if (!str_equal(a->topic, b->topic))
        return str_compare(a->topic, b->topic);
    return (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_leader_items(const void *left, const void *right)
{
    const struct leader_item *a = left, *b = right;

    if (a->leader != b->leader)
        return a->leader < b->leader ? -1 : 1;
    if (a->variant != b->variant)
        return a->variant < b->variant ? -1 : 1;
    return compare_item_partitions(a, b);
}

const struct leader_item *leader_items_of(const struct leader_request *request, struct str topic,
                                          int32_t partition, size_t *ret_count)
{
    const struct leader_item key = {.topic = topic, .partition = partition};
    const struct leader_item *end = request->items + request->count;
    const struct leader_item *first =
        bsearch(&key, request->items, request->count, sizeof key, compare_item_partitions);

    *ret_count = 0;
    if (first == NULL)
        return NULL;
    while (first > request->items && compare_item_partitions(first - 1, &key) == 0)
        first--;
    while (first + *ret_count < end && compare_item_partitions(first + *ret_count, &key) == 0)
        ++*ret_count;
    return first;
}

/* ---- the requests; the functions return false if out of memory ---- */

static bool group_items_by_topic(struct leader_request *request, struct arena *arena)
{
    int32_t *partition = arena_array(arena, request->count, sizeof *partition);
    struct leader_topic *topic = NULL;

    request->topics = arena_array(arena, request->count, sizeof *request->topics);
    if (partition == NULL || request->topics == NULL)
        return false;
    for (const struct leader_item *item = request->items; item < request->items + request->count; item++) {
        if (topic == NULL || !str_equal(item->topic, topic->name)) {
            topic = &request->topics[request->topic_count++];
            *topic = (struct leader_topic){.name = item->topic, .partitions = partition};
        } else if (item->partition == item[-1].partition) {
            continue;
        }
        *partition++ = item->partition;
        topic->count++;
    }
    return true;
}

static bool build_leader_call(struct leaders *leaders, struct leader_request *request, struct peer_call *ret)
{
    const struct api *api = api_find(leaders->work->api_key);
    void *body = arena_alloc(leaders->arena, message_struct_size(api->request));

    *ret = (struct peer_call){.broker_id = request->items->leader,
                              .api_key = api->key,
                              .version = leaders->work->version,
                              .request = body,
                              .response = arena_alloc(leaders->arena, message_struct_size(api->response))};
    if (body == NULL || ret->response == NULL || !group_items_by_topic(request, leaders->arena))
        return false;
    message_init(api->request, body);
    return leaders->work->build(leaders, request, body);
}

/* Returns the end of the request that begins with items[from]. */
static size_t end_of_leader_request(const struct leader_item *items, size_t from, size_t count)
{
    size_t to = from;

    while (to < count && items[to].leader == items[from].leader && items[to].variant == items[from].variant)
        to++;
    return to;
}

/* Leaves calls.count at 0 on failure. */
static bool build_leader_calls(struct leaders *leaders)
{
    struct leader_item *items = (void *)leaders->items.at;
    size_t count = leaders->items.length / sizeof *items, request_count = 0;

    if (count == 0 || leaders->items.status != PST_OK)
        return leaders->items.status == PST_OK;
    qsort(items, count, sizeof *items, compare_leader_items);
    for (size_t from = 0; from < count; from = end_of_leader_request(items, from, count))
        request_count++;
    leaders->arena = arena_new(LEADERS_BYTES_MAX);
    if (leaders->arena == NULL)
        return false;
    leaders->requests = arena_array(leaders->arena, request_count, sizeof *leaders->requests);
    leaders->calls.at = arena_array(leaders->arena, request_count, sizeof *leaders->calls.at);
    if (leaders->requests == NULL || leaders->calls.at == NULL)
        return false;
    for (size_t i = 0, from = 0; i < request_count; from += leaders->requests[i++].count) {
        leaders->requests[i].items = items + from;
        leaders->requests[i].count = end_of_leader_request(items, from, count) - from;
        if (!build_leader_call(leaders, &leaders->requests[i], &leaders->calls.at[i]))
            return false;
    }
    leaders->calls.count = request_count;
    return true;
}

/* ---- the results ---- */

static void take_leader_results(struct leaders *leaders)
{
    for (size_t i = 0; i < leaders->calls.count; i++)
        leaders->work->take(leaders, &leaders->requests[i], &leaders->calls.at[i]);
    arena_free(leaders->arena);
    buf_free(&leaders->items);
}

bool leaders_run(struct leaders *leaders)
{
    bool is_built = build_leader_calls(leaders);

    peer_calls_run(&leaders->calls, leaders->arena);
    take_leader_results(leaders);
    return is_built;
}

static void leader_calls_ended(void *arg)
{
    struct leaders *leaders = arg;

    peer_calls_decode(&leaders->calls, leaders->arena);
    take_leader_results(leaders);
    leaders->done(leaders->arg);
}

void leaders_send(struct leaders *leaders, void (*done)(void *arg), void *arg)
{
    leaders->done = done;
    leaders->arg = arg;
    (void)build_leader_calls(leaders);
    peer_calls_send(&leaders->calls, leader_calls_ended, leaders);
}
