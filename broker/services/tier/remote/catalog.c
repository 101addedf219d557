#include "broker/services/tier/remote/catalog.h"

#include "common/array.h"
#include "common/bisect.h"
#include "common/os/clock.h"

#include <stdlib.h>

/* Readers that retry must not cause one listing each. */
#define AFTER_LISTING_US        5000000
#define AFTER_FAILED_LISTING_US 500000

/* ---- sorted entries ---- */

size_t catalog_first_above(const struct catalog_entries *entries, int64_t offset)
{
    size_t at;

    BISECT(at, entries->count, entries->at[at].object.next_offset <= offset);
    return at;
}

bool catalog_same_object(const struct tier_object *a, const struct tier_object *b)
{
    return a->first_offset == b->first_offset && a->next_offset == b->next_offset &&
           a->max_timestamp_ms == b->max_timestamp_ms && a->log_bytes == b->log_bytes &&
           a->size_bytes == b->size_bytes && a->last_epoch == b->last_epoch &&
           a->uploader_epoch == b->uploader_epoch && a->last_crc == b->last_crc;
}

struct catalog_entry *catalog_find_object(const struct catalog_entries *entries,
                                          const struct tier_object *object)
{
    size_t end = catalog_first_above(entries, object->next_offset);

    for (size_t i = catalog_first_above(entries, object->next_offset - 1); i < end; i++) {
        if (catalog_same_object(&entries->at[i].object, object))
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

static int64_t end_of_adjoining(const struct catalog_entries *entries, int64_t offset, bool only_published)
{
    for (size_t i = catalog_first_above(entries, offset); i < entries->count; i++) {
        const struct catalog_entry *entry = &entries->at[i];
        bool is_followed = only_published ? entry->state == ENTRY_COUNTS && entry->is_published
                                          : entry->state == ENTRY_COUNTS || entry->state == ENTRY_MISSING;

        if (is_followed && entry->object.first_offset <= offset)
            offset = entry->object.next_offset;
    }
    return offset;
}

int64_t catalog_published_end(const struct catalog_entries *entries, int64_t offset)
{
    return end_of_adjoining(entries, offset, true);
}

int64_t catalog_named_end(const struct catalog_entries *entries, int64_t offset)
{
    return end_of_adjoining(entries, offset, false);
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
    free(remote->news.at);
    free(remote->prefix);
    free(remote);
}

/* The caller holds the lock. */
static bool insert_catalog_entry(struct catalog_entries *objects, const struct tier_object *object,
                                 enum entry_state state)
{
    size_t index = catalog_first_above(objects, object->next_offset);

    if (!ARRAY_RESERVE(objects->at, objects->capacity, objects->count + 1))
        return false;
    memmove(objects->at + index + 1, objects->at + index, (objects->count - index) * sizeof *objects->at);
    objects->at[index] = (struct catalog_entry){.object = *object, .state = (uint8_t)state};
    objects->count++;
    return true;
}

bool remote_log_take_news(struct remote_log *remote)
{
    bool fits = true;

    pthread_mutex_lock(&remote->lock);
    for (size_t i = 0; i < remote->news.count && fits; i++) {
        const struct catalog_entry *news = &remote->news.at[i];
        struct catalog_entry *known = catalog_find_object(&remote->objects, &news->object);

        if (known != NULL && news->is_withdrawn)
            memmove(known, known + 1,
                    (size_t)(remote->objects.at + --remote->objects.count - known) * sizeof *known);
        else if (known != NULL)
            known->is_published |= news->is_published;
        else if (!news->is_published && !news->is_withdrawn)
            fits = insert_catalog_entry(&remote->objects, &news->object, ENTRY_UNDECIDED);
    }
    if (fits) {
        free(remote->news.at);
        remote->news = (struct catalog_entries){0};
    }
    pthread_mutex_unlock(&remote->lock);
    return fits;
}

bool remote_log_add(struct remote_log *remote, const struct tier_object *uploaded, enum entry_state state)
{
    struct catalog_entry *known = catalog_find_object(&remote->objects, uploaded);
    bool fits = true;

    pthread_mutex_lock(&remote->lock);
    if (known == NULL)
        fits = insert_catalog_entry(&remote->objects, uploaded, state);
    else if (known->state == ENTRY_MISSING)
        *known = (struct catalog_entry){.object = *uploaded, .state = (uint8_t)state};
    pthread_mutex_unlock(&remote->lock);
    return fits;
}

void remote_log_note_arrival(struct remote_log *remote, const struct tier_object *object, int64_t time_ms)
{
    struct catalog_entry *known;

    pthread_mutex_lock(&remote->lock);
    known = catalog_find_object(&remote->objects, object);
    if (known != NULL && (known->arrived_ms == 0 || time_ms < known->arrived_ms))
        known->arrived_ms = time_ms > 0 ? time_ms : 1;
    pthread_mutex_unlock(&remote->lock);
}

void remote_log_remove(struct remote_log *remote, size_t index, size_t count)
{
    struct catalog_entries *objects = &remote->objects;

    if (count == 0)
        return;
    pthread_mutex_lock(&remote->lock);
    objects->count -= count;
    memmove(objects->at + index, objects->at + index + count, (objects->count - index) * sizeof *objects->at);
    pthread_mutex_unlock(&remote->lock);
}

void remote_log_set_state(struct remote_log *remote, size_t index, enum entry_state state)
{
    struct catalog_entry *entry = &remote->objects.at[index];

    pthread_mutex_lock(&remote->lock);
    entry->is_published &= entry->state == state; /* a manifest may have left it out meanwhile */
    entry->state = (uint8_t)state;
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

void remote_log_show(struct remote_log *remote)
{
    pthread_mutex_lock(&remote->lock);
    remote->is_listed = true;
    remote->has_listing_failed = false;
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
        remote->next_listing_us = 0; /* the listing marks the object as missing, so this does not repeat */
    (void)ask_for_listing(remote);
    pthread_mutex_unlock(&remote->lock);
}
