#include "broker/services/tier/remote/catalog.h"

#include "common/array.h"
#include "common/os/clock.h"

#include <stdlib.h>

/* Readers that retry must not cause one listing each. */
#define AFTER_LISTING_US        5000000
#define AFTER_FAILED_LISTING_US 500000

/* ---- sorted entries ---- */

size_t catalog_first_above(const struct catalog_entries *entries, int64_t offset)
{
    size_t low = 0;
    size_t high = entries->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (entries->at[middle].object.next_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_same_object(const struct tier_object *a, const struct tier_object *b)
{
    char names[2][TIER_OBJECT_NAME_BYTES];

    tier_object_format(a, names[0]);
    tier_object_format(b, names[1]);
    return strcmp(names[0], names[1]) == 0;
}

struct catalog_entry *catalog_find_object(const struct catalog_entries *entries,
                                          const struct tier_object *object)
{
    size_t end = catalog_first_above(entries, object->next_offset);

    for (size_t i = catalog_first_above(entries, object->next_offset - 1); i < end; i++) {
        if (is_same_object(&entries->at[i].object, object))
            return &entries->at[i];
    }
    return NULL;
}

/* Searches from *index on, and leaves it at the result. */
static const struct tier_object *next_object_with(const struct catalog_entries *entries, size_t *index,
                                                  int64_t offset)
{
    for (; *index < entries->count; ++*index) {
        const struct catalog_entry *entry = &entries->at[*index];

        if (entry->state == ENTRY_COUNTS && entry->object.first_offset <= offset &&
            offset < entry->object.next_offset)
            return &entry->object;
    }
    return NULL;
}

const struct tier_object *catalog_last_adjoining(const struct catalog_entries *entries, int64_t offset)
{
    size_t index = catalog_first_above(entries, offset);
    const struct tier_object *last = NULL;
    const struct tier_object *next;

    while ((next = next_object_with(entries, &index, offset)) != NULL) {
        last = next;
        offset = next->next_offset;
    }
    return last;
}

int64_t catalog_covered_end(const struct catalog_entries *entries, int64_t offset)
{
    const struct tier_object *last = catalog_last_adjoining(entries, offset);

    return last == NULL ? offset : last->next_offset;
}

/* ---- the writer ---- */

bool remote_log_init(struct remote_log *remote, const char *prefix)
{
    remote->prefix = strdup(prefix);
    if (remote->prefix == NULL)
        return false;
    pthread_mutex_init(&remote->lock, NULL);
    return true;
}

void remote_log_free(struct remote_log *remote)
{
    if (remote == NULL)
        return;
    pthread_mutex_destroy(&remote->lock);
    free(remote->objects.at);
    free(remote->prefix);
    free(remote);
}

/* Replaces `removed` entries at `index` with `count` others. */
static bool splice_entries(struct remote_log *remote, size_t index, size_t removed,
                           const struct catalog_entry *added, size_t count)
{
    struct catalog_entries *objects = &remote->objects;
    size_t following = objects->count - index - removed;
    bool fits;

    if (removed + count == 0)
        return true;
    pthread_mutex_lock(&remote->lock);
    fits = ARRAY_RESERVE(objects->at, objects->capacity, index + count + following);
    if (fits) {
        memmove(objects->at + index + count, objects->at + index + removed, following * sizeof *objects->at);
        if (count > 0)
            memcpy(objects->at + index, added, count * sizeof *added);
        objects->count = index + count + following;
    }
    pthread_mutex_unlock(&remote->lock);
    return fits;
}

bool remote_log_replace(struct remote_log *remote, int64_t above_offset, const struct catalog_entries *listed)
{
    size_t index = catalog_first_above(&remote->objects, above_offset);

    return splice_entries(remote, index, remote->objects.count - index, listed->at, listed->count);
}

bool remote_log_add(struct remote_log *remote, const struct tier_object *uploaded, enum entry_state state)
{
    const struct catalog_entry entry = {.object = *uploaded, .state = (uint8_t)state};

    if (catalog_find_object(&remote->objects, uploaded) != NULL)
        return true;
    return splice_entries(remote, catalog_first_above(&remote->objects, uploaded->next_offset), 0, &entry, 1);
}

void remote_log_remove(struct remote_log *remote, size_t index, size_t count)
{
    (void)splice_entries(remote, index, count, NULL, 0); /* needs no memory */
}

void remote_log_set_state(struct remote_log *remote, size_t index, enum entry_state state)
{
    pthread_mutex_lock(&remote->lock);
    remote->objects.at[index].state = (uint8_t)state;
    pthread_mutex_unlock(&remote->lock);
}

static bool read_catalog_flag(struct remote_log *remote, const bool *flag)
{
    bool value;

    pthread_mutex_lock(&remote->lock);
    value = *flag;
    pthread_mutex_unlock(&remote->lock);
    return value;
}

bool remote_log_is_listed(struct remote_log *remote)
{
    return read_catalog_flag(remote, &remote->is_listed);
}

bool remote_log_wants_listing(struct remote_log *remote)
{
    return read_catalog_flag(remote, &remote->is_listing_wanted);
}

void remote_log_end_listing(struct remote_log *remote, bool has_succeeded)
{
    int64_t pause_us = has_succeeded ? AFTER_LISTING_US : AFTER_FAILED_LISTING_US;

    pthread_mutex_lock(&remote->lock);
    remote->is_listed |= has_succeeded;
    remote->is_listing_wanted = false;
    remote->has_listing_failed = !has_succeeded;
    remote->next_listing_us = clock_monotonic_us(&real_clock) + pause_us;
    pthread_mutex_unlock(&remote->lock);
}

void remote_log_invalidate(struct remote_log *remote)
{
    pthread_mutex_lock(&remote->lock);
    remote->is_listed = false;
    remote->next_listing_us = 0;
    pthread_mutex_unlock(&remote->lock);
}

/* ---- readers ---- */

struct chunk_cache *remote_log_cache(const struct remote_log *remote)
{
    return remote->cache;
}

struct tier_key remote_log_key(const struct remote_log *remote, const struct tier_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", remote->prefix, name);
}

/* Returns the error of a lookup that has found no object. The caller holds the lock. */
static enum pst_status ask_for_listing(struct remote_log *remote)
{
    if (!remote->is_listing_wanted && clock_monotonic_us(&real_clock) >= remote->next_listing_us) {
        remote->is_listing_wanted = remote->wake_writer(remote);
        remote->has_listing_failed |= !remote->is_listing_wanted;
    }
    if (remote->has_listing_failed)
        return PST_IO;
    return remote->is_listing_wanted ? PST_AGAIN : PST_CORRUPT;
}

/* Walks the range until an object reaches enough_ms. *ret is the newest of the objects up to there. */
static enum pst_status find_newest_object(struct remote_log *remote, int64_t offset, int64_t end_offset,
                                          int64_t enough_ms, struct tier_object *ret)
{
    enum pst_status status = PST_NOT_FOUND;
    size_t index;

    pthread_mutex_lock(&remote->lock);
    index = catalog_first_above(&remote->objects, offset);
    while (offset < end_offset) {
        const struct tier_object *object = next_object_with(&remote->objects, &index, offset);

        if (object == NULL || !remote->is_listed) {
            status = ask_for_listing(remote);
            break;
        }
        if (status != PST_OK || object->max_timestamp_ms > ret->max_timestamp_ms)
            *ret = *object;
        status = PST_OK;
        if (object->max_timestamp_ms >= enough_ms)
            break;
        offset = object->next_offset;
    }
    pthread_mutex_unlock(&remote->lock);
    return status;
}

enum pst_status remote_log_find(struct remote_log *remote, int64_t offset, struct tier_object *ret)
{
    return find_newest_object(remote, offset, INT64_MAX, INT64_MIN, ret);
}

enum pst_status remote_log_find_time(struct remote_log *remote, int64_t from_offset, int64_t end_offset,
                                     int64_t timestamp_ms, struct tier_object *ret)
{
    enum pst_status status = find_newest_object(remote, from_offset, end_offset, timestamp_ms, ret);

    return status == PST_OK && ret->max_timestamp_ms < timestamp_ms ? PST_NOT_FOUND : status;
}

enum pst_status remote_log_find_max_time(struct remote_log *remote, int64_t from_offset, int64_t end_offset,
                                         struct tier_object *ret)
{
    return find_newest_object(remote, from_offset, end_offset, INT64_MAX, ret);
}

void remote_log_note_missing(struct remote_log *remote)
{
    pthread_mutex_lock(&remote->lock);
    if (!remote->is_listing_wanted && !remote->has_listing_failed)
        remote->next_listing_us = 0; /* the listing drops the object, so this does not repeat */
    (void)ask_for_listing(remote);
    pthread_mutex_unlock(&remote->lock);
}
