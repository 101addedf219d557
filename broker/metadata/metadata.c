#include "broker/metadata/metadata_internal.h"

#include "broker/metadata/local_log.h"
#include "common/bug.h"
#include "common/os/delay_point.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- lifecycle ---- */

enum pst_status metadata_open(const struct metadata_settings *settings, struct metadata **ret,
                              char **ret_text)
{
    *ret_text = NULL;
    return settings->peers == NULL ? md_local_open(settings, ret, ret_text)
                                   : md_quorum_open(settings, ret, ret_text);
}

void metadata_close(struct metadata *md)
{
    if (md != NULL)
        md->provider->close(md);
}

enum pst_status md_begin(struct metadata *md, const struct metadata_provider *provider,
                         const struct metadata_settings *settings)
{
    md->provider = provider;
    pthread_mutex_init(&md->image_lock, NULL);
    list_init(&md->answered);
    atomic_init(&md->broker_epoch, -1);
    atomic_init(&md->seen_offset, -1);
    md->settings = *settings;
    md->settings.cluster_id = str_dup(str_of(settings->cluster_id));
    md->settings.dir = str_dup(str_of(settings->dir));
    if (md->settings.snapshot_bytes == 0)
        md->settings.snapshot_bytes = METADATA_SNAPSHOT_BYTES;
    return md->settings.cluster_id == NULL || md->settings.dir == NULL ? PST_NOMEM : PST_OK;
}

void md_end(struct metadata *md)
{
    metadata_release(md->image);
    pthread_mutex_destroy(&md->image_lock);
    free((char *)(uintptr_t)md->settings.cluster_id);
    free((char *)(uintptr_t)md->settings.dir);
}

bool metadata_was_alone(const char *dir, int32_t node_id)
{
    char *path;
    bool was_alone;

    if (asprintf(&path, "%s/" METADATA_DIR_NAME, dir) < 0)
        return false;
    /* a broker with controllers is never the leader of this log */
    was_alone = md_log_last_leader(path) == node_id;
    free(path);
    return was_alone;
}

const char *metadata_cluster_id(const struct metadata *md)
{
    return md->settings.cluster_id;
}

bool metadata_is_alone(const struct metadata *md)
{
    return md->settings.peers == NULL;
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

void md_publish(struct metadata *md, struct image_change *change)
{
    const struct metadata_image *old = md->image;

    for (unsigned i = 0; i < md->subscription_count; i++)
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
    md_note_seen(md, md->image->offset);
    metadata_release(old);
}

void md_note_seen(struct metadata *md, int64_t offset)
{
    atomic_store_explicit(&md->seen_offset, offset, memory_order_relaxed);
}

int64_t metadata_seen_offset(const struct metadata *md)
{
    return atomic_load_explicit(&md->seen_offset, memory_order_relaxed);
}

/* ---- completions ---- */

void md_answer(struct metadata *md, struct metadata_intent *intent)
{
    list_push_back(&md->answered, &intent->link);
    if (md->answering)
        return;
    md->answering = true;
    while (!list_is_empty(&md->answered)) {
        struct metadata_intent *next = CONTAINER_OF(md->answered.next, struct metadata_intent, link);

        list_remove(&next->link);
        next->done(next);
    }
    md->answering = false;
}

void md_answer_error(struct metadata *md, struct metadata_intent *intent, int16_t error, const char *text)
{
    intent->error = error;
    intent->error_text = text;
    md_answer(md, intent);
}

/* ---- the broker's registration ---- */

void md_note_directories(struct metadata *md, const struct metadata_registration *registration)
{
    BUG_ON(registration->directory_count > DIRECTORIES_MAX);
    if (registration->directory_count > 0)
        memcpy(md->directories, registration->directories,
               registration->directory_count * sizeof(struct uuid));
    md->directory_count = registration->directory_count;
}

void metadata_register(struct metadata *md, const struct metadata_registration *registration,
                       struct metadata_intent *intent)
{
    md->provider->register_broker(md, registration, intent);
}

void metadata_unfence(struct metadata *md, struct metadata_intent *intent)
{
    md->provider->unfence(md, intent);
}

void metadata_leave(struct metadata *md, int64_t timeout_ms, struct metadata_intent *intent)
{
    md->provider->leave(md, timeout_ms, intent);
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
                            bool validate_only, struct arena *arena, struct metadata_intent *intent)
{
    md->provider->create_topics(md, topics, count, validate_only, arena, intent);
}

void metadata_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                                 unsigned count, struct metadata_intent *intent)
{
    md->provider->assign_directories(md, assignments, count, intent);
}

void metadata_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                  unsigned count, struct metadata_intent *intent)
{
    md->provider->raise_leader_epochs(md, epochs, count, intent);
}

void metadata_allocate_producer_ids(struct metadata *md, int64_t *ret_first, struct metadata_intent *intent)
{
    md->provider->allocate_producer_ids(md, ret_first, intent);
}
