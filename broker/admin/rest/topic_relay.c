#include "broker/admin/rest/topic_relay.h"

#include "broker/admin/stats/delivery_state.h"
#include "broker/relay/relay.h"
#include "common/text/json_writer.h"

#include <stdlib.h>

static void put_relay_status(struct buf *to, const char *name, const struct relay_status *status)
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
    }
    json_put_text(to, "problem", str_of(status->problem));
    json_close(to, '}');
}

void topic_relay_put(const struct api_env *env, const struct principal *user,
                     const struct metadata_topic *topic, struct buf *to)
{
    unsigned count;
    struct relay_status *statuses = relay_statuses(env->relay, &topic->id, &count);
    struct delivery_state state;

    if (env->peers != NULL)
        put_relay_status(to, "delivery", delivery_state_read(env, user, topic, &state) ? &state.sum : NULL);
    else
        put_relay_status(to, "delivery", count > 0 && !statuses[0].is_copy ? &statuses[0] : NULL);
    put_relay_status(to, "copy", count > 0 && statuses[count - 1].is_copy ? &statuses[count - 1] : NULL);
    free(statuses);
}
