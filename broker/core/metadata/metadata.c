#include "broker/core/metadata/metadata_internal.h"

#include "broker/core/metadata/files/local_source.h"
#include "broker/core/peers/in_cluster.h"
#include "common/bug.h"
#include "common/os/assertions.h"
#include "common/os/delay_point.h"
#include "common/os/folder.h"
#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- lifecycle ---- */

void metadata_close(struct metadata *md)
{
    if (md != NULL)
        md->provider->close(md);
}

enum pst_status metadata_base_init(struct metadata *md, const struct metadata_provider *provider,
                                   const struct metadata_settings *settings)
{
    md->provider = provider;
    pthread_mutex_init(&md->image_lock, NULL);
    monotonic_cond_init(&md->image_changed);
    list_init(&md->completed);
    list_init(&md->extra_reservations);
    atomic_init(&md->broker_epoch, -1);
    atomic_init(&md->seen_offset, -1);
    md->settings = *settings;
    md->settings.cluster_id = str_dup(str_of(settings->cluster_id));
    md->settings.dir = str_dup(str_of(settings->dir));
    if (md->settings.snapshot_bytes == 0)
        md->settings.snapshot_bytes = METADATA_SNAPSHOT_BYTES;
    return md->settings.cluster_id == NULL || md->settings.dir == NULL ? PST_NOMEM : PST_OK;
}

void metadata_base_free(struct metadata *md)
{
    metadata_release(md->image);
    pthread_cond_destroy(&md->image_changed);
    pthread_mutex_destroy(&md->image_lock);
    free((char *)(uintptr_t)md->settings.cluster_id);
    free((char *)(uintptr_t)md->settings.dir);
}

bool metadata_was_standalone(const char *dir, int32_t node_id)
{
    char path[PATH_BYTES];

    /* a broker with controllers is never the leader of this log */
    return local_quorum_number(path_join(path, dir, METADATA_DIR_NAME), "leaderId") == node_id;
}

const char *metadata_cluster_id(const struct metadata *md)
{
    return md->settings.cluster_id;
}

bool metadata_is_standalone(const struct metadata *md)
{
    return !in_cluster(md->settings.peers);
}

bool metadata_is_offline(const struct metadata *md)
{
    return md->provider->is_offline(md);
}

enum pst_status metadata_snapshot(struct metadata *md)
{
    return md->provider->snapshot(md);
}

/* ---- images ---- */

const struct metadata_image *metadata_acquire(struct metadata *md)
{
    const struct metadata_image *image;

    pthread_mutex_lock(&md->image_lock);
    image = md->image;
    metadata_hold(image);
    pthread_mutex_unlock(&md->image_lock);
    return image;
}

void metadata_await_newer(struct metadata *md, const struct metadata_image *image, int64_t timeout_us)
{
    pthread_mutex_lock(&md->image_lock);
    if (md->image == image)
        monotonic_cond_wait_for(&md->image_changed, &md->image_lock, timeout_us);
    pthread_mutex_unlock(&md->image_lock);
}

static enum pst_status add_subscription(struct metadata *md, struct subscription subscription)
{
    if (md->subscription_count == METADATA_SUBSCRIBERS_MAX)
        return PST_FULL;
    md->subscriptions[md->subscription_count++] = subscription;
    return PST_OK;
}

enum pst_status metadata_subscribe(struct metadata *md, metadata_subscriber subscriber, void *arg)
{
    return add_subscription(md, (struct subscription){subscriber, arg, false});
}

enum pst_status metadata_subscribe_early(struct metadata *md, metadata_subscriber subscriber, void *arg)
{
    return add_subscription(md, (struct subscription){subscriber, arg, true});
}

void metadata_publish(struct metadata *md, struct image_change *change)
{
    const struct metadata_image *old = md->image;

    ASSERT_OWNER(md);
    /* The backup must learn of a topic's deletion before the coordinators act on it. */
    for (unsigned i = md->subscription_count; i-- > 0;)
        if (md->subscriptions[i].is_early)
            md->subscriptions[i].subscriber(md->subscriptions[i].arg, change->next, &change->delta);
    pthread_mutex_lock(&md->image_lock);
    md->image = change->next;
    pthread_mutex_unlock(&md->image_lock);
    change->next = NULL;
    for (unsigned i = 0; i < md->subscription_count; i++) {
        if (md->subscriptions[i].is_early)
            continue;
        delay_point(DELAY_IMAGE);
        md->subscriptions[i].subscriber(md->subscriptions[i].arg, md->image, &change->delta);
    }
    metadata_note_seen(md, md->image->offset);
    pthread_cond_broadcast(&md->image_changed);
    metadata_release(old);
}

