#include "broker/core/group/streams/member_details.h"

#include "msg/streams_group_heartbeat.h"

#include <stdlib.h>

typedef struct streams_group_member_metadata_value_key_value member_tag;
typedef struct streams_group_member_metadata_value_endpoint member_endpoint;

struct details_block {
    member_details details;
    member_endpoint endpoint;
    member_tag tags[]; /* the strings follow */
};

const member_details member_details_blank = {.client_id = {"", 0},
                                             .client_host = {"", 0},
                                             .process_id = {"", 0},
                                             .rebalance_timeout_ms = -1,
                                             .topology_epoch = -1};

static int compare_member_tags(const void *a, const void *b)
{
    return str_compare(((const member_tag *)a)->key, ((const member_tag *)b)->key);
}

static enum pst_status update_member_tags(member_details *details,
                                          const struct streams_group_heartbeat_request *heartbeat,
                                          struct arena *arena)
{
    size_t count = (size_t)heartbeat->client_tags_count;
    member_tag *tags =
        count > MEMBER_DETAILS_BYTES_MAX / sizeof *tags ? NULL : arena_array(arena, count, sizeof *tags);

    if (tags == NULL)
        return PST_FULL;
    for (size_t i = 0; i < count; i++)
        tags[i] =
            (member_tag){.key = heartbeat->client_tags[i].key, .value = heartbeat->client_tags[i].value};
    qsort(tags, count, sizeof *tags, compare_member_tags);
    for (size_t i = 1; i < count; i++)
        if (str_equal(tags[i - 1].key, tags[i].key))
            return PST_INVALID;
    details->client_tags = tags;
    details->client_tags_count = heartbeat->client_tags_count;
    return PST_OK;
}

enum pst_status member_details_update(member_details *details,
                                      const struct streams_group_heartbeat_request *heartbeat,
                                      struct arena *arena)
{
    if (heartbeat->member_epoch == 0)
        details->user_endpoint = NULL;
    if (!str_is_null(heartbeat->instance_id))
        details->instance_id = heartbeat->instance_id;
    if (!str_is_null(heartbeat->rack_id))
        details->rack_id = heartbeat->rack_id;
    if (!str_is_null(heartbeat->process_id))
        details->process_id = heartbeat->process_id;
    if (heartbeat->rebalance_timeout_ms != -1)
        details->rebalance_timeout_ms = heartbeat->rebalance_timeout_ms;
    if (heartbeat->topology != NULL)
        details->topology_epoch = heartbeat->topology->epoch;
    if (heartbeat->user_endpoint != NULL) {
        details->user_endpoint = arena_alloc(arena, sizeof *details->user_endpoint);
        if (details->user_endpoint == NULL)
            return PST_FULL;
        *details->user_endpoint =
            (member_endpoint){heartbeat->user_endpoint->host, heartbeat->user_endpoint->port};
    }
    return heartbeat->client_tags_count < 0 ? PST_OK : update_member_tags(details, heartbeat, arena);
}

bool member_details_equal_endpoints(const member_details *a, const member_details *b)
{
    const member_endpoint *x = a->user_endpoint, *y = b->user_endpoint;

    return x == y || (x != NULL && y != NULL && x->port == y->port && str_equal(x->host, y->host));
}

static bool member_tags_equal(const member_tag *a, const member_tag *b, int32_t count)
{
    for (int32_t i = 0; a != b && i < count; i++)
        if (!str_equal(a[i].key, b[i].key) || !str_equal(a[i].value, b[i].value))
            return false;
    return true;
}

bool member_details_assign_alike(const member_details *a, const member_details *b)
{
    return str_equal(a->process_id, b->process_id) && str_equal(a->rack_id, b->rack_id) &&
           a->topology_epoch == b->topology_epoch && a->client_tags_count == b->client_tags_count &&
           member_tags_equal(a->client_tags, b->client_tags, a->client_tags_count);
}

bool member_details_equal(const member_details *a, const member_details *b)
{
    return member_details_assign_alike(a, b) && member_details_equal_endpoints(a, b) &&
           str_equal(a->instance_id, b->instance_id) && str_equal(a->client_id, b->client_id) &&
           str_equal(a->client_host, b->client_host) && a->rebalance_timeout_ms == b->rebalance_timeout_ms;
}

bool member_details_have_tag(const member_details *details, struct str key)
{
    return details->client_tags_count > 0 &&
           bsearch(&(member_tag){.key = key}, details->client_tags, (size_t)details->client_tags_count,
                   sizeof(member_tag), compare_member_tags) != NULL;
}

size_t member_details_bytes(const member_details *details)
{
    size_t bytes = sizeof(struct details_block) + details->instance_id.length + details->rack_id.length +
                   details->client_id.length + details->client_host.length + details->process_id.length;

    if (details->user_endpoint != NULL)
        bytes += details->user_endpoint->host.length;
    for (int32_t i = 0; i < details->client_tags_count; i++)
        bytes +=
            sizeof(member_tag) + details->client_tags[i].key.length + details->client_tags[i].value.length;
    return bytes;
}

static void move_into_block(struct str *text, char **end)
{
    if (str_is_null(*text))
        return;
    text->at = memcpy(*end, text->at, text->length);
    *end += text->length;
}

member_details *member_details_copy(const member_details *details)
{
    struct details_block *block = malloc(member_details_bytes(details));
    char *end;

    if (block == NULL)
        return NULL;
    end = (char *)(block->tags + details->client_tags_count);
    block->details = *details;
    move_into_block(&block->details.instance_id, &end);
    move_into_block(&block->details.rack_id, &end);
    move_into_block(&block->details.client_id, &end);
    move_into_block(&block->details.client_host, &end);
    move_into_block(&block->details.process_id, &end);
    if (details->user_endpoint != NULL) {
        block->endpoint = *details->user_endpoint;
        block->details.user_endpoint = &block->endpoint;
        move_into_block(&block->endpoint.host, &end);
    }
    block->details.client_tags = block->tags;
    for (int32_t i = 0; i < details->client_tags_count; i++) {
        block->tags[i] = details->client_tags[i];
        move_into_block(&block->tags[i].key, &end);
        move_into_block(&block->tags[i].value, &end);
    }
    qsort(block->tags, (size_t)details->client_tags_count, sizeof *block->tags, compare_member_tags);
    return &block->details;
}
