#include "broker/core/api/admin/filter_wait.h"

#include "broker/core/api/admin/extra_changes_internal.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/copy_notes.h"
#include "common/os/logger.h"

static const char unconfirmed_filter[] =
    "the change is stored, but not all partitions have confirmed it, so the old filter may still decide new "
    "records. Repeat the change until it succeeds; penstock topics describe shows what stops a "
    "partition";
static const char unconfirmed_stop[] =
    "the change is stored, but not all partitions have confirmed that they have stopped copying from the old "
    "source. Check that each partition has a leader";

/* Returns NULL, or the reason. A single node applies a change before it responds, so it waits only for the
 * notes that added partitions would need. */
static const char *find_unconfirmed_part(const struct extra_changes *changes,
                                         const struct extra_change *change,
                                         const struct metadata_image *image)
{
    bool is_cluster = in_cluster(changes->call->env->peers);
    const struct metadata_topic *topic, *old_source;

    if (change->resource->error != KAFKA_NONE ||
        (!change->is_changed[EXTRA_TOPIC_COPY_FILTER] && !change->is_changed[EXTRA_TOPIC_COPY_OF]))
        return NULL;
    topic = metadata_topic_find_by_id(image, &change->topic_id);
    if (topic == NULL)
        return NULL;
    if (is_cluster && filter_change_is_pending(image, topic))
        return unconfirmed_filter;
    old_source = copy_link_source(changes->image, change->resource->name);
    return old_source != NULL &&
                   unlink_is_pending(image, topic, &old_source->id, is_cluster ? 0 : topic->partition_count)
               ? unconfirmed_stop
               : NULL;
}

/* A link whose user lacks a permission confirms nothing, so the request does not wait for it. */
static bool are_filters_confirmed(struct image_wait *base, const struct metadata_image *image)
{
    struct filter_wait *wait = CONTAINER_OF(base, struct filter_wait, wait);

    while (wait->next != NULL &&
           (find_unconfirmed_part(wait->changes, wait->next, image) == NULL ||
            topic_link_state(image, wait->changes->call->env->authorizer, EXTRA_TOPIC_COPY_OF,
                             wait->next->resource->name) != LINK_ALLOWED))
        wait->next = wait->next->next;
    return wait->next == NULL;
}

static void end_filter_wait(struct image_wait *base, const struct metadata_image *image)
{
    struct filter_wait *wait = CONTAINER_OF(base, struct filter_wait, wait);

    for (const struct extra_change *change = wait->changes->first; change != NULL; change = change->next) {
        const char *reason = find_unconfirmed_part(wait->changes, change, image);

        if (reason == NULL)
            continue;
        LOG_WARN("relay.unconfirmed", "topic=%.*s reason=\"%s\"", STR_FORMAT(change->resource->name), reason);
        if (in_cluster(wait->changes->call->env->peers))
            extras_refuse(change->resource, KAFKA_REQUEST_TIMED_OUT, reason);
    }
    wait->done(wait->changes);
}

void filter_wait_begin(struct filter_wait *wait, struct extra_changes *changes,
                       void (*done)(struct extra_changes *changes))
{
    *wait = (struct filter_wait){.wait = {.is_met = are_filters_confirmed, .end = end_filter_wait},
                                 .changes = changes,
                                 .next = changes->first,
                                 .done = done};
    image_wait_begin(changes->call, &wait->wait);
}