void metadata_note_seen(struct metadata *md, int64_t offset)
{
    atomic_store_explicit(&md->seen_offset, offset, memory_order_release);
}

int64_t metadata_seen_offset(const struct metadata *md)
{
    return atomic_load_explicit(&md->seen_offset, memory_order_acquire);
}

/* ---- completions ---- */

void metadata_complete(struct metadata *md, struct metadata_op *op)
{
    ASSERT_OWNER(md);
    list_push_back(&md->completed, &op->link);
    if (md->is_completing)
        return;
    md->is_completing = true;
    while (!list_is_empty(&md->completed)) {
        struct metadata_op *next = CONTAINER_OF(md->completed.next, struct metadata_op, link);

        list_remove(&next->link);
        next->done(next);
    }
    md->is_completing = false;
}

void metadata_complete_with(struct metadata *md, struct metadata_op *op, enum kafka_error error,
                            const char *text)
{
    op->error = error;
    op->error_text = text;
    metadata_complete(md, op);
}

/* ---- the broker's registration ---- */

void metadata_note_directories(struct metadata *md, const struct metadata_registration *registration)
{
    BUG_ON(registration->directory_count > DIRECTORIES_MAX);
    if (registration->directory_count > 0)
        memcpy(md->directories, registration->directories,
               registration->directory_count * sizeof(struct uuid));
    md->directory_count = registration->directory_count;
}

void metadata_register(struct metadata *md, const struct metadata_registration *registration,
                       struct metadata_op *op)
{
    md->provider->register_broker(md, registration, op);
}

void metadata_unfence(struct metadata *md, struct metadata_op *op)
{
    md->provider->unfence(md, op);
}

void metadata_leave(struct metadata *md, int64_t timeout_ms, struct metadata_op *op)
{
    md->provider->leave(md, timeout_ms, op);
}

bool metadata_is_first_active(const struct metadata *md, const struct metadata_image *image)
{
    for (unsigned i = 0; i < metadata_broker_count(image) && !metadata_is_standalone(md); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!broker->fenced && !broker->shutting_down)
            return broker->id == md->settings.node_id;
    }
    return metadata_is_standalone(md);
}

int64_t metadata_broker_epoch(const struct metadata *md)
{
    return atomic_load_explicit(&md->broker_epoch, memory_order_relaxed);
}

void metadata_note_offline_directory(struct metadata *md, const struct uuid *directory)
{
    md->provider->note_offline_directory(md, directory);
}

void metadata_note_cordoned_directories(struct metadata *md, const struct uuid *directories, unsigned count)
{
    BUG_ON(count > DIRECTORIES_MAX);
    md->provider->note_cordoned_directories(md, directories, count);
}

/* ---- operations that each provider implements ---- */

void metadata_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_op *op)
{
    md->provider->create_topics(md, topics, count, validate_only, arena, op);
}

void metadata_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                                 unsigned count, struct metadata_op *op)
{
    md->provider->assign_directories(md, assignments, count, op);
}

void metadata_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                  unsigned count, struct metadata_op *op)
{
    md->provider->raise_leader_epochs(md, epochs, count, op);
}

void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_op *op)
{
    md->provider->allocate_producer_ids(md, ret_first, op);
}

void metadata_store_extra_configs(struct metadata *md, const struct metadata_config *configs, unsigned count,
                                  struct arena *arena, struct metadata_op *op)
{
    metadata_store_configs(md, METADATA_RESOURCE_BROKER, STR_LITERAL(""), configs, count, arena, op);
}

void metadata_store_configs(struct metadata *md, enum metadata_resource type, struct str name,
                            const struct metadata_config *configs, unsigned count, struct arena *arena,
                            struct metadata_op *op)
{
    md->provider->store_configs(md, type, name, configs, count, arena, op);
}
