/* Deletes the objects of the topics whose deletion this broker has seen. A topic that is merely unknown keeps
 * its objects, because the metadata may be an old copy.
 *
 * The file has the format of an offset checkpoint, with the lines "ID:NAME 0 TIME_OF_DELETION". */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define DELETED_TOPICS_FILE "penstock-tier-deleted-topics"
#define TOPIC_NAME_MAX      249
#define KEYS_PER_LISTING    1000

struct deleted_topic {
    struct list link;
    struct uuid id;
    int64_t deleted_ms;
    bool is_marked; /* in the bucket */
    char name[];
};

/* The control thread appends topics, and only the purge removes them. */
struct deleted_topics {
    pthread_mutex_t lock; /* held while the file is written, but never during a call of the store */
    struct list topics;
    _Atomic unsigned count;
    _Atomic bool is_unsaved;
    bool has_checked_markers; /* owner: the purge */
};

/* ---- the list ---- */

static enum pst_status add_deleted_topic(struct deleted_topics *deleted, struct str name,
                                         const struct uuid *id, int64_t deleted_ms)
{
    struct deleted_topic *topic = calloc(1, sizeof *topic + name.length + 1);

    if (topic == NULL)
        return PST_NOMEM;
    topic->id = *id;
    topic->deleted_ms = deleted_ms;
    memcpy(topic->name, name.at, name.length);
    list_push_back(&deleted->topics, &topic->link);
    deleted->count++;
    return PST_OK;
}

static enum pst_status read_deleted_topic(struct deleted_topics *deleted,
                                          struct offset_checkpoint_entry entry)
{
    struct str name = entry.topic;
    struct str text;
    struct uuid id;

    if (!str_next_part(&name, ':', &text) || !uuid_parse(text, &id) || name.length == 0 ||
        name.length > TOPIC_NAME_MAX)
        return PST_CORRUPT;
    return add_deleted_topic(deleted, name, &id, entry.offset);
}

enum pst_status deleted_topics_load(struct tier *tier)
{
    struct offset_checkpoint *file = NULL;
    const char *reason;
    enum pst_status status;

    tier->deleted = calloc(1, sizeof *tier->deleted);
    if (tier->deleted == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&tier->deleted->lock, NULL);
    list_init(&tier->deleted->topics);
    status = offset_checkpoint_load(tier->env.dir, DELETED_TOPICS_FILE, &file, &reason);
    for (unsigned i = 0; status == PST_OK && i < offset_checkpoint_count(file); i++)
        status = read_deleted_topic(tier->deleted, offset_checkpoint_entry(file, i));
    offset_checkpoint_free(file);
    if (status != PST_OK && status != PST_NOT_FOUND)
        LOG_ERROR("tier.deleted.unreadable",
                  "file=%s/" DELETED_TOPICS_FILE
                  " reason=\"%s\" effect=\"the objects of recently deleted topics may stay in the store\"",
                  tier->env.dir, pst_status_text(status));
    return PST_OK;
}

static enum pst_status write_deleted_topics(const struct tier *tier, struct offset_checkpoint *file)
{
    LIST_FOR_EACH (link, &tier->deleted->topics) {
        const struct deleted_topic *topic = CONTAINER_OF(link, struct deleted_topic, link);
        char id[UUID_TEXT_LENGTH + 1];
        struct tier_key word;

        uuid_format(&topic->id, id);
        word = tier_key_of("%s:%s", id, topic->name);
        if (offset_checkpoint_add(file, str_of(word.text), 0, topic->deleted_ms) != PST_OK)
            return PST_NOMEM;
    }
    return offset_checkpoint_save(file, tier->env.files, tier->env.dir, DELETED_TOPICS_FILE);
}

void tier_save_deleted_topics(struct tier *tier)
{
    struct deleted_topics *deleted = tier->deleted;
    struct offset_checkpoint *file;
    enum pst_status status;

    if (!deleted->is_unsaved)
        return;
    file = offset_checkpoint_new();
    pthread_mutex_lock(&deleted->lock);
    status = file == NULL ? PST_NOMEM : write_deleted_topics(tier, file);
    deleted->is_unsaved = status != PST_OK;
    pthread_mutex_unlock(&deleted->lock);
    offset_checkpoint_free(file);
    if (status != PST_OK)
        LOG_WARN("tier.deleted.unsaved",
                 "file=%s/" DELETED_TOPICS_FILE " reason=\"%s\" effect=\"the broker tries again; if it stops "
                 "first, the objects of deleted topics stay in the store\"",
                 tier->env.dir, pst_status_text(status));
}

void tier_delete_topic(struct tier *tier, const struct metadata_topic *topic)
{
    enum pst_status status;

    pthread_mutex_lock(&tier->deleted->lock);
    status = add_deleted_topic(tier->deleted, metadata_topic_name(topic), &topic->id,
                               clock_wall_ms(tier->env.clock));
    tier->deleted->is_unsaved = true;
    pthread_mutex_unlock(&tier->deleted->lock);
    if (status != PST_OK)
        LOG_ERROR("tier.deleted.unsaved",
                  "topic=%s reason=\"out of memory\" effect=\"its objects stay in the store\"", topic->name);
}

unsigned deleted_topics_count(const struct deleted_topics *deleted)
{
    return deleted->count;
}

void deleted_topics_free(struct deleted_topics *deleted)
{
    if (deleted == NULL)
        return;
    LIST_FOR_EACH (link, &deleted->topics)
        free(CONTAINER_OF(link, struct deleted_topic, link));
    pthread_mutex_destroy(&deleted->lock);
    free(deleted);
}

static struct deleted_topic *deleted_topic_after(struct deleted_topics *deleted, const struct list *link)
{
    struct list *next;

