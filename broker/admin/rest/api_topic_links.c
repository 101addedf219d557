#include "broker/admin/rest/api_topic_links.h"

#include "broker/http/context.h"
#include "broker/http/http_call.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/topic_links.h"
#include "broker/request/env.h"
#include "common/text/json_writer.h"

static void put_topic_link(struct http_call *call, const struct metadata_image *image,
                           const struct link_end *end)
{
    bool of_group = end->which == EXTRA_GROUP_DEAD_LETTERS_TOPIC;
    struct buf *to = &call->response_body;
    struct link_description link;

    link_end_describe(end, image, call->admin->api->authorizer, call->principal, &link);
    json_open(to, NULL, '{');
    json_put_text(to, "direction", str_of(end->is_incoming ? "in" : "out"));
    json_put_text(to, "setting", str_of(extra_config_rows[end->which]->name));
    json_put_text(to, "topic", of_group ? str_null() : link.other);
    json_put_text(to, "group", of_group ? link.other : str_null());
    json_put_text(to, "user", link.user);
    json_put_text(to, "problem", str_of(link.problem));
    json_close(to, '}');
}

void api_topic_links_put(struct http_call *call, struct str topic)
{
    const struct metadata_image *image = metadata_acquire(call->admin->api->metadata);
    struct link_ends all;

    if (link_ends_read(image, call->arena, &all)) {
        struct link_ends ends = link_ends_of(&all, topic);

        json_open(&call->response_body, "links", '[');
        for (size_t i = 0; i < ends.count; i++)
            put_topic_link(call, image, &ends.at[i]);
        json_close(&call->response_body, ']');
    } else {
        json_put_null(&call->response_body, "links");
    }
    metadata_release(image);
}
