#include "broker/services/admin/rest/topic_relay.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/services/admin/stats/delivery_state.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_call.h"
#include "broker/services/relay/problems.h"
#include "broker/services/relay/relay.h"
#include "common/json/json_writer.h"

#include <stdlib.h>

/* A link that may not move records tells nothing about its target. */
static const char *find_delivery_warning(const struct api_env *env, const struct metadata_topic *topic,
                                         const struct relay_status *status)
{
    const struct metadata_image *image = metadata_acquire(env->metadata);
    struct str name = extra_config_text(image, EXTRA_TOPIC_DELIVER_TO, metadata_topic_name(topic));
    const struct metadata_topic *target = name.length == 0 ? NULL : metadata_topic_find(image, name);
    bool differs = target != NULL && target->partition_count != topic->partition_count &&
                   !topic_is_of_queue(image, metadata_topic_name(topic), QUEUE_DELAYED);

    metadata_release(image);
    return differs && status->problem == NULL ? relay_partitions_warning : NULL;
}

static void put_relay_status(const struct api_env *env, const struct metadata_topic *topic, struct buf *to,
                             const char *name, const struct relay_status *status)
{
    if (status == NULL) {
        json_put_null(to, name);
        return;
    }
    json_open(to, name, '{');
    json_put_number(to, "partitions", status->partitions);
    json_put_known(to, status->is_copy ? "lag" : "waiting", status->waiting);
    json_put_number(to, status->is_copy ? "copied" : "delivered", status->moved);
    if (!status->is_copy) {
        json_put_known(to, "next_due_ms", status->next_due_ms == INT64_MAX ? -1 : status->next_due_ms);
        json_put_known(to, "lateness_ms", status->lateness_ms);
        json_put_text(to, "warning", str_of(find_delivery_warning(env, topic, status)));
    }
    json_put_text(to, "problem", str_of(status->problem));
    json_close(to, '}');
}

void topic_relay_put(const struct api_env *env, const struct principal *user,
                     const struct metadata_topic *topic, struct buf *to)
{
    unsigned count;
    struct relay_status *statuses = relay_statuses(relay_of(env), &topic->id, &count);
    struct delivery_state state;

    if (in_cluster(env->peers))
        put_relay_status(env, topic, to, "delivery",
                         delivery_state_read(env, user, topic, &state) ? &state.sum : NULL);
    else
        put_relay_status(env, topic, to, "delivery", count > 0 && !statuses[0].is_copy ? &statuses[0] : NULL);
    put_relay_status(env, topic, to, "copy",
                     count > 0 && statuses[count - 1].is_copy ? &statuses[count - 1] : NULL);
    free(statuses);
}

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

void topic_links_put(struct http_call *call, struct str topic)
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