    pthread_mutex_lock(&deleted->lock);
    next = link->next;
    pthread_mutex_unlock(&deleted->lock);
    return next == &deleted->topics ? NULL : CONTAINER_OF(next, struct deleted_topic, link);
}

static void forget_purged_topic(struct deleted_topics *deleted, struct deleted_topic *topic)
{
    pthread_mutex_lock(&deleted->lock);
    list_remove(&topic->link);
    deleted->count--;
    deleted->is_unsaved = true;
    pthread_mutex_unlock(&deleted->lock);
    free(topic);
}

/* ---- the bucket ---- */

struct doomed_keys {
    struct buf names; /* each ends with a NUL */
    size_t length_max;
    unsigned count;
};

static bool collect_doomed_key(void *arg, struct str name, int64_t size_bytes)
{
    struct doomed_keys *keys = arg;

    (void)size_bytes;
    if (name.length > keys->length_max) /* no broker has written it */
        return true;
    buf_printf(&keys->names, "%.*s", STR_FORMAT(name));
    buf_put_u8(&keys->names, 0);
    return ++keys->count < KEYS_PER_LISTING;
}

/* Deletes the next keys after *last, and advances it. Returns PST_EOF if there are none. */
static enum pst_status delete_next_keys(struct tier *tier, const char *prefix, struct tier_key *last,
                                        struct store_error *error)
{
    struct doomed_keys keys = {.length_max = TIER_KEY_BYTES - 1 - strlen(prefix)};
    enum pst_status status;
    const char *name;

    buf_init(&keys.names, (size_t)KEYS_PER_LISTING * TIER_KEY_BYTES);
    status = bucket_list(tier, prefix, last->text, collect_doomed_key, &keys, error);
    if (keys.names.status != PST_OK)
        status = tier_lack_memory(error);
    name = buf_view(&keys.names).at;
    for (unsigned i = 0; i < keys.count && status == PST_OK; i++) {
        status = bucket_delete(tier, tier_key_of("%s%s", prefix, name), error);
        *last = tier_key_of("%s", name);
        name += strlen(name) + 1;
    }
    buf_free(&keys.names);
    return status == PST_OK && keys.count == 0 ? PST_EOF : status;
}

static bool is_topic_back(const struct tier *tier, const struct uuid *id)
{
    const struct metadata_image *image = metadata_acquire(tier->env.metadata);
    bool is_known = metadata_topic_find_by_id(image, id) != NULL;

    metadata_release(image);
    return is_known;
}

/* The marker keeps a restore from bringing the topic back with a part of its objects. Returns PST_EOF when
 * nothing is left to do. */
static enum pst_status purge_deleted_topic(struct tier *tier, struct deleted_topic *topic,
                                           struct store_error *error)
{
    struct tier_key prefix = tier_topic_prefix(tier->env.cluster_id, str_of(topic->name), &topic->id);
    int64_t waited_ms = clock_wall_ms(tier->env.clock) - topic->deleted_ms;
    struct tier_key last = {""};
    enum pst_status status = PST_OK;

    if (is_topic_back(tier, &topic->id))
        return PST_EOF;
    if (!topic->is_marked)
        status = bucket_put_marker(tier, tier_deleted_key(tier->env.cluster_id, tier->generation, &topic->id),
                                   error);
    topic->is_marked = status == PST_OK;
    if (waited_ms < tier->env.options->tier_delete_delay_ms || tier_is_uploading(tier, &topic->id))
        return status;
    while (status == PST_OK)
        status = delete_next_keys(tier, prefix.text, &last, error);
    if (status == PST_EOF && last.text[0] != '\0')
        LOG_INFO("tier.topic.deleted", "topic=%s prefix=%s", topic->name, prefix.text);
    return status;
}

struct marker_search {
    const struct tier *tier;
    struct uuid id;
    bool is_found;
};

static bool find_outdated_marker(void *arg, struct str name, int64_t size_bytes)
{
    struct marker_search *search = arg;
    int64_t generation;

    (void)size_bytes;
    search->is_found = tier_parse_deleted(name, &generation, &search->id) &&
                       generation == search->tier->generation && is_topic_back(search->tier, &search->id);
    return !search->is_found;
}

/* An old copy of the data brings a deleted topic back, and a restore must then no longer leave it out. A
 * broker that has yet to see a deletion writes the marker again when it does. */
static enum pst_status delete_outdated_markers(struct tier *tier, struct store_error *error)
{
    struct tier_key prefix = tier_deleted_prefix(tier->env.cluster_id);
    struct tier_key key = prefix;
    enum pst_status status = PST_OK;

    while (status == PST_OK) {
        struct marker_search search = {.tier = tier};

        status = bucket_list(tier, prefix.text, key.text + strlen(prefix.text), find_outdated_marker, &search,
                             error);
        if (status != PST_OK || !search.is_found)
            break;
        key = tier_deleted_key(tier->env.cluster_id, tier->generation, &search.id);
        status = bucket_delete(tier, key, error);
    }
    tier->deleted->has_checked_markers = status == PST_OK;
    return status;
}

enum pst_status deleted_topics_purge(struct tier *tier, struct store_error *error)
{
    struct deleted_topic *next = deleted_topic_after(tier->deleted, &tier->deleted->topics);

    while (next != NULL) {
        struct deleted_topic *topic = next;
        enum pst_status status = purge_deleted_topic(tier, topic, error);

        next = deleted_topic_after(tier->deleted, &topic->link);
        if (status == PST_EOF)
            forget_purged_topic(tier->deleted, topic);
        else if (status != PST_OK)
            return status;
    }
    if (tier->deleted->has_checked_markers || tier->is_superseded || quorum_may_be_stale(tier->env.metadata))
        return PST_OK;
    return delete_outdated_markers(tier, error);
}
